"""units_judge.py ROOT CGROUP OLD [STEP...]: the shipped units on one machine, which has just been
upgraded from the program OLD. Each step begins and ends with a running daemon."""

import os
import sys
from pathlib import Path

from packaged import UNITS, Machine, Release, machine_of, prepare

OLD, NEW = Release(sys.argv[3]), Release(os.environ["QUORUMFS"])
DEAD = "Transport endpoint is not connected"
STATE = "systemctl show -P ActiveState quorumfs@q"


def upgrade(machine: Machine) -> None:
    machine.boot()
    machine.run("dpkg -i /srv/old.deb && mkdir /var/lib/quorumfs")
    machine.run("quorumfs init /var/lib/quorumfs/q && systemctl enable --now quorumfs@q")
    machine.run("mkdir /mnt/q/app && echo first >/mnt/q/app/config")
    machine.run("dpkg -i /srv/new.deb && systemctl restart quorumfs@q")
    machine.run("systemctl is-system-running --wait")


def mounts_made(machine: Machine) -> int:
    """A mount's numbers are used again, so this counts the starts that have made a new mount."""
    log = machine.run("journalctl --sync && journalctl -t quorumfs")
    return log.count("mount: mounted") - log.count("took over the mount")


def each_stop_leaves_errors(machine: Machine) -> None:
    for stop in ("systemctl stop quorumfs@q", "quorumfs stop /mnt/q", "umount /mnt/q"):
        machine.wait_for(stop)
        machine.wait_for(f"[ $({STATE}) = inactive ]")
        assert DEAD in machine.call("ls /mnt/q").stderr, f"the tree looks empty after {stop}"
        assert not machine.ask("mountpoint /mnt/q")
        machine.run("systemctl start quorumfs@q && grep first /mnt/q/app/config")
    assert machine.run("grep -c ' /mnt/q ' /proc/mounts") == "2\n"


def sighup_starts_the_next_daemon(machine: Machine) -> None:
    daemon, mount = machine.daemon(), mounts_made(machine)
    machine.run(f"kill -HUP {daemon}")
    machine.wait_for(f"! kill -0 {daemon} && [ $({STATE}) != deactivating ]")
    machine.run("cat /mnt/q/app/config")
    assert machine.daemon() not in (0, daemon) and mounts_made(machine) == mount


def restarts_together(machine: Machine) -> None:
    """web needs the tree in order to stop, and always asks when the daemon has left."""
    stop = "while kill -0 $(cat /run/daemon); do sleep 0.05; done\ncat /mnt/q/app/config\n"
    machine.write("/srv/stop", stop)
    service = "ExecStart=quorumfs announce /mnt/q/web up -- sleep infinity"
    mount = mounts_made(machine)
    for release in (OLD, NEW):
        machine.add_service("web", release.drop_in, f"{service}\nExecStop=sh /srv/stop")
        machine.run("systemctl daemon-reload && systemctl start web")
        daemon = machine.daemon()
        machine.run(f"echo {daemon} >/run/daemon && systemctl restart quorumfs@q web")
        assert mounts_made(machine) == mount, "the restart has ended the mount"
        machine.run("systemctl restart web quorumfs@q")
        machine.wait_for("grep up /mnt/q/web")
        assert mounts_made(machine) == mount, "the restart has ended the mount"
    machine.run("systemctl stop quorumfs@q web")
    assert machine.run(STATE) == "inactive\n"
    machine.run("systemctl start quorumfs@q")


