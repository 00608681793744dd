#!/usr/bin/env bats
# `quorumfs wipe PATH` takes one secret off all disks, and leaves all other history alone.
# shellcheck disable=SC2016,SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/commands
load ../lib/readers

setup_file() {
    api_cluster_file 3 && allow_readers && readers_add r1 || return 1
    allow_log 'parts: |control: |fetching the database'
    echo on >"$M1/.quorum/config/etcd-keys"
}
teardown_file() { readers_end && cluster_file_end; }
setup() {
    enter_cluster_test || return 1
    S=$QFS_ROOT/s$BATS_TEST_NUMBER MARKER=MARKER-$T-
    mkdir "$S" "$M1/$T" "$M1/$T"/{app,tmp,other} && cd "$S" || return 1
}
teardown() { leave_cluster_test; }

# ---- Ways to write TEXT into app/secret. Each runs in the test's directory on some mount. ----

by_overwriting() { echo "$1" >app/secret; }
by_appending() { echo "$1" >>app/secret; }
by_a_large_file() { yes "$1" | head -20000 >app/secret; }
by_a_temporary_file() { echo "$1" >"tmp/$RANDOM.new" && mv tmp/*.new app/secret; }
by_a_detour() { mv app/secret tmp/away && echo "$1" >>tmp/away && mv tmp/away app/secret; }
by_a_new_directory() { mkdir new && echo "$1" >new/secret && rm -r app && mv new app; }
by_sed() { sed -i "1i $1" app/secret; }
by_an_attribute() { setfattr -n user.note -v "$1" app/secret; }
by_a_command() { quorumfs put "$PWD/app/secret" "$1"; }
by_etcd() { ctl put "/$T/app/secret" "$1"; }
by_a_copy() { echo "$1" >app/secret && cp app/secret tmp/copy && rm tmp/copy; }
by_vim() {
    within 30 vim -u NONE -i NONE -Nes -c 'set backup swapfile backupskip= updatecount=1' \
        -c 'e app/secret' -c "normal o$1" -c preserve -c wq </dev/null && rm app/secret~
}
by_a_transaction() {
    local txn=../.quorum/txn/$T
    mkdir "$txn" && echo "$1" >"$txn/tree/$T/app/secret" && echo >"$txn/commit" && rmdir "$txn"
}

# Each way comes once, and then random ones. A file elsewhere changes in between.
leak() {
    local ways i way
    mapfile -t ways < <(compgen -A function by_)
    write_on 1 "$T/app/secret" "${MARKER}first"
    for ((i = 0; i < ${#ways[@]} + $(rounds_of 5 100); i++)); do
        way=${ways[i < ${#ways[@]} ? (i + QFS_SEED) % ${#ways[@]} : RANDOM % ${#ways[@]}]}
        cd "$QFS_ROOT/m$((RANDOM % 3 + 1))/$T" || return 1
        "$way" "$MARKER$i" >/dev/null || fail "$way"
        echo "other $i" >other/file
    done
    cd "$S" && rm "$M1/$T/app/secret" && write_on 1 "$T/app/secret" harmless && caught_up r1
}

# Wipes as the manual says: the path, and then each copy that the command names.
wipe_with_copies() {
    local copy
    quorumfs wipe "$M1/$T/app/secret" >said
    while read -r copy; do
        quorumfs wipe "$M1/$copy"
    done < <(sed -n 's/^copy  *\([^:]*\):.*/\1/p' said | sort -u)
}

has_marker() { grep -rlD skip "$MARKER" "$@"; }
lacks_marker() { ! has_marker "$@"; }
hashes_agree() { [ "$(cat "$QFS_ROOT"/m{1,2,3,r1}/.quorum/hash | uniq | wc -l)" = 1 ]; }

