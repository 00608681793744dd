"""name_server.py READY: name servers on loopback. It creates the file READY when they listen.

127.0.0.53 never answers. 127.0.0.54 gives 10.77.0.1 for each name, until that file is removed.
127.0.0.55 does the same, but ignores the first socket that asks it for a name.
None of them answers for a name NAME.test while a file READY.NAME exists.
Each query that is answered adds its name as a line to READY.queries.
"""

import select
import socket
import struct
import sys
from pathlib import Path

HEADER_BYTES, TYPE_A, FOUND, NO_SUCH_NAME = 12, 1, 0x8180, 0x8183
RECORD = struct.pack(">HHHIH", 0xC00C, TYPE_A, 1, 0, 4) + socket.inet_aton("10.77.0.1")


def answer(query: bytes, is_known: bool) -> bytes:
    name_end = query.index(0, HEADER_BYTES) + 1
    has_record = is_known and struct.unpack_from(">H", query, name_end)[0] == TYPE_A
    header = query[:2] + struct.pack(
        ">5H", FOUND if is_known else NO_SUCH_NAME, 1, has_record, 0, 0
    )
    return header + query[HEADER_BYTES : name_end + 4] + (RECORD if has_record else b"")


def main() -> None:
    ready = Path(sys.argv[1])
    silent, good, lossy = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(3))
    silent.bind(("127.0.0.53", 53))
    good.bind(("127.0.0.54", 53))
    lossy.bind(("127.0.0.55", 53))
    ready.touch()
    ignored: dict[bytes, tuple[str, int]] = {}
    while True:
        for server in select.select([good, lossy], [], [])[0]:
            query, client = server.recvfrom(512)
            name = query[HEADER_BYTES : query.index(0, HEADER_BYTES)]
            label = name[1 : 1 + name[0]].decode()
            if Path(f"{ready}.{label}").exists():
                continue
            if server is good or ignored.setdefault(name, client) != client:
                with open(f"{ready}.queries", "a", encoding="utf-8") as queries:
                    print(label, file=queries)
                server.sendto(answer(query, ready.exists()), client)


main()
