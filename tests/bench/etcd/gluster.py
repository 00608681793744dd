"""A volume of GlusterFS with three replicas and three mounts, as on three machines.

A mount writes to all bricks itself, and glusterd takes no part in that. So one glusterd serves all.
The caller has to be the first process in namespaces of its own for processes, mounts and network."""

import contextlib
import os
import signal
import subprocess
from pathlib import Path

from clusters import Cluster
from zones import NEAR, run

# GlusterFS has these paths compiled in. They are covered, since the machine may run it too.
COVERED = [Path("/run"), Path("/var/lib/glusterd"), Path("/var/log/glusterfs")]
MANAGEMENT = """volume management
    type mgmt/glusterd
    option working-directory {folder}/glusterd
    option transport-type socket
end-volume
"""
CLI = ["gluster", "--mode=script"]


def answer(*words: str) -> str:
    """It is empty if the command fails."""
    result = subprocess.run([*CLI, *words], capture_output=True, text=True)
    return "" if result.returncode else result.stdout


def pids() -> list[int]:
    """Of all its processes. Bricks detach themselves, so they are found by name."""
    assert os.getpid() == 1
    found = []
    for comm in Path("/proc").glob("[0-9]*/comm"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if comm.read_text().startswith("gluster"):
                found.append(int(comm.parent.name))
    return found


def kill_servers() -> None:
    for pid in pids():
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


class Gluster(Cluster):
    """The process of a member is its mount. Its data is its brick."""

    def mount(self, member: int) -> Path:
        return self.folder / f"mount{member}"

    def start_volume(self) -> None:
        assert os.getpid() == 1
        for path in filter(Path.exists, COVERED):
            run("mount", "-t", "tmpfs", "none", path)
        self.cleanup.callback(kill_servers)
        volfile = self.folder / "glusterd.vol"
        volfile.write_text(MANAGEMENT.format(folder=self.folder))
        run("glusterd", "--volfile", volfile, "--log-file", self.folder / "log0")
        self.wait_until("glusterd answers", lambda: bool(answer("pool", "list")))
        bricks = [f"{NEAR}:{self.data(member)}" for member in self.members]
        run(*CLI, "volume", "create", "v", "replica", len(bricks), *bricks, "force")
        run(*CLI, "volume", "start", "v")

    def start(self) -> None:
        for member in self.members:
            self.mount(member).mkdir(parents=True)
        self.start_volume()
        super().start()

    def command(self, member: int) -> list[str]:
        # By default a mount reads from the brick of its own machine. Here it has to be told which.
        options = ["replicate-0.choose-local=off", f"replicate-0.read-subvolume-index={member}"]
        for other in self.members:
            if other != member:
                options.append(f"client-{other}.remote-host={self.peers[other].split(':')[0]}")
        return [
            self.program,
            "--no-daemon",
            f"--log-file={self.folder}/log{member}",
            f"--volfile-server={NEAR}",
            "--volfile-id=v",
            *(f"--xlator-option=v-{option}" for option in options),
            str(self.mount(member)),
        ]

    def serves(self, member: int) -> bool:
        """Whether the mount has reached all bricks."""
        graph = self.mount(member) / ".meta/graphs/active"
        try:
            states = [(graph / f"v-client-{i}/private").read_text() for i in self.members]
        except OSError:
            return False
        return all("connected = 1" in state for state in states)

    def kill(self, member: int) -> None:
        super().kill(member)
        # It fails if the member had not mounted yet.
        subprocess.run(["umount", "--quiet", "--lazy", self.mount(member)], check=False)
