#!/usr/bin/env bats
# from-etcd.py reads a dump right or refuses it in one sentence, and a later import always goes on.
load ../lib/harness
setup_file() { mount_file --max-value 4K; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

# dump KEY=VALUE...: as etcdctl writes it. $MORE is put in behind the keys.
dump() {
    local pair kvs=
    for pair; do
        kvs+="${kvs:+,}{\"key\":\"$(printf %s "${pair%%=*}" | base64 -w0)\""
        kvs+=",\"value\":\"$(printf %s "${pair#*=}" | base64 -w0)\"}"
    done
    echo "{\"header\":{},\"kvs\":[$kvs]${MORE:-}}"
}
import() { within 30 "$QFS_EXAMPLES/from-etcd.py" "$@"; }
files() { grep -r '' . | sort | paste -sd' '; }

@test "a key that gets others below it moves to .value, and stays there without them" {
    dump /a=1 /z=1 | import .
    dump /a=1 /a/b=2 /z=2 | import .
    same files "$(files)" './a/.value:1 ./a/b:2 ./z:2'
    dump /a=3 | import --delete /a .
    same files "$(files)" './a/.value:3 ./z:2'
}

@test "a value that is too large keeps out no other key" {
    allow_log 'too large'
    fails_with 'is larger than max-value: /big' import . < <(dump "/big=$(printf %5000s .)" /z=1)
    same files "$(ls)" z
}

@test "a byte order mark and UTF-16 are read" {
    { printf '\357\273\277'; dump /a=1; } | import .
    dump /b=2 | iconv -t UTF-16 | import .
    same files "$(files)" './a:1 ./b:2'
}

@test "what is no whole dump is refused in a sentence" {
    dump /a=1 | import .
    fails_with 'the input is empty' import . </dev/null
    fails_with 'no whole JSON' import . <<<$'/a\n2'
    fails_with "no keys of etcd's API 3" import . <<<'{"action":"get","node":{}}'
    fails_with 'error of etcd: denied' import . <<<'{"error":"denied"}'
    fails_with 'would be emptied' import . < <(dump /a=)
    fails_with 'only 1 of 4 keys' import . < <(MORE=',"more":true,"count":4' dump /a=1)
    fails_with 'not in a mounted quorumfs' import "$S/unmounted" < <(dump /a=1)
    same files "$(files)" ./a:1
}