is_gone_everywhere() {
    within 120 "$QUORUMFS" status "$M1" --wait 3>&-
    lacks_marker "$QFS_ROOT"/d[123]
    caught_up r1
    becomes "health of the reader" ok cat "$QFS_ROOT/mr1/.quorum/health"
    quorumfs backup "$M2" backup.db
    quorumfs check backup.db
    lacks_marker "$QFS_ROOT/dr1" backup.db
    wait_until 30 hashes_agree
    everywhere "$T/app/secret" harmless
}

@test "a marker that was written by any way is gone from all disks, and other history stays" {
    local name
    leak
    quorumfs log -p "$M1/$T/other" >other.before
    quorumfs log --revisions "$M1/$T/app" >app.before
    quorumfs wipe -n "$M1/$T/app/secret" | grep '^dry run: .* old versions to wipe'
    for name in 1 2 3 r1; do has_marker "$QFS_ROOT/d$name"; done
    wipe_with_copies
    grep "^copy  *$T/tmp/copy:" said
    grep "^stays  *$T/app/secret:" said
    is_gone_everywhere
    quorumfs log -p "$M2/$T/other" | diff other.before -
    quorumfs log --revisions "$M3/$T/app" | diff app.before -
}

# bats test_tags=slow
@test "also if one member is down meanwhile, and another is killed in the wipe" {
    leak
    member_stop 3
    cd "$S"
    wipe_with_copies
    member_kill 2
    has_marker "$QFS_ROOT/d3"
    members_start 2 3
    cd "$S"
    is_gone_everywhere
}

# bats test_tags=slow
@test "also with a full history, which has lost versions already" {
    local retain i
    retain=$(<"$M1/.quorum/config/retain")
    echo bytes:1M >"$M1/.quorum/config/retain"
    leak
    for i in $(seq 40); do head -c 100000 /dev/urandom >"$M1/$T/other/large"; done
    wait_until 60 eval '(($(said_by 1 compacted) > 0))'
    write_on 1 "$T/app/secret" "${MARKER}last"
    write_on 1 "$T/app/secret" harmless
    wipe_with_copies
    is_gone_everywhere
    echo "$retain" >"$M1/.quorum/config/retain"
}

@test "a wiped version is refused by every way in, and the good one can come back" {
    local file=$M1/$T/app/secret good bad
    quorumfs token create "$T" --read "$T" --publish "$T" --history "$T" --mount "$M1" >line
    write_on 1 "$T/app/secret" good && good=$(on 1 rev)
    write_on 1 "$T/app/secret" "$MARKER" && bad=$(on 1 rev)
    write_on 1 "$T/app/secret" good
    quorumfs wipe "$file" | grep ': 1 old version wiped$'
    write_on 1 "$T/app/secret" newer

    ends_with 1 'was wiped' quorumfs get "$file" --at "$bad"
    ends_with 1 'was wiped' quorumfs get "$T/app/secret" --at "$bad" --token-file line
    fails_with 'was wiped' quorumfs get -r "$M1/$T" --at "$bad"
    fails_with 'was wiped' quorumfs rollback "$file" "$bad"
    fails_with 'was wiped' quorumfs rollback "$M1/$T" "$bad"
    fails_with 'was wiped' quorumfs rollback "$T/app" "$bad" --token-file line
    fails_with 'wiped' quorumfs diff "$good..$bad" "$file"
    fails_with 'wiped' quorumfs diff "$good..$bad" "$T/app" --token-file line
    fails_with 'wiped' quorumfs publish "$M1/.quorum/at/$bad/$T/app" "$M1/$T/other"
    quorumfs log -p "$file" | grep wiped
    for mount in "$M2" "$QFS_ROOT/mr1"; do
        fails_with 'dentifier removed' cat "$mount/.quorum/at/$bad/$T/app/secret"
        fails_with 'dentifier removed' cat "$mount/.quorum/history/$T/app/secret/$bad"
        fails_with 'dentifier removed' cp "$mount/.quorum/tar/$bad/$T.tar" tree.tar
    done
    fails_with compacted ctl get "/$T/app/secret" --rev "$bad"
    fails_with compacted ctl watch "/$T/app/secret" --rev "$good"

    holds "$file" 'newer\n'
    quorumfs rollback "$file" "$good"
    everywhere "$T/app/secret" good
}

