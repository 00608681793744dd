#!/usr/bin/env bats
# When the history is full, the busiest paths lose theirs first. What is no longer complete is
# refused. In the hunt the first four cases have the default of `retain`.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() {
    ETCD=127.0.0.1:$(free_port)
    export ETCD
    QUORUMFS_ETCD=http://$ETCD cluster_file 1 && allow_log 'parts: |control: '
}
teardown_file() { cluster_file_end; }
teardown() { leave_token_test; }
setup() {
    enter_token_test
    D=$M1/$T Q=$M1/.quorum limit=$((1 << 20)) size=20000
    quorumfs config "$M1" set retain bytes:1M 2>/dev/null
    quorumfs compact "$M1" head >/dev/null
    mkdir "$D"/{conf,busy}
    make_token --publish "$T" 2>/dev/null
}

# by mount|token ARGUMENT...: paths begin at the root of the tree.
by() {
    if [ "$1" = token ]; then
        QUORUMFS_TOKEN_FILE=$S/line stranger "${@:2}"
    else
        quorumfs "$2" --mount "$M1" "${@:3}"
    fi
}

has_passed() { (($(said_by 1 compacted) > $1)); }
has_lost() { ! cat "$Q/at/$2/$1" &>/dev/null; }

# traffic KIND DIRECTORY: of twice the history's size. It returns when all before it is compacted.
traffic() {
    local before
    before=$(<"$Q/revision")
    M1=$M1 within 1500 python3 -B "$BATS_TEST_DIRNAME/traffic.py" "$1" "$D/$2" $((2 * limit)) "$size" 3>&-
    wait_until 15 has_passed "$before"
}

# edit N: so many changes of conf/site. $revs gets their revisions, from the index 1 on.
edit() {
    local i
    for ((i = 1; i <= $1; i++)); do
        revs[i]=$(by mount put "$T/conf/site" "version $i" -m "edit $i" | cut -d' ' -f2)
    done
}

serves_edits() {
    local way
    same history/ "$(find "$Q/history/$T/conf/site" -type f | sort -V | xargs cat)" "$(printf 'version %d' {1..11})"
    same at/ "$(cat "$Q/at/${revs[1]}/$T/conf/site")" 'version 1'
    same tar/ "$(tar xO <"$Q/tar/${revs[2]}/$T/conf.tar")" 'version 2'
    for way in mount token; do
        same log "$(by $way log "$T/conf" --json --since "${revs[1]}" | json 'j["message"]' | xargs)" "$(echo edit\ {11..2})"
        by $way log "$T/conf" --saves --since "${revs[1]}" | grep -c 'root on ' | grep -x 10
        by $way diff "${revs[1]}" "$T/conf" | grep -x -- '-version 1'
        by $way diff "$T/conf" | grep -x -- '-version 10'
        same get "$(by $way get "$T/conf/site" --at "${revs[3]}")" 'version 3'
    done
    by token rollback "$T/conf"
    same 'the last change undone' "$(<"$D/conf/site")" 'version 10'
    by mount rollback "$T/conf" "${revs[1]}"
    same 'ten changes undone' "$(<"$D/conf/site")" 'version 1'
}

outlives() {
    if in_hunt; then
        quorumfs config "$M1" set retain revisions:3000000,bytes:2G
        limit=$((2 << 30)) size=500000
    fi
    edit 11
    traffic "$1" busy
    serves_edits
}

@test "a quiet directory keeps its ten last changes beside appends" { outlives appends; }
# bats test_tags=slow
@test "so it does beside heartbeats that change their value" { outlives heartbeats; }
@test "so it does beside names that come and go" { outlives names; }
@test "so it does beside rewrites by etcd's API" { outlives rewrites; }

# A busy file lies beside conf/site. At the revision $first it has a content that is forgotten.
busy_neighbour() {
    echo first >"$D/conf/deploy.log"
    edit 2
    first=${revs[1]}
    traffic appends conf
    wait_until 60 has_lost "$T/conf/deploy.log" "$first"
}

