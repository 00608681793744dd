#!/usr/bin/env bats
# The reports of followers, quorumfs rollout and publish --wait. Followers run on members 1 and 2,
# and on the read-only reader r1.
# shellcheck disable=SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers

setup_file() {
    cluster_file 3 && allow_readers || return 1
    allow_log 'a write was refused'
    reader_join r1 "$(reader_line --read-only)" >/dev/null && readers_start r1
}
teardown_file() { readers_end && cluster_file_end; }
setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir -p "$S/src"
    jobs=()
    echo 1 >"$S/src/conf"
    publish
}
teardown() {
    rm -f "$S/hold"
    for id in 2 3 r1; do member_resume "$id" 2>/dev/null || true; done
    [ ${#jobs[@]} = 0 ] || { kill "${jobs[@]}"; wait "${jobs[@]}"; } 2>/dev/null || true
    leave_cluster_test
}

publish() { quorumfs publish "$S/src" "$M1/$T" "$@"; }
# follow MACHINE ARGUMENT...: $job is its process.
follow() {
    "$QUORUMFS" follow "$QFS_ROOT/m$1/$T" "$S/live$1" "${@:2}" >>"$S/out" 2>&1 3>&- </dev/null &
    job=$!
    jobs+=("$job")
}
counts() { quorumfs rollout --json "$M1/$T" | json '*[j[k] for k in ("runs", "busy", "due", "refused", "silent")]'; }
revision() { cat "$M1/.quorum/revision"; }

@test "publish --wait waits for followers without a delay, names a refusal, and undoes it" {
    local before
    follow 1 --delay 1h
    follow 2
    follow r1 --check '! grep typo conf'
    becomes followers '3 0 0 0 0' counts
    before=$(revision)
    echo 2 >"$S/src/conf"
    same "a good change" "$(publish --wait | tail -1)" "revision $((before + 1)): 2 run it, 1 is due in 60 min"
    same copies "$(cat "$S"/live{1,2,r1}/conf | xargs)" '1 2 2'
    printf 'typo\e[2J\t%%41\n' >"$S/src/conf"
    ! publish --wait --undo >"$S/said" || false
    grep -F '1 refused. r1: the check failed with status 1: typo\033[2J'$'\t%41' "$S/said"
    holds "$M1/$T/conf" '2\n'
    same "revisions, of which reports take none" "$(revision)" $((before + 3))
    quorumfs log --last 1 "$M1/$T" | grep "revision $((before + 2)) was refused"
    becomes "after the undo" '2 0 1 0 0' counts
    same copies "$(cat "$S"/live{1,2,r1}/conf | xargs)" '1 2 2'

    ! publish --wait --json >"$S/said" || false
    same JSON "$(json 'j["rollout"]["refused"], "undone_by" in j' <"$S/said")" '1 False'
    ! quorumfs rollout "$M2/$T" >"$S/said" || false
    grep "^  .*:$S/liver1 on r1: the check failed" "$S/said"
    grep -x 'quorumfs_followers_refused 1' "$QFS_ROOT/mr1/.quorum/metrics"
    ! publish --wait --undo 2>"$S/said" || false
    grep 'was refused, and is not undone: this command has changed nothing' "$S/said"
}

# bats test_tags=slow
@test "publish --wait fails if nobody runs the change, and --undo rolls it back" {
    ! quorumfs publish "$S/src" "$M1/$T-typo" --wait --undo 2>"$S/said" || false
    grep 'runs nowhere (no follower of these files has answered), and is not undone: .* did not exist' "$S/said"
    follow 2 --delay 1h
    becomes followers '1 0 0 0 0' counts
    echo 2 >"$S/src/conf"
    ! publish --wait --undo 2>"$S/said" || false
    grep 'runs nowhere (no follower without a delay has answered), and revision .* has undone it' "$S/said"
    holds "$M1/$T/conf" '1\n'
}

# interrupted SIGNAL ARGUMENT...: publish --wait gets the signal while it waits, and dies of it.
interrupted() {
    local pid status=0
    rm -f "$S/progress"
    env --default-signal=INT "$QUORUMFS" publish "$S/src" "$M1/$T" --wait "${@:2}" >"$S/progress" 2>"$S/said" 3>&- &
    pid=$!
    wait_until 10 grep '^revision' "$S/progress"
    kill "-$1" "$pid"
    wait "$pid" || status=$?
    same status "$status" $((128 + $(kill -l "$1")))
}

# bats test_tags=timed
@test "a signal ends the wait with a message, and a killed follower is noticed after a minute" {
    follow 2
    becomes followers '1 0 0 0 0' counts
    kill -9 "$job"
    same "just after the kill" "$(counts)" '1 0 0 0 0'
    echo 2 >"$S/src/conf"
    interrupted INT --undo
    grep 'before a signal ended the wait, and revision .* has undone it' "$S/said"
    holds "$M1/$T/conf" '1\n'
    interrupted TERM
    grep 'before a signal ended the wait, and stays published' "$S/said"
    holds "$M1/$T/conf" '2\n'
    same "after a change" "$(counts)" '0 1 0 0 0'
    QFS_NAP=1 becomes "after a minute" '0 0 0 0 1' counts
}

# bats test_tags=slow
@test "--wait fails for a change that is replaced, and for a follower that --now does not reach" {
    mkdir "$S/src/sub" && echo 1 >"$S/src/sub/f" && publish
    follow 2 --check "! grep slip conf || echo 1 >$M2/$T/conf; while [ -e $S/hold ]; do sleep 0.05; done"
    becomes followers '1 0 0 0 0' counts
    echo slip >"$S/src/conf"
    fails_with 'may not have been tried' publish --wait
    echo late >"$S/src/conf" && touch "$S/hold" && publish
    { wait_until 60 test -s "$S/said.out" && echo 1 >"$M2/$T/conf" && rm "$S/hold"; } 3>&- &
    ! publish --wait >"$S/said.out" 2>"$S/said" || false
    wait $!
    grep 'nothing differs' "$S/said.out"
    grep 'may not have been tried' "$S/said"

    "$QUORUMFS" follow "$M2/$T/sub" "$S/below" --delay 1h 3>&- &
    jobs+=("$!")
    becomes followers '2 0 0 0 0' counts
    echo 1 >"$S/src/conf" && echo 2 >"$S/src/sub/f" && publish
    becomes followers '1 0 1 0 0' counts
    fails_with 'was not taken in time' publish --now --wait --timeout 2s
}

# wait_through COMMAND...: runs publish --wait, and the command while the follower's check is held.
wait_through() {
    local status=0
    : >"$S/said.out"
    { wait_until 60 test -s "$S/said.out" && "$@" && rm "$S/hold"; } 3>&- &
    publish --wait >"$S/said.out" 2>"$S/said" || status=$?
    wait $!
    return $status
}

@test "--wait fails after a chmod, or if a removed name is back, and not after a touch" {
    local dest=$M2/$T
    echo 1 >"$S/src/old" && publish
    follow 2 --check "while [ -e $S/hold ]; do sleep 0.05; done"
    becomes followers '1 0 0 0 0' counts
    touch "$S/hold" && echo 2 >"$S/src/conf"
    wait_through touch "$dest/conf"
    touch "$S/hold" && chmod 600 "$S/src/conf"
    ! wait_through chmod 644 "$dest/conf" || false
    grep 'may not have been tried .*conf" since' "$S/said"
    touch "$S/hold" && rm "$S/src/old" && publish
    wait_through "$QUORUMFS" announce "$dest/new/up" v -- true
    touch "$S/hold" && echo 3 >"$S/src/conf" && publish
    echo 1 >"$M2/t"
    ! wait_through mv "$M2/t" "$dest/old" || false
    grep 'nothing differs' "$S/said.out"
    grep 'may not have been tried .*old" was created after' "$S/said"
}

@test "--undo puts back an announced file that it has overwritten, and leaves a later directory" {
    mkdir "$M1/.quorum/leases/$T" && echo up >"$M1/.quorum/leases/$T/keys/$T/address"
    follow 2 --check "! grep typo conf || { mkdir -p $M2/$T/later; false; }"
    becomes followers '1 0 0 0 0' counts
    echo typo | tee "$S/src/address" >"$S/src/conf"
    fails_with 'has undone it' publish --wait --undo
    same files "$(cat "$M1/$T"/{conf,address} | xargs)" '1 up'
    rmdir "$M1/$T/later" "$M1/.quorum/leases/$T"
}

@test "--undo removes the directories that it has added, and names its revision" {
    follow 2 --check '! test -e new'
    becomes followers '1 0 0 0 0' counts
    mkdir -p "$S/src/new/empty" && mv "$S/src/conf" "$S/src/new"
    ! publish --wait --undo --json >"$S/said" || false
    same names "$(ls "$M1/$T")" conf
    same "undone by" "$(json 'j["undone_by"]' <"$S/said")" "$(revision)"
}

# is_not_undone_after TEXT MESSAGE: the check runs that piece of shell in DEST, and then refuses.
is_not_undone_after() {
    echo 1 >"$S/src/conf" && publish
    becomes followers '1 0 0 0 0' counts
    echo "rm $S/meanwhile; cd $M2/$T && $1" >"$S/meanwhile"
    echo typo >"$S/src/conf"
    ! publish --wait --undo 2>"$S/said" || false
    grep "is not undone: $2" "$S/said" || fail "$(<"$S/said")"
}

@test "--undo leaves a file that was touched, moved away or put back meanwhile" {
    follow 2 --check "! grep typo conf || { sh $S/meanwhile; false; }"
    is_not_undone_after 'touch conf' 'revision .* has changed'
    is_not_undone_after "mv conf ../$T-moved" 'revision .* has changed'
    absent "$M1/$T/conf"
    is_not_undone_after 'echo 1 >conf' 'a later revision has undone it already'
}

# bats test_tags=slow
@test "a killed follower fails the wait, a stopped one is gone, and a later change is not undone" {
    follow 2
    becomes followers '1 0 0 0 0' counts
    kill -9 "$job"
    echo 2 >"$S/src/conf"
    ! publish --wait --timeout 300ms >"$S/said" || false
    grep '0 run it, 1 did not answer' "$S/said"
    follow 2 --check "if grep typo conf; then [ -e other ] || echo other >$M2/$T/other; exit 1; fi"
    becomes "after its restart" '1 0 0 0 0' counts
    echo typo >"$S/src/conf"
    ! publish --wait --undo 2>"$S/said" || false
    grep 'is not undone: revision .* has changed' "$S/said"
    holds "$M1/$T/other" 'other\n'
    kill "$job"
    becomes "after SIGTERM" '0 0 0 0 0' counts
}

# bats test_tags=timed
@test "the followers of a machine that dies during the wait fail it, and later it only counts as away" {
    follow 2
    follow r1 --check "! grep 2 conf || kill -9 $(on r1 daemon_pid)"
    becomes followers '2 0 0 0 0' counts
    echo 2 >"$S/src/conf"
    ! publish --wait --timeout 3s >"$S/said" || false
    grep -F '1 runs it, 1 did not answer (1 machine is away). r1: no answer' "$S/said"
    same later "$(quorumfs rollout "$M1/$T")" "revision $(revision): 1 runs it (1 machine is away)"
    on r1 daemon_gone 137
    umount -l "$QFS_ROOT/mr1"
    readers_start r1
    becomes "after its restart" '2 0 0 0 0' counts
}

# A canary runs on member 3, and a follower without a check on member 1. $S/token may publish.
start_canary() {
    hand_over 1
    follow 1
    follow 3 --check '! grep typo conf'
    quorumfs token create "$T" --publish "$T" -o "$S/token" --mount "$M1" 2>/dev/null
    becomes followers '2 0 0 0 0' counts
    echo typo >"$S/src/conf"
}
members_hear_all() { awk -F '\t' 'NF == 2 { exit 1 }' "$QFS_ROOT"/m[123]/.quorum/followers; }
publish_by_token() { quorumfs publish "$S/src" "$T" --token-file "$S/token" "$@"; }
is_unreachable() { grep -q unreachable "$M1/.quorum/members/$1/state"; }

# bats test_tags=slow
@test "--wait does not pass a change that a paused canary has not tried" {
    local way waiter
    start_canary
    member_pause 3
    wait_until 30 is_unreachable 3
    for way in publish publish_by_token; do
        fails_with 'machine 3 is slow or paused' "$way" --wait --undo --timeout 3s
        holds "$M1/$T/conf" '1\n'
    done
    fails_with 'machine 3 is slow or paused' quorumfs rollback "$M1/$T" --wait --timeout 3s
    echo 1 >"$M1/$T/conf"
    publish --wait --undo >"$S/said" 2>&1 3>&- &
    waiter=$!
    wait_until 30 grep -q typo "$S/live1/conf"
    member_resume 3
    ! wait "$waiter" || false
    grep 'was refused, and revision .* has undone it' "$S/said"
}

# bats test_tags=slow
@test "--wait passes when a paused member is back, and does not wait for one that is down" {
    local waiter
    start_canary
    member_pause 2
    echo 2 >"$S/src/conf"
    publish_by_token --wait 3>&- &
    waiter=$!
    wait_until 30 grep -q 2 "$S/live3/conf"
    member_resume 2
    wait "$waiter"
    member_kill 2
    echo 3 >"$S/src/conf"
    publish --wait --timeout 20s
    members_start 2
    wait_all_follow
}

# bats test_tags=slow
@test "--wait goes on beside paused machines that have no canary of these files" {
    local way
    hand_over 1
    quorumfs publish "$S/src" "$M1/$T.other"
    mkdir "$S/other"
    quorumfs token create "$T" --publish "$T" -o "$S/token" --mount "$M1" 2>/dev/null
    follow 1
    follow 3 --delay 1h
    T=$T.other S=$S/other follow 3
    becomes followers '2 0 0 0 0' counts
    T=$T.other becomes "of other files" '1 0 0 0 0' counts
    member_pause 3
    member_pause r1
    for way in publish publish_by_token; do
        echo "$way" >"$S/src/conf"
        "$way" --wait --undo --timeout 4s
    done
    fails_with 'machine 3 is slow or paused' publish --now --wait --timeout 1s
    member_resume 3
    wait_all_follow
}

# bats test_tags=slow
@test "--wait ends when the machine of a paused canary is found to be down" {
    local waiter
    start_canary
    member_pause 3
    within 60 "$QUORUMFS" publish "$S/src" "$M1/$T" --wait --undo --timeout 1h >"$S/said" 2>&1 3>&- &
    waiter=$!
    wait_until 30 grep -q typo "$S/live1/conf"
    member_kill 3
    ! wait "$waiter" || false
    grep 'was not taken in time, and revision .* has undone it' "$S/said"
    members_start 3
    wait_all_follow
}

# bats test_tags=slow
@test "--wait waits for the canary of a paused reader, and not for that of a stopped one" {
    local way waiter id
    id=$(reader_id r1)
    wait_until 30 members_hear_all
    follow 1
    follow r1 --check '! grep typo conf'
    quorumfs token create "$T" --publish "$T" -o "$S/token" --mount "$M1" 2>/dev/null
    becomes followers '2 0 0 0 0' counts
    echo typo >"$S/src/conf"
    member_pause r1
    for way in publish publish_by_token; do # a parent drops its silent child after 5 s
        fails_with "machine $id is slow or paused" "$way" --wait --undo --timeout 6s
        holds "$M1/$T/conf" '1\n'
    done
    publish --wait --undo >"$S/said" 2>&1 3>&- &
    waiter=$!
    wait_until 30 grep -q typo "$S/live1/conf"
    member_resume r1
    ! wait "$waiter" || false
    grep 'was refused, and revision .* has undone it' "$S/said"

    becomes "after the undo" '2 0 0 0 0' counts
    readers_end r1
    echo 2 >"$S/src/conf"
    publish --wait --timeout 4s
    readers_start r1
}

# bats test_tags=timed
@test "--wait does not wait for machines that have been silent for a minute" {
    start_canary
    follow r1
    becomes followers '3 0 0 0 0' counts
    member_pause r1
    member_pause 3
    wait_until 90 eval "! grep -qw late '$M1/.quorum/followers'"
    echo 2 >"$S/src/conf"
    publish --wait --timeout 5s
    member_resume 3
    wait_all_follow
}

@test "publish --wait --undo outlives the reader of its output" {
    echo 2 >"$S/src/conf"
    mkfifo "$S/pipe"
    # shellcheck disable=SC2094 # this makes a pipe that nobody reads
    if (exec 8<>"$S/pipe" >"$S/pipe" 8<&- 3>&- &&
        within 30 env --default-signal=PIPE "$QUORUMFS" publish "$S/src" "$M1/$T" --wait --undo); then fail "publish succeeded"; fi
    holds "$M1/$T/conf" '1\n'
    quorumfs log --last 1 "$M1/$T" | grep 'runs nowhere'
}

# publish_typo ARGUMENT...: in the background; $publisher is its process.
publish_typo() {
    echo typo >"$S/src/conf"
    rm -f "$S/said"
    "$QUORUMFS" publish "$S/src" "$M1/$T" --wait --undo "$@" >"$S/said" 2>&1 3>&- &
    publisher=$!
    jobs+=("$publisher")
}
meets_outage() { wait_until 10 grep 'the tree does not answer' "$S/said"; }
restart_killed() { on 1 daemon_gone 137 && umount -l "$M1" && members_start 1; }
is_undone() {
    ! wait "$publisher" || false
    grep 'has undone it' "$S/said"
    holds "$M1/$T/conf" '1\n'
}

# bats test_tags=slow
@test "--undo waits for a member that is away, unless a signal ends that" {
    # The member dies during the wait. Member 2 can have the change before the commit has returned.
    follow 2 --check "! grep typo conf ||
        { until grep ^revision $S/said; do sleep 0.05; done; ! kill -9 \$(cat $M1.pid); }"
    becomes followers '1 0 0 0 0' counts
    publish_typo --timeout 8s
    meets_outage
    restart_killed
    is_undone
    becomes followers '1 0 0 0 0' counts
    publish_typo --timeout 8s
    meets_outage
    kill "$publisher" "$job"
    wait_until 10 grep 'is not undone: .* the member has ended' "$S/said"
    restart_killed
}

# Member 1 does not apply the typo, though the others have committed it.
commit_unseen() {
    needs_failpoints
    allow_log 'timed out|committed changes do not reach the database' # the store is held
    member_end 1
    QUORUMFS_FAILPOINTS="replica.store=hold:$S/hold" members_start 1
    wait_all_serve
    absent "$M1/begun3" # member 1 has applied the last probe, so the typo is the entry that is held
    touch "$S/hold"
    publish_typo
    wait_until 10 file_is 2 "$T/conf" typo
}

# bats test_tags=slow
@test "publish --wait goes on if its commit has timed out, and was made" {
    commit_unseen
    meets_outage
    rm "$S/hold"
    is_undone
}

# bats test_tags=slow
@test "publish --wait goes on if its member has died in the commit, and that was made" {
    commit_unseen
    kill -9 "$(on 1 daemon_pid)"
    restart_killed
    is_undone
}

@test "rollback --now on a reader is refused only if a follower still delays a change" {
    local dir=$QFS_ROOT/mr2/$T
    reader_join r2 "$(reader_line)" >/dev/null && readers_start r2
    for n in 2 3; do echo "$n" >"$dir/conf"; done
    quorumfs rollback "$dir" --now
    follow 2 --delay 1h
    becomes followers '1 0 0 0 0' counts
    for n in 4 5; do echo "$n" >"$dir/conf"; done
    run quorumfs rollback "$dir" --now
    [[ $status == 1 && $output == *'a delayed follower has not taken yet'* ]]
    same content "$(<"$S/live2/conf")" 2
}

@test "who cannot ask the followers publishes nothing, and reports are bounded" {
    local before file=$QFS_ROOT/m3/.quorum/followers
    before=$(revision)
    echo 2 >"$S/src/conf"
    ends_with 2 '--undo needs --wait' publish --undo
    ends_with 1 'do this on a member' quorumfs publish "$S/src" "$QFS_ROOT/mr1/$T" --wait
    ends_with 1 'only root' as_user rollout "$M1/$T"
    same revision "$(revision)" "$before"
    for i in {1..48}; do printf 'n%s\t\e%1000s\n' "$i" x >"$file"; done
    ! printf 'one more\tx\n' >"$file" || false
    same lines "$(grep -c $'^3\t.*\t? ' "$M1/.quorum/followers")" 48
    for i in {1..48}; do echo "n$i" >"$file"; done
    ! printf 'name\t%1024s' x >"$file" || false
    same "others' lines" "$(quorumfs rollout "$M1/$T")" "revision $before: nobody follows it"
}
