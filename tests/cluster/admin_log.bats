#!/usr/bin/env bats
# The record of administration, and the name of a cluster.
# shellcheck disable=SC2016,SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers

setup_file() { cluster_file 3 && allow_readers && allow_log 'parts: |control: |restore: |2 voters tolerate'; }
teardown_file() { readers_end && cluster_file_end; }
setup() {
    enter_cluster_test || return 1
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir "$S" && cd "$S" || return 1
}
teardown() { leave_cluster_test; }

# These commands administer nothing, or create a cluster, whose record is then empty.
OTHER_COMMANDS='announce check diff follow get help init invite lease_list lease_revoke lock log ls
    member_list migrate mount move-leader protect publish put rm rollback rollout serve status stop
    version wait watch'

entries() { wc -l <"$M1/.quorum/admin-log"; }

# leaves PATTERN ARGUMENT...: that command adds one entry, whose line in `log --admin` matches.
leaves() {
    local before
    before=$(entries)
    quorumfs "${@:2}" >printed
    becomes "entries after ${*:2}" $((before + 1)) entries
    quorumfs log --admin --last 1 "$M3" | grep -E "^20\S+  $1  \((\S+ as )?root on \S+\)$" ||
        fail "${*:2}: $(quorumfs log --admin --last 1 "$M3")"
    if [ "$2" = member ]; then echo "member_$3"; else echo "$2"; fi >>tried
}

all_commands() {
    sed -n '/generated: synopsis/,/end -->/s/^| `quorumfs \([^`]*\)`.*/\1/p' \
        "$BATS_TEST_DIRNAME/../../fs/manual/command.md" | tr ' ' _ | sort
}

@test "each command that administers leaves exactly one entry, and no command is overlooked" {
    local on=(--mount "$M2") before
    leaves 'setting: quota = 3G' config set quota 3G "${on[@]}"
    leaves 'setting: etcd-keys = on' control config/etcd-keys on "${on[@]}"
    leaves 'token: create ci' token create ci --read app "${on[@]}"
    leaves 'token: change ci' token update ci --publish app "${on[@]}"
    leaves 'token: change ci' token rotate ci "${on[@]}"
    leaves 'token: revoke ci' token revoke ci "${on[@]}"
    leaves 'join-token: create join-\w+ for 1 member' member add "${on[@]}"
    leaves 'join-token: revoke join-\w+' token revoke \
        "$(quorumfs token list "${on[@]}" | grep -o 'join-\w*')" "${on[@]}"
    hand_over 1
    leaves 'member: demote 3' member demote 3 "${on[@]}"
    leaves 'member: promote 3' member promote 3 "${on[@]}"
    leaves 'member: new key for 2' member rotate-key "${on[@]}"
    leaves 'backup: of revision [0-9]+' backup "$M2" backup.db
    echo 1 >"$M1/$T" && echo 2 >"$M1/$T"
    leaves "wipe: path $T" wipe "$M2/$T"
    leaves 'compact: up to revision [0-9]+' compact "$(on 1 rev)" "${on[@]}"
    leaves 'wipe: all history' compact --wipe "${on[@]}"

    reader_line >line && before=$(entries)
    reader_join r1 "$(<line)" && echo join >>tried
    same 'new entries after join' "$(($(entries) - before))" 1
    leaves 'reader: remove [0-9]+' member remove r1 "${on[@]}"

    quorumfs restore backup.db "$QFS_ROOT/d9" && echo restore >>tried
    members_start 9
    quorumfs log --admin "$QFS_ROOT/m9" >restored.log
    member_stop 9 && cd "$S"
    head -1 restored.log | grep -E 'restore: from revision [0-9]+ of cluster \w+  \((\S+ as )?root on'
    tail -n +2 restored.log | diff - <(quorumfs log --admin "$M1" | sed '1,/backup: /d')

    # shellcheck disable=SC2086
    printf '%s\n' $OTHER_COMMANDS | sort -u - tried | diff - <(all_commands)
}

@test "what is refused, changes nothing or is no administration leaves no entry" {
    local before
    quorumfs config set quota 4G --mount "$M1"
    before=$(entries)
    quorumfs config set quota 4G --mount "$M1"
    fails_with '' quorumfs config set quota much --mount "$M1"
    fails_with '' as_user config set quota 5G --mount "$M1"
    echo 1 >"$M1/$T"
    quorumfs lock "$T" --mount "$M1" -- true
    quorumfs wipe -n "$M1/$T" || true
    same entries "$(entries)" "$before"
}

@test "only root sees the record, which is JSON too, and tokens that are edited by hand are in it" {
    quorumfs token create "$T" --read app --mount "$M1" >/dev/null
    rm "$M2/.quorum-parts/$T"
    quorumfs log --admin --json --last 1 "$M1" >entry
    same entry "$(json "j['kind'], j['text'], j['user'], j['revision']" <entry)" \
        "token revoke $T root $(on 1 rev)"
    fails_with 'root' as_user log --admin "$M1"
    fails_with 'ermission denied' setpriv --reuid 1234 cat "$M1/.quorum/admin-log"
}

@test "a metric on each member has the time of the last backup, also after a restart" {
    local began=$EPOCHSECONDS seen
    quorumfs backup "$M2" backup.db
    member_stop 3 && members_start 3 && caught_up 3
    seen=$(sed -n 's/^quorumfs_last_backup_timestamp_seconds\S* //p' "$M3/.quorum/metrics")
    ((seen >= began - 1 && seen <= EPOCHSECONDS + 1))
}

@test "a cluster's name is in its status and in each destructive question" {
    same name "$(said_by 1 name)" none
    fails_with 'letters' quorumfs config set name 'two words' --mount "$M1"
    quorumfs config set name prod --mount "$M1"
    caught_up 2
    quorumfs status "$M2" --wait | grep -x '  cluster: prod'
    echo 1 >"$M1/$T" && echo 2 >"$M1/$T"
    mkdir other "$M1/$T.d" && touch other/new "$M1/$T.d"/old{1..20}
    for words in "wipe $T" 'compact --wipe' "publish other $T.d"; do
        run on_terminal "'$QUORUMFS' $words --mount '$M2'" <<<n
        [[ $status != 0 && $output == *'The cluster is prod.'* ]] || fail "$words: $output"
    done
    quorumfs config set name none --mount "$M1"
    same name "$(said_by 1 name)" none
}
