# Members that are far apart: 40 ms there and back, as between cities, with timeouts chosen for it.
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load ../lib/between

ROUND_TRIP_MS=40

setup_file() {
    between_file $((ROUND_TRIP_MS / 2)) "" --heartbeat 200ms --election-timeout 2s
}
teardown_file() { between_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

# put_ms N COUNT: what a put on that member takes, which is acknowledged by its close, when the machine is not busy with something else: the
# fastest one. A round trip too many would be in each.
put_ms() {
    python3 - "$QFS_ROOT/m$1/$T" "$2" <<'EOF'
import os, sys, time
took = []
for i in range(int(sys.argv[2])):
    t = time.monotonic()
    f = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    os.write(f, b"x" * 256)
    os.close(f)
    took.append(time.monotonic() - t)
print(round(min(took) * 1000))
EOF
}

# ms_within MOST N: what a put takes there; asked again until it is no more than that, since others may keep the machine busy just now.
ms_within() {
    local try ms
    for try in 1 2 3 4 5 6 7 8; do
        ms=$(put_ms "$2" 20) || return 1
        ((ms > $1)) || break
    done
    echo "$ms"
}

# read_ms N COUNT: the median of so many reads, of which the first ones have no read lease yet.
read_ms() {
    python3 - "$QFS_ROOT/m$1/$T" "$2" <<'EOF'
import statistics, sys, time
took = []
for i in range(int(sys.argv[2])):
    t = time.monotonic()
    with open(sys.argv[1]) as f:
        assert f.read() == "x"
    took.append(time.monotonic() - t)
print(round(statistics.median(took) * 1000))
EOF
}

@test "reads take no round trip" {
    local id ms
    printf x >"$M1/$T"
    for id in 1 2 3; do
        ms=$(read_ms $id 300)
        [ "$ms" -lt $ROUND_TRIP_MS ] || fail "a read on member $id takes $ms ms" # the proxy lets no answer come sooner
    done
}

@test "git status of 5,000 files asks for few of them" {
    local repo=$QFS_ROOT/$T.repo m=$M2 took
    git init -q "$repo"
    mkdir "$repo/"{1..50}
    for i in {1..5000}; do echo $i >"$repo/$((i % 50 + 1))/$i"; done
    (cd "$repo" && git add . && git -c user.name=n -c user.email=e@e commit -qm all && git gc -q)
    mkdir "$m/.quorum/txn/$T"
    tar -c -C "$repo" --transform "flags=r;s,^\.,$T," . >"$m/.quorum/txn/$T/tree.tar"
    /bin/echo >"$m/.quorum/txn/$T/commit"
    rmdir "$m/.quorum/txn/$T"
    within 60 git -c safe.directory='*' -C "$m/$T" status --porcelain # looks into each file, and notes that
    took=$(date +%s%N)
    same changes "$(within 60 git -c safe.directory='*' -C "$m/$T" status --porcelain)" ''
    took=$(ms_since "$took")
    echo "$took ms" >&3
    ((took < 5000 * ROUND_TRIP_MS / 10)) || fail "took $took ms"
}

# On the leader the open asks a majority and the commit reaches one. A follower asks the leader, sends it the commit, and hears of the answer.
@test "a put takes two round trips on the leader, and at most three and a half on others" {
    local id ms most leader
    leader=$(wait_leader)
    for id in 1 2 3; do
        most=$((ROUND_TRIP_MS * (id == leader ? 5 : 7) / 2 * QFS_TIME_SCALE))
        ms=$(ms_within $most $id)
        echo "member $id: $ms ms" >&3
        ((ms <= most)) || fail "member $id needs $ms ms, expected at most $most ms"
    done
}

# longest_pause FILE: writes there, again and again, for how many milliseconds at most a process that wanted to run for a moment could not.
longest_pause() {
    exec python3 - "$1" <<'EOF'
import os, sys, time
most, last = 0, time.monotonic()
while True:
    time.sleep(0.02)
    most, last = max(most, time.monotonic() - last), time.monotonic()
    with open(sys.argv[1] + '.new', 'w') as f:
        print(round(most * 1000), file=f)
    os.rename(sys.argv[1] + '.new', sys.argv[1])
EOF
}

@test "nobody is elected for a minute, idle or not" {
    local term i end=$((SECONDS + ${QFS_DELAY_SECONDS:-60})) pause watcher
    longest_pause "$QFS_ROOT/pause" 3>&- &
    watcher=$!
    term=$(said_by 1 term)
    for ((i = 0; SECONDS < end; i++)); do
        ((i % 20)) || write_on $((i / 20 % 3 + 1)) "$T" "$i"
        sleep 0.5
    done
    kill $watcher
    pause=$(cat "$QFS_ROOT/pause")
    echo "the machine stood still for $pause ms at most; the election timeout is 2000"
    same term "$(said_by 1 term)" "$term"
    for i in 2 3; do same "term of member $i" "$(said_by $i term)" "$term"; done
}
