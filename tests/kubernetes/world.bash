# shellcheck shell=bash
# A real Kubernetes in the network namespace of the test: control plane, DNS, and nodes with kubelets.
# WORLD is a directory on a disk. Volumes follow their pods from node to node, as in a cloud.
# There is no kube-proxy, so only the API and headless Services have an address that works. There is
# no cgroup controller, so requests of resources only count for scheduling.

HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
HUB=10.77.0.254
CGROUP=$(findmnt -n -t cgroup2 -o TARGET | head -n 1)/$(basename "$WORLD")
export KUBECONFIG=$WORLD/kubeconfig KUBECACHEDIR=$WORLD/cache HELM_CACHE_HOME=$WORLD/cache

# Says what this machine lacks, if anything.
world_lacks() {
    local program
    for program in kubelet kubectl kube-{apiserver,scheduler,controller-manager} coredns helm; do
        command -v "$program" >/dev/null || echo "$program"
    done
    [ -n "$(findmnt -n -t cgroup2)" ] || echo cgroup2
}

in_group() { # in_group GROUP COMMAND...: becomes that command, in a cgroup by which it is ended
    mkdir -p "$CGROUP/$1"
    echo $BASHPID >"$CGROUP/$1/cgroup.procs"
    exec "${@:2}"
}

launch() { # launch GROUP COMMAND...
    (in_group "$1" setsid "${@:2}") </dev/null >>"$WORLD/$1.log" 2>&1 3>&- &
    disown
}

end_group() {
    [ -d "$CGROUP/$1" ] || return 0
    echo 1 >"$CGROUP/$1/cgroup.kill"
    wait_until 60 find "$(realpath "$CGROUP/$1")" -depth -type d -delete
}

on_node() ( # on_node N COMMAND...
    in_group "node$1/login" nsenter -a -t "$(cat "$WORLD/node$1.pid")" "${@:2}"
)

# node_up N: boots it. It has a new disk unless its directory is still there.
node_up() {
    local pid
    launch "node$1" unshare --mount --uts --ipc --pid --net --cgroup --fork --propagation private \
        "$HERE/../lib/apart.sh" "$HERE/node.sh" "$WORLD" "$1"
    pid=$!
    wait_until 10 grep -qx unshare "/proc/$pid/comm" # before that, its child is the mkdir of in_group
    wait_until 10 pgrep -P "$pid"
    pgrep -P "$pid" >"$WORLD/node$1.pid"
    ip link add "node$1" type veth peer name eth0 netns "$pid"
    ip link set "node$1" master hub up
    ip route replace "10.88.$1.0/24" via "10.77.0.$1"
}

node_is_ready() { kubectl wait --for condition=Ready "node/node$1" --timeout 1s; }

node_off() { # as by a power failure
    ip link del "node$1"
    end_group "node$1"
}

remove_disk() {
    chattr -R -i "$WORLD/node$1/mnt" 2>/dev/null || true
    rm -rf "$WORLD/node$1"
}

# add_volume NAME: one empty volume, which any node can use.
add_volume() {
    mkdir -p "$WORLD/volumes/$1"
    kubectl create -f - >/dev/null <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1}
spec:
  capacity: {storage: 20Gi}
  accessModes: [ReadWriteOnce]
  local: {path: $WORLD/volumes/$1}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}
END
}

write_credentials() {
    local token
    token=t$(openssl rand -hex 16)
    openssl genrsa -out "$WORLD/accounts.key" 2048 2>/dev/null
    echo "$token,admin,1,system:masters" >"$WORLD/tokens"
    cat >"$KUBECONFIG" <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
users: [{name: admin, user: {token: $token}}]
clusters: [{name: test, cluster: {server: "https://$HUB:6443", insecure-skip-tls-verify: true}}]
END
    printf '%s\n' '. {' "bind $HUB" 'kubernetes cluster.local {' "kubeconfig $KUBECONFIG test" '}' '}' \
        >"$WORLD/Corefile"
}

hub_up() {
    ip link add hub type bridge
    ip addr add $HUB/24 dev hub
    ip link set hub up
    echo 1 >/proc/sys/net/ipv4/ip_forward
    iptables -t nat -A PREROUTING -d 10.96.0.1 -p tcp --dport 443 -j DNAT --to-destination $HUB:6443
}

etcd_up() {
    launch etcd etcd --data-dir "$WORLD/etcd" --unsafe-no-fsync
    wait_until 60 etcdctl endpoint health
}

api_server_up() { # api_server_up URL of etcd
    launch api kube-apiserver --etcd-servers="$1" --bind-address=$HUB --advertise-address=$HUB \
        --cert-dir="$WORLD" --service-account-{key,signing-key}-file="$WORLD/accounts.key" \
        --service-account-issuer=https://$HUB --service-cluster-ip-range=10.96.0.0/24 \
        --token-auth-file="$WORLD/tokens" --allow-privileged --authorization-mode=RBAC \
        --kubelet-preferred-address-types=InternalIP
    wait_until 60 kubectl get --raw /readyz
}

controllers_up() {
    local client=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port=0)
    launch plane kube-scheduler "${client[@]}"
    launch plane kube-controller-manager "${client[@]}" --root-ca-file="$WORLD/apiserver.crt" \
        --controllers='*,-serviceaccount-token-controller'
    launch plane coredns -conf "$WORLD/Corefile"
}

world_up() { # world_up PROGRAM NODES [IMAGE...]
    local n
    mkdir -p "$WORLD/images" "$WORLD/image"
    ln -s "$("$HERE/image.sh" with "$1" "$WORLD/image")" "$WORLD/images/quorumfs.tar"
    ln -s "$("$HERE/image.sh" base)" "$WORLD/images/debian.tar"
    ln -s "$("$HERE/image.sh" pause)" "$WORLD/images/pause.tar"
    for n in "${@:3}"; do ln -s "$n" "$WORLD/images/other-$RANDOM.tar"; done
    hub_up
    write_credentials
    etcd_up
    api_server_up http://127.0.0.1:2379
    controllers_up
    for ((n = 1; n <= $2; n++)); do node_up $n; done
    for ((n = 1; n <= $2; n++)); do wait_until 60 node_is_ready $n; done
}

world_down() {
    end_group .
    chattr -R -i "$WORLD"/node*/mnt 2>/dev/null || true
    rm -rf "$WORLD"
}
