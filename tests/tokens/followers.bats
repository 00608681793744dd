#!/usr/bin/env bats
# Each scenario runs by mount and by token, as root and without, and in both layouts. The everyday run
# takes two of the eight, which differ in all three.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test; }
teardown() { leave_token_test; }

in_each_way() {
    local way ways=(mount-0-plain token-54321-links) source uid layout tree command
    ! in_hunt || ways=({mount,token}-{0,54321}-{plain,links})
    for way in "${ways[@]}"; do
        echo "$way:"
        IFS=- read -r source uid layout <<<"$way"
        tree=$M1/$T/$way/conf live=$S/$way/etc/live
        install -do "$uid" "$S/$way"{,/etc} && cd "$S/$way" || return
        mkdir -p "$tree/d" src && echo 1 >"$tree/d/f" && echo 1 >"$tree/top"
        command=(setpriv --reuid "$uid" --regid "$uid" --groups 77 "$QFS_ROOT/program" follow "$tree" "$live" --state state)
        [ "$layout" = links ] || command+=(--plain)
        if [ "$source" = token ]; then
            quorumfs token create "$T$way" --read "$tree" -o token --mount "$M1" && chown "$uid" token
            command+=(--token-file token)
        fi
        "$1"
    done
}

once() { within 60 "${command[@]}" --once "$@" 3>&-; }
start() {
    "${command[@]}" "$@" >>"$S/out" 2>&1 3>&- </dev/null &
    job=$! jobs+=("$!")
}
stop() { kill "$job" && { wait "$job" || true; }; }
reports() { wait_until 60 eval "quorumfs rollout '$tree' | grep -F '$1'"; }

failures() {
    once
    echo typo >"$tree/d/f" && echo new >"$tree/new" && rm "$tree/top"
    fails_with 'the check failed' once --check '! grep typo d/f' --reload "touch $PWD/reloaded"
    absent reloaded
    fails_with 'the reload failed' once --reload "cat d/f >>$PWD/reloaded; ! grep typo d/f"
    same 'loaded and left' "$(cat reloaded "$live/top" | xargs) $(cd "$live" && echo *)" 'typo 1 1 d top'
    once --reload "find .. -name top >$PWD/found" # as update-ca-certificates does
    holds found ''
}

@test "a failed check or reload leaves the old files, and a reload finds no others" { in_each_way failures; }

owners() {
    local user=$((uid ? uid : 9))
    chown -R 5:5 "$tree" && chmod 555 "$tree/d"
    once --owner "$user:77" --mode 640
    same 'with options' "$(stat -Lc '%u:%g %a' "$live/d/f")" "$user:77 640"
    once
    [ "$uid$layout" = 0links ] && user=5 || user=$uid
    same without "$(stat -Lc '%u %a' "$live/d/f")" "$user 644"
    chmod 0 "$tree/d" "$tree/top" && { once || [ "$source$uid" = mount54321 ]; }
    chmod 755 "$tree/d" "$tree/top" && echo 2 >"$tree/d/f"
    once
    holds "$live/d/f" '2\n'
}

@test "--owner and --mode, and no mode in the tree stops a follower for good" { in_each_way owners; }

closed() {
    chgrp 77 "$tree/.." "$tree/d" && chmod 750 "$tree/.." "$tree/d"
    once
    expected="$uid 700" # the follower's group must not get the rights of group 77
    [ "$uid-$layout" != 0-links ] || expected='77 750'
    same 'group and mode' "$(stat -Lc '%g %a' "$live/d")" "$expected"
}

@test "a closed directory stays closed" { in_each_way closed; }

daemon() {
    mkfifo -m 666 go
    once --reload "(read x <$PWD/go; seq 100000 && seq 9 >&2 && touch $PWD/printed) &" 2>&1 | cat
    echo >go
    wait_until 30 test -e printed
}

@test "what a reload starts can print after the follower has ended" { in_each_way daemon; }

hurry() {
    once
    echo urgent >src/top && quorumfs publish src "$tree" --now
    echo later >src/top && quorumfs publish src "$tree"
    start --delay 1h..2h
    has top urgent && reports 'is due'
    touch src/{1..200} && quorumfs publish src "$tree" --now --wait --trust "$uid" >/dev/null
    rm "$tree"/[0-9]*
    reports 'is due' && stop
    same 'names after the removals' "$(cd "$live" && echo * | wc -w)" 201
}

@test "--now belongs to one revision, also for a follower that was offline" { in_each_way hurry; }

