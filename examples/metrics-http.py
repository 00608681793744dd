#!/usr/bin/python3
"""Serves .quorum/metrics of a mounted tree over HTTP, for Prometheus to scrape.

    metrics-http.py TREE [ADDRESS:PORT]      default 127.0.0.1:9421

A scrape that finds the mount dead or slow gets status 503. Where node_exporter runs, its textfile collector needs no server: see metrics-textfile.sh.
"""
import re
import subprocess
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

TIMEOUT_S = 5


def with_member(text: bytes) -> bytes:
    """Gives each value the id of its member as a label, as metrics-textfile.sh does. The rules of monitoring/ join on it."""
    info = re.search(rb'^quorumfs_info\{.*(member="[0-9]+")', text, re.M)
    if not info:
        return text
    text = re.sub(rb"^([a-z_]+)\{(?!.*member=)", rb"\1{" + info[1] + b",", text, flags=re.M)
    return re.sub(rb"^([a-z_]+) ", rb"\1{" + info[1] + b"} ", text, flags=re.M)


class Metrics(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path != "/metrics":
            self.send_error(404)
            return
        # In a process of its own: a hung mount then costs that process, not this one.
        try:
            text = subprocess.run(["cat", "--", self.server.tree + "/.quorum/metrics"], timeout=TIMEOUT_S, check=True,
                                  stdout=subprocess.PIPE).stdout
        except (subprocess.SubprocessError, OSError) as e:
            self.send_error(503, explain=str(e))
            return
        text = with_member(text)
        self.send_response(200)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *args):
        pass


def main():
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    host, _, port = (sys.argv[2] if len(sys.argv) == 3 else "127.0.0.1:9421").rpartition(":")
    server = ThreadingHTTPServer((host, int(port)), Metrics)
    server.tree = sys.argv[1].rstrip("/")
    print("serving http://%s:%d/metrics" % server.server_address[:2], flush=True)
    server.serve_forever()


if __name__ == "__main__":
    main()
