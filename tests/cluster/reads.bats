# Reads of three members: what returned on one is seen on each other, by the next call, however far behind that member is; and what is
# to be had without a quorum.
load ../lib/harness
load ../lib/cluster
# What is refused at once does not wait for that.
setup_file() {
    export QUORUMFS_TIMEOUT=40s
    cluster_file 3
}
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() {
    rm -f "$QFS_ROOT/barrier.off"
    leave_cluster_test
}

# slow_follower [MS]: a follower that applies each entry 40 ms (or MS) late from now on, and whose barriers a test can switch off; says which.
slow_follower() {
    local f
    f=$(others "$(wait_leader)" | head -1)
    member_stop "$f" || return 1
    QUORUMFS_FAILPOINTS="store.apply=stall:${1:-40},fs.barrier.off=while:$QFS_ROOT/barrier.off" members_start "$f" || return 1
    wait_leader >/dev/null
    echo "$f"
}

usual() { # usual N: without failpoints again
    member_stop "$1" && members_start "$1"
}

reads() { within 120 python3 "$BATS_TEST_DIRNAME/reads.py" "$QFS_ROOT/m$1" "$QFS_ROOT/m$2" "$3" "$4"; }

@test "what returned on one member is seen by the next call on each other" {
    local a b
    for a in $(members); do
        for b in $(others "$a"); do reads "$a" "$b" "$T.$a.$b" "$(rounds_of 1 10)"; done
    done
}

# bats test_tags=slow
@test "also on a member that lags behind, with and without read leases" {
    needs_failpoints
    local f how
    for how in leased linearizable; do
        f=$(QUORUMFS_READS=$how slow_follower)
        reads "$(wait_leader)" "$f" "$T.$how" 2
        usual "$f"
    done
}

@test "with reads=local what is written goes to the file that has the name now" {
    needs_failpoints
    local f
    f=$(QUORUMFS_READS=local slow_follower)
    within 60 python3 - "$QFS_ROOT/m$(wait_leader)" "$QFS_ROOT/m$f" "$T" <<'END'
import ctypes, sys
from pathlib import Path
here, there = (Path(m, sys.argv[3]) for m in sys.argv[1:3])
for name in 'd/f', 'd/g', 'e/f':
    (here / name).parent.mkdir(parents=True, exist_ok=True)
    (here / name).write_text('first')
for old, new in ('d/f', 'd/g'), ('d', 'e'):
    Path(sys.argv[2], '.quorum/revision').read_text()  # it has caught up
    # One exchange: between two renames a local read would rightly find no directory.
    assert ctypes.CDLL(None).renameat2(-100, bytes(here / old), -100, bytes(here / new), 2) == 0
    (there / 'd/f').write_text(new)
    assert (here / 'd/f').read_text() == new, new
END
    usual "$f"
}

# bats test_tags=slow
@test "a directory that was just looked at, and that another member has renamed, can be used by its new name" {
    mkdir "$M1/$T.0"
    within 60 python3 - "$M1/$T" "$M2/$T" <<'END'
import os, sys
here, there = sys.argv[1:]
for i in range(50):
    open(here + '.0/f', 'w').close()
    os.stat(there + '.0')
    os.rename(here + '.0', here + '.1')
    if i % 2:
        os.unlink(there + '.1/f')
    os.rename(there + '.1', there + '.0')
END
}

@test "the planted stale read: without the barrier a member that lags shows what was" {
    needs_failpoints
    local f
    f=$(slow_follower)
    touch "$QFS_ROOT/barrier.off"
    ! reads "$(wait_leader)" "$f" "$T" 2 >"$QFS_ROOT/seen" || fail "nobody noticed"
    grep -q 'saw' "$QFS_ROOT/seen" || { cat "$QFS_ROOT/seen"; fail "it failed for another reason"; }
    rm "$QFS_ROOT/barrier.off"
    usual "$f"
}

# bats test_tags=slow
@test "what is read beside writers in place is one version, and its size is the one that was told" {
    local a b
    for a in $(members); do
        mkdir "$QFS_ROOT/m$a/$T.$a"
        for b in $a $((a % 3 + 1)); do
            within 120 python3 "$BATS_TEST_DIRNAME/whole.py" "$QFS_ROOT/m$a/$T.$a" "$QFS_ROOT/m$b/$T.$a" 400
        done
    done
}

# needs_no_barrier N: what these control files ask for is answered by the read lease, if the member has one.
# One process asks, again and again: on a busy machine a lease ends before several have started.
needs_no_barrier() {
    within 30 python3 - "$QFS_ROOT/m$1/.quorum" "$T" <<'END'
import os, sys
os.chdir(sys.argv[1])
def barriers() -> list[str]:
    with open('metrics') as lines:
        return [x for x in lines if x.startswith('quorumfs_barriers_total ')]
while True:
    before = barriers()
    os.listdir('leases')
    os.listdir('history')
    os.mkdir('txn/' + sys.argv[2])
    os.rmdir('txn/' + sys.argv[2])
    if barriers()[0] == before[0]:
        break
END
}

