#!/usr/bin/env bats
# Users with roles: the calls of Auth, their files, and what roles allow.

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() {
    api_file
    export HASH USERS=$MNT/.etcd-users ROLES=$MNT/.etcd-roles
    HASH=$(openssl passwd -5 pw)
    allow_log 'etcd: (refused|\.etcd-)'
}
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { rm -rf "$MNT"/.etcd-* "${MNT:?}"/app* "$MNT/other" && leave_test; }

# enable LINE...: ann has the role app with these lines. Sets $ANN and $ROOT to tokens.
enable() {
    (
        umask 077
        printf '%s\n' "root::root:$HASH" "ann::app:$HASH" >"$USERS"
        printf 'app %s\n' "$@" >"$ROLES"
        : >"$MNT/.etcd-auth"
    )
    ANN=$(token_of ann pw) ROOT=$(token_of root pw)
}

b64() { printf %b "$1" | base64 -w0; }
key() { printf '"key":"%s","range_end":"%s"' "$(b64 "$1")" "$(b64 "${2:-}")"; }
as() { post "$2" "{${3:-}}" -H "Authorization: $1" "${@:4}"; } # as TOKEN CALL FIELDS
allowed() { has "$(as "$ANN" "$@")" '{"header"'; }
denied() { has "$(as "$ANN" "$@")" 'etcdserver: permission denied'; }
by_root() { has "$(as "$ROOT" "$@")" '{"header"'; }

@test "etcd's usual script secures a cluster" {
    ctl user add root:first
    has "$(post auth/enable '')" "root user does not have root role"
    ctl user grant-role root root
    ctl role add app
    ctl role grant-permission app readwrite --prefix /app
    ctl user add ann:second
    ctl user grant-role ann app
    ctl --user ann:wrong put /other before
    ctl auth enable
    same "the files" "$(stat -c '%a %u' "$MNT"/.etcd-*)" $'600 0\n600 0\n600 0'
    holds "$ROLES" 'app\napp readwrite /app /apq\n'
    fails_with "user name is empty" ctl get /other
    fails_with "invalid user ID or password" ctl --user ann:first get /app
    ctl --user ann:second put /apple v
    holds "$MNT/apple" v
    has "$("$QUORUMFS" log --last 1 "$MNT/apple")" "ann as root from"
    ctl --user root:first put /apple v
    same "the writer" "$("$QUORUMFS" log --last 1 "$MNT/apple" | grep -o 'root.* from')" "root from"
    fails_with "permission denied" ctl --user ann:second get /other
    fails_with "permission denied" ctl --user ann:second auth disable
    ctl --user root:first auth disable
    absent "$MNT/.etcd-auth"
    ctl get /other
}

