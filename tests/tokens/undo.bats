#!/usr/bin/env bats
# `rollback --now` without REV delivers no change that it does not undo.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
teardown() { leave_token_test; }
setup() {
    enter_token_test
    D=$M1/$T/conf
    mkdir good
    echo good | tee good/site >good/other
    echo bad >bad
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1" 2>/dev/null
    quorumfs publish good "$D"
    good=$(<"$M1/.quorum/revision")
}

follow_late() { # follow_late PATH OPTION...
    "$QUORUMFS" follow "$1" live --plain --state state --delay 1h "${@:2}" &>>"$S/out" 3>&- &
    jobs+=("$!")
    rollout_says '1 runs it'
}

edit() { env -C "$D" BAD="$S/bad" sh -c "$1"; }
files_of() { (cd "$1" && find . -mindepth 1 -printf '%p %m %l\n' -type f -exec cksum {} \; | sort); }
as_user() { setpriv --reuid 1234 --regid 1234 --clear-groups "$QFS_ROOT/program" "$@"; }
give_to_user() { quorumfs publish good "$D" --owner 1234:0; } # a chown could be a step of the next edit
compact_all() { quorumfs compact "$(<"$M1/.quorum/revision")" --mount "$M1"; }
is_spared() { same "the follower's files" "$(files_of live)" "$(files_of good)"; }

# is_refused ARGUMENT...: by rollback --now, whose words are in the file `said`. ROLLER runs it.
is_refused() {
    local before status=0
    before=$(<"$M1/.quorum/revision")
    "${ROLLER:-quorumfs}" rollback "$@" --now 2>said || status=$?
    cat said
    same 'status and revision' "$status $(<"$M1/.quorum/revision")" "1 $before"
    grep -q 'taken yet, so choose' said
}

take_first_advice() {
    eval "$(grep -om1 'quorumfs rollback .*' said) --wait"
    diff -r good "$D"
    is_spared
}

@test "a rollback of half an edit is refused, and the first command that it prints undoes all" {
    follow_late "$D"
    for steps in 'cp $BAD site; chmod 640 site' 'mv site site.bak; cp $BAD site' ': >site; echo x >site'; do
        edit "$steps"
        is_refused "$D"
        take_first_advice
    done
}

@test "that holds with tokens too, and for a follower that was killed" {
    follow_late "$T/conf" --token-file token
    edit 'cp $BAD site; chmod 640 site'
    is_refused "$T/conf" --token-file token
    take_first_advice
    kill -KILL "${jobs[0]}"
    edit 'cp $BAD site; chmod 640 site'
    is_refused "$D"
}

@test "after a rollback of several changes with --now, the next one is refused" {
    local steps
    mkdir many && touch many/f{1..40}
    follow_late "$D"
    for steps in 'cp $BAD site; cp $BAD other' 'rm site other' "cp $S/many/* .; cp \$BAD site"; do
        edit "$steps"
        quorumfs rollback "$D" "$good" --now --wait
        ends_with 1 'was itself a rollback' quorumfs rollback "$D" --now
        ends_with 1 'was itself a rollback' quorumfs rollback "$T/conf" --now --token-file token
        diff -r good "$D"
        is_spared
    done
    edit 'rm site; rm other'
    quorumfs rollback "$D" "$good"
    quorumfs rollback "$D" "$good" --now --wait
    ends_with 1 'was itself a rollback' quorumfs rollback "$D" --now
}

@test "an old revision that the user may not read does not stop a rollback" {
    local version
    chmod 700 "$D"
    echo 0 >"$D/site"
    chown -R 1234 "$D"
    chmod 755 "$D"
    cp -r good next
    for version in 1 2 3 typo; do
        echo "$version" >next/site
        as_user publish next "$D" --now
    done
    as_user rollback "$D" --now
    same content "$(<"$D/site")" 3
}

@test "a mistake that was published with --now can be undone at once" {
    follow_late "$D"
    cp -r good next && echo typo >next/site
    quorumfs publish next "$D" --now --wait
    quorumfs rollback "$D" --now --wait
    is_spared
}

@test "no command that it prints goes back to the middle of an editor's save" {
    follow_late "$D"
    edit 'vim -u NONE -i NONE -nNes -c "set backupskip=" -c "normal Ax" -c wq site; cp $BAD other' </dev/null
    is_refused "$D"
    same choices "$(grep -c 'to undo revision' said)" 1
    take_first_advice
}

