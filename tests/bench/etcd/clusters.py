"""Clusters of etcd and of quorumfs on one machine, with default settings but for two limits."""

import contextlib
import http.client
import json
import shutil
import socket
import subprocess
import time
from pathlib import Path
from typing import Any, Callable, Optional

QUOTA = 8 << 30
TXN_OPERATIONS = 1000  # BURST_FILES of tests/bench/measure.h


class Failure(Exception):
    """A server or a load generator has not done its job."""


def free_addresses(count: int) -> list[str]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    addresses = [f"127.0.0.1:{each.getsockname()[1]}" for each in sockets]
    for each in sockets:
        each.close()
    return addresses


def post(address: str, call: str, request: dict[str, str], timeout: float = 2) -> Optional[Any]:
    """The answer of the JSON gateway, or None if there is none or it is an error."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=timeout)) as connection:
        try:
            connection.request("POST", f"/v3/{call}", json.dumps(request))
            response = connection.getresponse()
            return json.load(response) if response.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None


class Cluster:
    """Members are numbered from 0. Each is a process in the foreground."""

    def __init__(self, program: str, folder: Path, size: int) -> None:
        self.program, self.folder, self.members = program, folder, range(size)
        addresses = free_addresses(2 * size)
        self.clients, self.peers = addresses[:size], addresses[size:]
        self.listens, self.homes = self.peers, [folder] * size  # zones.py changes these
        self.cleanup = contextlib.ExitStack()
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def command(self, member: int) -> list[str]:
        raise NotImplementedError

    def serves(self, member: int) -> bool:
        return post(self.clients[member], "kv/range", {"key": "eA=="}) is not None

    def leads(self, member: int) -> bool:
        status = post(self.clients[member], "maintenance/status", {})
        return status is not None and status.get("leader") == status["header"]["member_id"]

    def revision(self, member: int) -> Optional[int]:
        """What that member has applied. It asks no other one."""
        status = post(self.clients[member], "maintenance/status", {})
        return status and int(status["header"]["revision"])

    def wait_for_all(self) -> None:
        """A member that takes no entries would flatter the figures."""
        revisions = [self.revision(member) for member in self.members]
        newest = max(revision or 0 for revision in revisions)
        self.wait_until(
            f"all members have come from the revisions {revisions} to {newest}",
            lambda: all((self.revision(member) or 0) >= newest for member in self.members),
        )

    def data(self, member: int) -> Path:
        return self.homes[member] / f"data{member}"

    def wait_until(self, what: str, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + 60
        while not condition():
            ended = [member for member, each in self.processes.items() if each.poll() is not None]
            if ended or time.monotonic() > deadline:
                log = (self.folder / f"log{ended[0] if ended else 0}").read_text(errors="replace")
                raise Failure(f"{self.program}: waited in vain until {what}:\n{log[-2000:]}")
            time.sleep(0.02)

    def start(self) -> None:
        """Starts the members that do not run."""
        self.folder.mkdir(exist_ok=True)
        for member in self.members:
            if member not in self.processes:
                with open(self.folder / f"log{member}", "ab") as log:
                    self.processes[member] = subprocess.Popen(
                        self.command(member), stdout=log, stderr=log, start_new_session=True
                    )
        self.wait_until("all members serve", lambda: all(map(self.serves, self.members)))

    def kill(self, member: int) -> None:
        process = self.processes.pop(member)
        process.kill()
        process.wait()

    def remove(self) -> None:
        for member in list(self.processes):
            self.kill(member)
        self.cleanup.close()
        if self.folder.exists():
            shutil.rmtree(self.folder)

    def leader_and_follower(self) -> tuple[int, int]:
        """A lone member is both."""
        self.wait_until("a member leads", lambda: any(map(self.leads, self.members)))
        leader = max(self.members, key=self.leads)
        return leader, (leader + 1) % len(self.members)

    def resident_mib(self, member: int) -> float:
        status = Path(f"/proc/{self.processes[member].pid}/status").read_text()
        return int(status.split("VmRSS:")[1].split()[0]) / 1024


class Etcd(Cluster):
    def command(self, member: int) -> list[str]:
        client, peer = f"http://{self.clients[member]}", f"http://{self.peers[member]}"
        options = {
            "name": f"m{member}",
            "data-dir": self.data(member),
            "listen-client-urls": client,
            "advertise-client-urls": client,
            "listen-peer-urls": f"http://{self.listens[member]}",
            "initial-advertise-peer-urls": peer,
            "initial-cluster": ",".join(f"m{i}=http://{self.peers[i]}" for i in self.members),
            "quota-backend-bytes": QUOTA,
            "max-txn-ops": TXN_OPERATIONS,
            "logger": "zap",
            "log-level": "error",
        }
        return [self.program] + [f"--{name}={value}" for name, value in options.items()]


class Mount(Cluster):
    """quorumfs without etcd's API."""

    def mount(self, member: int) -> Path:
        return self.folder / f"mount{member}"

    def init(self, member: int) -> None:
        command = [self.program, "init", str(self.data(member)), "--quota", str(QUOTA)]
        if len(self.members) > 1:
            cluster = ",".join(f"{i + 1}={self.peers[i]}" for i in self.members)
            command += ["--id", str(member + 1), "--cluster", cluster]
        if self.listens != self.peers:  # without TLS, as etcd is
            command += ["--listen", self.listens[member], "--insecure=yes"]
        subprocess.run(command, check=True, capture_output=True, text=True)
        self.mount(member).mkdir()

    def command(self, member: int) -> list[str]:
        if not self.data(member).exists():
            self.init(member)
        return [self.program, "mount", "-f", str(self.data(member)), str(self.mount(member))]

    def status(self, member: int, field: str) -> Optional[str]:
        """None: it is not mounted."""
        try:
            status = (self.mount(member) / ".quorum/status").read_text()
        except FileNotFoundError:
            return None
        return ("\n" + status).split(f"\n{field}:")[1].split()[0]

    def serves(self, member: int) -> bool:
        return self.status(member, "role") in ("leader", "follower")

    def leads(self, member: int) -> bool:
        return self.status(member, "role") == "leader"

    def revision(self, member: int) -> Optional[int]:
        revision = self.status(member, "revision")
        return None if revision is None else int(revision)

    def kill(self, member: int) -> None:
        super().kill(member)
        # It fails if the member had not mounted yet.
        subprocess.run(["fusermount3", "-uqz", self.mount(member)], check=False)


class ApiServer(Mount):
    """quorumfs with a mount and etcd's API."""

    def command(self, member: int) -> list[str]:
        return super().command(member) + ["--etcd", f"http://{self.clients[member]}"]

    def serves(self, member: int) -> bool:
        return super().serves(member) and Cluster.serves(self, member)