@test "calls keep the lines that they are not about, and odd names" {
    local odd='a:b, #%\né'
    (umask 077 && printf '# ours\r\nbob:7:7:*\r\nbad line' >"$USERS")
    has "$(post auth/role/add "{\"name\":\"$odd\",}")" 'unexpected character at byte 22'
    post auth/role/add "{\"name\":\"$odd\"}"
    post auth/role/grant "{\"name\":\"$odd\",\"perm\":{\"permType\":1,$(key '\0 x' '\0')}}"
    post auth/user/add "{\"name\":\"$odd\",\"options\":{\"no_password\":true}}"
    post auth/user/grant "{\"user\":\"$odd\",\"role\":\"$odd\"}"
    has "$(post auth/user/get "{\"name\":\"$odd\"}")" '"roles":["a:b, #%\u000aé"]'
    has "$(post auth/role/get "{\"role\":\"$odd\"}")" "{\"permType\":\"WRITE\",$(key '\0 x' '\0')}"
    has "$(post auth/user/list '')" '"users":["a:b, #%\u000aé","bob"]'
    has "$(post auth/user/grant "{\"user\":\"bob\",\"role\":\"$odd\"}")" 'has a UID'
    post auth/role/delete "{\"role\":\"$odd\"}"
    holds "$USERS" '# ours\r\nbob:7:7:*\r\nbad line\na%%3Ab%%2C%%20%%23%%25%%0A%%C3%%A9:::*\n'
    holds "$ROLES" ''
}

refuses() { has "$(as "$ROOT" "auth/$2" "$3")" "$1"; }

@test "a change that cannot be is refused with etcd's error" {
    enable 'read /app'
    refuses "user name already exists" user/add '"name":"ann","options":{"no_password":true}'
    refuses "user name is empty" user/add '"options":{"no_password":true}'
    refuses "at most 128 bytes" role/add "\"name\":\"$(printf %0129d 0)\""
    refuses "a crypt(3) hash" user/add "\"name\":\"cy\",\"hashedPassword\":\"$(b64 "$HASH\nx:0:0:*")\""
    refuses "user name not found" user/delete '"name":"cy"'
    refuses "role name already exists" role/add '"name":"app"'
    refuses "role name not found" user/grant '"user":"ann","role":"none"'
    refuses "role is not granted" user/revoke '"name":"ann","role":"root"'
    refuses "permission is not granted" role/revoke "\"role\":\"app\",$(key /app /b)"
    refuses "permission not given" role/grant '"name":"app"'
    refuses "invalid auth management" role/grant "\"name\":\"app\",\"perm\":{$(key b a)}"
    refuses "invalid auth management" user/delete '"name":"root"'
    refuses "invalid auth management" user/revoke '"name":"root","role":"root"'
    refuses "invalid auth management" role/delete '"role":"root"'
    chmod 664 "$ROLES"
    refuses "others could read" role/add '"name":"new"'
    denied kv/range "$(key /app)"
}

@test "without authentication only root manages users, and they keep no client out" {
    has "$(as_user 1234 post auth/role/add '{"name":"r"}')" 'permission denied'
    has "$(as_user 1234 post auth/user/list '')" 'permission denied'
    post auth/user/add "{\"name\":\"ann\",\"hashedPassword\":\"$(b64 "$HASH")\"}"
    holds "$USERS" "ann:::$HASH\n"
    has "$(post auth/authenticate '{"name":"ann","password":"pw"}')" 'is not enabled'
    has "$(as stale kv/range "$(key /app)")" '{"header"'
    post auth/user/delete '{"name":"ann"}'
    absent "$USERS"
}

@test "the ranges of a request decide, in all branches of a Txn" {
    local put get
    put="{\"request_put\":{$(key /app/x)}}" get="{\"request_range\":{$(key /other)}}"
    enable 'readwrite /app/ /app/m' 'readwrite /app/m /app0' 'write /app1' 'read /x %00'
    allowed kv/range "$(key /app/ /app0)"
    denied kv/range "$(key /app/ '/app0\0')"
    denied kv/range "$(key /app/ '\0')"
    allowed kv/range "$(key /y '\0')"
    denied kv/deleterange "$(key /y)"
    allowed kv/put "$(key /app1)"
    denied kv/put "$(key '/app1\0')"
    denied kv/put "$(key /app1),\"prev_kv\":true"
    denied kv/deleterange "$(key /app1),\"prev_kv\":true"
    denied kv/txn "\"compare\":[{$(key /app1)}],\"success\":[$put]"
    denied kv/txn "\"success\":[$put],\"failure\":[{\"request_txn\":{\"failure\":[$get]}}]"
    absent "$MNT/app/x"
    allowed kv/txn "\"compare\":[{$(key /x)}],\"success\":[$put]"
    allowed lock/lock "\"name\":\"$(b64 /app/l)\""
    denied lock/lock "\"name\":\"$(b64 /x)\""
    denied lock/unlock "\"key\":\"$(b64 /x/1)\""
    denied election/leader "\"name\":\"$(b64 /other)\""
    for call in kv/compaction maintenance/{snapshot,hash,defragment} auth/{user,role}/list; do
        denied "$call"
    done
    allowed auth/user/get '"name":"ann"'
    denied auth/user/get '"name":"root"'
}

@test "each call needs its own kind of right, for its whole range" {
    local name call
    enable 'read /app/r/ /app/r0' 'write /app/w/ /app/w0' 'readwrite /app/one/'
    denied kv/put "$(key /app/r/1)"
    denied kv/range "$(key /app/w/1)"
    denied kv/deleterange "$(key /app/w/ /app/x)"
    denied kv/txn "\"compare\":[{$(key /app/r/ /app/s)},{$(key /app/r/1)}]"
    for call in put delete_range; do
        denied kv/txn "\"success\":[{\"request_$call\":{$(key /app/r/1)}},{\"request_range\":{$(key /app/r/1)}}]"
    done
    for name in /app/{r,w,one}; do
        for call in lock/lock election/campaign; do denied $call "\"name\":\"$(b64 "$name")\""; done
        for call in election/{resign,proclaim}; do denied "$call" "\"leader\":{\"key\":\"$(b64 "$name/1")\"}"; done
    done
    denied election/leader "\"name\":\"$(b64 /app/w)\""
    allowed maintenance/alarm
    denied maintenance/alarm '"action":"DEACTIVATE"'
    allowed auth/role/get '"role":"app"'
    denied auth/role/get '"role":"root"'
}

@test "the right to read the keys of a lease is not enough to use it" {
    local call put
    put="{\"request_put\":{$(key /app/a),\"lease\":11}},{\"request_put\":{$(key /app/b),\"lease\":12}}"
    enable 'readwrite /app/ /app0' 'read /other'
    allowed lease/grant '"ID":11,"TTL":3600'
    by_root lease/grant '"ID":12,"TTL":3600'
    by_root kv/put "$(key /other),\"lease\":12"
    by_root kv/put "$(key /app/own),\"lease\":12"
    allowed lease/timetolive '"ID":12,"keys":true'
    allowed lease/leases
    for call in lease/{keepalive,revoke}; do denied "$call" '"ID":12'; done
    for call in lock/lock election/campaign; do denied $call "\"name\":\"$(b64 /app/l)\",\"lease\":12"; done
    denied election/proclaim "\"leader\":{\"key\":\"$(b64 /app/own)\",\"lease\":12}"
    denied kv/txn "\"success\":[$put]"
    allowed lease/revoke '"ID":11'
    by_root lease/revoke '"ID":12'
}

@test "each call that takes a right away does so at once" {
    enable 'readwrite /app1' 'read /app2' 'write /app2'
    by_root auth/role/grant "\"name\":\"app\",\"perm\":{\"permType\":\"READ\",$(key /app1)}"
    denied kv/put "$(key /app1)"
    by_root auth/role/revoke "\"role\":\"app\",$(key /app2)"
    holds "$ROLES" 'app read /app1\n'
    allowed kv/range "$(key /app1)"
    by_root auth/user/revoke '"name":"ann","role":"app"'
    denied kv/range "$(key /app1)"
    by_root auth/role/revoke "\"role\":\"app\",$(key /app1)"
    holds "$ROLES" 'app\n'
    by_root auth/user/delete '"name":"ann"'
    has "$(as "$ANN" kv/range "$(key /app1)")" 'invalid auth token'
}

@test "authentication needs a user root with all rights, and a user without a password gets none" {
    has "$(post auth/enable '')" "root user does not exist"
    (umask 077 && echo 'root:7:7:*' >"$USERS")
    has "$(post auth/enable '')" "root user does not have root role"
    post auth/user/changepw "{\"name\":\"root\",\"hashedPassword\":\"$(b64 "$HASH")\"}"
    holds "$USERS" 'root:7:7:*\n'
}

# attach LEASE PREFIX N: root puts N keys with that lease.
attach() {
    local i puts=
    for ((i = 0; i < $3; i++)); do puts+=",{\"request_put\":{$(key "$2$i"),\"lease\":$1}}"; done
    by_root kv/txn "\"success\":[${puts#,}]"
}

# bats test_tags=slow
@test "who may write all keys of a lease may use it, however many they are" {
    local id
    enable 'readwrite /app/ /app0'
    for id in 1 2; do
        by_root lease/grant "\"ID\":$id,\"TTL\":600"
        attach $id "/app/$id-" $((id == 1 ? 1 : 40))
        allowed kv/put "$(key /app/own),\"lease\":$id"
        allowed lease/keepalive "\"ID\":$id"
        allowed lease/timetolive "\"ID\":$id,\"keys\":true"
        attach $id /other 1
        denied lease/timetolive "\"ID\":$id,\"keys\":true"
        allowed lease/timetolive "\"ID\":$id"
        denied lease/leases
        denied lease/revoke "\"ID\":$id"
        ((id == 2)) || denied lease/keepalive "\"ID\":$id"
        ((id == 2)) || denied kv/put "$(key /app/own),\"lease\":$id"
        by_root kv/deleterange "$(key /other0)"
        allowed lease/revoke "\"ID\":$id"
    done
    same "what is left" "$(ls "$MNT/app")" ""
}

@test "a changed role ends the watches that it no longer allows, and no token" {
    local watcher both
    both="\"create_request\":{$(key /app1)}}{\"create_request\":{$(key /app2)}"
    enable 'read /app1' 'read /app2'
    as "$ANN" watch "$both}{\"create_request\":{$(key /other)}" -N >"$S/said" &
    watcher=$!
    wait_until 5 grep -q '"watch_id":"-1".*permission denied' "$S/said"
    sed -i /app1/d "$ROLES"
    echo secret >"$MNT/app1"
    echo public >"$MNT/app2"
    wait_until 5 grep -q "$(b64 'public\n')" "$S/said"
    same "canceled watchers" "$(grep -c 'canceled.*permission denied' "$S/said")" 2
    same "events" "$(grep -c events "$S/said")" 1
    by_root auth/user/grant '"user":"ann","role":"root"'
    allowed auth/user/list
    by_root auth/user/changepw "\"name\":\"ann\",\"hashedPassword\":\"$(b64 "$(openssl passwd -5 x)")\""
    wait $watcher
    has "$(tail -1 "$S/said")" 'invalid auth token'
    same "a login with the old password" "$(token_of ann pw)" ""
}

@test "an empty new password locks the account until it gets another one" {
    enable 'read /app'
    by_root auth/user/changepw '"name":"ann"'
    same "a login without a password" "$(token_of ann '')" ""
    same "a login with the old password" "$(token_of ann pw)" ""
    by_root auth/user/changepw '"name":"ann","password":"next"'
    [ -n "$(token_of ann next)" ]
}

@test "no part of a password stands for the whole" {
    local long
    enable 'read /app'
    long=$(printf 'x%.0s' {1..72})
    has "$(as "$ROOT" auth/user/changepw '"name":"ann","password":"a\u0000b"')" 'cannot contain a NUL'
    has "$(as "$ROOT" auth/user/changepw "\"name\":\"ann\",\"password\":\"${long}y\"")" 'at most 72 bytes'
    same "a login with more behind a NUL" "$(token_of ann 'pw\u0000x')$(token_of 'ann\u0000x' pw)" ""
    allowed kv/range "$(key /app)"
    by_root auth/user/changepw "\"name\":\"ann\",\"password\":\"$long\""
    [ -n "$(token_of ann "$long")" ]
}