def boot_and_shutdown_keep_their_order(machine: Machine) -> None:
    network = "[Unit]\nBefore=network-online.target"
    waits = "ExecStart=sh -c 'until [ -e /run/online ]; do sleep 0.1; done'"
    machine.add_service("late-network", network, f"Type=oneshot\n{waits}")
    lists = "ExecStart=-ls /mnt/q\nStandardError=file:/run/early"
    machine.add_service("early", "", f"Type=oneshot\nProtectSystem=strict\n{lists}")
    user = (
        "Type=oneshot\nRemainAfterExit=yes\nProtectSystem=strict\nReadWritePaths=/mnt/q\n"
        "ExecStart=quorumfs lock %N -- quorumfs put /mnt/q/%N started\n"
        "ExecStop=sh -c 'sleep 1; echo stopped >/mnt/q/%N.end'"  # a service that is slow to stop
    )
    machine.add_service("old", OLD.drop_in, user)
    machine.add_service("new", NEW.drop_in, user)
    machine.write("/etc/quorumfs/follow/app.conf", "FROM=/mnt/q/app\nTO=/run/app\n")
    machine.run("systemctl enable late-network early quorumfs-follow@app")
    machine.run("systemctl enable --now old new")
    machine.reboot()
    machine.wait_for("systemctl show -P ExecMainExitTimestamp early | grep :")
    assert DEAD in machine.run("cat /run/early"), "the tree looks empty at boot"
    machine.run("touch /run/online && systemctl is-system-running --wait")
    assert machine.run("cat /mnt/q/old.end /mnt/q/new.end") == "stopped\n" * 2
    machine.wait_for("grep first /run/app/config")
    machine.run("systemctl stop old new quorumfs-follow@app")


def a_path_unit_hears_the_next_daemon(machine: Machine) -> None:
    reload = "ExecReload=cp /mnt/q/site/config /run/site"
    machine.add_service("site", "", f"ExecStart=sleep infinity\n{reload}")
    machine.add_path_unit()
    machine.run("mkdir /mnt/q/site && touch /mnt/q/site/config")
    machine.run("systemctl enable --now site config-reload@site.path")
    for signal in ("TERM", "HUP", "KILL"):
        daemon = machine.daemon()
        machine.run(f"kill -{signal} {daemon}")
        if signal == "TERM":
            machine.wait_for(f"[ $({STATE}) = inactive ] && systemctl start quorumfs@q")
        machine.wait_for(f"! kill -0 {daemon} && [ $({STATE}) = active ]")
        machine.wait_for("! systemctl list-jobs | grep config-reload")
        machine.run(f"echo {signal} >/mnt/q/site/config")
        machine.wait_for(f"grep {signal} /run/site")
    machine.run("systemctl disable --now site config-reload@site.path")


def a_stop_ends_a_restart_that_waits_for_a_close(machine: Machine) -> None:
    options = "--cluster 1=127.0.0.1:7401,2=127.0.0.1:7402 --key /srv/key"
    for number, name in enumerate("xy", 1):
        machine.run(f"quorumfs init /var/lib/quorumfs/{name} --id {number} {options}")
    machine.run("echo close-timeout = 8s >>/var/lib/quorumfs/x/quorumfs.conf")
    machine.run("systemctl start quorumfs@x quorumfs@y && quorumfs status /mnt/x --wait")
    machine.run("mkfifo /run/go")
    writer = "exec 9>/mnt/x/f; echo new >&9; : >/run/open; : </run/go; exec 9>&-"
    machine.run(f"systemd-run sh -c '{writer}'")
    machine.wait_for("[ -e /run/open ]")
    machine.run("systemctl stop quorumfs@y && : >/run/go")
    machine.run("systemctl restart --no-block quorumfs@x")
    machine.wait_for("journalctl -t quorumfs | grep 'the restart waits for closes'")
    machine.run("systemctl stop quorumfs@x")
    state = machine.run("systemctl show -P ActiveState,Result quorumfs@x")
    assert set(state.split()) == {"inactive", "success"}, state


