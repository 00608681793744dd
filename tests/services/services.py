"""Real services on a follower's directory. Each is given a number, and answers with it."""

import http.client
import os
import signal
import socket
import struct
import subprocess
import sys
from pathlib import Path

LOOPBACK = "127.0.0.1"


class Service:
    """`live` is the follower's directory, and `home` has the service's other files."""

    name = ""  # as in the manual's table
    file = ""
    reload_signal: int | None = signal.SIGHUP  # None: its unit has to restart it

    def __init__(self, root: Path, port: int) -> None:
        self.home, self.port = root / self.name, port
        self.live = self.home / "live"
        self.home.mkdir(parents=True, exist_ok=True)

    def text(self, number: int) -> str:
        raise NotImplementedError

    def command(self) -> list[str]:
        """Writes the files that it needs outside of `live`."""
        raise NotImplementedError

    def environment(self) -> dict[str, str]:
        return {}

    def ask(self) -> int:
        connection = http.client.HTTPConnection(LOOPBACK, self.port, timeout=5)
        try:
            connection.request("GET", "/x")
            return self.number_in(connection.getresponse())
        finally:
            connection.close()

    def number_in(self, response: http.client.HTTPResponse) -> int:
        return int(response.read().removeprefix(b"v"))

    def answer(self) -> int | None:
        try:
            return self.ask()
        except (OSError, ValueError, http.client.HTTPException):
            return None

    def pid(self) -> int | None:
        try:
            pid = int((self.home / "pid").read_text())
            state = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0]
        except (OSError, ValueError):
            return None
        return None if state == "Z" else pid

    def note_pid(self) -> None:
        """The new process does this itself, since the one that starts it may be killed."""
        (self.home / "pid").write_text(str(os.getpid()))

    def start(self) -> None:
        with open(self.home / "log", "ab") as log:
            subprocess.Popen(
                self.command(),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self.home,
                env=os.environ | self.environment(),
                start_new_session=True,
                preexec_fn=self.note_pid,
            )


class Nginx(Service):
    name, file = "nginx", "nginx.conf"

    def text(self, number: int) -> str:
        return f"""pid {self.home}/nginx.pid; error_log stderr; events {{}}
            http {{ access_log off; server {{ listen {LOOPBACK}:{self.port};
                    return 200 v{number}; }} }}\n"""

    def command(self) -> list[str]:
        return ["nginx", "-e", "stderr", "-c", f"{self.live}/{self.file}", "-g", "daemon off;"]


class Apache(Service):
    """It includes the directory with all that is below it."""

    name, file, reload_signal = "Apache", "site.conf", signal.SIGUSR1

    def text(self, number: int) -> str:
        return f'ErrorDocument 404 "v{number}"\n'

    def environment(self) -> dict[str, str]:
        return {"APACHE_CONFDIR": str(self.home), "APACHE_RUN_DIR": str(self.home)}

    def command(self) -> list[str]:
        modules = "/usr/lib/apache2/modules"
        (self.home / "apache2.conf").write_text(
            f"""LoadModule mpm_event_module {modules}/mod_mpm_event.so
            LoadModule authz_core_module {modules}/mod_authz_core.so
            ServerName test\nUser nobody\nGroup nogroup\nDocumentRoot /usr/share
            PidFile {self.home}/apache.pid\nErrorLog {self.home}/log\nStartServers 1
            Listen {LOOPBACK}:{self.port}\nInclude {self.live}/\n"""
        )
        return ["apache2", "-d", str(self.home), "-f", "apache2.conf", "-DFOREGROUND"]


class Haproxy(Service):
    name, file, reload_signal = "HAProxy", "haproxy.cfg", signal.SIGUSR2

    def text(self, number: int) -> str:
        return f"""global\n maxconn 50\n nbthread 1\nfrontend f\n mode http\n timeout client 5s
            bind {LOOPBACK}:{self.port}
            http-request return content-type text/plain string v{number}\n"""

    def command(self) -> list[str]:
        return ["haproxy", "-W", "-db", "-f", f"{self.live}/{self.file}"]


class NameServer(Service):
    """The number is the address of x.example.org."""

    def address(self, number: int) -> str:
        return socket.inet_ntoa(struct.pack(">I", 10 << 24 | number))

    def ask(self) -> int:
        question = struct.pack(">6H", 1, 0, 1, 0, 0, 0) + b"\1x\7example\3org\0\0\1\0\1"
        with socket.socket(type=socket.SOCK_DGRAM) as s:
            s.settimeout(1)
            s.connect((LOOPBACK, self.port))
            s.send(question)
            answer = s.recv(512)
        if answer[6:8] != b"\0\1":
            raise ValueError("no address")
        return int.from_bytes(answer[len(question) + 13 : len(question) + 16], "big")


class Bind(NameServer):
    """It loads a zone again only if the file is newer than its last load."""

    name, file = "BIND", "example.org.zone"

    def text(self, number: int) -> str:
        return f"""$TTL 1\n@ SOA ns root {number} 1h 1h 1h 1\n@ NS ns\nns A {LOOPBACK}
x A {self.address(number)}\n"""

    def command(self) -> list[str]:
        (self.home / "named.conf").write_text(
            f"""options {{ directory "{self.home}"; pid-file none; session-keyfile none;
                listen-on port {self.port} {{ {LOOPBACK}; }}; listen-on-v6 {{ none; }};
                recursion no; dnssec-validation no; notify no; }}; controls {{ }};
            zone "example.org" {{ type primary; file "{self.live}/{self.file}"; }};\n"""
        )
        return ["named", "-g", "-n", "1", "-c", f"{self.home}/named.conf"]


class Dnsmasq(NameServer):
    name, file, reload_signal = "dnsmasq", "dnsmasq.conf", None

    def text(self, number: int) -> str:
        return f"""port={self.port}\nlisten-address={LOOPBACK}\nbind-interfaces\nno-resolv\nno-hosts
pid-file=\nlog-facility=-\naddress=/x.example.org/{self.address(number)}\n"""

    def command(self) -> list[str]:
        return ["dnsmasq", "-k", "-C", f"{self.live}/{self.file}"]


class Watcher(Service):
    """It needs no reload: at each event it reads all below the directory, as Traefik does."""

    name, file = "watcher", "routes"

    def text(self, number: int) -> str:
        return f"{number}\n"

    def command(self) -> list[str]:
        return [sys.executable, "-B", f"{Path(__file__).parent}/watcher.py", str(self.live)]

    def ask(self) -> int:
        return int((self.home / "answer").read_text())


class Traefik(Service):
    """Debian has none, so it takes part only if it is in PATH."""

    name, file = "traefik", "routes.yml"

    def text(self, number: int) -> str:
        return f"""http:
  routers:
    r{number}: {{rule: "Path(`/x`)", priority: {number}, service: noop@internal,
                 middlewares: [m{number}]}}
  middlewares:
    m{number}: {{headers: {{customResponseHeaders: {{Number: "{number}"}}}}}}\n"""

    def command(self) -> list[str]:
        return [
            "traefik",
            f"--entrypoints.web.address={LOOPBACK}:{self.port}",
            f"--providers.file.directory={self.live}",
            "--providers.providersThrottleDuration=50ms",
            "--global.checkNewVersion=false",
        ]

    def number_in(self, response: http.client.HTTPResponse) -> int:
        return int(response.getheader("Number", ""))


ALL = [Nginx, Apache, Haproxy, Bind, Dnsmasq, Watcher, Traefik]


def make(root: Path, name: str) -> Service:
    return next(kind(root, 18100 + i) for i, kind in enumerate(ALL) if kind.name == name)
