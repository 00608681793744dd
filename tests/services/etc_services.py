"""Services that read /etc of a container. Their files grant numbers: a key, a rule, a job, a CA.

Each revision grants KEPT and one number of its own. LOCAL comes from a file of the machine."""

import socket
import time

from container import Container
from unit import becomes

KEPT, LOCAL = 0, 1
Files = dict[str, str]


class Service:
    name = ""  # of its file in examples/follow
    broken: Files = {}  # fails the check
    harmful: Files = {}  # passes the check and fails the reload; empty: there is no such file
    has_gaps = False  # it may fail to answer during its reload

    def __init__(self, container: Container) -> None:
        self.container = container

    def prepare(self) -> None:
        """Grants LOCAL, before the follower starts."""
        raise NotImplementedError

    def files(self, number: int) -> Files:
        raise NotImplementedError

    def grants(self, number: int) -> bool:
        raise NotImplementedError

    def enable(self) -> None:
        """Runs once, after the first copy."""

    def reads_soon(self) -> bool:
        return True

    def await_reading(self) -> None:
        """Returns when `grants` answers for the files that are there now."""


class Ssh(Service):
    name, has_gaps = "ssh", True
    taken_port = 2222
    config = "AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/keys/%u\n"
    broken = {"sshd_config.d/fleet.conf": config + "NoSuchOption yes\n"}
    harmful = {"sshd_config.d/fleet.conf": config + f"ListenAddress 127.0.0.1:{taken_port}\n"}

    def key(self, number: int) -> str:
        file = f"/srv/key{number}"
        make = f"ssh-keygen -q -t ed25519 -N '' -f {file}"
        return self.container.run(f"test -e {file} || {make} && cat {file}.pub")

    def prepare(self) -> None:
        # A follower retries a failed revision at boot, when the container's own ports are free.
        self.listener = socket.create_server(("127.0.0.1", self.taken_port))
        self.container.write("/srv/alice/.ssh/authorized_keys", self.key(LOCAL))

    def files(self, number: int) -> Files:
        keys = self.key(KEPT) + self.key(number)
        return {"keys/alice": keys, "sshd_config.d/fleet.conf": self.config}

    def grants(self, number: int) -> bool:
        options = "-o BatchMode=yes -o StrictHostKeyChecking=no -o KexAlgorithms=curve25519-sha256"
        return self.container.ask(f"ssh {options} -i /srv/key{number} alice@127.0.0.1 true")


class Sudo(Service):
    name = "sudo"
    broken = {"typo": "alice ALL ALL\n"}
    harmful = {"twice": "Cmnd_Alias OWN = /usr/bin/false\n"}

    def rule(self, number: int) -> str:
        return f"alice ALL=(root) NOPASSWD: /usr/bin/echo {number}\n"

    def prepare(self) -> None:
        text = "Cmnd_Alias OWN = /usr/bin/true\n" + self.rule(LOCAL)
        self.container.write("/etc/sudoers.d/local", text, 0o440)

    def files(self, number: int) -> Files:
        return {f"rule{n}": self.rule(n) for n in (KEPT, number)}

    def grants(self, number: int) -> bool:
        return self.container.ask(f"runuser -u alice -- sudo -n /usr/bin/echo {number}")


class Cron(Service):
    """It reads its files and starts its jobs in the first seconds of each minute."""

    name, has_gaps = "cron", True
    broken = {"typo": "61 * * * * root true\n"}

    def job(self, number: int) -> str:
        return f"* * * * * root touch /run/job{number}\n"

    def prepare(self) -> None:
        self.container.write("/etc/cron.d/local", self.job(LOCAL))

    def files(self, number: int) -> Files:
        return {f"job{n}": self.job(n) for n in (KEPT, number)}

    def grants(self, number: int) -> bool:
        return self.container.ask(f"test -e /run/job{number}")

    def reads_soon(self) -> bool:
        return time.time() % 60 > 35

    def is_idle(self) -> bool:
        return self.container.run("ps -C cron -o state=").split() == ["S"]

    def await_reading(self) -> None:
        assert becomes(lambda: 10 < time.time() % 60 < 55 and self.is_idle(), 120)
        self.container.run("rm -f /run/job*")
        self.container.run(f"until test -e /run/job{LOCAL}; do sleep 0.5; done")
        assert becomes(self.is_idle, 50), "cron's jobs do not end"


class Authorities(Service):
    name, has_gaps = "ca", True
    broken = {"cut.crt": "-----BEGIN CERTIFICATE-----\nMIIB\n"}

    def certificate(self, number: int) -> str:
        file = f"/srv/ca{number}.pem"
        make = f"openssl req -x509 -newkey ed25519 -noenc -keyout /srv/ca.key -subj /CN=ca{number}"
        return self.container.run(f"test -e {file} || {make} -out {file} && cat {file}")

    def prepare(self) -> None:
        self.container.write("/usr/local/share/ca-certificates/local.crt", self.certificate(LOCAL))
        # With all of Debian's CAs, each reload would start a thousand processes.
        self.container.run("sed -i '20,$d' /etc/ca-certificates.conf && update-ca-certificates -f")

    def files(self, number: int) -> Files:
        return {f"ca{n}.crt": self.certificate(n) for n in (KEPT, number)}

    def grants(self, number: int) -> bool:
        return self.container.ask(f"openssl verify /srv/ca{number}.pem")


class Postfix(Service):
    name = "postfix"
    broken = {"virtual": "key-without-value\n"}

    def line(self, number: int) -> str:
        return f"user{number}@example.org alice\n"

    def prepare(self) -> None:
        self.container.write("/etc/postfix/local", self.line(LOCAL))
        self.container.run("postmap /etc/postfix/local")

    def files(self, number: int) -> Files:
        return {"virtual": self.line(KEPT) + self.line(number)}

    def grants(self, number: int) -> bool:
        table = "local" if number == LOCAL else "virtual"
        return self.container.ask(f"postmap -q user{number}@example.org /etc/postfix/{table}")


class Units(Service):
    """A number is granted if its unit is enabled, and the unit's process has that number."""

    name = "units"
    text = """[Service]\nType=exec\nEnvironment=NUMBER={}\nExecStart={}
[Install]\nWantedBy=multi-user.target\n"""
    broken = {"typo.service": text.format(0, "/no/such/program")}
    harmful = {"shop.service.d/fails.conf": "[Service]\nExecStartPre=/bin/false\n"}

    def unit(self, number: int) -> str:
        return {KEPT: "kept.service", LOCAL: "own.service"}.get(number, "shop.service")

    def file(self, number: int) -> str:
        return self.text.format(number, "/bin/sleep infinity")

    def prepare(self) -> None:
        self.container.write(f"/etc/systemd/system/{self.unit(LOCAL)}", self.file(LOCAL))

    def files(self, number: int) -> Files:
        return {self.unit(n): self.file(n) for n in (KEPT, number)}

    def enable(self) -> None:
        self.container.run("systemctl enable --now kept own shop")

    def grants(self, number: int) -> bool:
        unit = self.unit(number)
        return self.container.ask(
            f"""systemctl is-enabled {unit} | grep -x enabled &&
            grep -zx NUMBER={number} /proc/$(systemctl show -P MainPID {unit})/environ"""
        )


ALL = [Ssh, Sudo, Cron, Authorities, Postfix, Units]
