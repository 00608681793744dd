"""Members as in three zones of a cloud: each has a slow disk, and the network delays packets.

The caller needs root, and namespaces of its own for mounts and for the network."""

import contextlib
import os
import socket
import subprocess
import timeit
from pathlib import Path

from clusters import Cluster, Failure

FLUSH_MS, ROUND_TRIP_MS = 5, 2
DEVICE, NEAR, FAR = "zones", "192.0.2.1", "192.0.2.2"  # slownet.c brings packets for FAR to NEAR


def run(*command: object) -> str:
    words = [str(word) for word in command]
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()


def expect_ms(what: str, samples: list[float], expected: int) -> None:
    """The quickest sample counts, since a busy machine delays the others."""
    ms = min(samples) * 1000
    if not expected <= ms < expected * 1.3:
        raise Failure(f"{what} takes {ms:.1f} ms instead of {expected} ms")


def start_network(stack: contextlib.ExitStack, build: Path) -> None:
    run("ip", "tuntap", "add", DEVICE, "mode", "tun")
    stack.callback(run, "ip", "link", "delete", DEVICE)
    command = [str(build / "tests/bench/slownet"), DEVICE, str(ROUND_TRIP_MS * 1000 // 2)]
    # A real network does not wait for a processor.
    process = subprocess.Popen(["nice", "-n", "-20", *command], start_new_session=True)
    stack.callback(stack.enter_context(process).kill)
    run("ip", "address", "add", f"{NEAR}/30", "dev", DEVICE)
    run("ip", "link", "set", DEVICE, "mtu", 9000, "up")
    with socket.create_server((NEAR, 0)) as server:
        far = FAR, server.getsockname()[1]
        trips = timeit.repeat(lambda: socket.create_connection(far, 9).close(), number=1, repeat=50)
    expect_ms("a round trip", trips, ROUND_TRIP_MS)


class Disk:
    """An ext4 on a loop device, whose file tests/fault/cluster/slowdisk.c serves."""

    def __init__(self, stack: contextlib.ExitStack, build: Path, folder: Path) -> None:
        image, state = folder.with_suffix(".image"), folder.with_suffix(".state")
        self.folder = folder
        folder.mkdir(parents=True)
        image.touch()
        state.symlink_to(str(FLUSH_MS))
        run("nice", "-n", "-20", build / "testbin/slowdisk", state, image)
        stack.callback(run, "umount", "--lazy", image)
        with open(image, "rb") as file:
            flushes = timeit.repeat(lambda: os.fsync(file), number=1, repeat=20)
        expect_ms("a flush", flushes, FLUSH_MS)
        run("mkfs.ext4", "-q", "-b4096", "-Enodiscard,assume_storage_prezeroed=1", image)
        run("mount", "-o", "loop", image, folder)
        stack.callback(run, "umount", "--lazy", folder)
        self.device = Path(run("findmnt", "--noheadings", "--output=SOURCE", folder))
        run("losetup", "--direct-io=on", self.device)

    def counts(self) -> dict[str, float]:
        """What has reached the device so far."""
        fields = Path(f"/sys/block/{self.device.name}/stat").read_text().split()
        return {"kib": int(fields[6]) / 2, "flushes": int(fields[15])}

    def sync(self) -> None:
        run("sync", "--file-system", self.folder)


def spread(cluster: Cluster, build: Path) -> list[Disk]:
    """Puts the members of a new cluster into zones. Their clients stay beside them."""
    ports = [peer.split(":")[1] for peer in cluster.peers]
    cluster.listens = [f"{NEAR}:{port}" for port in ports]
    cluster.peers = [f"{FAR}:{port}" for port in ports]
    cluster.homes = [cluster.folder / f"disk{member}" for member in cluster.members]
    return [Disk(cluster.cleanup, build, home) for home in cluster.homes]


class Traffic:
    """Counts what is written from now on, as the mean of the disks."""

    def __init__(self, disks: list[Disk]) -> None:
        for disk in disks:
            disk.sync()
        self.before = {disk: disk.counts() for disk in disks}

    def per(self, operations: float) -> dict[str, float]:
        """Bytes that the kernel still holds count too, but our own flush of them does not."""
        flushes = self.mean("flushes")
        for disk in self.before:
            disk.sync()
        return {"flushes": flushes / operations, "kib": self.mean("kib") / operations}

    def mean(self, what: str) -> float:
        total = sum(disk.counts()[what] - counts[what] for disk, counts in self.before.items())
        return total / len(self.before)
