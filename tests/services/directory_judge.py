"""directory_judge.py ROOT CGROUP: "Move a directory into the tree" under real systemd, with a boot.

tests/examples/manual_directory.bats compares the page's output, and has two machines."""

import sys
from pathlib import Path

from boot_judge import OTHERS, expect, install, wait_for
from container import Container
from unit import becomes

sys.path.append(str(Path(__file__).parents[1] / "examples"))
import transcript  # type: ignore[import]


def type_section(system: Container, section: str) -> None:
    steps = transcript.parse(list(transcript.console_lines("directory.md", section)))
    assert steps, f"the page has no transcript in {section}"
    system.write("/srv/section", "".join(f"{step.command}\n" for step in steps))
    system.run("bash -e /srv/section")


def edit(system: Container, text: str) -> None:
    system.run(f"echo 'server {{ listen 8080; return 200 {text}; }}' >/etc/nginx/conf.d/site.conf")


def boot_before_the_others(system: Container) -> None:
    system.kill()
    assert becomes(lambda: "populated 0" in (system.cgroup / "cgroup.events").read_text(), 60)
    system.power_on()
    wait_for(system, "systemctl list-jobs | grep 'quorumfs-wait@q.*running'")
    system.run(f"systemctl start {OTHERS}")


def judge(system: Container) -> None:
    install(system)
    system.run("systemctl enable --now nginx")
    for section in "copy-it-in", "link-to-it", "reload-on-each-change-and-wait-at-boot":
        type_section(system, section)
    edit(system, "first")
    expect("first")
    boot_before_the_others(system)
    expect("first")
    edit(system, "too many words")
    wait_for(system, "journalctl -u nginx-reload | grep 'invalid number of arguments'")
    expect("first")
    edit(system, "second")
    expect("second")
    type_section(system, "move-it-out-again")
    system.run(f"systemctl stop quorumfs@q {OTHERS} && systemctl restart nginx")
    expect("second")


if __name__ == "__main__":
    container = Container(Path(sys.argv[1]), Path(sys.argv[2]))
    try:
        judge(container)
    finally:
        container.kill()
