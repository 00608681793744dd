# Programs that execute others while they have files open. The kernel closes such files within execve(2), and lets nobody look at the process
# until that close is answered: so the mount must answer without a look at it.
load ../lib/harness
setup_file() { mount_file --timeout 10m; } # so that no timeout ends a close that hangs
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

# ---- Helpers --------------------------------------------------------------------------------------------------------------------

# ends COMMAND...: it does, and afterwards the mount answers.
ends() {
    within 30 "$@" || { fail "exit status $?: $*"; return 1; }
    within 30 cat "$MNT/.quorum/revision" >/dev/null || fail "the mount hangs after: $*"
}

# ---- The file is closed by the program that opened it ------------------------------------------------------------------------------

@test "a program in C that executes another one has written its file" {
    ends becomes new wc write a -- true
    holds new a
    ends becomes new wa write b -- true
    holds new ab
    ends becomes new wt write c -- true
    holds new c
    ends becomes new w write d -- true
    holds new d
}

@test "so has one in python" {
    ends python3 -c 'import os; f = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND); os.write(f, b"restarting\n"); os.execvp("true", ["true"])'
    holds log 'restarting\n'
}

@test "so has one in perl" {
    ends perl -e 'open(F, ">", "pid"); print F "x\n"; exec "/bin/true"'
    holds pid 'x\n'
}

@test "a file that was made and not written to is there, empty" {
    ends becomes new wc -- true
    others_see new ''
    ends becomes only wcx -- true
    others_see only ''
    put f old
    ends becomes f wt -- true
    others_see f ''
}

@test "a file that was made with O_EXCL is written" {
    ends becomes new wcx write v -- true
    others_see new v
}

@test "the program that comes after sees what was written" {
    needs_quorumfs
    put f old
    for i in $(seq 20); do
        same seen "$(ends becomes f wt write "$i" -- cat f)" "$i"
        same "seen of a new file" "$(ends becomes "n$i" wc write "$i" -- cat "n$i")" "$i"
    done
}

@test "a file that goes on as the next program's output is one revision" {
    put f old
    expect_revisions 1 "becomes f wt write 'head ' out -- sh -c 'echo tail'"
    holds f 'head tail\n'
}

@test "a program that holds an fcntl lock gives it back, and what it wrote is there" {
    put f old
    ends becomes f r lock write new -- true
    holds f new
    ends becomes f r lock -- true
    ends becomes f r lock write two -- true
    holds f two
}

# ---- The file is closed by children as well -------------------------------------------------------------------------------------------

@test "children write to a file that their parent closes meanwhile" {
    ends python3 -c '
import os, subprocess
for i in range(50):
    f = open("out%d" % i, "w")
    child = subprocess.Popen(["sh", "-c", "echo a; echo %d" % i], stdout=f)
    f.close()
    assert child.wait() == 0
for i in range(50):
    assert open("out%d" % i).read() == "a\n%d\n" % i, i'
}

@test "nobody sees an empty file while a child is about to write the new content" {
    needs_quorumfs
    put f old
    expect_revisions 1 'python3 -c "
import os, subprocess
child = subprocess.Popen([\"sh\", \"-c\", \"read go; echo new\"], stdin=subprocess.PIPE, stdout=open(\"f\", \"w\"))
assert subprocess.run([\"setsid\", \"-w\", \"cat\", \"f\"], capture_output=True).stdout == b\"old\"
child.communicate(b\"go\\n\")
assert subprocess.run([\"setsid\", \"-w\", \"cat\", \"f\"], capture_output=True).stdout == b\"new\\n\""'
    holds f 'new\n'
}

@test "many programs at once execute others with files open" {
    ends bash -c 'for i in $(seq 60); do becomes "f$i" wc write "$i" -- true & done; wait'
    for i in $(seq 60); do holds "f$i" "$i"; done
}

# ---- Control files -----------------------------------------------------------------------------------------------------------------

@test "a named lock ends when its holder executes another program" {
    needs_quorumfs
    ends becomes "$MNT/.quorum/locks/exec" w write host1 -- true
    ends becomes "$MNT/.quorum/locks/exec" w write host2 -- true
    becomes_free() { [ -z "$(cat "$MNT/.quorum/locks/exec")" ]; }
    wait_until 5 becomes_free
}

@test "a lease whose keeper executes another program is there until its time is over" {
    needs_quorumfs
    mkdir "$MNT/.quorum/leases/exec"
    ends becomes "$MNT/.quorum/leases/exec/alive" w -- true
    [ -d "$MNT/.quorum/leases/exec" ]
    rmdir "$MNT/.quorum/leases/exec"
}

# ---- When processes cannot be looked at ------------------------------------------------------------------------------------------------

@test "while a look at one process stands still everybody else goes on" {
    needs_quorumfs
    needs_failpoints
    local stuck
    daemon_stop
    QUORUMFS_FAILPOINTS="fs.look=hold:$S/hold@1" daemon_start --timeout 10m
    mkdir -p "$T"
    cd "$T"
    touch "$S/hold"
    (echo new >f) &
    stuck=$!
    wait_until 5 eval 'grep -q nanosleep /proc/"$(daemon_pid)"/task/*/wchan' # the first look is the one that stands still
    waits $stuck
    ends bash -c 'for i in $(seq 50); do echo $i >old; [ "$(cat old)" = $i ] && mkdir d$i && truncate -s 1 old && mv old new && mv new old || exit 1; done'
    kill -0 $stuck || fail "the look did not stand still"
    others_miss f
    rm "$S/hold"
    wait $stuck
    others_see f 'new\n'
    daemon_stop
    daemon_start
}

# bats test_tags=slow
@test "a close whose process cannot be looked at in time fails, and is committed when nobody has the file any more" {
    needs_quorumfs
    needs_failpoints
    daemon_stop
    QUORUMFS_FAILPOINTS="fs.look=hold:$S/hold" daemon_start --timeout 5s # the commits have to succeed within it
    mkdir -p "$T"
    cd "$T"
    touch "$S/hold"
    actor_start A
    A open 3 f wct
    A write 3 $'new\n'
    A fails ETIMEDOUT close 3
    A exit
    others_see f 'new\n'
    ends becomes exec wc write x -- true
    others_see exec x
    rm "$S/hold"
    daemon_stop
    daemon_start
}