@test "what is no longer complete is refused, and the message names the busy entry" {
    local way said="\" up to revision * has been compacted, because the versions of \"$T/conf/deploy.log\" are too many or too large"
    refuses() {
        run by "$way" "$@"
        # shellcheck disable=SC2053
        [[ $status = 1 && $output == quorumfs:*$said && ${#lines[@]} = 1 ]] || fail "$way $*: $status, $output"
    }
    busy_neighbour
    for way in mount token; do
        refuses log "$T/conf" --since "$first"
        refuses log "$T/conf" --since 1h
        refuses diff "$first" "$T/conf"
        refuses rollback "$T/conf" "$first"
        refuses get -r "$T/conf" --at "$first"
        refuses get "$T/conf/deploy.log" --at "$first"
        refuses watch "$T/conf" --since "$first"
        run by $way log "$T/conf"
        [[ $status = 0 && $output == *$said ]]
        by $way diff "$first" "$T/conf/site" | grep -x -- '-version 1'
    done
    fails_with Stale cat "$Q/tar/$first/$T/conf.tar"
    fails_with Stale cp -r "$Q/at/$first/$T/conf" copy
    same 'the quiet file' "$(<"$D/conf/site")" 'version 2'
}

@test "rollback and diff tell forgotten changes from none" {
    edit 2
    quorumfs compact "$M1" head >/dev/null
    echo 1 >"$D/other" && quorumfs compact "$M1" head >/dev/null
    ends_with 1 'has been compacted' by mount rollback "$T/conf"
    ends_with 1 'has been compacted' by token diff "$T/conf"
}

has_lost_names() { ! ls "$Q/at/$2/$T/$1" &>/dev/null; }

# churn: names come and go in busy/, until it has forgotten some.
churn() {
    local at
    mkdir "$D/busy/0" && at=$(<"$Q/revision") && rmdir "$D/busy/0"
    traffic names busy
    wait_until 60 has_lost_names busy "$at"
}

# is_cut PATH: its last save is neither undone, shown nor advised in part.
is_cut() {
    local way
    for way in mount token; do
        ends_with 1 'not known where the last change begins' by $way rollback "$T/$1"
        ends_with 1 'has been compacted' by $way diff "$T/$1"
        same advice "$(by $way log "$T/$1" --saves --json -n 1 | json '"undo_revision" in j')" False
    done
}

@test "a save whose beginning has gone with the names beside it is not undone in part" {
    mkdir src && echo 1 | tee src/{a,b} "$D"/busy/{plain,sed}
    install src/a "$D/busy/installed"
    cp -a src "$D/busy/copied"
    echo 2 >"$D/busy/plain"
    sed -i s/1/2/ "$D/busy/sed"
    churn
    is_cut busy/installed
    is_cut busy/copied
    by mount rollback "$T/busy/plain"
    by token rollback "$T/busy/sed"
    same contents "$(cat "$D"/busy/{installed,copied/a,plain,sed} | xargs)" '1 1 1 1'
}

@test "a quiet entry keeps its creation beside names that come and go" {
    local way
    mkdir src && echo 1 >src/a
    edit 1
    by mount put "$T/busy/once" v -m why
    by mount publish src "$T/busy/published" -m first
    churn
    for way in mount token; do
        same put "$(by $way log "$T/busy/once" --json --since "${revs[1]}" | json 'j["message"]')" why
        same publish "$(by $way log "$T/busy/published" --json | json 'j["message"]')" first
        by $way diff "$T/busy/published" | grep -x +1
        by $way diff "$T/busy/once" | grep -x +v
    done
}

@test "the message names a busy file that was moved away" {
    echo first >"$D/conf/deploy.log" && first=$(<"$Q/revision")
    mv "$D/conf/deploy.log" "$D/busy"
    traffic appends busy
    wait_until 60 has_lost "$T/conf/deploy.log" "$first"
    ends_with 1 "because the versions of \"$T/busy/deploy.log\" are" by mount log "$T/conf" --since "$first"
}

@test "log and diff say that a deleted path may be forgotten" {
    echo first >"$D/busy/gone" && first=$(<"$Q/revision") && rm "$D/busy/gone"
    churn
    wait_until 60 has_lost "$T/busy/gone" "$first"
    ends_with 1 'has been compacted, because' by mount log "$T/busy/gone"
    ends_with 1 'has been compacted, because' by token diff "$T/busy/gone"
}

@test "rollback does not take the floor for the beginning of a process's changes" {
    echo 1 >"$D/conf/site" && first=$(<"$Q/revision")
    echo 2 >"$D/conf/other" && echo 3 >"$D/conf/site"
    quorumfs compact "$M1" "$first"
    run by mount rollback "$T/conf"
    [[ $status = 1 && $output == *'before which the history is compacted'* ]]
}

@test "a save is undone after a compaction before it, and not after one inside it" {
    local rev last
    echo old >"$D/conf/site" && echo new >new
    first=$(<"$Q/revision")
    install new "$D/conf/site"
    last=$(<"$Q/revision")
    quorumfs compact "$M1" "$first"
    by mount diff "$T/conf/site" | grep -x -- -old
    for ((rev = first + 1; rev < last; rev++)); do
        quorumfs compact "$M1" "$rev"
        is_cut conf/site
        is_cut conf
    done
}

@test "the floor tells nothing of what a user or a token may not read" {
    local floor
    chmod 700 "$D/busy"
    quorumfs token create "$T-narrow" --history "$T/conf" --mount "$M1" >narrow 2>/dev/null
    echo first >"$D/busy/deploy.log"
    edit 2
    traffic appends busy
    wait_until 60 has_lost "$T/busy/deploy.log" "${revs[1]}"
    by mount log "$T" 2>&1 | grep 'because.*busy/deploy.log'
    run as_user log "$D"
    [[ $status = 0 && $output == *'edit 1'* && $output != *deploy.log* ]]
    floor=$(setpriv --reuid 1234 --regid 1234 --clear-groups cat "$Q/log/0..0/$T/busy/deploy.log/.events")
    [[ $floor != *deploy.log* && $floor != "$(head -1 "$Q/log/0..0/$T/busy/deploy.log/.events" | cut -f1,2)"$'\t'* ]]
    run quorumfs log "$T" --token-file narrow
    [[ $status = 0 && $output != *busy* ]]
}

@test "history/ lists no name whose lookup fails" {
    echo first >"$D/busy/gone" && first=$(<"$Q/revision") && rm "$D/busy/gone"
    traffic names busy
    traffic appends busy
    wait_until 60 has_lost "$T/busy/gone" "$first"
    wait_until 60 ls -lR "$Q/history/$T" # a compaction may still be under way
}

@test "watch --since, a printed time and a delayed follower work before the compacted revision" {
    local time
    edit 3
    traffic appends busy
    "$QUORUMFS" watch "$D/conf" --since "${revs[1]}" >watched 2>>out 3>&- &
    jobs+=("$!")
    wait_until 60 grep -q "^${revs[3]} " watched
    same events "$(cut -d' ' -f1 watched | xargs)" "${revs[2]} ${revs[3]}"
    time=$(by mount log "$T/conf" --json | json 'j["time"]' | sed -n 2p)
    same 'by its time' "$(by mount get "$T/conf/site" --at "$time")" 'version 2'
    "$QUORUMFS" follow "$D" copy --delay 1h &>>out 3>&- &
    jobs+=("$!")
    wait_until 60 test -s copy/busy/deploy.log
}

has_secret() { grep -qa "SECRET-$T" "$@"; }
backup_has_secret() { quorumfs backup "$M1" "$S/$1.db" >/dev/null && has_secret "$S/$1.db"; }

# The secret is older than the compacted revision, and is kept.
old_secret() {
    echo "SECRET-$T" >"$D/conf/password"
    first=$(<"$Q/revision")
    echo new >"$D/conf/password"
    traffic appends busy
    has_secret "$Q/at/$first/$T/conf/password"
}

@test "a backup and its restore keep the quiet history, and compact forgets it" {
    local DIR=$S/restored MNT=$S/mount
    old_secret
    backup_has_secret before
    quorumfs restore before.db "$DIR" &>/dev/null
    daemon_start
    quorumfs rollback "$MNT/$T/conf"
    has_secret "$MNT/$T/conf/password"
    daemon_stop
    ends_with 0 "up to revision $((first + 1))" quorumfs compact "$M1" $((first + 1))
    has_lost "$T/conf/password" "$first"
    ! backup_has_secret after || fail 'the backup has the secret'
    ! has_secret "$Q/snapshot.db" || fail 'the copy has the secret'
}

# bats test_tags=timed
@test "a limit of time forgets the quiet history" {
    old_secret
    quorumfs config "$M1" set retain time:1s,bytes:1M
    wait_until 120 has_lost "$T/conf/password" "$first"
    ! backup_has_secret after || fail 'the backup has the secret'
}

@test "a wipe removes the quiet history from the disk" {
    old_secret
    quorumfs compact --wipe --mount "$M1"
    quorumfs status "$M1" --wait
    ! has_secret -rD skip "$QFS_ROOT/d1" || fail 'the data directory has the secret'
}

# bats test_tags=timed
@test "how long log and rollback of a quiet directory take after a million other changes" {
    local way command began
    quorumfs config "$M1" set retain bytes:16M
    edit 11
    limit=500000 size=1 traffic rewrites busy
    for way in mount token; do
        for command in log rollback; do
            began=$(date +%s%N)
            by $way $command "$T/conf" >/dev/null
            echo "# $command by a $way: $(ms_since "$began") ms" >&3
        done
    done
}