@test "a copy inside the directory is named, and so is a link, which is not followed" {
    cd "$M1/$T"
    echo first >app/secret && echo "$MARKER" >app/secret && sed -i.bak s/MARKER/x/ app/secret
    quorumfs wipe app | grep "^stays  *$T/app/secret.bak:"
    ln -s other current && ln -sfn app current
    run quorumfs wipe current
    [[ $status == 1 && $output == *"link     $T/current:"* ]]
    ends_with 2 'leads through a symbolic link' quorumfs wipe current/secret
    quorumfs rollback current
    same target "$(readlink current)" other
}

@test "a good version with an attribute can come back after a save by rename" {
    local good
    cd "$M1/$T"
    echo good >app/secret && setfattr -n user.a -v 1 app/secret && good=$(on 1 rev)
    echo "$MARKER" >tmp/new && mv tmp/new app/secret
    quorumfs rollback app/secret "$good"
    quorumfs wipe app/secret
    echo newer >app/secret
    quorumfs rollback app "$good"
    holds app/secret 'good\n'
}

@test "a slip wipes nothing" {
    local before
    write_on 1 "$T/app/secret" "$MARKER"
    write_on 1 "$T/app/secret" harmless
    quorumfs token create "$T" --publish "$T" --mount "$M1" >line
    before=$(on 1 rev)
    fails_with 'PATH' quorumfs wipe --mount "$M1"
    fails_with 'PATH' quorumfs wipe '' --mount "$M1"
    for path in "$M1" "$M1/" "$M1/$T/.." "$M1/./"; do
        fails_with 'is the whole tree' quorumfs wipe "$path"
    done
    fails_with 'root' as_user wipe "$M1/$T/app/secret"
    fails_with 'token-file' quorumfs wipe "$T/app/secret" --token-file line
    ends_with 1 'no old content' eval "quorumfs wipe -n '$M1/$T/app/typo' >/dev/null"
    run on_terminal "'$QUORUMFS' wipe '$M1/$T/app/secret'" <<<n
    [[ $status != 0 && $output == *'1 old version to wipe, for good.'* ]]
    run on_terminal "'$QUORUMFS' compact --wipe --mount '$M1'" <<<n
    [[ $status != 0 && $output == *'[y/N]'* ]]
    same revision "$(on 1 rev)" "$before"
    holds "$M1/.quorum/at/head-2/$T/app/secret" "$MARKER\n"
}

# publish_releases FIRST LAST: each is a new version of 5,000 files.
publish_releases() {
    local i
    for i in $(seq "$1" "$2"); do
        mkdir -p release && seq -f "release $i, file %g" 5000 | split -l 1 -a 4 - release/
        quorumfs publish release "$M1/$T/app" >/dev/null
    done
}

# Prints the longest time that a write takes until the file `end` is there, in seconds.
longest_write() {
    python3 -c 'import os, sys, time
fd, longest = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), 0.0
while not os.path.exists("end"):
    began = time.monotonic()
    os.pwrite(fd, b"%f" % began, 0)
    os.fsync(fd)
    longest = max(longest, time.monotonic() - began)
print(f"{longest:.2f}")' "$M2/$T/other/file"
}

# bats test_tags=long
@test "100,000 old versions are wiped beside a writer, and more are refused" {
    local writer began
    publish_releases 0 20
    longest_write >longest 3>&- &
    writer=$!
    quorumfs wipe "$M1/$T/app" | grep ': 100000 old versions wiped$'
    within 120 "$QUORUMFS" status "$M1" --wait 3>&-
    touch end && wait "$writer"
    publish_releases 21 41
    began=$(date +%s%N)
    ends_with 1 'more than 100,000 old versions' quorumfs wipe "$M1/$T/app"
    echo "# the longest write took $(<longest) s, and the refusal $(ms_since "$began") ms" >&3
}