@test "a user who may not run rollout is refused only if a follower still delays a change" {
    give_to_user
    edit 'echo 2 >site; echo 3 >site'
    as_user rollback "$D" --now 2>said
    same doubts "$(grep -c 'cannot ask' said)" 0
    same content "$(<"$D/site")" 2
    edit 'echo good >site'
    follow_late "$D"
    edit 'cp $BAD site'
    as_user rollback "$D" --now -n
    edit 'chmod 640 site'
    ROLLER=as_user is_refused "$D"
    grep 'a delayed follower has not' said
    take_first_advice
}

@test "the file delays names no follower, and no path that its reader could not find" {
    local path
    mkdir -m 700 "$D/shut"
    mkdir -m 711 "$D/unlisted"
    mkdir "$D"/{shut,unlisted}/secret
    for path in shut shut/secret unlisted/secret gone/secret; do
        printf 'secret%s\tdue\t%s\t5\t6\t7\t60\t9\tsecret\t%s%%0A\n' "$path" "$T/conf/$path" "$T/link" >"$M1/.quorum/followers"
    done
    printf 'prompt\truns\t%s\t5\t6\t7\t0\t0\t\n' "$T/db" >"$M1/.quorum/followers"
    setpriv --reuid 1234 --regid 1234 --clear-groups cat "$M1/.quorum/delays" >seen
    same lines "$(grep -F "$T/" seen | cut -f2,3,5- | LC_ALL=C sort -u)" \
        "$(printf '\t0\t\tdue\t%s\t5\t0\t7\t60\t0\t%b\n' "$T/conf/gone" '' "$T/conf/unlisted" '' \
            "$T/link" link "$T/link" 'link\t\t\tpartial')"
}

@test "after a compaction a quiet path is no obstacle, but an older change is" {
    local steps
    follow_late "$D"
    edit 'touch ../elsewhere'
    for steps in 'cp $BAD site' 'chmod 640 site' 'mv site moved' 'ln -s site link'; do
        compact_all
        edit 'cp $BAD other'
        quorumfs rollback "$D" --now --wait
        edit "$steps"
        compact_all
        edit 'cp $BAD other'
        is_refused "$D"
        grep "is compacted.* quorumfs rollback $D [0-9]*\$" said
        is_spared
        quorumfs publish good "$D" --now --wait
    done
}

@test "that holds with a token too, and a removal that is compacted gives a warning" {
    follow_late "$T/conf" --token-file token
    edit 'touch ../elsewhere'
    compact_all
    edit 'cp $BAD site'
    quorumfs rollback "$T/conf" --now --wait --token-file token
    is_spared
    edit 'rm other'
    compact_all
    edit 'cp $BAD site'
    quorumfs rollback "$T/conf" --now -n --token-file token 2>&1 | grep 'still delays a removal'
    compact_all
    edit 'chmod 640 site'
    is_refused "$T/conf" --token-file token
}

@test "a follower that cron runs with a delay counts, and rollout does not show it" {
    once() { quorumfs follow "$D" live --plain --state state --delay 1h --once; }
    once
    edit 'cp $BAD site'
    quorumfs rollback "$D" --now
    once
    edit 'cp $BAD site; chmod 640 site'
    same 'its words' "$(once 2>&1 >/dev/null)" ''
    quorumfs rollout "$D" | grep 'nobody follows it'
    is_refused "$D"
    eval "$(grep -om1 'quorumfs rollback .*' said)"
    once
    is_spared
}

@test "a stopped follower with a token keeps its delay, and one without a delay is no obstacle" {
    "$QUORUMFS" follow "$T/conf" prompt --token-file token &>>"$S/out" 3>&- &
    jobs+=("$!")
    rollout_says '1 runs it'
    kill "${jobs[-1]}"
    wait "${jobs[-1]}" || true # it dies of the signal
    edit 'echo 2 >site; echo 3 >site'
    quorumfs rollback "$D" --now -n
    follow_late "$T/conf" --token-file token
    kill "${jobs[-1]}"
    wait "${jobs[-1]}" || true # it dies of the signal
    edit 'cp $BAD site; chmod 640 site'
    is_refused "$D"
    grep 'the follower .*/live .* has not' said
}

