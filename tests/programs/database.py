"""database.py PROCESSES ROUNDS DIRECTORY write|mapping: processes count in one LMDB database.

Each process has a session of its own. They race to create the database. LMDB reads by a mapping,
writes by two descriptors or by that mapping, and keeps its mutexes in a mapped file.
No transaction may be lost.
"""

import multiprocessing
import os
import signal
import sys
from multiprocessing.synchronize import Barrier

import lmdb  # type: ignore[import]

PATIENCE_S = 120
MAP_BYTES = 1 << 20
VALUE_BYTES = 150  # in each round a value has so many more


def count(directory: str, name: str, rounds: int, by_mapping: bool, started: Barrier) -> None:
    os.setsid()
    signal.alarm(PATIENCE_S)  # a broken mutex would hold it for ever
    started.wait()
    with lmdb.open(directory, map_size=MAP_BYTES, writemap=by_mapping) as database:
        for i in range(rounds):
            key, value = f"{name}-{i}".encode(), b"x" * (VALUE_BYTES * i)
            with database.begin(write=True) as writing:
                writing.put(b"count", b"%d" % (int(writing.get(b"count", b"0")) + 1))
                writing.put(key, value)
            with database.begin() as reading:
                assert reading.get(key) == value, key


def main() -> None:
    n_processes, rounds, directory = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
    by_mapping = {"write": False, "mapping": True}[sys.argv[4]]
    os.makedirs(directory, exist_ok=True)
    started = multiprocessing.Barrier(n_processes)
    processes = [
        multiprocessing.Process(target=count, args=(directory, str(i), rounds, by_mapping, started))
        for i in range(n_processes)
    ]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    statuses = [process.exitcode for process in processes]
    assert not any(statuses), statuses
    with lmdb.open(directory, map_size=MAP_BYTES) as database, database.begin() as reading:
        seen = int(reading.get(b"count")), database.stat()["entries"] - 1
    assert seen == (n_processes * rounds,) * 2, seen


if __name__ == "__main__":
    main()
