# shellcheck shell=bash
# What the tests with kubelets share: a Kubernetes with an application that checks what it reads.

open_world() { # open_world NODES [IMAGE...]
    local volume
    world_up "$QUORUMFS" "$@"
    for volume in {1..24}; do add_volume "volume$volume"; done
    launch judge python3 -c '
import socket, sys
listener = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
listener.bind(("", 9000))
while True:
    print(listener.recv(1000).decode(), end="", flush=True)'
}

add_namespace() {
    kubectl create namespace "$1"
    kubectl label namespace "$1" pod-security.kubernetes.io/enforce=restricted
}

end_chapter() {
    [ -z "${BATS_TEST_SKIPPED:-}" ] || return 0
    if [ -z "${BATS_TEST_COMPLETED:-}" ]; then
        touch "$WORLD/failed"
        kubectl get pods -A -o wide
        kubectl get nodes
        kubectl get events -A --field-selector type=Warning | tail -n 20
        kubectl get pods -A --no-headers | while read -r namespace pod _; do
            timeout 10 kubectl logs -n "$namespace" "$pod" --all-containers --prefix --tail 12 || true
        done
    fi
    same "bad reads of applications" "$(grep -hs BAD "$WORLD"/{judge.log,node*/mnt/judge} | head)" ""
}

# Namespace and name of each pod of a workload that is ready, and is not being deleted. The column READY
# of kubectl does not change when a node dies, so this reads the pod's condition.
ready_pods() {
    kubectl get pods -A -l "app in ($1)" -o "jsonpath={range .items[*]}{.metadata.namespace} {.metadata.name}\
 {.status.conditions[?(@.type=='Ready')].status} {.metadata.deletionTimestamp}{'\n'}{end}" |
        awk 'NF == 3 && $3 == "True" { print $1, $2 }'
}
count_ready() { ready_pods "$1" | wc -l; }
has_ready() { [ "$(count_ready "$2")" = "$1" ]; }
logs_of() { kubectl logs -n "$1" "$2" | grep -F "$3"; }

# deploy_application APP.YAML: in the namespace shop, on node1, with application.sh as its program.
deploy_application() {
    kubectl create --dry-run=client -o json -f "$1" | python3 -c '
import json, sys
app = json.load(sys.stdin)
del app["metadata"]["namespace"]
script = open(sys.argv[1]).read().replace("seen=", "exec >/dev/udp/10.77.0.254/9000; seen=", 1)
pod = app["spec"]["template"]["spec"]
pod["containers"][0]["command"] = ["bash", "-c", script, "app", "/config/live"]
pod["affinity"] = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100,
    "preference": {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["node1"]}]}}]}}
print(json.dumps(app))' "$HERE/application.sh" | kubectl apply -n shop -f -
}

applications_run() {
    local pod pods
    pods=$(ready_pods app | awk '{ print $2 }')
    [ "$(wc -w <<<"$pods")" = 2 ] || return 1
    for pod in $pods; do grep -q "^$1 $pod " "$WORLD/judge.log" || return 1; done
}

# The applications that run get a new version, and so do new ones.
applications_follow() {
    stop_writer
    publish_version "$1"
    wait_until 60 applications_run "$1"
    kubectl rollout restart -n shop deployment app
    kubectl rollout status -n shop deployment app --timeout 4m
    wait_until 60 applications_run "$1"
    start_writer
}

lose_volumes() { # lose_volumes NAMESPACE POD...
    local pods=("${@:2}")
    kubectl delete -n "$1" "${pods[@]/#/pvc/data-}" "${pods[@]/#/pod/}" --timeout 2m
}

may_evict() { # may_evict NAMESPACE POD
    kubectl create --raw "/api/v1/namespaces/$1/pods/$2/eviction?dryRun=All" -f - \
        <<<'{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'"$2"'"}}'
}

cluster_id() { cluster control status | sed -n 's/^cluster: //p'; }
count_members() { cluster control members/ | wc -w; }
