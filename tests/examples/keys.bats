#!/usr/bin/env bats
# In the root of a tree with etcd's keys on, from-etcd.py and to-etcd.py name keys as the API server does.
# The members here serve etcd's API, so they also stand for the etcd at the other end.

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() {
    api_file || return 1
    export OTHER
    OTHER=127.0.0.1:$(api_port)
    other serve_start
}
teardown_file() { other serve_stop && unmount_file; }
setup() {
    cd "$MNT" || return 1
    find . -mindepth 1 -maxdepth 1 ! -name .quorum -exec rm -r {} +
    other ctl del --from-key '' >/dev/null
}
teardown() { log_check; }

other() { DIR=$QFS_ROOT/other MNT=$QFS_ROOT/other ETCD=$OTHER "$@"; }

# other_puts KEY...: printf's escapes are allowed. The value is the argument.
other_puts() {
    local key steps=
    for key; do
        steps+="${steps:+,}{\"request_put\":{\"key\":\"$(printf %b "$key" | base64 -w0)\","
        steps+="\"value\":\"$(printf %s "$key" | base64 -w0)\"}}"
    done
    has "$(other post kv/txn "{\"success\":[$steps]}")" '"succeeded":true'
}

import() {
    other ctl get --prefix '' --write-out json | within 30 "$QFS_EXAMPLES/from-etcd.py" "$@"
}
export_to_other() { ETCDCTL_ENDPOINTS=$OTHER within 30 "$QFS_EXAMPLES/to-etcd.py" "$@"; }
files() { find . -name .quorum -prune -o -type f -printf '%P\n' | LC_ALL=C sort | paste -sd' '; }
pairs() { ctl get --prefix '' --hex; }
keys() { ctl get --prefix '' --keys-only | grep . | paste -sd' '; }

@test "each key gets the file in which the API server finds it, and comes back from there" {
    local key before x251 x255
    x251=$(printf 'x%.0s' {1..251})
    x255=${x251}xxxx
    local -A paths=(
        ["/app/conf"]=app/conf ["/app"]=app/.value ["/100%"]=100% ["/"]=%%
        [foo]=@/foo [traefik/http/x]=@/traefik/http/x ['@']=@/@ ["/@"]=%%@ ["/a/@"]=a/@
        ["/apisix/routes/"]=apisix/routes/%% ["/a//b"]=a/%%/b ["/a/."]=a/%%. ["/a/.."]=a/%%..
        ["/.quorum"]=%%.quorum ["/a/.value"]=a/%%.value ["/a/.env"]=a/%%.env ["/a/b~"]=a/%%b%7E
        ["/%%a"]=%%%25%25a ['/a\0000b']=%%a%00b ['\0000']=@/%%%00 ["/.%25"]=%%.%2525
        ["/$x255"]=$x255 ["/${x255}x"]=%%${x251}x%/%%xxxx ["/$x251~"]=%%$x251%/%%%7E
    )
    other_puts "${!paths[@]}"
    before=$(other pairs)
    import .
    for key in "${!paths[@]}"; do same "file of $key" "$(<"${paths[$key]}")" "$key"; done
    same "what the API server has" "$(pairs)" "$before"
    other ctl del --from-key ''
    export_to_other ".quorum/at/$(rev)"
    same "what came back" "$(other pairs)" "$before"
}

@test "a file under the old name is kept up to date and named, unless it is another key's" {
    mkdir a
    echo old | tee foo a/.env both .etcd-users >/dev/null
    allow_log etcd-users
    other_puts foo /a/.env both /both /.etcd-users
    run import --delete '' .
    same status "$status" 0
    has "$output" "also written under its old name '$MNT/foo': foo"
    same contents "$(cat foo @/foo a/.env a/%%.env both @/both .etcd-users)" \
        foofoo/a/.env/a/.env/bothbothold
    # The API server warns of that file whenever it gets to read it. After this call it has seen it go.
    rm .etcd-users
    ctl get foo
}

@test "--delete goes by keys, and leaves files that have none" {
    other_puts foo fox /foo /a/.env
    import .
    echo mine >a/.swp
    other ctl del --from-key ''
    import --delete fo .
    same files "$(files)" 'a/%%.env a/.swp foo'
    import --delete '' .
    same files "$(files)" a/.swp
}

@test "to-etcd.py names the files that it leaves out" {
    mkdir @
    touch @/a @/b b c~
    fails_with 'it has no key: ./c~' export_to_other .
    same keys "$(other keys)" '/b a b'
    other ctl del --from-key ''
    fails_with 'the same key as another one: ./@/b' export_to_other . /copy/
    same keys "$(other keys)" '/copy/a /copy/b'
}

@test "below the root, names are as they are with keys off" {
    other_puts foo /a/.env
    import sub
    same files "$(files)" 'sub/a/.env sub/foo'
    other ctl del --from-key ''
    export_to_other sub
    same keys "$(other keys)" '/a/.env /foo'
}
