# shellcheck shell=bash
# A real etcd for one test, on loopback. Loaded behind harness and cluster.

# etcd_launch URL [OPTION of etcd...]: its data are in $S/etcd. It does not wait.
etcd_launch() {
    local port
    port=$(next_ports)
    until port_is_free "$port" && [ "$port" != "${1##*:}" ]; do port=$((port + 1)); done
    local peer=http://127.0.0.1:$port
    etcd --data-dir "$S/etcd" --listen-client-urls "$1" --advertise-client-urls "$1" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
        --initial-cluster "default=$peer" "${@:2}" >"$S/etcd.log" 2>&1 3>&- &
    ETCD_PID=$!
}

# Sets $ETCDCTL_ENDPOINTS to its URL.
etcd_start() {
    local port
    port=$(next_ports)
    until port_is_free "$port"; do port=$((port + 1)); done
    export ETCDCTL_ENDPOINTS=http://127.0.0.1:$port ETCDCTL_API=3
    etcd_launch "$ETCDCTL_ENDPOINTS"
    wait_until 20 etcdctl endpoint health >/dev/null 2>&1
}

# Does nothing if none runs.
etcd_end() {
    [ -n "${ETCD_PID:-}" ] || return 0
    kill "$ETCD_PID"
    wait "$ETCD_PID" || true
    ETCD_PID=''
}