def a_late_disk_hides_nothing(machine: Machine) -> None:
    """The disk comes after the placeholder: first before the network, and then after it."""
    waits = "Type=oneshot\nExecStart=sh -c 'until [ -e /run/%N ]; do sleep 0.1; done'"
    machine.add_service("disk", "[Unit]\nDefaultDependencies=no", waits)
    machine.add_service("network", "[Unit]\nBefore=network-online.target", waits)
    machine.call("systemctl disable late-network old new")
    machine.run("systemctl enable network")
    machine.write("/etc/fstab", "tmpfs /mnt tmpfs nofail,x-systemd.requires=disk.service 0 0\n")
    for is_network_first in (False, True):
        machine.reboot()
        machine.wait_for("systemctl is-active basic.target")
        assert DEAD in machine.call("ls /mnt/q").stderr
        if is_network_first:
            machine.run("touch /run/network && systemctl start network-online.target")
            assert machine.run(STATE) == "inactive\n", "the daemon has not waited for the disk"
        machine.run("touch /run/disk && systemctl start mnt.mount")
        if not is_network_first:
            machine.wait_for(f"ls /mnt/q 2>&1 | grep '{DEAD}'")
        machine.run("touch /run/network && systemctl start quorumfs@q")
        machine.run("grep first /mnt/q/app/config && systemctl stop quorumfs@q")
        assert DEAD in machine.call("ls /mnt/q").stderr, "the tree looks empty after a stop"
    machine.run("rm /etc/fstab && systemctl disable network")
    machine.reboot()
    machine.wait_for("grep first /mnt/q/app/config")


def another_mount_point(machine: Machine) -> None:
    command = "quorumfs mount -f -o protect /var/lib/quorumfs/b /srv/b"
    machine.write(
        f"{UNITS}/quorumfs@b.service.d/a.conf", f"[Service]\nExecStart=\nExecStart={command}"
    )
    machine.run("mkdir /srv/b && systemctl daemon-reload && systemctl start quorumfs@b")
    machine.run("systemctl stop quorumfs@b && ls /mnt/b")
    assert DEAD in machine.call("ls /srv/b").stderr


def a_mistyped_name_hides_no_files(machine: Machine) -> None:
    machine.run("mkdir /mnt/disk /mnt/plain && touch /mnt/plain/f")
    machine.run("mount -t tmpfs tmpfs /mnt/disk")
    for name in ("disk", "plain"):
        assert not machine.ask(f"systemctl start quorumfs@{name}")
        machine.run(f"systemctl stop quorumfs@{name} && touch /mnt/{name}/new")
    machine.run("umount /mnt/disk")


def removal_leaves_no_placeholder(machine: Machine) -> None:
    assert not machine.ask("systemctl start quorumfs@missing")
    machine.run("systemctl stop quorumfs@missing")
    assert DEAD in machine.call("ls /mnt/missing").stderr
    machine.run("mkdir /mnt/foreign /mnt/off /var/lib/quorumfs/off")
    machine.run("chattr +i /mnt/foreign /mnt/off")
    machine.run("dpkg -r quorumfs && ls /mnt/missing /mnt/q/app/config")
    machine.run("systemctl stop quorumfs@q")
    assert DEAD in machine.call("ls /mnt/q").stderr
    machine.run("dpkg -P quorumfs && ls /mnt/q")
    machine.run("rmdir /mnt/q /mnt/missing /mnt/off")
    assert not machine.ask("rmdir /mnt/foreign")


STEPS = (
    each_stop_leaves_errors,
    sighup_starts_the_next_daemon,
    restarts_together,
    boot_and_shutdown_keep_their_order,
    a_path_unit_hears_the_next_daemon,
    a_stop_ends_a_restart_that_waits_for_a_close,
    a_late_disk_hides_nothing,
    another_mount_point,
    a_mistyped_name_hides_no_files,
    removal_leaves_no_placeholder,
)


def main() -> None:
    image, cgroup = map(Path, sys.argv[1:3])
    steps = {step.__name__: step for step in STEPS}
    prepare(image, OLD, NEW)
    with machine_of(image, cgroup, "host1") as machine:
        upgrade(machine)
        for name in sys.argv[4:] or steps:
            steps[name](machine)


if __name__ == "__main__":
    main()
