# shellcheck shell=bash
# A real etcd for one test, on loopback. Loaded behind harness and cluster.

# Sets $ETCDCTL_ENDPOINTS to its URL.
etcd_start() {
    local port peer
    port=$(next_ports)
    until port_is_free "$port" && port_is_free $((port + 1)); do port=$((port + 1)); done
    peer=http://127.0.0.1:$((port + 1))
    export ETCDCTL_ENDPOINTS=http://127.0.0.1:$port ETCDCTL_API=3
    etcd --data-dir "$S/etcd" --listen-client-urls "$ETCDCTL_ENDPOINTS" \
        --advertise-client-urls "$ETCDCTL_ENDPOINTS" --listen-peer-urls "$peer" \
        --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer" >"$S/etcd.log" 2>&1 3>&- &
    ETCD_PID=$!
    wait_until 20 etcdctl endpoint health >/dev/null 2>&1
}

# Does nothing if none runs.
etcd_end() {
    [ -n "${ETCD_PID:-}" ] || return 0
    kill "$ETCD_PID"
    wait "$ETCD_PID" || true
    ETCD_PID=''
}
