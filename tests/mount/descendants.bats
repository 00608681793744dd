#!/usr/bin/env bats
# A writer's descendants see its new file whatever their session is, as under sudo with use_pty.
load ../lib/harness

setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

# writer CODE: Python, in which run(SCRIPT) is the output of a grandchild in a new session.
writer() {
    within 60 python3 -c '
import os, subprocess, tempfile
def run(script):
    return subprocess.check_output(["setsid", "-fw", "sh", "-ec", script], text=True)
'"$1"
}

@test "a check in another session reads a temporary file, and what is added to it" {
    writer '
with tempfile.NamedTemporaryFile("w", dir=".") as f:
    f.write("this is no sudo rule"); f.flush()
    assert run(f"cat {f.name}") == "this is no sudo rule"
    assert run(f"stat -c %s {f.name}") == "20\n"
    f.write("!"); f.flush()
    assert run(f"cat {f.name}") == "this is no sudo rule!"'
}

@test "it finds, lists and copies a file that has no commit yet" {
    writer '
with open("f", "w") as f:
    f.write("new"); f.flush()
    assert run("ls; cp f g; cat f g") == "f\nnewnew"'
}

@test "it renames the file with its content" {
    writer '
for mode in "wx":
    with open("tmp", mode) as f:
        f.write(mode); f.flush()
        assert run("mv tmp f; cat f") == mode'
}

@test "sudo on a terminal refuses a broken rule" {
    [ "$EUID" = 0 ] || skip "sudo would ask for a password"
    writer '
import pty
with tempfile.NamedTemporaryFile("w", dir=".") as f:
    f.write("this is no sudo rule\n"); f.flush()
    said = []
    status = pty.spawn(["sudo", "visudo", "-cf", f.name], lambda fd: said.append(os.read(fd, 999)) or said[-1])
    assert os.waitstatus_to_exitcode(status) == 1 and b"syntax error" in b"".join(said), said' </dev/null
}

@test "other sessions see nothing of it, and descendants the old content of an old file" {
    needs_quorumfs
    actor_start A setsid
    A open 3 "$T/new" wct
    A write 3 new
    others_miss new
    echo -n old >f
    writer '
with open("f", "w") as f:
    f.write("new"); f.flush()
    assert run("cat f") == "old"'
}
