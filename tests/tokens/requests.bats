#!/usr/bin/env bats
# What a member does with the requests of a token, also if they are cut off: token_requests.py.
# shellcheck disable=SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 3 && allow_log 'parts: |control: |replica: there is no session yet|timed out'; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test; }
teardown() { leave_token_test; }

check() { within 300 python3 -B "$BATS_TEST_DIRNAME/token_requests.py" "$1" "$M1" "$T" 3>&-; }

@test "a token of 0.5.0 gains no right, and no token reads or writes other control files" { check rights; }
@test "a token's files are not setuid, and its links stay inside" { check entries; }
@test "the history of one path shows nothing old of a path that a token only reads" { check mixed_rights; }
@test "a token gives no TTL to a file above its path" { check lease_above; }
@test "publish leaves out the file of its token" {
    mkdir src && echo 2 >src/conf
    quorumfs token create "$T" --publish "$T" -o src/token --mount "$M1"
    quorumfs publish src "$T/nginx" --token-file src/token 2>said
    same published "$(cd "$M1/$T/nginx" && grep -r '' .)" ./conf:2
    grep 'nginx/token" is left out' said
    QUORUMFS_TOKEN_FILE=src/token quorumfs publish src "$T/nginx" | grep 'nothing differs'
}

@test "a checkout with the umask 0 does not let everybody change the tree" {
    (umask 0 && mkdir src && touch src/{conf,team} && mkdir -m 1777 src/spool && chmod 664 src/team)
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1"
    quorumfs publish src "$T/nginx" --token-file token 2>said
    grep 'writable only by their owner' said
    same modes "$(stat -c %a "$M1/$T/nginx"/{,conf,team,spool} | xargs)" '755 644 664 1777'
    quorumfs publish src "$T/nginx" --token-file token | grep 'nothing differs'
}

@test "the umask 0 does not open a token's new files, or the directories above them, to everybody" {
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1"
    mkdir src
    (umask 0 && quorumfs publish src "$T/above/dest" --token-file token && quorumfs put "$T/keys/k" v --token-file token)
    (umask 002 && quorumfs put "$T/team" v --token-file token)
    same modes "$(stat -c %a "$M1/$T"/{above,keys,keys/k,team} | xargs)" '755 755 644 664'
}

@test "a token hears that the quota is reached" {
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1"
    mkdir src && head -c 600K /dev/zero | tee src/a >src/b
    quorumfs config set quota 1M --mount "$M1"
    run quorumfs publish src "$T/nginx" --token-file token
    quorumfs config set quota 2G --mount "$M1"
    same said "$status $output" '1 quorumfs: nothing was changed: quota reached: access tokens cannot fill the last tenth of the quota: remove files, or raise the setting quota'
}

@test "a change that is sent again does not commit again" { check repetition; }
@test "a revocation ends an upload" { check revocation; }
@test "requests past the limits are refused" { check limits; }

# bats test_tags=long
@test "a hundred slow uploads take bounded memory, and hold up nobody" { check slow_uploads; }

# bats test_tags=slow
@test "a put whose connection is cut at any message commits at most once, and its status is true" { check cuts; }

address_of() { cat "$M1/.quorum/members/$1/address"; }

# bats test_tags=slow
@test "the same if the member is killed" {
    local round status commits
    quorumfs token create "$T" --publish "$T" --via "$(address_of 3)" -o token --mount "$M1"
    for round in {1..16}; do
        quorumfs put "$T/k$round" v --token-file "$S/token" &
        nap "0.$(printf %03d $((round * 6)))"
        member_kill 3
        wait "$!" && status=0 || status=$?
        members_start 3 && wait_all_serve
        commits=$(quorumfs log "$M1/$T/k$round" 2>&1 | grep -c '^revision' || true)
        same 'status and commits' "$status $commits" '0 1'
    done
}

# bats test_tags=slow
@test "a follower that is killed during --wait fails it" {
    quorumfs token create "ci$T" --publish "$T/nginx" -o token --mount "$M1"
    make_token --read "$T/nginx"
    start_stranger follow "$T/nginx" other --token-file line
    # shellcheck disable=SC2016
    start_stranger follow "$T/nginx" live --token-file line --check '! grep deadly conf || kill -9 $PPID'
    rollout_says '2 run it'
    mkdir src && echo deadly >src/conf
    fails_with 'was not taken in time' quorumfs publish src "$T/nginx" --wait --undo --timeout 5s --token-file token
    holds "$M1/$T/nginx/conf" '1\n'
}

# bats test_tags=slow
@test "a change that was checked before a revocation does not commit after it" {
    needs_failpoints
    member_end 3
    QUORUMFS_FAILPOINTS="change.hold=hold:$S/hold" members_start 3 && wait_all_serve
    cd "$S"
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1"
    touch hold
    quorumfs put "$T/late" v --ttl 1h --token-file token --via "$(address_of 3)" &
    wait_until 60 compgen -G "$M1/.quorum/leases/ttl-*" # it is staged now
    quorumfs token revoke "$T" --mount "$M1"
    rm hold
    if wait "$!"; then fail 'it has succeeded'; fi
    wait_until 60 eval "! compgen -G '$M1/.quorum/leases/ttl-*'"
    absent "$M1/$T/late"
}

round_trips() { within 120 "$QFS_LIB/round_trips.py" "$QUORUMFS" "$@" --token-file token; }

# They are TCP, TLS, the greeting, the listing and the change. A large change first asks for room.
# bats test_tags=slow
@test "the round trips of a publish do not grow with its files" {
    local row
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1"
    for row in 1:5 1000:6 4000:6; do
        mkdir "src${row%:*}"
        head -c "${row%:*}000" /dev/urandom | split -b 1000 - "src${row%:*}/"
        same 'files and round trips' "${row%:*}:$(round_trips publish "src${row%:*}" "$T/${row%:*}")" "$row"
    done
    echo changed >src4000/aa
    same 'one of many' "$(round_trips publish src4000 "$T/4000")" 5
    same put "$(round_trips put "$T/k" v)" 5
    same get "$(round_trips get "$T/k")" 4
}