@test "control files use the read lease, too" {
    needs_no_barrier "$(others "$(wait_leader)" | head -1)"
}

# bats test_tags=slow
@test "a member reads its own writes" {
    local id
    for id in $(members); do reads "$id" "$id" "$T.$id" 5; done
}

# bats test_tags=slow
@test "a mapping shows what another member wrote" {
    local l f
    l=$(wait_leader)
    f=$(others "$l" | head -1)
    write_on "$l" "$T" 'aaaa'
    python3 - "$QFS_ROOT/m$f/$T" "$QFS_ROOT/m$l/$T" <<'END'
import mmap, os, sys, time
fd = os.open(sys.argv[1], os.O_RDONLY)
m = mmap.mmap(fd, 5, mmap.MAP_PRIVATE, mmap.PROT_READ)
assert m[:4] == b'aaaa', m[:4]
other = os.open(sys.argv[2], os.O_WRONLY)
for i in range(300):
    text = b'%04d' % i
    os.pwrite(other, text, 0)
    os.fsync(other)
    os.stat(sys.argv[1])
    assert m[:4] == text, (m[:4], text)
END
}

# bats test_tags=slow
@test "readers of a file that others replace all the time always read a whole version, never an older one" {
    local l f
    l=$(wait_leader)
    f=$(others "$l" | head -1)
    write_on "$l" "$T" 0
    python3 - "$QFS_ROOT/m$l/$T" 3>&- <<'END' &
import os, sys
for i in range(300):
    with open(sys.argv[1] + '.t', 'w') as f:
        f.write(str(i))
    os.rename(sys.argv[1] + '.t', sys.argv[1])
END
    local writer=$!
    python3 - "$QFS_ROOT/m$f/$T" $writer <<'END'
import os, sys
last, n = -1, 0
while last < 299:
    with open(sys.argv[1]) as f:
        text = f.read()
        os.fstat(f.fileno())
    os.stat(sys.argv[1])
    seen = int(text)
    assert seen >= last, (seen, last)
    last = seen
    n += 1
    if not os.path.exists(f'/proc/{sys.argv[2]}'):
        assert n and int(open(sys.argv[1]).read()) == 299
        break
END
    wait $writer
}

# bats test_tags=timed
@test "what is replaced all the time on one member can be used by name on each, without a failure" {
    local l f
    l=$(wait_leader)
    f=$(others "$l" | head -1)
    mkdir "$QFS_ROOT/m$l/$T"
    for pair in "$l $f" "$f $l" "$f $f"; do
        set -- $pair
        wait_until 10 test -d "$QFS_ROOT/m$2/$T"
        within 120 python3 "$BATS_TEST_DIRNAME/storm.py" "$QFS_ROOT/m$1/$T" "$QFS_ROOT/m$2/$T" "$(rounds_of 15 40)"
    done
}

# bats test_tags=slow
@test "a directory that another member has just moved can be moved on at once" {
    mkdir -p "$M1/$T/x/d" "$M1/$T/y" "$M1/$T/z"
    within 60 python3 - "$M1/$T" "$M2/$T" <<'END'
import errno, os, sys
here, there = sys.argv[1:]
stale = 0

def move(a, b):
    global stale
    while True:
        try:
            return os.rename(a, b)
        except OSError as e:
            if e.errno != errno.ESTALE:
                raise
            stale += 1

for _ in range(50):
    os.stat(there + '/x/d')  # where its kernel has it
    move(here + '/x/d', here + '/y/d')
    move(there + '/y/d', there + '/z/d')
    move(there + '/z/d', there + '/x/d')
assert stale <= 2, stale     # of 150: on a machine on which watchers are told too late
END
}

# bats test_tags=timed
@test "directories that all members move all the time can be used by name, with few failures" {
    mkdir "$M1/$T"
    allow_log 'replay: watchers were not told of a change'
    within 60 python3 "$BATS_TEST_DIRNAME/moves.py" 6 "$M1/$T" "$M2/$T" "$M3/$T"
}

# at_once COMMAND...: it does not wait for the timeout.
at_once() {
    local start=$(date +%s%N) took
    "$@" || return 1
    took=$(ms_since "$start")
    ((took <= 20000)) || fail "took $took ms: $*"
}

