#!/usr/bin/env bats
# Who a client is: by its socket, by the setting etcd-user, by a password, by a certificate. Only
# root may move the leader, so that call tells who the API server takes a client for.
# shellcheck disable=SC2034 # the harness reads these variables

load ../lib/harness
load ../lib/cluster
load ../lib/api

# revoke [FILE...]: $CRL, by default $PKI/crl, lists these certificates, and no others.
revoke() {
    local name ca=(openssl ca -config "$PKI/ca.conf" -cert "$PKI/ca.pem" -keyfile "$PKI/ca.key" -md sha256)
    printf '[ca]\ndefault_ca = own\n[own]\ndatabase = %s\n' "$PKI/index" >"$PKI/ca.conf"
    : >"$PKI/index"
    for name; do "${ca[@]}" -revoke "$PKI/$name.pem" 2>/dev/null; done
    "${ca[@]}" -gencrl -crldays 1 2>/dev/null | openssl crl -outform "${FORM:-PEM}" >"$PKI/crl.new"
    mv "$PKI/crl.new" "${CRL:-$PKI/crl}"
}

setup_file() {
    root_file
    export PKI=$QFS_ROOT/pki ETCD TLS HASH USERS=$MNT/.etcd-users
    ETCD=127.0.0.1:$(api_port) TLS=127.0.0.1:$(api_port) HASH=$(openssl passwd -6 secret)
    mkdir "$PKI"
    certificate top root
    certificate ca authority top true # only this intermediate one is in etcd-ca
    certificate server first ca
    certificate admin system:admin ca
    certificate ann ann ca
    certificate stranger system:admin
    revoke
    export QUORUMFS_ETCD="http://$ETCD,https://$TLS,unix:$QFS_ROOT/socket"
    daemon_start --etcd-ca "$PKI/ca.pem" --etcd-cert "$PKI/server.pem" --etcd-key "$PKI/server.key" \
        --etcd-crl "$PKI/crl"
    allow_log 'etcd: (refused|\.etcd-users)'
}
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { rm -f "$USERS" && leave_test; }

users() { (umask 077 && printf '%b' "$@" >"$USERS"); }

# taken_for [OPTION of curl...]: root, other, or why the client is refused.
taken_for() {
    local said
    said=$(post maintenance/alarm '' "$@" 2>&1)
    [[ $said == '{"header"'* ]] || { echo "${said##*\"message\":}" && return; }
    if [[ $(post maintenance/transfer-leadership '' "$@") == *transferee* ]]; then echo root; else echo other; fi
}

# showing FILE [OPTION of curl...]: taken_for, with that certificate.
showing() {
    ETCD=https://$TLS taken_for --cacert "$PKI/ca.pem" --cert "$PKI/$1.pem" --key "$PKI/$1.key" "${@:2}"
}

@test "a client is the user of its socket" {
    same "root on loopback" "$(taken_for)" root
    same "a user on loopback" "$(as_user 1234 taken_for)" other
    same "root at the Unix socket" "$(taken_for --unix-socket "$QFS_ROOT/socket")" root
    same "a user at the Unix socket" "$(as_user 1234 taken_for --unix-socket "$QFS_ROOT/socket")" other
    ETCD=unix://$QFS_ROOT/socket ctl alarm list
}

@test "an ordinary user neither compacts the keys nor sets the time of a lease" {
    ctl put "${T#"$MNT"}/f" v
    fails_with 'permission denied' as_user 1234 ctl compact "$(rev)"
    printf '\0\0\0\0\0' >"$S/empty-message"
    has "$(as_user 1234 get /quorumfs.Move/SetLease --http2-prior-knowledge --include \
        -H 'content-type: application/grpc' --data-binary @- <"$S/empty-message")" 'grpc-status: 7'
}

