# shellcheck shell=bash
# Members that serve etcd's API on free ports of loopback. Loaded behind harness and cluster:
#
#     setup_file() { api_file; }            # as mount_file; $ETCD is HOST:PORT of its API server
#     setup_file() { api_cluster_file 3; }  # as cluster_file; $E1, $E2, $E3; $ETCD is $E1
#
# A member that is started again has the same API server. ETCD=$E2 ctl ... talks to another member.

# The interpreter that has Debian's modules.
export DEBIAN_PYTHON=/usr/bin/python3

api_port() {
    local port
    port=$(next_ports)
    until port_is_free "$port"; do port=$((port + 1)); done
    echo "$port"
}

api_file() { # api_file [OPTION of mount...]
    root_file || return 1
    ETCD=127.0.0.1:$(api_port)
    export ETCD QUORUMFS_ETCD=http://$ETCD
    daemon_start "$@"
}

api_cluster_file() { # api_cluster_file N [OPTION of init...]
    local id
    export CLUSTER_SIZE=$1
    root_file || return 1
    allow_coming_and_going
    cluster_init "${@:2}" || return 1
    for id in $(members); do
        ETCD=127.0.0.1:$(api_port)
        export "E$id=$ETCD"
        echo "etcd = http://$ETCD" >>"$QFS_ROOT/d$id/quorumfs.conf"
    done
    export ETCD=$E1
    # shellcheck disable=SC2119 # all of them
    members_start && wait_all_serve
}

# serve_start [OPTION...]: `quorumfs serve $DIR` at $ETCD, run by $AS. As with a mount, $MNT.pid,
# .log and .exit are about it.
serve_start() {
    local program=$QUORUMFS
    [ -z "${AS:-}" ] || { program=$QFS_ROOT/bin/quorumfs && cp -u "$QUORUMFS" "$program"; }
    rm -f "$MNT.exit" "$MNT.pid"
    : >"$MNT.log"
    rm -f "$MNT.log.seen"
    (
        set +e
        check_leaks
        # shellcheck disable=SC2086 # $AS has words
        ${AS:-} "$program" serve "$DIR" --etcd "http://$ETCD" "$@" </dev/null >>"$MNT.log" 2>&1 &
        echo $! >"$MNT.pid"
        wait $!
        echo $? >"$MNT.exit"
    ) 3>&- >/dev/null 2>&1 &
    wait_until 20 serves_or_ended
    [ ! -e "$MNT.exit" ] || fail "it did not start: $(cat "$MNT.log")"
}

serves_or_ended() { { [ -s "$MNT.pid" ] && grep -q 'serve: serves' "$MNT.log"; } || [ -e "$MNT.exit" ]; }

serve_stop() { kill -TERM "$(daemon_pid)" && daemon_gone 0; }

# has TEXT PART
has() { [[ $1 == *"$2"* ]] || fail "expected '$2' in '$1'"; }

# ctl ARGUMENT...: etcdctl. $AS is a command that runs it as another user.
ctl() {
    # shellcheck disable=SC2086 # $AS has words
    within 60 ${AS:-} etcdctl --endpoints "$ETCD" --dial-timeout 60s --command-timeout 60s "$@" 3>&-
}

# as_user UID COMMAND...: ctl, post or get as that user, with the group of the same number.
as_user() { AS="setpriv --reuid=$1 --regid=$1 --clear-groups" "${@:2}"; }

# get PATH [OPTION of curl...]: prints the body.
get() {
    # shellcheck disable=SC2086 # $AS has words
    within 60 ${AS:-} curl -q --silent --show-error --noproxy '*' "${@:2}" "$ETCD$1" 3>&-
}

# post CALL JSON [OPTION of curl...]: a call of the JSON gateway, like kv/range. Prints the body.
post() { get "/v3/$1" --data-binary "$2" "${@:3}"; }

# token_of NAME PASSWORD: prints nothing if the login fails.
token_of() { post auth/authenticate "{\"name\":\"$1\",\"password\":\"$2\"}" | sed -n 's/.*"token":"\(.*\)"}/\1/p'; }

# certificate FILE NAME [AUTHORITY [IS_AUTHORITY]]: makes $PKI/FILE.pem and .key.
certificate() {
    local by=()
    [ -z "${3:-}" ] || by=(-CA "$PKI/$3.pem" -CAkey "$PKI/$3.key" -addext "basicConstraints=CA:${4:-false}")
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$2" "${by[@]}" \
        -addext subjectAltName=IP:127.0.0.1 -keyout "$PKI/$1.key" -out "$PKI/$1.pem" 2>/dev/null
}

# rude CASE [ARGUMENT...]: a client that misbehaves.
rude() { within 60 "$DEBIAN_PYTHON" "$QFS_LIB/../etcd/rude.py" "$1" "$ETCD" "${@:2}" 3>&-; }

# api_metric NAME: quorumfs_etcd_NAME of the member at $MNT.
api_metric() { sed -n "s/^quorumfs_etcd_$1 //p" "$MNT/.quorum/metrics"; }

# series NAME: the value of that series of GET /metrics at $ETCD.
series() { get /metrics | awk -v name="$1" '$1 == name { print $2 }'; }
