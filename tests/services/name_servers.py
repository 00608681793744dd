"""Two name servers on the test's own loopback network. hostN.test has the address 127.0.1.N."""

import re
import socket
import struct
import threading

ADDRESSES = ("127.0.2.1", "127.0.2.2")
HEADER_BYTES = 12
TYPE_A, CLASS_IN = 1, 1
ANSWER, NO_SUCH_NAME = 0x8580, 0x8583
NAME_OF_QUESTION = 0xC000 | HEADER_BYTES


def answer_to(query: bytes) -> bytes:
    end = query.index(0, HEADER_BYTES) + 1
    host = re.fullmatch(rb"\x05host(\d)\x04test\x00", query[HEADER_BYTES:end])
    record = b""
    if host and struct.unpack_from("!H", query, end)[0] == TYPE_A:
        record = struct.pack("!HHHIH", NAME_OF_QUESTION, TYPE_A, CLASS_IN, 0, 4)
        record += bytes((127, 0, 1, int(host[1])))
    header = struct.pack("!5H", ANSWER if host else NO_SUCH_NAME, 1, bool(record), 0, 0)
    return query[:2] + header + query[HEADER_BYTES : end + 4] + record


class NameServer(threading.Thread):
    def __init__(self, address: str) -> None:
        super().__init__(daemon=True)
        self.is_silent = False
        self.ignored = 0
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((address, 53))
        self.start()

    def run(self) -> None:
        while True:
            query, sender = self.socket.recvfrom(512)
            if self.is_silent:
                self.ignored += 1
            else:
                self.socket.sendto(answer_to(query), sender)