changed_names() {
    local note="LC_ALL=C sort \$QUORUMFS_CHANGES | xargs -d '\n' >>$PWD/names"
    once
    echo 2 >"$tree/d/f"
    mv "$tree/top" "$tree/"$'a\nb'
    fails_with 'the reload failed' once --check "$note" --reload "$note; test -e top"
    same 'told to the check, the reload and the way back' "$(uniq -c names | tr -s ' ')" ' 3 a\nb d/f top'
    once --reload 'kill -9 $PPID' || true
    fails_with 'the check failed' once --check false --reload "$note"
    same 'told after a crash' "$(tail -n 1 names)" '. a\nb d d/f top'
}

@test "the check and the reload learn which names have changed" { in_each_way changed_names; }

hangup() {
    local reload="RELOAD='echo \$WORD \$(cat \$QUORUMFS_CHANGES) >$PWD/said'"
    printf '%s\n' WORD=old FILE_MODE=600 "$reload" "CHECK='kill -HUP \$PPID'" >unit.conf
    start --file unit.conf
    reports '1 runs it'
    printf '%s\n' WORD=new "$reload" >new.conf
    mv new.conf unit.conf
    rm "$live/top"
    kill -HUP "$job"
    wait_until 60 eval '[ "$(stat -Lc %a "$live/top")" = 644 ]'
    reports '1 runs it'
    printf '%s\n' WORD=bad DELAY=soon >new.conf
    mv new.conf unit.conf
    echo edited >"$live/d/f"
    kill -HUP "$job"
    wait_until 60 grep -x 'new d/f' said
    holds "$live/d/f" '1\n'
    wait_until 60 grep 'the old settings stay: .*soon' "$S/out"
    stop
}

# bats test_tags=slow
@test "SIGHUP rereads the file unless that is bad, undoes local edits, and ends no check" { in_each_way hangup; }

coming_and_going() {
    start --reload "test -e $PWD/service"
    wait_until 60 eval "quorumfs rollout '$tree' --json | grep 'starting.*the reload failed'"
    touch service && reports '1 runs it'
    stop
    quorumfs rollout "$tree" | grep 'nobody follows it'
}

@test "a follower is starting until its service is there, and departs at SIGTERM" { in_each_way coming_and_going; }

# bats test_tags=slow
@test "each follower has its own lasting place in a span of delays" {
    local name
    for name in a b c a; do
        : >out
        start_stranger follow /none "$name" --delay 1m..10h
        wait_until 60 grep -q 'the delay of this' out
        grep -oP 'follower is \K[0-9]+' out >>delays
        stop
    done
    same 'different ones in the span' "$(sort -u delays | awk '$1 >= 60 && $1 <= 36000' | wc -l)" 3
}

@test "the directories on the way to a token's paths keep their modes, and a vanished path blocks no other" {
    chmod 700 "$M1/$T/db"
    chgrp 54321 "$M1/$T/db" # the follower's, so that the copy has the group's rights too
    make_token --read "$T/nginx" --read "$T/db/password"
    start_stranger follow "$T" live --token-file line
    has db/password hunter2
    same mode "$(stat -Lc %a live/db)" 700
    chmod 750 "$M1/$T/db" && wait_until 60 eval '[ "$(stat -Lc %a live/db)" = 750 ]'
    chmod 751 "$M1/$T/db" && wait_until 60 eval '[ "$(stat -Lc %a live/db)" = 751 ]'
    chmod 750 "$M1/$T/db"
    becomes 'the mode' 750 stat -Lc %a live/db
    fails_with 'Permission denied' setpriv --reuid 1234 --regid 1234 --clear-groups cat live/db/password
    chmod o+x "$M1/$T/db"
    wait_until 60 setpriv --reuid 1234 --regid 1234 --clear-groups cat live/db/password
    mkdir src && echo 2 >src/conf && rm "$M1/$T/db/password"
    quorumfs publish src "$M1/$T/nginx" --wait
    same files "$(cat live/nginx/conf live/db/password | xargs)" '2 hunter2'
    fails_with 'has vanished' quorumfs rollout "$M1/$T/db"
}

@test "publish says when it changes an owner" {
    mkdir -p src/new && echo 2 >src/conf && chown -R 2003:2003 src && chown 7:7 "$M1/$T/nginx/conf"
    quorumfs publish src "$M1/$T/nginx" --owner keep
    same owners "$(stat -c %u "$M1/$T/nginx"/{,conf,new} | xargs)" '0 7 0'
    quorumfs publish src "$M1/$T/nginx" 2>&1 | grep 'gets the owner 2003:2003 of its source instead of 0:0, and 2 more'
}
