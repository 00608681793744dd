"""grant_many.py HOST:PORT N: grants so many leases of an hour by the JSON gateway."""

import socket
import sys
from concurrent.futures import ThreadPoolExecutor

CONNECTIONS, BATCH = 50, 100
BODY = b'{"TTL":3600}'
HEAD = b"POST /v3/lease/grant HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n"
REQUEST = HEAD % len(BODY) + BODY


def grant(count: int) -> None:
    host, port = sys.argv[1].split(":")
    with socket.create_connection((host, int(port))) as server:
        for done in range(0, count, BATCH):
            batch, answers = min(BATCH, count - done), b""
            server.sendall(REQUEST * batch)
            while answers.count(b'"TTL"') < batch:
                more = server.recv(1 << 16)
                answers += more
                assert more and b'"error"' not in answers, answers[-300:]


def main() -> None:
    total = int(sys.argv[2])
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(grant, ((total + i) // CONNECTIONS for i in range(CONNECTIONS))))


main()