# bats test_tags=timed
@test "with offline-reads = fail and without a quorum, everything of the tree fails at once, what needs none works, and nothing hangs" {
    local l f m
    l=$(wait_leader)
    f=$(others "$l" | head -1)
    m=$QFS_ROOT/m$f
    member_stop "$f"
    QUORUMFS_OFFLINE_READS=fail members_start "$f"
    write_on "$l" "$T" x
    mkdir "$m/$T.d"
    ln -s "$T" "$m/$T.l"
    for id in $(others "$f"); do member_kill "$id"; done
    wait_until 20 eval '[ "$(said_by '"$f"' leader)" = 0 ]'
    wait_until 5 eval '! cat "$m/$T"' # until the outage has lasted for session-ttl
    at_once fails_with 'timed out' cat "$m/$T"
    at_once fails_with 'timed out' stat "$m/$T"
    at_once fails_with 'timed out' stat "$m/$T.none"
    at_once fails_with 'timed out' ls "$m/$T.d"
    at_once fails_with 'timed out' getfattr -n user.quorum.version "$m/$T"
    at_once fails_with 'timed out' bash -c "echo y > '$m/$T'"
    at_once fails_with 'timed out' bash -c "echo y > '$m/$T.new'"
    at_once fails_with 'timed out' mkdir "$m/$T.d2"
    at_once fails_with 'timed out' mkdir "$m/$T.d"
    at_once fails_with 'timed out' rm "$m/$T"
    at_once fails_with 'timed out' cat "$m/.quorum/revision"
    at_once holds "$m/.quorum/local/$T" 'x\n'
    at_once holds "$m/.quorum/local/$T.l" 'x\n'
    at_once stat "$m" "$m/.quorum/revision" >/dev/null
    at_once cat "$m/.quorum/status" "$m/.quorum/metrics" "$m/.quorum/hash" >/dev/null
    grep -q 'no leader' "$m/.quorum/health"
    at_once ls "$m/.quorum" "$m/.quorum/local" >/dev/null
    at_once stat -f "$m" >/dev/null
    members_start $(others "$f")
    wait_leader >/dev/null
    same "after all" "$(cat "$m/$T")" x
    absent "$m/$T.new"
    usual "$f"
}

# bats test_tags=slow
@test "with reads=local files can be read without a quorum, and opening for writing asks" {
    local f=3 m=$QFS_ROOT/m3 id
    write_on 3 "$T" x
    member_stop 3
    QUORUMFS_READS=local members_start 3
    wait_leader >/dev/null
    wait_until 10 file_is 3 "$T" x
    for id in 1 2; do member_kill "$id"; done
    wait_until 20 eval '[ "$(said_by 3 leader)" = 0 ]'
    at_once holds "$m/$T" 'x\n'
    at_once ls -l "$m" >/dev/null
    ! stat "$m/$T.none" 2>/dev/null || false
    fails_with 'timed out' bash -c "echo y > '$m/$T'"
    fails_with 'timed out' bash -c "echo y > '$m/$T.new'"
    members_start 1 2
    wait_leader >/dev/null
    write_on 3 "$T" y
    same "own write" "$(cat "$m/$T")" y
    usual 3
}

@test "a read that waits while the leader is away is answered by the next one" {
    local l f pid
    l=$(wait_leader)
    f=$(others "$l" | head -1)
    write_on "$f" "$T" x
    member_kill "$l"
    wait_until 20 file_is "$f" "$T" x
    new_leader "$l" >/dev/null
    same content "$(cat "$QFS_ROOT/m$f/$T")" x
    members_start "$l"
}

@test "status and metrics tell who answers reads by a lease, and what writers wait for it" {
    local l f m
    l=$(wait_leader)
    f=$(others "$l" | head -1)
    m=$QFS_ROOT/m$f
    write_on "$l" "$T" x
    wait_until 10 eval 'cat "$m/$T" && [ "$(said_by '"$f"' reads)" = leased ]'
    wait_until 10 eval 'cat "$m/$T" && grep -qx "quorumfs_read_lease 1" "$m/.quorum/metrics"'
    wait_until 10 eval 'cat "$m/$T" && grep -q "^quorumfs_read_leases [12]$" "$QFS_ROOT/m$l/.quorum/metrics"'
    wait_until 10 eval '[ "$(said_by '"$f"' reads)" = idle ]' # nobody reads any more
    grep -q '^quorumfs_read_lease_wait_seconds_count ' "$QFS_ROOT/m$l/.quorum/metrics"
}

# bats test_tags=slow
@test "of two members that rename one file one succeeds, with and without read leases" {
    local reads id
    mkdir "$M1/$T"
    for reads in linearizable leased; do
        for id in 2 3; do member_stop $id && QUORUMFS_READS=$reads members_start $id; done
        within 120 python3 "$BATS_TEST_DIRNAME/renames.py" "$(rounds_of 100 1000)" "$M2/$T" "$M2/$T" "$M3/$T"
    done
    for id in 2 3; do usual $id; done
}

# bats test_tags=slow
@test "lseek gets the newest size on a member that lags, whenever a replay begins" {
    needs_failpoints
    local lag
    for lag in 1 2 5 40; do seeks_with_lag "$lag" $((lag < 40 ? 400 : 20)); done
}

seeks_with_lag() { # seeks_with_lag MS ROUNDS
    local f right
    f=$(slow_follower "$1")
    right=$(within 120 python3 - "$QFS_ROOT/m$(others "$f" | head -1)/$T" "$QFS_ROOT/m$f/$T" "$2" <<'END'
import os, sys
from pathlib import Path
written, read = map(Path, sys.argv[1:3])
right = 0
for _ in range(int(sys.argv[3])):
    written.write_text("first")
    with read.open() as file:
        file.read()
        written.write_text("the second one")
        written.write_text("3rd")
        right += os.lseek(file.fileno(), 0, os.SEEK_END) == 3
print(right)
END
    )
    usual "$f"
    same "right sizes with $1 ms of lag" "$right" "$2"
}
