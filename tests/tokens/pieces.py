"""pieces.py HOST PORT: begins TLS as a command with a token does, but late or in several packets."""

import socket
import ssl
import sys
import time

PROTOCOL = "quorumfs-token"
DEFERRED_S = 1.2  # the kernel hands a silent connection to the member after a second


def negotiate(cuts: list[int], silence_s: float) -> str | None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols([PROTOCOL])
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(incoming, outgoing)

    def is_up() -> bool:
        try:
            tls.do_handshake()
        except ssl.SSLWantReadError:
            return False
        return True

    is_up()
    hello = outgoing.read()
    with socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=60) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        time.sleep(silence_s)
        for begin, end in zip([0, *cuts], [*cuts, len(hello)]):
            connection.sendall(hello[begin:end])
            time.sleep(0.03)  # the pause is the input: the member looks at what has come so far
        while not is_up():
            data = connection.recv(65536)
            assert data, "the member has closed the connection"
            incoming.write(data)
    return tls.selected_alpn_protocol()


assert negotiate([1, 5, 100], 0) == PROTOCOL
assert negotiate([], DEFERRED_S) == PROTOCOL
