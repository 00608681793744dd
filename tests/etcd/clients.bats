#!/usr/bin/env bats
# Real clients of etcd, unchanged, beside programs on the mount: etcdctl and python3-etcd3.

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() { api_file; }
teardown_file() { unmount_file; }
setup() {
    started=()
    enter_test
    K=${T#"$MNT"} # the prefix of this test's keys
}
teardown() {
    [ ${#started[@]} = 0 ] || kill "${started[@]}" 2>/dev/null || true
    leave_test
}

# in_background OUT ARGUMENT...: etcdctl until the test ends. $! is its pid.
in_background() {
    etcdctl --endpoints "$ETCD" --dial-timeout 60s "${@:2}" >"$1" 3>&- &
    started+=($!)
}

grant() { ctl lease grant 3600 | cut -d' ' -f2; }
b64() { printf %s "$1" | base64 -w0; }
files_in() { find "$1" -type f | wc -l; }
lines_of() { paste -sd' ' "$1"; }

@test "etcdctl and the mount see each other's changes, and so do their watchers" {
    local first
    first=$(($(rev) + 1))
    watch "$S/files" -m -e close_write --format %f .
    in_background "$S/keys" watch --prefix "$K/" --rev "$first"
    ctl put "$K/a" one
    holds a one
    wait_until 10 grep -qx a "$S/files"
    put a two
    mv a b
    same "the old value" "$(ctl get "$K/a" --rev "$first" --print-value-only)" one
    same "keys deleted" "$(ctl del --prefix "$K/")" 1
    absent b
    becomes events "PUT $K/a one PUT $K/a two DELETE $K/a  PUT $K/b two DELETE $K/b " \
        lines_of "$S/keys"
}

@test "a range has empty, short and long values, also of an old revision" {
    local long old
    long=$(printf %05000d 7)
    ctl put "$K/a" one
    : >b
    ctl put "$K/c" "$long"
    old=$(rev)
    ctl put "$K/a" two
    chmod 600 a c
    same now "$(ctl get --prefix "$K/" --print-value-only | lines_of -)" "two  $long"
    same before "$(ctl get --prefix "$K/" --print-value-only --rev "$old" | lines_of -)" "one  $long"
    same "from a key" "$(ctl get --from-key "$K/a" --print-value-only | sed -n 1p)" two
}

@test "leases are listed in the order of their grants, and take their files with them" {
    local id ids=(7000000000000003 7000000000000001 7000000000000002)
    for id in "${ids[@]}"; do post lease/grant "{\"ID\":\"$((16#$id))\",\"TTL\":3600}"; done
    same leases "$(ctl lease list | grep ^700000000000000 | paste -sd' ')" "${ids[*]}"
    ctl put --lease "${ids[0]}" "$K/a" one
    has "$(ctl lease timetolive --keys "${ids[0]}")" "attached keys([$K/a])"
    ctl lease revoke "${ids[0]}"
    absent a
}

@test "an ordinary user cannot set the TTL of a lease as migrate does" {
    as_user 1234 post lease/grant '{"ID":77,"TTL":1000}'
    has "$(rude set_lease 1234)" 'permission denied'
    has "$(post lease/timetolive '{"ID":77}')" '"grantedTTL":"1000"'
    same "the outcome for root" "$(rude set_lease 0)" 0
    has "$(post lease/timetolive '{"ID":77}')" '"grantedTTL":"2000"'
}

@test "the Lock service and etcdctl lock wait for each other" {
    local holder waiter lease
    lease=$(grant)
    in_background "$S/first" lock --ttl 3600 "$K/l"
    holder=$!
    wait_until 10 test -s "$S/first"
    post lock/lock "{\"name\":\"$(b64 "$K/l")\",\"lease\":\"$((16#$lease))\"}" >"$S/second" &
    waiter=$!
    becomes contenders 2 files_in l
    in_background "$S/third" lock --ttl 3600 "$K/l"
    becomes contenders 3 files_in l
    same "the second, while the first holds" "$(<"$S/second")" ""
    kill "$holder"
    wait "$waiter"
    has "$(<"$S/second")" "$(b64 "$K/l/$(printf %x $((16#$lease)))")"
    same "the third, while the second holds" "$(<"$S/third")" ""
    ctl lease revoke "$lease"
    wait_until 10 test -s "$S/third"
}

@test "the Election service and etcdctl elect have one leader" {
    local name lease leader
    name="\"name\":\"$(b64 "$K/e")\"" lease=$(grant)
    has "$(post election/leader "{$name}")" 'election: no leader'
    leader=$(post election/campaign "{$name,\"lease\":\"$((16#$lease))\",\"value\":\"$(b64 one)\"}")
    leader=$(grep -o '"leader":{[^}]*}' <<<"$leader")
    in_background "$S/seen" elect --listen "$K/e"
    in_background "$S/next" elect "$K/e" three
    becomes candidates 2 files_in e
    wait_until 10 grep -qx one "$S/seen"
    post election/proclaim "{$leader,\"value\":\"$(b64 two)\"}"
    wait_until 10 grep -qx two "$S/seen"
    same "the next, while the first leads" "$(<"$S/next")" ""
    post election/resign "{$leader}"
    wait_until 10 grep -qx three "$S/next"
    has "$(post election/leader "{$name}")" "$(b64 three)"
    has "$(post election/proclaim "{$leader}")" 'election: not leader'
}

@test "python3-etcd3 puts, compares, watches, leases and locks" {
    within 60 "$DEBIAN_PYTHON" - "${ETCD#*:}" "$K" 3>&- <<'END'
import pathlib, sys, etcd3
client = etcd3.client("127.0.0.1", sys.argv[1], grpc_options=[("grpc.enable_http_proxy", 0)])
key, file = sys.argv[2] + "/a", pathlib.Path("a")
events, cancel = client.watch(key)
lease = client.lease(3600)
client.put(key, "one", lease=lease)
assert file.read_text() == "one"
assert lease.refresh()[0].TTL == 3600
lease.revoke()
file.write_text("two")
assert not client.replace(key, "one", "wrong")
assert client.replace(key, "two", "three")
seen = [(event.value, event.version) for _, event in zip(range(4), events)]
assert seen == [(b"one", 1), (b"", 0), (b"two", 1), (b"three", 2)], seen
cancel()
with client.lock("l", ttl=3600) as lock:
    assert lock.is_acquired() and pathlib.Path("../locks/l").exists()
assert not lock.is_acquired()
END
}

@test "a watch from revision 1 lists anew if a file is older than the keys" {
    local DIR=$S/data MNT=$QFS_ROOT/older ETCD
    ETCD=127.0.0.1:$(api_port)
    serve_start
    ctl put /a one
    within 60 "$QUORUMFS" config "$DIR" set etcd-keys off
    within 60 "$QUORUMFS" config "$DIR" set etcd-keys on
    fails_with 'has been compacted' ctl watch /a --rev 1
    serve_stop
}

@test "a new cluster can begin above the revision of an etcd, whose watchers then list anew" {
    local keys DIR MNT ETCD
    for keys in "at its first start" "from the beginning"; do
        DIR=$S/$keys MNT=$QFS_ROOT/moved ETCD=127.0.0.1:$(api_port)
        if [ "$keys" = "from the beginning" ]; then
            "$QUORUMFS" init "$DIR" --bump-revision 5000
        else
            QUORUMFS_ETCD='' "$QUORUMFS" init "$DIR" --bump-revision 5000
        fi
        serve_start
        [[ $(ctl put /a one -w fields) =~ \"Revision\"\ :\ 500[23] ]]
        fails_with 'has been compacted' ctl watch /a --rev 4000
        serve_stop
        "$QUORUMFS" check "$DIR"
    done
}