@test "followers with a delay still count after a crash of the daemon" {
    local other=$M1/$T/other path
    quorumfs publish good "$other"
    quorumfs follow "$other" by-cron --delay 1h --once
    follow_late "$T/conf" --token-file token
    wait_until 30 grep "^0 [0-9]* [1-9][0-9 ]* $T\s" "$QFS_ROOT/d1/followers" # it is saved with a copy
    kill -STOP "${jobs[0]}"
    member_kill 1
    members_start 1
    kill -KILL "${jobs[0]}"
    for path in "$D" "$other"; do
        D=$path edit 'cp $BAD site; chmod 640 site'
        is_refused "$path"
        grep 'the follower .* has not' said
    done
}

@test "a change that is older than the delay still waits if a later one has started the delay anew" {
    is_older() { (($(date +%s%N) > $1 + $2 * 1000000000)); }
    local began
    quorumfs follow "$D" live --plain --state state --delay 6s --once
    began=$(date +%s%N)
    edit 'cp $BAD site'
    wait_until 10 is_older "$began" 3
    edit 'chmod 640 site'
    wait_until 10 is_older "$began" 8
    is_refused "$D"
}

@test "the rollback of one file delivers no change of another one" {
    follow_late "$D"
    edit 'cp $BAD site; cp $BAD other'
    is_refused "$D/site"
    take_first_advice
}

@test "nor one in another path of the follower's token" {
    quorumfs publish good "$M1/$T/host"
    give_to_user
    quorumfs token create "$T-two" --read "$T/conf" --read "$T/host" -o two --mount "$M1"
    follow_late "$T" --token-file two
    edit 'cp $BAD ../host/site; cp $BAD site'
    is_refused "$M1/$T"
    ROLLER=as_user is_refused "$D"
    is_refused "$D"
    eval "$(grep -om1 'quorumfs rollback .*' said)"
    quorumfs rollback "$D" --now --wait
    same files "$(cat live/{host,conf}/site)" $'good\ngood'
}

@test "nor the switch of a link, whether the follower has seen it or not" {
    once() { quorumfs follow "$M1/$T/current" live --delay 1h --once; }
    edit 'cp -r . ../green; cp $BAD ../green/site; chown -R 1234 ../green; ln -s conf ../current'
    once
    edit 'ln -sfn green ../current; cp $BAD ../green/other'
    for _ in unseen seen; do
        is_refused "$M1/$T/green/other"
        ROLLER=as_user is_refused "$M1/$T/green/other"
        once
    done
    is_refused "$M1/$T/current/other"
    grep -F "and then roll back \"$T/green/other\"" said
}

@test "the switch of a link to a new directory can be undone at once" {
    edit 'chown 1234 ..; ln -s conf ../current'
    follow_late "$M1/$T/current"
    edit 'mkdir ../green; cp $BAD ../green/site'
    edit 'setpriv --reuid 1234 ln -sfn green ../current' # root's would be a step of that script
    wait_until 30 grep "$T/green" "$M1/.quorum/followers"
    quorumfs rollback "$M1/$T" --now --wait
    is_spared
}

@test "a follower that is not running has only the copy that it has reported" {
    is_past() { (($(date +%s) > $1)); }
    quorumfs follow "$D" live --delay 1s --once
    edit 'cp $BAD site'
    wait_until 30 is_past $(($(date +%s) + 2))
    edit 'chmod 640 site'
    is_refused "$D"
}

@test "who sees only a part of what a delayed follower copies is warned, and learns no name" {
    warnings() { "$@" --now -n 2>&1 | grep -oE 'files that you may not see|secret|dry run' | sort | xargs; }
    local warned='dry run files that you may not see'
    mkdir -m 700 "$M1/$T/secret"
    give_to_user
    quorumfs token create "$T-ci" --publish "$T/conf" -o ci --mount "$M1"
    quorumfs follow "$D" narrow --delay 1h --once
    edit 'cp $BAD site'
    same token "$(warnings quorumfs rollback "$T/conf" --token-file ci)" 'dry run'
    same user "$(warnings as_user rollback "$D")" 'dry run'
    quorumfs follow "$M1/$T" wide --delay 1h --once
    same token "$(warnings quorumfs rollback "$T/conf" --token-file ci)" "$warned"
    same user "$(warnings as_user rollback "$D")" "$warned"
    same root "$(warnings quorumfs rollback "$D")" 'dry run'
}

