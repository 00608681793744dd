# Members whose machines have certificates of an authority (tls-ca, tls-cert, tls-key).
load ../lib/harness
load ../lib/cluster
load ../lib/readers

# certificate NAME SUBJECT-ALT-NAME: $QFS_ROOT/NAME.pem, key and certificate, signed by the authority $CA.
certificate() {
    (cd "$QFS_ROOT" && openssl req -new -newkey rsa:2048 -nodes -keyout "$1.key" -subj "/CN=$1" -out "$1.csr" 2>/dev/null &&
        openssl x509 -req -in "$1.csr" -CA "$CA.pem" -CAkey "$CA.key" -CAcreateserial -days 2 -extfile <(echo "subjectAltName=$2") -out "$1.crt" 2>/dev/null &&
        cat "$1.key" "$1.crt" >"$1.new" && mv "$1.new" "$1.pem")
}
authority() { openssl req -x509 -newkey rsa:2048 -nodes -keyout "$QFS_ROOT/$1.key" -subj "/CN=$1" -days 2 -out "$QFS_ROOT/$1.pem" 2>/dev/null; }
set_on() { printf '%s\n' "${@:2}" >>"$QFS_ROOT/d$1/quorumfs.conf"; }
again() { member_stop "$1" && members_start "$1"; }

