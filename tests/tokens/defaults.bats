#!/usr/bin/env bats
# What a follower does without being asked: its copy is as closed as the tree, a removed file stays
# removed, and a delay ends. Each case runs by mount and by token.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154,SC2317
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test; }
teardown() { leave_token_test; }

# in_each_way SCENARIO [SOURCE-LAYOUT...]. `remote` has the options of a command for that source.
in_each_way() {
    local way ways=("${@:2}") source layout tree command remote
    [ $# -gt 1 ] || ways=({mount,token}-{plain,links})
    for way in "${ways[@]}"; do
        echo "$way:"
        IFS=- read -r source layout <<<"$way"
        tree=$M1/$T/$way/app live=$S/$way/live remote=()
        mkdir -p "$tree" "$S/$way/src" && cd "$S/$way" && echo 1 >"$tree/key" || return
        command=(follow --state state)
        [ "$layout" = links ] || command+=(--plain)
        if [ "$source" = token ]; then
            quorumfs token create "$T$way" --read "$tree" -o token --mount "$M1"
            quorumfs token create "$T$way-ci" --publish "$tree" -o ci --mount "$M1"
            command+=(--token-file token) remote=(--token-file ci)
        fi
        "$1"
    done
}

once() { quorumfs "${command[@]}" "$tree" "$live" --once "$@"; }
start() {
    "$QUORUMFS" "${command[@]}" "$tree" "$live" "$@" >>"$S/out" 2>&1 3>&- </dev/null &
    job=$! jobs+=("$!")
}
stop() { kill "$job" && { wait "$job" || true; }; }
reports() { wait_until 60 eval "quorumfs rollout '$tree' | grep -F '$1'"; }
reads() { setpriv --reuid 1234 --regid "${2:-1234}" --clear-groups cat "$1"; } # reads FILE [GID]
is_closed() { [ -e "$1" ] && ! reads "$@"; }

# ---- The directories above PATH ----

closed_above() {
    chmod 700 "$tree/.."
    same 'its words' "$(once 2>&1 >/dev/null)" ''
    is_closed "$live/key"
    once --dir-mode 755
    is_closed "$live/key"
    once --mode 644
    reads "$live/key"
    once
    is_closed "$live/key"
    chmod o+x "$tree/.."
    once
    reads "$live/key"
}

@test "a directory above PATH closes the copy, also an open one, unless --mode is given" { in_each_way closed_above; }

closed_in_open_directory() {
    mkdir "$live" "$tree/d" single && echo 1 >"$tree/d/f" && chmod 700 "$M1/$T"
    once
    is_closed "$live/key"
    is_closed "$live/d/f"
    tree=$tree/key live=single once
    is_closed single/key
    same 'the local directories' "$(stat -c %a "$live" single | xargs)" '755 755'
}

@test "that holds in a local directory that was there, and for a single file" {
    in_each_way closed_in_open_directory {mount,token}-plain
}

group_above() {
    chgrp 77 "$tree/.." && chmod 750 "$tree/.." && chown 1234:78 "$tree"
    once
    is_closed "$live/key" 0
    is_closed "$live/key" 78
    once --owner keep
    reads "$live/key" 77
    is_closed "$live/key" 78
    chmod 705 "$tree/.."
    once --owner keep
    reads "$live/key"
    chown 0 "$tree" && once --owner keep
    is_closed "$live/key" 77
}

@test "only the group that may pass above PATH may read the copy" { in_each_way group_above; }

@test "the group of a local directory gets nothing that the tree keeps from it" {
    install -d -m 750 -g 78 etc && chmod 750 "$M1/$T/nginx"
    quorumfs follow --plain --once --state state "$M1/$T/nginx" etc
    is_closed etc/conf 78
    quorumfs follow --plain --once --state state "$M1/$T/nginx" etc --owner root:78
    reads etc/conf 78
}

other_group() {
    chgrp 77 "$tree/key" && chmod 640 "$tree/key"
    once --owner root
    is_closed "$live/key" 0
    once --owner root:78
    reads "$live/key" 78
    chgrp 0 "$tree/key" && once --owner root
    reads "$live/key" 0
}

@test "the follower's group does not get the rights of another group, unless --owner names it" { in_each_way other_group; }

@test "a setgid directory names the group too" {
    chgrp 77 "$M1/$T/nginx/conf" && chmod 640 "$M1/$T/nginx/conf"
    install -d -m 2755 -o 54321 -g 77 live
    make_token --read "$T/nginx"
    stranger follow "$T/nginx" live --plain --once --state state --token-file line
    reads live/conf 77
}

closed_later() {
    local stranger='setpriv --reuid 1234 --regid 1234 --clear-groups'
    start --check "! $stranger grep -r secret $PWD/state/*/..?*"
    wait_until 60 reads "$live/key"
    chmod 700 "$tree/.."
    wait_until 60 is_closed "$live/key"
    echo secret >"$tree/key"
    has key secret
    is_closed "$live/key"
    stop
}

@test "a running follower closes its copy, and its next one, when a directory above is closed" { in_each_way closed_later; }

@test "the root of the tree counts too" {
    closed_root() { chmod 750 "$M1" && once && chmod 755 "$M1" && is_closed "$live/key"; }
    in_each_way closed_root {mount,token}-links
}

stuck_switch() {
    local good
    once
    echo bad >"$tree/key"
    once --reload 'kill -9 $PPID' || true
    echo 1 >"$tree/key"
    good=$(echo state/*/..[0-9]*)
    chattr +i "$good" || skip "this file system has no immutable directories"
    run once
    chattr -i "$good"
    same 'status and content' "$status $(<"$live/key")" '1 bad'
    once
    holds "$live/key" '1\n'
}

@test "an interrupted switch that cannot be undone is a failure" { in_each_way stuck_switch mount-links; }

# ---- Local originals ----

with_original() { # the follower has replaced the local file `alice`
    mkdir "$live" && echo outdated >"$live/alice" && echo 1 >src/key
    once
    echo new >src/alice && quorumfs publish src "$tree" "${remote[@]}"
    once
    holds "$live/alice" 'new\n'
    rm src/alice
}

removed() {
    with_original
    quorumfs publish src "$tree" "${remote[@]}"
    once
    absent "$live/alice"
    holds state/*/saved/*/alice 'outdated\n'
    for _ in 1 2; do quorumfs rollback "$tree" "${remote[@]}" && once; done
    absent "$live/alice"
}

@test "a removed file stays removed, also if its removal is undone and done again" { in_each_way removed mount-plain token-plain; }

removed_unseen() {
    with_original
    rm "$tree/alice"
    quorumfs rollback "$tree" head-1 "${remote[@]}"
    echo 2 >"$tree/key" && once
    quorumfs rollback "$tree" "$(($(<"$M1/.quorum/revision") - 2))" "${remote[@]}"
    once
    absent "$live/alice"
}

@test "that holds if the follower has missed the first removal" { in_each_way removed_unseen mount-plain token-plain; }

taken_back() {
    with_original
    quorumfs rollback "$tree" "${remote[@]}" -m "$(printf 'é%.0s' {1..127})"
    quorumfs log "$tree" | iconv -f utf8 | grep '\[back to [0-9]*\] éé'
    echo 2 | tee src/key >"$tree/key"
    once
    holds "$live/alice" 'outdated\n'

    start
    "$QUORUMFS" follow "$tree" canary --check "! test -e alice || ! timeout 20 sh -c 'until grep -q new $live/alice; do sleep 0.1; done'" &>>"$S/out" 3>&- &
    jobs+=("$!")
    reports '2 run it'
    echo new >src/alice
    fails_with 'has undone it' quorumfs publish src "$tree" --wait --undo "${remote[@]}"
    has alice outdated
}

@test "an original comes back after rollback and --undo" { in_each_way taken_back mount-plain token-plain; }

without_root() {
    once() { setpriv --reuid 54321 --regid 54321 --clear-groups "$QFS_ROOT/program" "${command[@]}" "$tree" "$live" --once; }
    install -d -o 54321 "$live" state && echo outdated >"$live/alice"
    once
    echo new >new && quorumfs publish new "$tree/alice" && once
    quorumfs rollback "$tree" && once
    holds "$live/alice" 'outdated\n'
}

@test "a follower without root knows a rollback too" { in_each_way without_root mount-plain; }

# ---- Swap files ----

swap_files() {
    touch "$tree"/{.key.swp,'#key#'} && ln -s nobody "$tree/.#key" && mkdir "$tree/#dir#"
    start --reload "cat key >>$PWD/loaded; ! grep crash key"
    reports '1 runs it'
    same names "$(find "$live/" -mindepth 1 -maxdepth 1 ! -name '..*' -printf '%f\n' | LC_ALL=C sort | xargs)" '#dir# key'
    echo crash >"$tree/key"
    reports '1 refused'
    echo 2 >"$tree/.key.swp" && chmod 600 "$tree/.key.swp" && rm "$tree/#key#"
    reports '1 refused'
    echo 2 >"$tree/key"
    reports '1 runs it'
    stop
    same reloads "$(xargs <loaded)" '1 crash 1 2'
}

@test "a swap file is not delivered, and causes no reload" { in_each_way swap_files mount-plain token-links; }

# ---- A delay on a busy path ----

DELAY_MS=2000
epoch_ms() { date +%s%3N; }

# The reload notes when it has run, and what it has found.
start_delayed() { start --delay ${DELAY_MS}ms --reload "echo \$(date +%s%3N) \$(cat busy) \$(grep -R '' -- [!b]*) >>$PWD/loaded"; }
keep_busy() { # keep_busy FILE
    while epoch_ms >"$1"; do sleep 0.3; done 3>&- &
    writer=$! jobs+=("$!")
}
begin_busy() {
    echo 0 >"$tree/busy" && echo 1 >"$tree/leaver"
    start_delayed
    reports '1 runs it'
    keep_busy "$tree/busy"
}
end_busy() {
    kill "$writer" && stop
    same 'what came too early' "$(awk -v delay=$DELAY_MS '$1 - $2 < delay' loaded)" ''
}
is_held() { compgen -G 'state/*/..held/copy' || compgen -G 'state/*/.copy.quorumfs/..held/copy'; }
holds_bad() { grep -r bad "$(is_held)"; }

bounded() {
    local began
    begin_busy
    began=$(epoch_ms) && rm "$tree/leaver"
    wait_until 20 test ! -e "$live/leaver"
    (($(epoch_ms) - began >= DELAY_MS))
    [ -z "${QFS_TIMED:-}" ] || (($(epoch_ms) - began <= 3 * DELAY_MS))
    (($(<"$live/busy") > 0))
    reports '1 is due'
    end_busy
}

@test "a change arrives on a busy path, and so does the busy file" { in_each_way bounded mount-links token-plain; }

restarted() {
    restarts() { # each process lives for one round
        stop && : >"$S/out" && start_delayed
        wait_until 60 grep '^revision' "$S/out" && [ ! -e "$live/leaver" ]
    }
    begin_busy
    rm "$tree/leaver"
    wait_until 20 restarts
    end_busy
}

@test "restarts of the follower do not put it off" { in_each_way restarted mount-plain token-links; }

# `key` goes back to a content that the follower has never seen, while that is stopped.
rolled_back() {
    local good
    begin_busy && stop
    echo 2 >"$tree/key" && rm "$tree/leaver" && good=$(<"$M1/.quorum/revision")
    echo bad >"$tree/key" && mkdir "$tree/new" && echo bad >"$tree/new/f"
    start_delayed
    wait_until 20 holds_bad
    stop
    quorumfs rollback "$tree/key" "$good" && rm -r "$tree/new"
    start_delayed
    wait_until 60 grep -E '^[0-9]+ [0-9]+ 2$' loaded # `key` is the only other file
    end_busy
    same 'bad loads' "$(grep -c bad loaded)" 0
}

@test "what is rolled back within the delay never arrives" { in_each_way rolled_back mount-links token-plain; }

# Each release removes the one before it, so each held revision has a name that is gone again.
deploying() {
    local n=0
    release() { rm -f src/app.* && n=$((n + 1)) && echo "app.$n" | tee src/index >"src/app.$n" && quorumfs publish src "$tree" >/dev/null; }
    release
    start --delay ${DELAY_MS}ms --reload "echo \$(cat index) \$(ls) >>$PWD/loaded"
    reports '1 runs it'
    while release; do sleep 0.7; done 3>&- &
    writer=$! jobs+=("$!")
    wait_until 60 eval '(($(wc -l <loaded) >= 3))'
    kill "$writer" && stop
    same 'loads of no whole release' "$(grep -vxE '(app\.[0-9]+) \1 index' loaded)" ''
}

@test "on a busy path only whole revisions arrive" { in_each_way deploying mount-links token-plain; }

# The rollback does not touch `c`, which has been set back already. A name that has come and gone
# has used up the one renewal that needs no rollback.
reverted_in_part() {
    local good
    echo 0 | tee "$tree"/{a,c} && begin_busy && good=$(<"$M1/.quorum/revision")
    touch "$tree/passing"
    wait_until 20 eval 'test -e "$(is_held)/passing"'
    echo bad | tee "$tree"/{a,c} && rm "$tree/passing"
    wait_until 20 holds_bad
    stop
    echo 0 >"$tree/c"
    quorumfs rollback "$tree/a" "$good" && rm "$tree/leaver"
    start_delayed
    wait_until 60 test ! -e "$live/leaver"
    end_busy
    same 'bad loads' "$(grep -c bad loaded)" 0
}

# bats test_tags=timed
@test "nothing arrives of a change that was partly reverted, and then rolled back" {
    in_each_way reverted_in_part mount-plain token-links
}

refusing() {
    start --delay ${DELAY_MS}ms --check '! grep bad key'
    reports '1 runs it'
    keep_busy "$tree/busy"
    echo bad >"$tree/key"
    reports '1 refused'
    for _ in 1 2 3; do
        wait_until 10 eval "((\$(<'$tree/busy') > $(epoch_ms)))"
        fails_with '1 refused' quorumfs rollout "$tree"
    done
    echo 2 >"$tree/key"
    "$QUORUMFS" follow "$tree" canary &>>"$S/out" 3>&- &
    jobs+=("$!")
    wait_until 30 test -e canary/key
    echo 3 >src/key
    quorumfs publish src "$tree" --exclude busy --wait --undo "${remote[@]}"
    has key 3
    wait_until 30 quorumfs rollout "$tree"
    kill "$writer" && stop
}

@test "rollout fails while the changes of a busy path are refused, but the fix is not undone" {
    in_each_way refusing mount-links token-plain
}

stopped_for_long() {
    begin_busy
    echo bad >"$tree/key"
    wait_until 20 holds_bad
    stop
    same 'bad loads before the stop' "$(grep -c bad loaded)" 0
    echo 2 >"$tree/key"
    wait_until 20 eval "((\$(<'$tree/busy') > $(epoch_ms) + 2 * DELAY_MS + 5000))"
    start_delayed
    has key 2
    end_busy
    same 'bad loads' "$(grep -c bad loaded)" 0
}

# bats test_tags=timed
@test "what was overwritten during a long stop does not arrive" { in_each_way stopped_for_long mount-plain token-links; }

tried_again() {
    local good retrier
    begin_busy
    rm "$tree/leaver" && good=$(<"$M1/.quorum/revision")
    while echo bad >"$tree/key" && sleep 0.7; do quorumfs rollback "$tree/key" "$good" >/dev/null; done 3>&- &
    retrier=$! jobs+=("$!")
    wait_until 30 eval '(($(wc -l <loaded) >= 3))'
    absent "$live/leaver"
    kill "$retrier" && end_busy
    same 'bad loads' "$(grep -c bad loaded)" 0
}

# bats test_tags=timed
@test "a change that is made and rolled back again and again neither arrives nor holds others up" {
    in_each_way tried_again mount-plain token-links
}

editing() {
    start --delay ${DELAY_MS}ms
    reports '1 runs it'
    keep_busy "$tree/.key.swp"
    echo 2 >"$tree/key"
    has key 2
    reports '1 runs it'
    kill "$writer" && stop
    same waits "$(grep 'is due' "$S/out" | cut -d' ' -f2 | sort -u | wc -l)" 1
    : >"$S/out"
}

@test "a swap file starts no wait" { in_each_way editing mount-links token-plain; }
