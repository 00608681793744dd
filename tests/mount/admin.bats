#!/usr/bin/env bats
# Mounting on machines that are a little different, and refusals that say what is the matter.
load ../lib/harness
load ../lib/cluster
load ../lib/alone

as_nobody() { within 30 setpriv --reuid=65534 --regid=65534 --clear-groups ./program "$@"; }

stop_background() { unmount "$MNT" && wait_until 10 flock -n "$DIR/lock" true; }

@test "mount returns where close_range is missing" {
    # strace stays until the daemon ends; the file tells that the command has returned.
    # shellcheck disable=SC2016
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -f -o /dev/null --seccomp-bpf \
        -e trace=close_range -e inject=close_range:error=ENOSYS \
        sh -c '"$@" && touch returned' sh "$QUORUMFS" mount "$DIR" "$MNT" >/dev/null 2>&1 3>&- &
    local tracer=$!
    wait_until 30 test -e returned
    stop_background
    wait "$tracer"
}

# At a mount point of autofs, only the process group of the automounter may mount.
@test "the daemon leaves the session of its caller after it has mounted, and not before" {
    # shellcheck disable=SC2016
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -f -o calls --seccomp-bpf -e trace=mount,setsid \
        sh -c '"$@" && touch returned' sh "$QUORUMFS" mount "$DIR" "$MNT" >/dev/null 2>&1 3>&- &
    local tracer=$!
    wait_until 30 test -e returned
    stop_background
    wait "$tracer"
    local daemon
    daemon=$(awk '/ mount\(.*fuse/ { print $1; exit }' calls)
    same "calls of the daemon" "$(sed -nE "s/^$daemon +(mount|setsid)\(.*/\1/p" calls | uniq | xargs)" 'mount setsid'
}

@test "an OpenSSL that does not work is not taken for a lack of memory" {
    printf '%s\n' 'openssl_conf = top' '[top]' 'alg_section = algorithms' '[algorithms]' \
        'default_properties = provider=none' >openssl.cnf
    OPENSSL_CONF=$S/openssl.cnf fails_with 'OpenSSL does not work here' quorumfs init "$DIR"
}

@test "a user who is not root is told so by check and by member add" {
    cp "$QUORUMFS" program
    quorumfs init "$DIR" --closed yes --advertise 127.0.0.1:1
    fails_with 'cannot be read: Permission denied' as_nobody check "$DIR"
    allow_log 'advertise opens no port'
    daemon_start
    fails_with 'only root' as_nobody member add --mount "$MNT"
}

@test "the log says that advertise alone opens no port" {
    allow_log 'advertise opens no port'
    quorumfs init "$DIR" --closed yes --advertise 127.0.0.1:1
    daemon_start
    grep 'advertise opens no port: also set listen' "$MNT.log"
}

@test "on a slow disk too, TLS can be turned on right after the first mount" {
    needs_failpoints
    quorumfs init "$DIR" --listen "127.0.0.1:$(next_ports)"
    QUORUMFS_FAILPOINTS=replica.store=stall:1000 daemon_start
    echo yes >"$MNT/.quorum/config/closed"
    quorumfs member add --mount "$MNT" -o join.token
}

@test "member add asks for an address before it advises to close the cluster" {
    daemon_start
    fails_with 'start one with the setting listen' quorumfs member add --mount "$MNT"
}

@test "quotes around a setting and an IPv6 address without brackets are named" {
    mkdir "$DIR"
    echo 'listen = "host1"' >"$DIR/quorumfs.conf"
    fails_with 'leave out the quotes' quorumfs init "$DIR"
    fails_with 'must be in brackets' quorumfs init "$DIR.2" --listen ::1
}

@test "why has the reason of a refused rmdir of a member, and touch finds no lease that has gone" {
    daemon_start
    fails_with busy rmdir "$MNT/.quorum/members/1"
    grep -q '^members: the other members would have no healthy majority' "$MNT/.quorum/why"
    fails_with 'No such file' touch "$MNT/.quorum/leases/gone"
}
