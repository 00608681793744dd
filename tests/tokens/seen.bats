#!/usr/bin/env bats
# A token's user sees which cluster is meant, and root sees what tokens do.
# shellcheck disable=SC2016,SC2119,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/commands
load ../lib/readers
load tokens

setup_file() {
    api_cluster_file 1 && allow_log 'parts: |control: ' || return 1
    echo prod >"$M1/.quorum/config/name"
    echo on >"$M1/.quorum/config/etcd-keys"
}
teardown_file() { cluster_file_end; }
setup() { enter_token_test; }
teardown() { leave_token_test; }

logs() { wait_until 30 grep -E -- "$1" "$M1.log"; }

@test "status works with any token, and shows only the cluster and that token" {
    make_token --lock job --for 1h
    stranger status --token-file line >said
    same status "$(sed 's/expires at .*/expires/' said)" "cluster prod: healthy
  token $T, which expires
    lock job"
    QUORUMFS_TOKEN_FILE=line stranger status --json >said
    same JSON "$(json "j['name'], j['healthy'], j['token'], j['until'] > $EPOCHSECONDS" <said)" \
        "prod True $T True"
    fails_with 'needs a mount' stranger status --locks --token-file line
    quorumfs token revoke "$T" --mount "$M1"
    ends_with 3 'do not know this token' stranger status --token-file line
}

@test "with another cluster's token in the environment, a command has to name the mount" {
    local before
    quorumfs init staging --closed yes --listen "127.0.0.1:$(free_port)"
    mv staging "$QFS_ROOT/d9" && members_start 9
    quorumfs token create ci --read app --mount "$QFS_ROOT/m9" >staging.token
    member_stop 9 && cd "$S"
    make_token --read "$T"
    before=$(on 1 rev)
    cd "$M1/$T"
    for words in 'compact --wipe' 'config set quota 1G' 'token revoke ci' 'member add' \
        'wipe db/password' "backup $S/backup.db" 'log --admin'; do
        # shellcheck disable=SC2086
        QUORUMFS_ACCESS_TOKEN=$(<"$S/staging.token") run quorumfs $words
        [ "$status" != 0 ] || fail "$words: $output"
    done
    QUORUMFS_TOKEN_FILE=$S/staging.token fails_with 'another cluster' quorumfs compact --wipe
    QUORUMFS_TOKEN_FILE=staging.token ends_with 2 'may be the wrong' quorumfs compact --wipe
    same revision "$(on 1 rev)" "$before"
    QUORUMFS_TOKEN_FILE=$S/staging.token quorumfs config get name --mount "$M1" | grep -x prod
    QUORUMFS_TOKEN_FILE=$S/line quorumfs config get name | grep -x prod
    QUORUMFS_TOKEN_FILE='' quorumfs config get name | grep -x prod
}

@test "token list PATH shows who has a right there" {
    local right
    for right in "above --read $T" "at --publish $T/db" "below --read $T/db/password" \
        "beside --read $T/dbx" "all --backup"; do
        # shellcheck disable=SC2086
        quorumfs token create $T-$right --mount "$M1" >/dev/null
    done
    ln -s db "$M1/$T/link"
    for path in db link; do
        same tokens "$(quorumfs token list "$M1/$T/$path" | grep -o "$T-[a-z]*" | xargs)" \
            "$T-above $T-all $T-at $T-below"
    done
}

@test "the logs say from where a token has connected, written and been refused" {
    make_token --publish "$T/nginx"
    stranger put "$T/nginx/conf" 2 --token-file line
    logs "the token \"$T\" connects from=127.0.0.1"
    quorumfs log --last 1 "$M1/$T/nginx" | grep "token $T from 127.0.0.1"
    fails_with '' stranger put "$T/db/password" stolen --token-file line
    logs "the token \"$T\" is refused: .*from=127.0.0.1"
    for _ in $(seq 10); do stranger put "$T/nginx/conf" 3 --token-file line; done
    same 'lines within a minute' "$(grep -c "\"$T\" connects" "$M1.log")" 1
}

@test "the log names a very large call with its client and path, and without its value" {
    make_token --publish "$T"
    mkdir large
    yes VALUE | head -c 600000 | tee large/a >large/b
    stranger publish large "$T/large" --token-file line
    logs "a large call of the token \"$T\" .*path=\"$T/large.*from=127.0.0.1"
    ctl get --prefix "/$T/large" >/dev/null
    logs "a large call of uid 0 method=/etcdserverpb.KV/Range path=\"/$T/large\""
    same 'values in the log' "$(grep -c VALUE "$M1.log")" 0
}

@test "tokens cannot fill the last tenth of the quota, and can always make room" {
    rm -r "${M1:?}"/t*/large 2>/dev/null || true
    make_token --publish "$T"
    quorumfs config set quota 1M --mount "$M1"
    head -c 800000 /dev/zero | stranger put "$T/a" --token-file line
    head -c 170000 /dev/zero >rest
    fails_with 'last tenth of the quota' stranger put "$T/b" --token-file line <rest
    fails_with 'last tenth of the quota' stranger publish rest "$T/b" --token-file line
    cp rest "$M1/$T/b"
    echo small | stranger put "$T/b" --token-file line
    stranger rm "$T/a" --token-file line
    quorumfs config set quota 2G --mount "$M1"
}
