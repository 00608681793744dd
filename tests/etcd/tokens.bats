#!/usr/bin/env bats
# Users and tokens on several machines: which machine takes whose token, and changes at the same time.

load ../lib/harness
load ../lib/cluster
load ../lib/readers
load ../lib/api

# reader_with_api NAME [OPTION of member add...]: its API server is ${E<NAME>}.
reader_with_api() {
    local address
    reader_join "$1" "$(reader_line "${@:2}")" >/dev/null
    address=127.0.0.1:$(api_port)
    export "E$1=$address"
    echo "etcd = http://$address" >>"$QFS_ROOT/d$1/quorumfs.conf"
    readers_start "$1"
}

setup_file() {
    api_cluster_file 3
    allow_readers
    allow_log 'etcd: refused'
    reader_with_api rw
    reader_with_api ro --read-only
    export HASH
    HASH=$(openssl passwd -5 pw)
    (umask 077 && echo "root::root:$HASH" >"$QFS_ROOT/m1/.etcd-users")
    ctl auth enable
}
teardown_file() { readers_end && cluster_file_end; }

at() { local server=E$1 && ETCD=${!server} "${@:2}"; }
as() { post "$2" "{${3:-}}" -H "Authorization: $1"; } # as TOKEN CALL FIELDS

# takers TOKEN: the machines that take it.
takers() {
    local name
    for name in 1 2 rw ro; do
        [[ $(at "$name" as "$1" auth/status) != *'"enabled":true'* ]] || printf '%s ' "$name"
    done
}

@test "a token counts only where its maker has all the rights that it gives" {
    same "of a member" "$(takers "$(at 3 token_of root pw)")" "1 2 rw ro "
    same "of a reader" "$(takers "$(at rw token_of root pw)")" "rw ro "
    same "of a read-only reader" "$(takers "$(at ro token_of root pw)")" "ro "
}

# claim END: what a copy of the tree is enough for: a token of root without its signature.
claim() {
    local cluster since
    cluster=$(post maintenance/status '' | cut -d'"' -f6)
    printf '726f6f74.%s.' "$1"
    since=$(getfattr --absolute-names --only-values -n user.quorum.create_revision "$QFS_ROOT/m1/.etcd-auth")
    printf '726f6f74 %s %x 1 0 0 since %s' "$1" "$cluster" "$since" | openssl sha256 -r -hmac "$HASH" | cut -d' ' -f1
}

# signed CLAIM ID MACHINE: with the key of that machine.
signed() {
    local key=$QFS_ROOT/d$3/member.pem text=$QFS_ROOT/text
    printf 'quorumfs signs for its owner: %s.' "$1" >"$text"
    printf '%s.%02x000000' "$1" "$2"
    {
        openssl pkey -in "$key" -pubout -outform DER | tail -c 32
        openssl pkeyutl -sign -rawin -inkey "$key" -in "$text"
    } | od -An -v -tx1 | tr -d ' \n'
}

@test "the hash of a password makes no token without a member's key" {
    local claim token
    claim=$(claim $((EPOCHSECONDS + 600))) token=$(token_of root pw)
    same "with the key of a member" "$(takers "$(signed "$claim" 3 3)")" "1 2 rw ro "
    same "without a signature" "$(takers "$claim")" ""
    same "with that of another token" "$(takers "$claim.${token##*.}")" ""
    same "with the key of a reader" "$(takers "$(signed "$claim" 3 ro)")" ""
}

@test "a reader that may write only some paths makes no token for one that may write all" {
    local claim
    claim=$(claim $((EPOCHSECONDS + 3600)))
    reader_with_api rsome --write app
    caught_up rw
    caught_up ro
    same "under its own id" "$(takers "$(signed "$claim" "$(reader_id rsome)" rsome)")" "ro "
    same "under the id of the other" "$(takers "$(signed "$claim" "$(reader_id rw)" rsome)")" ""
    readers_end rsome
}

@test "a token that was never used is refused after its end" {
    same "before its end" "$(takers "$(signed "$(claim $((EPOCHSECONDS + 3600)))" 3 3)")" "1 2 rw ro "
    same "after its end" "$(takers "$(signed "$(claim $((EPOCHSECONDS - 60)))" 3 3)")" ""
}

# bats test_tags=timed
@test "a token that is in use outlasts its end, and one that is not does not" {
    local ends=$((EPOCHSECONDS + 3)) token
    has_ended() { ((EPOCHSECONDS > ends)); }
    token=$(signed "$(claim $ends)" 3 3)
    has "$(at 2 as "$token" auth/status)" enabled
    wait_until 20 has_ended
    same "after its end" "$(takers "$token")" "2 "
}

@test "changes through several machines at once are all kept, and count everywhere at once" {
    local token name i calls=()
    token=$(token_of root pw)
    for name in 1 2 3 rw; do
        for i in 1 2 3 4; do
            at $name as "$token" auth/role/add "\"name\":\"r$name$i\"" >>"$QFS_ROOT/said" &
            calls+=($!)
        done
    done
    wait "${calls[@]}"
    same "successes" "$(grep -o '{"header"' "$QFS_ROOT/said" | wc -l)" 16
    same "roles" "$(sort -u "$QFS_ROOT/m2/.etcd-roles" | wc -l)" 16
    has "$(at ro as "$token" auth/role/add '"name":"more"')" 'read-only'
    as "$token" auth/user/add "\"name\":\"ann\",\"hashedPassword\":\"$(printf %s "$HASH" | base64 -w0)\""
    has "$(at 3 as "$(at 2 token_of ann pw)" auth/user/get '"name":"ann"')" '{"header"'
}

# A call with a name waits for the newest users and roles. A large delete can delay these for longer
# than a lease lasts.
@test "a keepalive does not wait for a member that lags, unless its old roles would deny it" {
    local token of_bob renewal hold=$QFS_ROOT/hold key='"key":"aw=="'
    needs_failpoints
    member_stop 2
    QUORUMFS_FAILPOINTS=store.apply=hold:$hold members_start 2
    token=$(token_of root pw)
    as "$token" auth/role/add '"name":"late"'
    echo "bob::late:$HASH" >>"$QFS_ROOT/m1/.etcd-users"
    of_bob=$(token_of bob pw)
    as "$token" lease/grant '"ID":77,"TTL":3600'
    as "$token" kv/put "$key,\"lease\":77"
    has "$(at 2 as "$token" kv/range "$key")" '"lease":"77"'
    touch "$hold"
    as "$token" auth/role/grant "\"name\":\"late\",\"perm\":{\"permType\":\"WRITE\",$key}"
    at 2 post lease/keepalive '{"ID":77}' -H "Authorization: $token" --max-time 20 >"$QFS_ROOT/root" || true
    at 2 as "$of_bob" lease/keepalive '"ID":77' >"$QFS_ROOT/bob" &
    renewal=$!
    bob_has_called() { [ -s "$QFS_ROOT/bob" ] || (($(at 2 series quorumfs_etcd_calls) > 0)); }
    wait_until 20 bob_has_called
    rm "$hold"
    wait "$renewal"
    has "$(<"$QFS_ROOT/root")" '"TTL":"3600"'
    has "$(<"$QFS_ROOT/bob")" '"TTL":"3600"'
}