all_threads_are_stopped() { ! grep -h ^State "/proc/$(daemon_pid)"/task/*/status | grep -v stopped; }

@test "a client that has closed its socket is not taken for root" {
    local failed
    failed=$(api_metric refused_total)
    cd / && unset OLDPWD # a shell looks at both directories, and would wait for the stopped daemon
    kill -STOP "$(daemon_pid)"
    wait_until 5 all_threads_are_stopped
    within 30 setpriv --reuid=1234 bash -c \
        "printf 'POST /v3/maintenance/alarm HTTP/1.1\r\n\r\n' >/dev/tcp/${ETCD/://}" || true
    kill -CONT "$(daemon_pid)"
    becomes refusals $((failed + 1)) api_metric refused_total
    expect_log 'the kernel does not tell who owns its socket'
}

# In a network of its own, with an address that is not loopback's.
from_afar() {
    ip link set lo up && ip address add 10.77.0.1/32 dev lo || return 1
    DIR=$S/data MNT=$S/serve ETCD=10.77.0.1:2379
    serve_start --etcd http://0.0.0.0 --etcd-insecure yes "$@" || return 1
    taken_for
    post cluster/member/list '' | grep -o 'clientURLs.*'
    serve_stop
}

# bats test_tags=slow
@test "a client of another machine has no name, unless etcd-user gives it one" {
    local run=(unshare --net bash -c ". $QFS_LIB/harness.bash; . $QFS_LIB/api.bash
        $(declare -f taken_for from_afar); from_afar \"\$@\"" -)
    export S
    same "without etcd-user" "$("${run[@]}")" '"etcdserver: user name is empty"}
clientURLs":["http://'"$(hostname)"':2379"]}]}'
    grep -q 'refused a client at 10.77.0.1: it needs a password' "$S/serve.log"
    has "$("${run[@]}" --etcd-user nobody)" other
    has "$("${run[@]}" --etcd-user 0:5)" root
}

@test "a password gives a token, which ends with the user's line" {
    local token
    has "$(post auth/authenticate '{"name":"ann"}')" 'authentication is not enabled'
    users "ann:1234:1234:$HASH\nboss:0:0:$HASH\nnone:0:0:*\n"
    fails_with "permission denied" ctl --user ann:secret snapshot save "$S/copy"
    as_user 1234 ctl --user boss:secret snapshot save "$S/copy"
    for wrong in ann:Secret bob:secret none:secret 'none:*'; do
        fails_with "invalid user ID or password" ctl --user "$wrong" alarm list
    done
    token=$(token_of ann secret)
    same "with the token" "$(taken_for -H "Authorization: $token")" other
    has "$(taken_for -H "Authorization: 626f7373.${token#*.}")" 'invalid auth token'
    has "$(taken_for -H "Authorization: ${token/./.9}")" 'invalid auth token'
    echo "cy:5:5:*" >>"$USERS"
    same "after another line has come" "$(taken_for -H "Authorization: Bearer $token")" other
    users "ann:0:1234:$HASH\n"
    has "$(taken_for -H "Authorization: $token")" 'invalid auth token'
}

@test "many logins at once wait for their turn" {
    users "ann:1234:1234:$HASH\n"
    rude logins
}

@test "a watch ends when its user's line changes" {
    local watcher
    users "boss:0:0:$HASH\n"
    post watch '{"create_request":{"key":"YQ=="}}' -N -H "Authorization: $(token_of boss secret)" >"$S/said" &
    watcher=$!
    wait_until 5 grep -q created "$S/said"
    users "boss:0:0:*\n"
    wait $watcher
    has "$(tail -1 "$S/said")" '"code":16'
}

# key NAME: the key of a file in this test's directory, in base64.
key() { printf %s "${T#"$MNT"}$1" | base64 -w0; }

@test "a client has the groups of its process at the Unix socket, and of its account on loopback" {
    local get socket=(--unix-socket "$QFS_ROOT/socket")
    get=(post kv/range "{\"key\":\"$(key /f)\"}")
    chmod 755 .
    install -m 640 -g 1 <(echo secret) f
    has "$(AS='setpriv --reuid 1234 --regid 1 --clear-groups' "${get[@]}" "${socket[@]}")" '"value"'
    has "$(AS='setpriv --reuid 1234 --regid 5 --groups 0,1' "${get[@]}" "${socket[@]}")" '"value"'
    has "$(AS='setpriv --reuid 1 --regid 5 --groups 6' "${get[@]}" "${socket[@]}")" 'permission denied'
    chgrp "$(id -g daemon)" f
    has "$(as_user "$(id -u daemon)" "${get[@]}")" '"value"'
    chgrp 0 f
    has "$(as_user 54321 "${get[@]}")" 'permission denied'
}

@test "watchers of one range each get only what their own user and groups may read" {
    local name names=(owner other member alone primary) watchers=()
    chmod 755 .
    install -m 640 -o 1234 -g 77 /dev/null f
    users "$(printf "%s:$HASH\n" owner:1234:5,6 other:1235:5,6 member:1235:5,77 alone:1235:5 primary:1235:77)"
    for name in "${names[@]}"; do
        post watch "{\"create_request\":{\"key\":\"$(key /)\",\"range_end\":\"$(key 0)\"}}" -N \
            -H "Authorization: $(token_of "$name" secret)" >"$S/$name" &
        watchers+=($!)
        wait_until 30 grep -q created "$S/$name"
    done
    put f secret
    install -m 644 /dev/null last
    for name in owner member primary; do wait_until 30 grep -q "$(key /last)" "$S/$name"; done
    for name in other alone; do wait_until 30 grep -q compact_revision "$S/$name"; done
    rm "$USERS"
    wait "${watchers[@]}"
    same "who was told" "$(cd "$S" && grep -l "$(base64 "$T/f")" "${names[@]}" | xargs)" 'owner member primary'
}

@test "the file of users counts only if others can neither read nor replace it" {
    users "ann:1234:1234:$HASH\n"
    for change in "chmod 640 $USERS:chmod 600 $USERS" "chown 1234 $USERS:chown 0 $USERS" \
        "chmod 777 $MNT:chmod 755 $MNT"; do
        ${change%:*}
        same "a token after ${change%:*}" "$(token_of ann secret)" ""
        has "$(showing admin)" "permission denied"
        ${change#*:}
        [ -n "$(token_of ann secret)" ]
    done
    expect_log 'etcd-users is ignored: others may read or write it'
}

@test "a file of users from another editor is understood, and a bad line costs only itself" {
    users "\xef\xbb\xbfann : 1234 : 1234, 27 : $HASH \r\n\r\n# none\r\nbob:1:1:plain\r\n" \
        "cy:1:1:$HASH\r\ncy:2:2:$HASH\r\ndee:7:7:$HASH"
    [ -n "$(token_of ann secret)" ] && [ -n "$(token_of dee secret)" ] || false
    same "tokens of bad lines" "$(token_of bob plain)$(token_of cy secret)" ""
    expect_log 'etcd-users: line 4 is ignored: its HASH is'
}

@test "a certificate names its user, and one of another authority is refused" {
    same "without a file of users, by its socket" "$(showing ann)" root
    users "system:admin:0:0:*\n"
    same "over HTTP/2" "$(showing admin)" root
    same "over HTTP/1.1 and TLS 1.2" "$(showing admin --http1.1 --tls-max 1.2)" root
    has "$(showing ann)" "permission denied"
    users "system:admin:0:0:*\nann:1234:1234:\n"
    same "ann" "$(showing ann)" other
    has "$(showing stranger)" "curl: "
    has "$(ETCD=https://$TLS taken_for --cacert "$PKI/ca.pem")" "curl: "
    expect_log 'TLS: peer did not return a certificate'
    head -c 1000000 /dev/urandom >large
    ETCD=https://$TLS ctl --cacert "$PKI/ca.pem" --cert "$PKI/admin.pem" --key "$PKI/admin.key" \
        snapshot save "$S/copy"
    "$QUORUMFS" restore "$S/copy" "$S/restored"
}

gets_in() { [[ $(showing "$1") != *"curl: "* ]] && echo yes || echo no; }

# bats test_tags=slow
@test "a revoked certificate is refused, and a new one of the same name is not" {
    certificate ann2 ann ca
    same "at first" "$(gets_in ann)" yes
    revoke ann
    becomes "the revoked one" no gets_in ann
    expect_log 'TLS: certificate revoked'
    same "the new one" "$(gets_in ann2)" yes
    FORM=DER revoke ann2
    becomes "with a list in DER" no gets_in ann2
    cp "$PKI/crl" "$S/der" && CRL=$S/second revoke ann
    { cat "$S/der" && echo a comment && sed 's/^/  /; s/$/\r/' "$S/second"; } >"$S/both"
    mv "$S/both" "$PKI/crl"
    becomes "with an indented list behind another" no gets_in ann
    same "the one of the first list" "$(gets_in ann2)" no
    allow_log 'keeps the old certificates'
    head -c -9 "$S/der" | cat "$S/der" - >"$S/cut" && mv "$S/cut" "$PKI/crl"
    wait_until 20 health_has 'has no revocation list'
    same "while the file is damaged" "$(gets_in ann2)" no
    openssl crl -text -inform DER -in "$S/der" -out "$S/pem"
    # A list lacks its last line, its first one, or a dash, or is there only as text.
    for damage in /END/d /BEGIN/d 's/^-//' /BEGIN/,/END/d; do
        cp "$S/pem" "$S/cut" && mv "$S/cut" "$PKI/crl"
        wait_until 20 grep -qx ok "$MNT/.quorum/health"
        sed "$damage" "$S/pem" | cat - "$S/pem" >"$S/cut" && mv "$S/cut" "$PKI/crl"
        wait_until 20 health_has 'has no revocation list'
    done
    revoke
    becomes "with an empty list" yes gets_in ann2
}

subject() { showing admin --verbose | sed -n 's/^\* *subject: //p'; }

@test "a renewed certificate is used without a restart" {
    allow_log 'keeps the old certificates' # between the two files
    same "at first" "$(subject)" CN=first
    certificate server second ca
    becomes "the subject" CN=second subject
}

health_has() { grep -q "$1" "$MNT/.quorum/health"; }

# bats test_tags=slow
@test "health tells of a certificate that has ended, and of one that is damaged" {
    local end='s/^quorumfs_certificate_end_timestamp_seconds //p'
    allow_log 'keeps the old certificates|has expired'
    cp "$PKI/server.pem" good.pem
    (($(sed -n "$end" "$MNT/.quorum/metrics") > EPOCHSECONDS))
    openssl req -new -key "$PKI/server.key" -subj /CN=ended |
        openssl x509 -req -CA "$PKI/ca.pem" -CAkey "$PKI/ca.key" -days 0 -out "$PKI/server.pem"
    wait_until 20 health_has 'server.pem" has expired'
    (($(sed -n "$end" "$MNT/.quorum/metrics") <= EPOCHSECONDS))
    { cat good.pem && sed 3d "$PKI/ca.pem"; } >"$PKI/server.pem"
    wait_until 20 health_has 'server.pem" is damaged: only 1 of 2'
    { printf '\xef\xbb\xbf' && sed 's/^/  /; s/$/\r/' good.pem; } >"$PKI/server.pem"
    wait_until 20 health_has '^ok$'
    same "with the file from another editor" "$(showing ann)" root
}
