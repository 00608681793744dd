#!/usr/bin/env bats
# The grammar of the commands, the small ones of an administrator, and what a terminal gets.
# shellcheck disable=SC2016
load ../lib/harness
load ../lib/commands
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    t=${T#"$MNT/"} Q=$MNT/.quorum
}
teardown() { leave_test; }

says() { [[ $1 == *"$2"* ]] || fail "expected '$2' in '$1'"; }
widest() { sed 's/\x1b\[[0-9]*m//g' | tr -d '\r' | wc -L; }

@test "the mount is the first word, or an option before or after the command" {
    echo v >f
    cd /
    same config "$(quorumfs config "$MNT")" "$(quorumfs --mount "$MNT" config list)"
    same setting "$(quorumfs config get quota "$MNT")" "$(quorumfs config "$MNT" quota)"
    same value "$(quorumfs get "$MNT" "$t/f")" v
    same members "$(quorumfs --json member list "$MNT" | json 'j["members"][0]["leader"]')" True
    same job "$(quorumfs lock "$MNT" db -- echo "$MNT")" "$MNT"
    ends_with 1 'the last voter' quorumfs member remove "$MNT" 1
    ends_with 2 'one argument too many' quorumfs publish "$S" "$T/a" "$MNT"
}

@test "an option may be abbreviated, unless that fits several" {
    ends_with 2 'write the whole name, --ttl or --timeout or --token-file' quorumfs announce --t=5 up/a v -- true
    ends_with 2 'write the whole name, --saves or --since' quorumfs log "$MNT" --s 1
    quorumfs log "$MNT" --si 1
    ends_with 2 'invite takes no option "--json"' quorumfs invite --members --json
    ends_with 2 'announce takes no option "--nonsense"' quorumfs announce --nonsense up/a v -- grep --line
}

@test "PATH and REV go in either order" {
    local first patch
    echo 1 >f && first=$(rev)
    echo 2 >f && patch=$(quorumfs diff "$first" "$T")
    says "$patch" +2
    same "path first" "$(quorumfs diff "$T" "$first")" "$patch"
    same "last change" "$(quorumfs diff "$T")" "$patch"
    echo 3 >f
    same "two revisions" "$(quorumfs diff "$first" $((first + 1)) --mount "$MNT")" "$patch"
    same "and a path" "$(quorumfs diff "$first" $((first + 1)) "$T")" "$patch"
    same "behind a path" "$(quorumfs diff "$T" "$first" $((first + 1)))" "$patch"
    echo named >./7 && says "$(quorumfs diff "$first" 7)" "+++ b/$t/7"
    quorumfs rollback "$first" "$T/f"
    holds f '1\n'
}

@test "a time that may mean months is refused on each command line" {
    local before both='write 6m for minutes, or 180d for months'
    before=$(quorumfs config "$MNT" retain)
    for value in time:6M 'bytes:5M, time: 6 M' time:6M,bytes:1G; do
        ends_with 2 "$both" quorumfs config "$MNT" set retain "$value"
    done
    allow_log 'is ambiguous|"revisions:1M" is refused'
    ends_with 1 'allowed is' quorumfs config "$MNT" set retain revisions:1M
    fails_with 'Invalid argument' tee "$MNT/.quorum/config/retain" <<<time:6M
    ends_with 2 "$both" quorumfs compact '6M ago' --mount "$MNT"
    same retain "$(quorumfs config "$MNT" retain)" "$before"
    ends_with 0 'retain is now time:3001s' quorumfs config "$MNT" set retain time:3001
    ends_with 0 'bytes:500M' quorumfs config "$MNT" set retain time:90MIN,bytes:500M
    same output "$(quorumfs config "$MNT" set retain "$before")" ''
    ends_with 2 "$both" quorumfs config "$MNT" set session-ttl 6M
    ends_with 2 "$both" quorumfs wait "$T" --timeout 6M
    ends_with 2 "$both" quorumfs log "$T" --since '6M ago'
    ends_with 2 "$both" quorumfs put "$T/key" value --ttl 6M
    ends_with 2 "$both" quorumfs follow "$T" "$S/copy" --once --delay 1m..6M
    ends_with 2 "$both" quorumfs member add --for 6M --mount "$MNT"
    ends_with 2 "$both" quorumfs member add --reader --forget-after 6M --mount "$MNT"
    ends_with 2 "$both" quorumfs member remove --away-for 6M --mount "$MNT"
    ends_with 2 "$both" quorumfs init "$S/data" --retain time:6M
    ends_with 2 "$both" quorumfs init "$S/data" --timeout 6M
    same 'what was made' "$(ls "$T")$(ls "$S")" ''
}

