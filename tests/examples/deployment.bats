# Units of systemd and files for containers: what can be seen without systemd or a container engine running.
load ../lib/harness
setup() {
    root_file
    S=$QFS_ROOT/s
    mkdir "$S"
}
teardown() {
    local rc=0
    cd /
    if mounted; then daemon_stop || rc=1; fi
    nothing_left || rc=1
    return $rc
}

@test "systemd accepts the units" {
    mkdir -p "$S/units"
    local unit
    for unit in quorumfs quorumfs-serve quorumfs-follow quorumfs-join quorumfs-wait quorumfs-{,re}protect; do
        cp "$QFS_EXAMPLES/systemd/$unit@.service" "$S/units/$unit@q.service"
    done
    cp "$QFS_EXAMPLES/systemd/quorumfs-join@.timer" "$S/units/quorumfs-join@q.timer"
    cp "$QFS_EXAMPLES/systemd/quorumfs-users@.target" "$S/units/quorumfs-users@q.target"
    # The programs that a unit starts need not be installed on this machine.
    sed -i "s|/usr/bin/quorumfs|$QUORUMFS|" "$S/units"/*.service
    ! systemd-analyze verify --man=no --recursive-errors=no "$S/units"/* 2>&1 | grep -F "$S/units" | grep -v 'Unit is bound to inactive\|not found' || false
}

# unit_start [UNIT]: what systemd does to start quorumfs@q, with other paths: it waits until the program says that it is ready, or has ended.
unit_start() {
    sed "s|/usr/bin/quorumfs|$QUORUMFS|; s|/var/lib/quorumfs/%i|$S/data|; s|/mnt/%i|$MNT|" "$QFS_EXAMPLES/systemd/${1:-quorumfs}@.service" >"$S/unit"
    within 60 python3 - "$S/unit" "$S/notify" 3>&- <<'E'
import os, shlex, socket, subprocess, sys
lines = [line.rstrip("\n").partition("=") for line in open(sys.argv[1]) if "=" in line and line[0] != "#"]
assert ("Type", "=", "notify") in lines
if os.path.exists(sys.argv[2]):
    os.unlink(sys.argv[2])
ready = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
ready.bind(sys.argv[2])
ready.settimeout(0.1)
for key, _, command in lines:
    if key == "ExecStartPre": # a `-` before it: its failure does not matter
        assert subprocess.run(shlex.split(command.lstrip("-"))).returncode == 0 or command[0] == "-"
start, = [command.split() for key, _, command in lines if key == "ExecStart"]
child = subprocess.Popen(start, env=dict(os.environ, NOTIFY_SOCKET=sys.argv[2]), start_new_session=True,
                         stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=open(sys.argv[1] + ".log", "a"))
while True:
    try:
        sys.exit(ready.recv(100) != b"READY=1")
    except socket.timeout:
        if child.poll() is not None:
            sys.exit(child.returncode)
E
}

@test "the unit mounts, and takes that mount over after its daemon was killed" {
    "$QUORUMFS" init "$S/data"
    rmdir "$MNT" 2>/dev/null || true
    unit_start
    echo kept >"$MNT/f"; sync "$MNT/f"
    actor_start A
    A open 3 "$MNT/f" r
    kill -9 "$(cat "$S/data/lock")"
    wait_until 20 flock -n "$S/data/lock" true
    unit_start
    A read 3 4
    same "the open file" "$(said)" kept
    A exit
    holds "$MNT/f" 'kept\n'
    unmount "$MNT"
    wait_until 20 flock -n "$S/data/lock" true
}

@test "the unit and the container serve without a mount" {
    export QUORUMFS_ETCD=unix:$S/socket
    fails_with "does not exist" env DATA="$S/data" "$QFS_EXAMPLES/container/entrypoint.sh" serve
    DATA=$S/data INIT="--quota 5M" "$QFS_EXAMPLES/container/entrypoint.sh" serve 2>"$S/log" 3>&- &
    "$QUORUMFS" status "$S/data" --wait --timeout 30s
    "$QUORUMFS" stop "$S/data"
    wait $!
    unit_start quorumfs-serve
    same quota "$("$QUORUMFS" config quota --mount "$S/data")" 5M
    "$QUORUMFS" stop "$S/data"
}

# bats test_tags=slow
@test "quickstart runs where the examples are installed without the source, and what it says can be typed again and again" {
    local line times
    mkdir -p "$S/bin" "$S/doc"
    ln -s "$QUORUMFS" "$S/bin/quorumfs"
    cp -r "$QFS_EXAMPLES" "$S/doc/examples"
    export QUICKSTART_DIR="$S/try it" # its own words have to work with a blank in the path
    quickstart() { within 60 env -u QUORUMFS PATH="$S/bin:$PATH" "$S/doc/examples/quickstart.sh" "$@" 3>&-; }
    quickstart >"$S/said"
    M=$(sed -n "s/^Try, with M='\(.*\)':\$/\1/p" "$S/said")
    [ "$M" = "$S/try it/mnt" ] || fail "$(cat "$S/said")"
    cd "$S"
    sed -n '/^Try/,/^$/p' "$S/said" | grep '^    ' | grep -v 'watch/\|restore backup.db' >lines
    (($(wc -l <lines) > 5))
    for times in 1 2; do
        while read -r line; do
            PATH=$S/bin:$PATH eval "$line" >out 2>&1 || fail "$line: $(cat out)"
        done <lines
        diff -r /etc/default "$M/conf"
    done
    (cd / && quickstart stop)
    eval "$(PATH=$S/bin:$PATH; sed -n 's/^ *\(.*quorumfs restore backup.db\)/\1/p' said | sed "s|^quorumfs|$QUORUMFS|")"
    [ -e NEWDIR/CURRENT ]
}

# bats test_tags=slow
@test "the runtime packages of the container hold every library of the program" { # others come with them
    local lib package
    for lib in $(readelf -d "$QUORUMFS" | sed -n 's/.*(NEEDED).*\[\(.*\)\].*/\1/p'); do
        package=$(dpkg -S "*/$lib" 2>/dev/null | sed 's/:.*//' | grep -v -e '-dev$' | sort -u | head -1)
        [ -n "$package" ] || fail "no package has $lib"
        case $package in libc6 | libgcc-s1 | libasan* | libubsan* | libtsan*) continue ;; esac
        grep -qw -- "$package" "$QFS_EXAMPLES/container/Containerfile" || fail "$package, which has $lib, is not in the Containerfile"
    done
}