setup_file() {
    local id
    export CA=root
    cluster_file 3 || return 1
    allow_log 'a connection from .* is refused|the connection from .* ends'
    allow_log 'the certificates that were read before stay in use'
    allow_log '4 voters tolerate no more failures than 3'
    allow_log 'member 4 was removed from the cluster'
    authority root
    # As the manual says: first all show a certificate, then all ask for one.
    for id in 1 2 3; do
        certificate "host$id" IP:127.0.0.1
        set_on "$id" "tls-cert = $QFS_ROOT/host$id.pem"
        again "$id" || return 1
    done
    for id in 1 2 3; do
        set_on "$id" "tls-ca = $QFS_ROOT/root.pem"
        again "$id" || return 1
    done
    wait_all_follow
}
teardown_file() { readers_end && cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

healthy() { [ "$(cat "$QFS_ROOT/m$1/.quorum/health")" = ok ]; }
unhealthy() { grep -q "$2" "$QFS_ROOT/m$1/.quorum/health"; }

@test "members with certificates of the authority are a cluster" {
    local id
    for id in 1 2 3; do write_on $id "by$id" "hello $id"; done
    for id in 1 2 3; do everywhere "by$id" "hello $id"; done
    for id in 1 2 3; do wait_until 30 healthy $id; done
    same 'the setting' "$(cat "$M2/.quorum/config/tls-ca")" "$QFS_ROOT/root.pem"
}

# bats test_tags=slow
@test "a machine joins with an invitation and a certificate, not with one of them" {
    local line=$("$QUORUMFS" member add --mount "$M1") port=$(next_ports)
    run within 30 "$QUORUMFS" join "$QFS_ROOT/d4" "$line" --listen "127.0.0.1:$port"
    [[ $status != 0 && $output == *'shows no certificate from a CA'* ]] || fail "$output"
    certificate elsewhere IP:127.0.0.9
    run within 30 "$QUORUMFS" join "$QFS_ROOT/d4" "$line" --listen "127.0.0.1:$port" --tls-cert "$QFS_ROOT/elsewhere.pem"
    [[ $status != 0 && $output == *'its certificate is not for "127.0.0.1"'* ]] || fail "$output"
    certificate host4 IP:127.0.0.1
    run within 30 "$QUORUMFS" join "$QFS_ROOT/d4" "$line" --listen "127.0.0.1:$port" --tls-cert "$QFS_ROOT/host4.pem" --tls-ca "$QFS_ROOT/root.pem"
    same status "$status $output" "0 joined the cluster as member 4 in $QFS_ROOT/d4"
    mkdir -p "$QFS_ROOT/m4"
    CLUSTER_SIZE=4 members_start 4
    write_on 4 by4 hello
    everywhere by4 hello
    member_take_out 4
}

# bats test_tags=slow
@test "a reader and the members check each other's certificates, also after it has joined" {
    local line
    allow_readers
    line=$(reader_line)
    certificate reader IP:127.0.0.1
    authority unknown
    fails_with 'not from a CA in tls-ca' reader_join r1 "$line" --tls-cert "$QFS_ROOT/reader.pem" --tls-ca "$QFS_ROOT/unknown.pem"
    reader_join r1 "$line" --tls-cert "$QFS_ROOT/reader.pem"
    QUORUMFS_TLS_CA=$QFS_ROOT/unknown.pem refused_reader_start r1
    wait_until 30 says r1 'not from a CA in tls-ca'
    readers_end r1
    CA=unknown certificate reader IP:127.0.0.1
    refused_reader_start r1
    wait_until 30 says r1 'not from a CA in tls-ca'
    readers_end r1
}

# bats test_tags=slow
@test "a command with a token needs a certificate too, and checks the member's" {
    local get=("$QUORUMFS" get "$T-f" --token-file "$QFS_ROOT/token")
    allow_log "the token .* is refused"
    write_on 1 "$T-f" hello
    "$QUORUMFS" token create "$T" --read "$T-f" -o "$QFS_ROOT/token" --mount "$M1"
    run within 60 "${get[@]}"
    same 'without a certificate' "$status" 6
    certificate laptop IP:127.0.0.1
    export QUORUMFS_TLS_CERT=$QFS_ROOT/laptop.pem
    same 'with one' "$(QUORUMFS_TLS_CA=$QFS_ROOT/root.pem "${get[@]}")" hello
    authority foreign
    QUORUMFS_TLS_CA=$QFS_ROOT/foreign.pem run within 60 "${get[@]}"
    unset QUORUMFS_TLS_CERT
    [[ $status = 6 && $output == *certificate* ]] || fail "with another authority: $status $output"
}

# bats test_tags=slow
@test "a certificate that was renewed is used without a restart, and a broken file changes nothing" {
    local pid=$(on 3 daemon_pid)
    echo 'no certificate' >"$QFS_ROOT/host3.pem"
    wait_until 40 unhealthy 3 'host3.pem" has no certificate'
    write_on 3 "$T" 'still here'
    everywhere "$T" 'still here'
    certificate host3 IP:127.0.0.1
    wait_until 40 healthy 3
    wait_until 10 grep -q 'the certificates of tls-ca and tls-cert are new' "$QFS_ROOT/m3.log"
    same 'the process' "$(on 3 daemon_pid)" "$pid"
}

# bats test_tags=slow
@test "a member whose certificate is of another authority is out, and says why" {
    authority other
    CA=other certificate host2 IP:127.0.0.1
    member_kill 2
    on 2 daemon_launch
    wait_until 40 unhealthy 1 'member 2 is unreachable.*not from a CA in tls-ca'
    write_on 1 "$T" 'without 2'
    certificate host2 IP:127.0.0.1
    wait_until 60 file_is 2 "$T" 'without 2'
    wait_until 30 healthy 1
}

# bats test_tags=slow
@test "in an open cluster the certificates have no effect, and health says so" {
    local d=$QFS_ROOT/open port
    port=$(next_ports)
    certificate host9 IP:127.0.0.1
    mkdir -p "$d/m"
    "$QUORUMFS" init "$d/d" --id 1 --cluster "1=127.0.0.1:$port" --insecure yes
    echo "tls-cert = $QFS_ROOT/host9.pem" >>"$d/d/quorumfs.conf" # init would refuse it
    DIR=$d/d MNT=$d/m daemon_start
    same closed "$(cat "$d/m/.quorum/config/closed")" no
    wait_until 30 grep -q 'tls-ca and tls-cert have no effect, since the cluster runs without TLS' "$d/m/.quorum/health"
    MNT=$d/m daemon_stop
}