@test "a time with M that an earlier init has saved still counts as minutes" {
    quorumfs init "$S/data"
    echo 'linger = 2 M' >>"$S/data/quorumfs.conf"
    run quorumfs check --settings "$S/data"
    same status "$status" 0
    says "$output" 'counts as minutes: write 2 m'
}

@test "config gets and sets, also as JSON, and corrects the name of a setting" {
    allow_log 'quota = 9G is large'
    ends_with 0 'quota = 9G is large' quorumfs config "$MNT" set quota 9G
    same json "$(quorumfs config "$MNT" list --json | json 'j["quota"], j["log-level"]')" '9G info'
    quorumfs config "$MNT" set quota 2G
    same quota "$(quorumfs config "$MNT" get quota)" 2G
    ends_with 2 'VALUE is missing' quorumfs config "$MNT" set quota
    ends_with 2 'one argument too many: "4G"' quorumfs config "$MNT" get quota 4G
    ends_with 2 'did you mean "quota"?' quorumfs config "$MNT" set qouta 4G
    ends_with 2 'did you mean "retain"?' quorumfs config "$MNT" set history-retention 1h
    ends_with 2 'config set retain time:30d' quorumfs config "$MNT" set history 90d
    ends_with 2 'at most 366d' quorumfs member add "$MNT" --for 367d
}

@test "compact forgets history up to a revision, and may be repeated" {
    local second
    echo 1 >f && echo 2 >f && second=$(rev) && echo 3 >f
    ends_with 0 "compacted up to revision $second" quorumfs compact "$MNT" head-1
    ends_with 1 'is compacted' quorumfs get "$T/f" --at $((second - 1))
    ends_with 0 "compacted up to revision $second" quorumfs compact "$MNT" head-2
    ends_with 0 "compacted up to revision $second" quorumfs compact "$MNT" '2 days ago'
    ends_with 1 'out of range' quorumfs compact "$MNT" 99999
    ends_with 1 'only root' as_user compact "$MNT" head
}

@test "compact names the bookmarks that it passes, and asks a person first" {
    local first run="'$QUORUMFS' compact $MNT head"
    echo 1 >f && mkdir "$Q/bookmarks/one" && first=$(cat "$Q/bookmarks/one/revision")
    echo 2 >f && mkdir "$Q/bookmarks/two"
    says "$(on_terminal "$run; echo status \$?" <<<n)" 'status 1'
    same kept "$(quorumfs get "$T/f" --at "$first")" 1
    quorumfs compact "$MNT" head 2>"$S/said"
    holds "$S/said" "quorumfs: the bookmark \"one\" has lost its revision $first\n"
    echo 3 >f
    on_terminal "$run" <<<y >"$S/said"
    same asked "$(grep -o 'bookmark .* would lose' "$S/said")" 'bookmark "two" would lose'
    same compacted "$(cat "$Q/compact")" "$(rev)"
    rmdir "$Q/bookmarks/one" "$Q/bookmarks/two"
}

@test "a revision that was read before is said to be compacted" {
    local first
    echo 1 >f && first=$(rev) && echo 2 >f
    quorumfs get "$T/f" --at "$first"
    quorumfs compact "$MNT" head
    ends_with 1 'is compacted' quorumfs get "$T/f" --at "$first"
    ends_with 1 'is compacted' quorumfs diff "$first" "$T"
    ends_with 1 'is compacted' quorumfs rollback "$T" "$first"
}

@test "a key with a leading slash is corrected, and a mistyped mount point is not taken for one" {
    echo v >f
    ends_with 1 "did you mean \"$T/f\"?" quorumfs rm "/$t/f" --mount "$MNT"
    cd /
    ends_with 1 "did you mean \"$t/f\"?" quorumfs get "/$t/f" --mount "$MNT"
    ends_with 1 'is a local path' quorumfs put "${MNT}x/f" v --mount "$MNT"
    [[ $(quorumfs get "${MNT}x/f" --mount "$MNT" 2>&1) != *'did you mean'* ]]
}

@test "put refuses a path that ends in a slash" {
    ends_with 2 'ends in a slash' quorumfs put "$T/new/" v
    absent new
}

@test "migrate says what to give instead of a mount point" {
    ends_with 2 "a member's setting etcd" quorumfs migrate http://127.0.0.1:1 "$MNT"
}

