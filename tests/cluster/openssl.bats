# The machine's configuration of OpenSSL counts, FIPS mode too, and what it forbids is named.
load ../lib/harness
load ../lib/netns
load ../lib/machines
load ../lib/hosts
load ../lib/api
teardown() { hosts_end; }

configure() { # configure N LINE...: openssl.cnf of machine N, from its first section on
    printf '%s\n' 'openssl_conf = init' '[init]' "${@:2}" >"$QFS_ROOT/openssl$1.cnf"
    at "$1" mount --bind "$QFS_ROOT/openssl$1.cnf" /etc/ssl/openssl.cnf
}

policy() { configure "$1" 'ssl_conf = ssl' '[ssl]' 'system_default = tls' '[tls]' "$2"; }
FIPS_ONLY=('alg_section = algorithms' '[algorithms]' 'default_properties = fips=yes')

# fips N...: these machines get Debian 13's OpenSSL with its FIPS provider, and the libc for it.
fips() {
    local id files
    files=$("$QFS_LIB/unpacked.sh" fips)
    for id; do
        libraries_from "$files" "$id"
        at "$id" "$files/usr/bin/openssl" fipsinstall -quiet -pedantic \
            -module "$(find "$files" -name fips.so)" -out "$QFS_ROOT/module$id.cnf"
        configure "$id" 'providers = providers' "${FIPS_ONLY[@]}" '[providers]' 'base = base' \
            'fips = fips_sect' '[base]' 'activate = 1' ".include $QFS_ROOT/module$id.cnf"
        fails_with unsupported at "$id" "$files/usr/bin/openssl" md5 /dev/null
    done
}

offers() { # offers GROUP: prints the group on which host1 agrees, if any
    at 2 timeout 60 openssl s_client -connect host1:7400 -groups "$1" </dev/null 2>&1 |
        sed -n 's/^[A-Za-z]* Temp Key: //p'
}

@test "the groups of TLS are those of the machine, without the slow finite fields" {
    machines_file 2
    policy 1 'Groups = P-256:ffdhe2048'
    first_member
    follows 2
    same P-256 "$(offers P-256)" 'ECDH, prime256v1, 256 bits'
    same X25519 "$(offers X25519)" ''
    same ffdhe2048 "$(offers ffdhe2048)" ''
}

# bats test_tags=slow
@test "members, a follower, a reader and etcd's API work in FIPS mode" {
    local PKI ETCD=https://127.0.0.1:2379 AS
    machines_file 4
    # shellcheck disable=SC2034 # ctl reads AS
    PKI=$QFS_ROOT AS="nsenter --net=/run/netns/$(netns_name 1)"
    certificate ca ca
    certificate server server ca
    fips 1 2 3 4
    whole_cluster --etcd "$ETCD" --etcd-cert "$PKI/server.pem" --etcd-key "$PKI/server.key" \
        --etcd-user root --tls-cert "$PKI/server.pem" --tls-key "$PKI/server.key"
    export ETCDCTL_CACERT=$PKI/ca.pem
    wait_until 30 ctl user add root:secret
    ctl auth enable
    ctl --user root:secret put /g 'by etcdctl'
    same "the key as a file" "$(reads 2 g)" 'by etcdctl'
    ctl --user root:secret endpoint hashkv
    ctl --user root:secret snapshot save "$QFS_ROOT/saved.db"
    on 2 restore "$QFS_ROOT/saved.db" DIR.restored
}

# bats test_tags=slow
@test "machines with and without FIPS mode make one cluster" {
    machines_file 4
    fips 1 3
    whole_cluster
}

# bats test_tags=slow
@test "a follower that shares no group with the member hears that the handshake has failed" {
    machines_file 2
    policy 1 'Groups = P-256'
    first_member
    follows 2
    policy 2 'Groups = X25519'
    fails_with 'handshake failure' on 2 follow for2 DIR.again --token-file DIR.line --once
}

# bats test_tags=slow
@test "a caller whose machine forbids TLS 1.3 says so" {
    local cause='no protocols available (OpenSSL)' id
    machines_file 4
    whole_cluster
    for id in 3 4; do
        machine_stop "$id"
        policy "$id" 'MaxProtocol = TLSv1.2'
        on "$id" mount DIR MNT --timeout 1s
        wait_until 30 at "$id" grep -qF "$cause" "$QFS_ROOT/"{"d$id/log","m$id/.quorum/health"}
    done
    fails_with "$cause" on 4 follow for4 DIR.again --token-file DIR.line --once
    fails_with "$cause" on 4 join DIR.new "$(on 1 member add --mount MNT --reader)"
}

# bats test_tags=slow
@test "FIPS mode without a provider is named by each command" {
    local cause='(OpenSSL in FIPS mode)' token
    machines_file 1
    first_member
    follows 1
    token=$(on 1 member add --mount MNT --reader)
    configure 1 "${FIPS_ONLY[@]}"
    fails_with "$cause" on 1 token create other --mount MNT --read for1
    fails_with "$cause" on 1 follow for1 DIR.again --token-file DIR.line --once
    fails_with "$cause" on 1 join DIR.new "$token"
    machine_stop 1
    fails_with "$cause" on 1 init DIR.new --listen host1
    fails_with "$cause" on 1 mount DIR MNT
}
