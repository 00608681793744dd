"""traffic.py KIND PATH BYTES SIZE: fills the history with BYTES, in changes of about SIZE each.

PATH is a directory in the mount $M1. ETCD is the address of its API, and QUORUMFS the program."""

import base64
import http.client
import json
import os
import subprocess
import sys


def value_of(i: int, size: int) -> bytes:
    return b"%d\n" % i + b"x" * size


def appends(path: str, total: int, size: int) -> None:
    """The history gets the whole file for each line."""
    while total > 0:
        with open(f"{path}/deploy.log", "ab") as log:
            if log.tell() > 2 * size:
                log.truncate(0)
            log.write(value_of(total, size // 100))
            total -= log.tell()


def heartbeats(path: str, total: int, size: int) -> None:
    for i in range(total // size):
        command = [os.environ["QUORUMFS"], "put", f"{path}/host{i % 5}", "--ttl", "1h"]
        subprocess.run(command, input=value_of(i, size), stdout=subprocess.DEVNULL, check=True)


def names(path: str, total: int, size: int) -> None:
    for i in range(total // size):
        os.mkdir(f"{path}/{i}")
        with open(f"{path}/{i}/job", "wb") as job:
            job.write(value_of(i, size))
        os.unlink(f"{path}/{i}/job")
        os.rmdir(f"{path}/{i}")


def rewrites(path: str, total: int, size: int) -> None:
    connection = http.client.HTTPConnection(os.environ["ETCD"], timeout=100)
    prefix = path.removeprefix(os.environ["M1"])
    n_keys, batch = (100, 100) if size < 100 else (5, 1)
    keys = [base64.b64encode(f"{prefix}/{i}".encode()).decode() for i in range(n_keys)]
    for first in range(0, total // size, batch):
        value = base64.b64encode(value_of(first, size)).decode()
        puts = [
            {"request_put": {"key": keys[(first + i) % n_keys], "value": value}}
            for i in range(batch)
        ]
        connection.request("POST", "/v3/kv/txn", json.dumps({"success": puts}))
        answer = json.load(connection.getresponse())
        if "error" in answer:
            sys.exit(answer["error"])


if __name__ == "__main__":
    globals()[sys.argv[1]](sys.argv[2], int(sys.argv[3]), int(sys.argv[4]))