@test "a lease is listed, and revoked with its files" {
    mkdir "$Q/leases/web" && echo up >"$Q/leases/web/keys/$t/f"
    quorumfs lease list "$MNT" | grep -E '^web +60s +[0-9]+s$'
    same json "$(quorumfs lease list "$MNT" --json | json 'j["leases"][0]["ttl"]')" 60
    ends_with 1 'only its owner or root' as_user lease revoke "$MNT" web
    ends_with 0 'revoked the lease web' quorumfs lease revoke "$MNT" web
    absent f
    ends_with 1 'there is no lease "../members/1"' quorumfs lease revoke "$MNT" ../members/1
}

@test "the log level debug tells why a call has failed, and shows no value" {
    echo hush >f
    fails_with 'too large' truncate -s 2M f
    says "$(cat "$Q/why")" "\"/$t/f\": the file would be larger than the setting max-value"
    same "lines at info" "$(grep -c 'debug: ' "$MNT.log")" 0
    quorumfs config "$MNT" set log-level debug
    fails_with 'too large' truncate -s 2M f
    fails_with 'No space' setfattr -n user.note -v "$(printf 'hush%.0s' {1..2000})" f
    fails_with 'too large' python3 -I -S -c 'import os
os.copy_file_range(os.open("f", os.O_RDONLY), os.open("copy", os.O_WRONLY | os.O_CREAT), 5, 0, 2 << 20)'
    mkdir -p d/e && fails_with 'not empty' rmdir d
    quorumfs config "$MNT" set log-level info
    expect_log "debug: call: setattr failed path=\"/$t/f\" uid=0 pid=[0-9]+ .*max-value"
    expect_log "debug: call: setxattr failed path=\"/$t/f\" attribute=user.note "
    expect_log "debug: call: copy_file_range failed path=\"/$t/copy\" "
    expect_log "debug: call: rmdir failed path=\"/$t/d\" .*not empty"
    same "lines with a value" "$(grep -c hush "$MNT.log")" 0
    allow_log 'config/log-level'
    ends_with 1 'allowed is error, warning, info or debug' quorumfs config "$MNT" set log-level loud
    ends_with 1 'Permission denied' as_user config "$MNT" set log-level debug
}

@test "without arguments it shows the help, and fails as a wrong usage" {
    local status=0
    quorumfs >"$S/out" 2>"$S/said" || status=$?
    same status "$status" 2
    says "$(<"$S/said")" 'a command is missing'
    same help "$(<"$S/out")" "$(quorumfs help)"
}

@test "a terminal gets at most 80 columns, and colour unless NO_COLOR is set" {
    local seen
    echo 1 >f && echo 2 >f
    seen=$(on_terminal "'$QUORUMFS' status $MNT; '$QUORUMFS' member list $MNT; '$QUORUMFS' log -p -n1 $T
        '$QUORUMFS' snapshot save; true")
    (($(widest <<<"$seen") <= 80)) || fail "$seen"
    says "$seen" $'\e[31m-1\e[0m\r\n\e[32m+2\e[0m'
    seen=$(on_terminal "stty cols 40; '$QUORUMFS' member list $MNT")
    (($(widest <<<"$seen") <= 40)) || fail "$seen"
    seen=$(on_terminal "NO_COLOR=1 '$QUORUMFS' log -p $T")$(TERM=xterm quorumfs log -p "$T")
    [[ $seen == *+2* && $seen != *$'\e'* ]] || fail "$seen"
}

@test "log and diff use the pager on a terminal only, and keep their exit status" {
    local run="'$QUORUMFS'"
    printf '\033[2J\n' >f
    export QUORUMFS_PAGER='sed s/^/paged:/'
    says "$(on_terminal "$run log $T")" $'paged:\e[33mrevision'
    says "$(on_terminal "$run diff $T")" $'paged:\e[32m+\\033[2J'
    says "$(on_terminal "$run log $T/none; echo status \$?")" 'status 1'
    [[ $(on_terminal "$run --no-pager log $T; $run log --json $T")$(quorumfs log "$T") != *paged:* ]]
    says "$(QUORUMFS_PAGER=/none on_terminal "$run log $T")" "put      $t/f"
    seq 100000 >f # more than a pipe holds
    says "$(QUORUMFS_PAGER='head -1' on_terminal "$run diff $T; echo status \$?")" 'status 0'
}

@test "a wait on a terminal says what it waits for" {
    local waiter
    exec 9>"$Q/locks/db"
    on_terminal "'$QUORUMFS' lock $MNT db -- true" >"$S/seen" 9>&- &
    waiter=$!
    wait_until 10 grep -q 'waiting for the lock "db": [0-9]* s' "$S/seen"
    exec 9>&-
    wait "$waiter"
}
