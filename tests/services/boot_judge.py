"""boot_judge.py ROOT CGROUP: what does nginx answer, if it is set up as the manual says?

The member q is the machine under test. The members b and c stand for the other machines, so
they are not started at boot."""

import os
import re
import shutil
import sys
import urllib.request
from pathlib import Path

from container import EXAMPLES, Container
from unit import becomes

UNITS = "/etc/systemd/system"
OTHERS = "quorumfs@b quorumfs@c"


def unit_in(page: str) -> str:
    text = (EXAMPLES / "../fs/manual" / page).read_text()
    return str(re.findall(r"```text\n(\[Unit\].*?)```", text, re.S)[0])


def answer() -> str:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        return str(direct.open("http://127.0.0.1:8080", timeout=5).read().decode())
    except OSError as error:
        return str(error)


def expect(text: str) -> None:
    assert becomes(lambda: answer() == text, 60, 0.2), f"nginx answers {answer()}, not {text}"


def wait_for(system: Container, command: str) -> None:
    assert becomes(lambda: system.ask(command), 60, 0.3), command


def publish(system: Container, text: str) -> None:
    """Both the watch of a directory and that of a file have to notice the change."""
    system.run(f"echo 'server {{ listen 8080; return 200 {text}; }}' >/mnt/q/nginx/site.conf")
    expect(text)
    system.run(f"echo {text} >/mnt/q/app/config")
    wait_for(system, f"grep -x {text} /run/app")


def install(system: Container) -> None:
    system.install(os.environ["QUORUMFS"])
    shutil.copytree(EXAMPLES / "systemd", system.root / "lib/systemd/system", dirs_exist_ok=True)
    system.boot()
    members = "1=127.0.0.1:7401,2=127.0.0.1:7402,3=127.0.0.1:7403"
    system.run("mkdir -p /var/lib/quorumfs")
    for number, name in enumerate("qbc", 1):
        options = f"--id {number} --cluster {members} --key /srv/key"
        system.run(f"quorumfs init /var/lib/quorumfs/{name} {options}")
    system.run(f"systemctl enable quorumfs@q && systemctl start quorumfs@q {OTHERS}")
    system.run("quorumfs status /mnt/q --wait")
    system.run("cd /mnt/q && mkdir nginx app && touch nginx/required app/config")


def configure(system: Container) -> None:
    includes = "/nginx/*.conf;", "/nginx/required;"
    system.write("/etc/nginx/conf.d/tree.conf", "".join(f"include /mnt/q{i}\n" for i in includes))
    system.write("/usr/local/bin/my-server", "#!/bin/sh\nexec sleep infinity\n", 0o755)
    system.write(f"{UNITS}/my-server.service", unit_in("locks.md"))
    watch = "Restart=always\nExecStart=quorumfs watch --latest"
    for name, lines in {
        "reloader": f"{watch} /mnt/q/nginx -- sh -c 'nginx -t && nginx -s reload'",
        "app-reloader": f"{watch} /mnt/q/app/config -- systemctl reload app",
        "app": "ExecStart=sleep infinity\nExecReload=cp /mnt/q/app/config /run/app",
    }.items():
        text = f"[Service]\n{lines}\n[Install]\nWantedBy=multi-user.target\n"
        system.write(f"{UNITS}/{name}.service", text)
    for name in ("nginx", "reloader", "app-reloader"):
        system.write(f"{UNITS}/{name}.service.d/override.conf", unit_in("guide.md"))
    system.run("systemctl enable --now my-server reloader app app-reloader")
    publish(system, "first")


def boot_before_the_others(system: Container) -> None:
    system.kill()
    assert becomes(lambda: "populated 0" in (system.cgroup / "cgroup.events").read_text(), 60)
    system.power_on()
    assert not becomes(lambda: system.ask("systemctl is-failed nginx"), 15, 1), "nginx has failed"
    system.run(f"systemctl start {OTHERS}")
    expect("first")
    system.run("systemctl is-system-running --wait")
    publish(system, "booted")


def reload_in_an_outage(system: Container) -> None:
    system.run(f"systemctl stop {OTHERS}")
    wait_for(system, "! timeout 1 ls /mnt/q/nginx")
    assert not system.ask("timeout 1 nginx -t"), "the check passes without the tree"
    system.run("systemctl reload --no-block nginx")
    assert not becomes(lambda: answer() != "booted", 3, 0.2), "the reload has emptied nginx"
    system.run(f"systemctl start {OTHERS} && quorumfs status /mnt/q --wait")
    publish(system, "saved")


def read_the_journal(system: Container) -> None:
    journal = "journalctl -u quorumfs@q -o cat"
    release = system.run("quorumfs --version").split()[1]
    wait_for(system, f"{journal} | grep 'regained the majority'")
    assert f"quorumfs: release {release} starts" in system.run(journal).splitlines()
    warnings = system.run(f"{journal} -p warning")
    assert "lost the majority" in warnings and "leads term" not in warnings, warnings
    system.call("systemctl start quorumfs@missing; systemctl stop quorumfs@missing")
    wait_for(system, "journalctl -t quorumfs -p err | grep 'if its disk is not mounted'")


def restore(system: Container) -> None:
    system.run("quorumfs backup /srv/backup.db --mount /mnt/q")
    publish(system, "mistake")
    wait_for(system, "grep web7 /mnt/q/.quorum/locks/db")
    system.run(f"systemctl stop quorumfs@q {OTHERS}")
    runs = "systemctl is-active quorumfs@q"
    assert not becomes(lambda: system.ask(runs), 15, 1), "a unit has started the daemon again"
    expect("mistake")
    system.run("mv /var/lib/quorumfs/q /var/lib/quorumfs/q.before")
    system.run("quorumfs restore /srv/backup.db /var/lib/quorumfs/q && systemctl start quorumfs@q")
    expect("saved")
    wait_for(system, "grep web7 /mnt/q/.quorum/locks/db")
    publish(system, "restored")


def main() -> None:
    system = Container(Path(sys.argv[1]), Path(sys.argv[2]))
    try:
        for step in (install, configure, boot_before_the_others, reload_in_an_outage):
            step(system)
        read_the_journal(system)
        restore(system)
    except AssertionError:
        print(system.call("journalctl -n 60").stdout)
        raise
    finally:
        system.kill()


if __name__ == "__main__":
    main()