@test "disabling authentication ends all tokens" {
    enable 'read /app'
    allowed kv/range "$(key /app)"
    by_root auth/disable
    has "$(post auth/enable '{}')" '{"header"'
    has "$(as "$ANN" kv/range "$(key /app)")" 'invalid auth token'
    has "$(as "$ROOT" auth/user/list)" 'invalid auth token'
    ANN=$(token_of ann pw)
    allowed kv/range "$(key /app)"
}

@test "a watch ends also if its member sees disabling and enabling as one change" {
    local watcher
    enable 'read /app'
    as "$(token_of ann pw)" watch "\"create_request\":{$(key /app)}" -N >"$S/said" &
    watcher=$!
    wait_until 5 grep -q created "$S/said"
    (umask 077 && : >"$MNT/.etcd-next" && sync "$MNT/.etcd-next" && mv "$MNT/.etcd-next" "$MNT/.etcd-auth")
    wait_until 5 grep -q 'invalid auth token' "$S/said"
    wait $watcher
}

@test "a user without the role root gets neither AuthStatus nor a range that runs backwards" {
    enable 'read /a /z'
    allowed kv/range "$(key /c /d)"
    denied kv/range "$(key /d /c)"
    denied auth/status
    by_root auth/status
    by_root kv/range "$(key /d /c)"
}

@test "enabling authentication ends the streams of clients without a name" {
    local watcher
    post watch "{\"create_request\":{$(key /app)}}" -N >"$S/said" &
    watcher=$!
    wait_until 5 grep -q created "$S/said"
    enable 'read /app'
    wait $watcher
    has "$(tail -1 "$S/said")" '"code":14'
    mv "$ROLES" "$USERS" "$S" # as an editor does for a moment
    has "$(post kv/range "{$(key /app)}")" 'user name is empty'
}

@test "a stream without a name is refused at its first message, not before" {
    enable 'read /app'
    rude nameless_stream
}