@test "the container's entry point makes the data directory once and mounts it" {
    mkdir "$S/volume"
    start_it() {
        DATA=$S/volume/data MOUNT=$MNT INIT="--id 7" "$QFS_EXAMPLES/container/entrypoint.sh" </dev/null >>"$MNT.log" 2>&1 3>&- &
        echo $! >"$MNT.pid"
        wait_until 20 test -e "$MNT/.quorum/status"
    }
    start_it
    same member "$(setting_of "$MNT/.quorum/status" member)" 7
    echo kept >"$MNT/f"; sync "$MNT/f"
    kill "$(daemon_pid)"
    wait_until 20 eval '! mounted'
    wait_until 20 flock -n "$S/volume/data/lock" true
    start_it
    holds "$MNT/f" 'kept\n'
    kill "$(daemon_pid)"
    wait_until 20 eval '! mounted'
    wait_until 20 flock -n "$S/volume/data/lock" true
}

@test "the container's entry point makes nothing when it is not told to" {
    mkdir "$S/volume"
    fails_with 'make a cluster with quorumfs init' env DATA="$S/volume/data" MOUNT="$MNT" "$QFS_EXAMPLES/container/entrypoint.sh"
}

@test "what Prometheus and Grafana are told to look at is there" {
    daemon_start
    python3 - "$QFS_EXAMPLES/monitoring" "$MNT/.quorum/metrics" <<'P'
import json, re, sys, yaml
folder, metrics = sys.argv[1:]
there = set(re.findall(r"^([a-z_]+)", open(metrics).read(), re.M))
alerts = [r["expr"] for g in yaml.safe_load(open(folder + "/alerts.yaml"))["groups"] for r in g["rules"]]
panels = [t["expr"] for p in json.load(open(folder + "/dashboard.json"))["panels"] for t in p["targets"]]
assert len(alerts) > 5 and len(panels) > 10, (alerts, panels)
for expr in alerts + panels:
    asked = set(re.findall(r"\bquorumfs_[a-z_]+", expr))
    assert asked and asked <= there, (expr, asked - there)
P
    daemon_stop
}

# bats test_tags=slow
@test "alerts fire for readers that are away or lag, and when only readers are left" {
    command -v promtool >/dev/null || skip "promtool is not installed: it is in the package prometheus"
    promtool test rules "$BATS_TEST_DIRNAME/alerts.yaml"
}