@test "rollout --forget drops a delayed follower that was stopped" {
    quorumfs follow "$D" by-cron --delay 1h --once
    follow_late "$T/conf" --token-file token
    kill "${jobs[-1]}"
    wait "${jobs[-1]}" || true # it dies of the signal
    rollout_says 'nobody follows it'
    edit 'cp $BAD site; chmod 640 site'
    is_refused "$D"
    grep 'is not running.* rollout --forget' said
    quorumfs rollout "$D" --forget
    quorumfs rollback "$D" --now -n
}

@test "a mistake that is made again after its rollback is not advised for delivery" {
    follow_late "$D"
    edit 'cp $BAD site'
    quorumfs rollback "$D" --now --wait
    good=$(<"$M1/.quorum/revision")
    edit 'cp $BAD site'
    ends_with 1 "if the present content is wrong, name revision $good " quorumfs rollback "$D" --now
    quorumfs rollback "$D" "$good" --now --wait
    is_spared
}

@test "a follower that the rollback does not reach is no obstacle" {
    follow_late "$D"
    edit 'cp $BAD site'
    echo bad >wrong && quorumfs publish wrong "$M1/$T/nginx/conf"
    quorumfs rollback "$M1/$T" --now
    same content "$(<"$M1/$T/nginx/conf")" 1
    is_spared
}

@test "a rollback names the changes of the minute before that it leaves" {
    edit 'cp $BAD site; chmod 640 site'
    quorumfs rollback "$D" 2>&1 | grep -F "are not undone: $((good + 1)) (put \"$T/conf/site\" by cp), $good ("
    edit 'cp site t; sed -i s/bad/worse/ t; mv t site'
    ends_with 1 '/t" by cp)' quorumfs rollback "$D"
}

@test "--to is short for --token-file, and its error says so" {
    ends_with 2 'given as the token file' quorumfs rollback "$D" --to 5
}

# random_edits ROLLBACK...: that command undoes them.
random_edits() {
    local round n steps before undone=0 refused=0 names=(site other new) tools=(
        'cp $BAD $f' 'echo $$ >>$f' 'sed -i s/o/x/ $f' 'chmod 640 $f' 'mv $f $f.bak' 'rm $f' ': >$f'
        'install -m 600 $BAD $f' 'rsync -I $BAD $f' 'cp $f t; sed -i s/o/x/ t; mv t $f' 'ln -sf none $f'
        'echo $$ >t; mv t $f' 'mkdir -p d; cp -p $BAD d/$f' 'echo $$ | tee site $f' 'touch $f'
        'tar -cC ${BAD%/*} bad | tar -x' 'vim -u NONE -i NONE -Nes -c "normal Ax" -c wq $f'
    )
    follow_late "$D"
    RANDOM=${QFS_SEED:-1}
    for round in $(seq "$(rounds_of 25 300)"); do
        steps=
        for ((n = RANDOM % 3; n >= 0; n--)); do
            steps+="f=${names[RANDOM % 3]}; ${tools[RANDOM % ${#tools[@]}]}; "
        done
        echo "round $round: $steps"
        edit "$steps true" </dev/null
        [ "$(files_of "$D")" != "$(files_of good)" ] || continue
        before=$(<"$M1/.quorum/revision")
        if "$@"; then
            undone=$((undone + 1))
        else
            refused=$((refused + 1))
            same revision "$(<"$M1/.quorum/revision")" "$before"
            is_spared
            quorumfs rollback "$D" "$good"
        fi
        is_spared
    done
    ((undone > 0 && refused > 0))
}

# bats test_tags=slow
@test "after random edits, rollback --now leaves a delayed follower as it was, or refuses" {
    random_edits quorumfs rollback "$D" --now --wait
}

# bats test_tags=slow
@test "that holds for an ordinary user too" {
    edit() { env -C "$D" BAD="$S/bad" setpriv --reuid 1234 --regid 1234 --clear-groups sh -c "$1"; }
    undo() { as_user rollback "$D" --now && rollout_says '1 runs it'; }
    chown -R 1234:1234 "$D"
    good=$(<"$M1/.quorum/revision")
    random_edits undo
}
