#!/usr/bin/env bats
# A writer's descendants read what it has written whatever their session is, as under sudo with use_pty.
# shellcheck disable=SC2016 # texts for other shells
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

@test "other sessions see nothing of it" {
    needs_quorumfs
    actor_start A setsid
    A open 3 "$T/new" wct
    A write 3 new
    others_miss new
}

# ---- A file that is overwritten ----

@test "a check reads a new content before its close, and strangers the old one" {
    needs_quorumfs
    put f 'the old content'
    writer '
with open("f", "w") as f:
    f.write("new"); f.flush()
    assert run("cat f; stat -c %s f; orphan cat f; orphan stat -c %s f") == "new3\nthe old content15\n"
    assert open("f").read() == "new"
    f.write("er"); f.flush()
    assert run("cat f") == "newer"
    assert run("orphan cat f") == "the old content"'
    holds f newer
}

@test "so it does with edits in place, and with a truncation" {
    put f 'the old content'
    writer '
with open("f", "r+") as f:
    f.seek(4); f.write("new"); f.flush()
    assert run("cat f") == "the new content"
    f.truncate(7)
    assert run("cat f; wc -c <f") == "the new7\n"
    f.truncate(0)
    assert run("cat f; wc -c <f") == "0\n"'
}

@test "a script reads the log that it has begun anew, in one revision" {
    put log 'yesterday\n'
    in_bash_and_dash expect_revisions 1 'exec >log; echo "today $$"; read -r line <log
        [ "$line" = "today $$" ] && [ "$(cat log)" = "today $$" ]'
}

@test "each way to read gives the new content, be it shorter or longer" {
    writer '
ways = """cat f; cp f copy; cat copy; tar cf - f | tar xOf -; tail -c 99999 f; python3 -c "
import mmap, os, shutil
fd = os.open(\\"f\\", os.O_RDONLY)
size = os.fstat(fd).st_size
assert os.lseek(fd, 0, os.SEEK_END) == size
for _ in range(2):
    os.write(1, os.pread(fd, size, 0))
os.write(1, mmap.mmap(fd, 0, mmap.MAP_PRIVATE)[:])
os.write(1, open(shutil.copyfile(\\"f\\", \\"sent\\"), \\"rb\\").read())" """
for old, new in ("o" * 9000, "new"), ("old", "n" * 9000), ("", "new"):
    with open("f", "w") as f:
        f.write(old)
    with open("f", "w") as f:
        f.write(new); f.flush()
        run("orphan stat f")
        assert run(ways) == new * 8, (len(old), len(new))'
}

@test "a reader goes on with what is added, also after the close, and then with later versions" {
    put f old
    actor_start A
    A open 3 f wt
    A write 3 one
    actor_fork A B
    B close 3
    B open 4 f r
    B read 4 99
    same "at first" "$(said)" one
    A write 3 two
    B read 4 99
    same "what was added" "$(said)" two
    A write 3 three
    A close 3
    B read 4 99
    same "after the close" "$(said)" three
    put f later
    B pread 4 0 99
    same "from the start" "$(said)" later
    put f 'a longer one'
    B size 4
    same size "$(said)" 12
}

@test "a reader that has seen the writes of a killed writer finds the old content at the start" {
    needs_quorumfs
    put f old
    actor_start A
    A open 3 f wt
    A write 3 half
    actor_fork A B
    B close 3
    B open 4 f r
    B read 4 99
    same "at first" "$(said)" half
    actor_signal A KILL
    expect_log 'are dropped'
    B pread 4 0 99
    same "from the start" "$(said)" old
}

@test "a command that opens its input before it writes gets the old content, and its size" {
    needs_quorumfs
    put f 'b\na\n'
    in_bash_and_dash x 'sort f >f'
    holds f 'a\nb\n'
    x '{ echo first; stat -c %s -; tr ab AB; } <f >f'
    holds f 'first\n4\nA\nB\n'
}

@test "a service that the writer had started before, and its other threads, get the old content" {
    needs_quorumfs
    put f old
    writer '
import time
from concurrent.futures import ThreadPoolExecutor
service = subprocess.Popen(["sh", "-c", "read go; read -r line <f; echo $line"], text=True,
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
tick = int(time.clock_gettime(time.CLOCK_BOOTTIME) * 100)
while int(time.clock_gettime(time.CLOCK_BOOTTIME) * 100) == tick:
    pass
with open("f", "w") as f, ThreadPoolExecutor(1) as pool:
    f.write("half"); f.flush()
    assert service.communicate("go\n")[0] == "old\n"
    assert pool.submit(lambda: open("f").read()).result() == "old"
    assert run("cat f") == "half"'
}
