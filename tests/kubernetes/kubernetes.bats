#!/usr/bin/env bats
# The manifests of examples/kubernetes on real kubelets: world.bash and story.bash.
# bats file_tags=long
load ../lib/harness
load story

setup_file() {
    WORLD=$(mktemp -d /var/tmp/quorumfs-world.XXXXXX)
    export WORLD
    load world
    [ -z "$(world_lacks)" ] || return 0
    world_up "$QUORUMFS" 4
    for volume in {1..9}; do add_volume "volume$volume"; done
    launch judge python3 -c '
import socket, sys
listener = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
listener.bind(("", 9000))
while True:
    print(listener.recv(1000).decode(), end="", flush=True)'
}

teardown_file() {
    load world
    stop_writer
    world_down
}

setup() {
    load world
    [ -z "$(world_lacks)" ] || skip "this machine lacks $(world_lacks | xargs): see tests/README.md"
    begin_chapter
    K=$EXAMPLES/kubernetes TREE=/run/quorumfs/shared/tree
}

teardown() {
    [ -z "${BATS_TEST_SKIPPED:-}" ] || return 0
    if [ -z "${BATS_TEST_COMPLETED:-}" ]; then
        touch "$WORLD/failed"
        kubectl get pods -A -o wide
        kubectl get pods -A --no-headers | while read -r namespace pod _; do
            kubectl logs -n "$namespace" "$pod" --all-containers --prefix --tail 8 || true
        done
    fi
    same "bad reads of applications" "$(grep -hs BAD "$WORLD"/{judge.log,node*/mnt/judge} | head)" ""
}

# The line of each pod of a workload that is ready, and is not being deleted.
ready_pods() { kubectl get pods -A -l "app in ($1)" --no-headers | awk -F '[ /]+' '$3 == $4 && $5 == "Running"'; }
count_ready() { ready_pods "$1" | wc -l; }
has_ready() { [ "$(count_ready "$2")" = "$1" ]; }
members_are_ready() { wait_until 60 has_ready 4 quorumfs-member,quorumfs-admin; }
logs_of() { kubectl logs -n "$1" "$2" | grep -F "$3"; }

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

lose_volume() {
    kubectl delete pvc -n quorumfs "data-$1" --wait=false
    kubectl delete pod -n quorumfs "$1" --grace-period 1
    wait_until 60 logs_of quorumfs "$1" 'has no data, and waits'
}

reader_on() { kubectl get pods -n quorumfs-mounts -l app=quorumfs-reader --field-selector "spec.nodeName=node$1" -o name; }
has_one_reader() { (($(reader_on "$1" | wc -l) == 1)); }
tree_of_node_has() { [ "$(on_node "$1" timeout 5 cat "$TREE/conf/site.conf")" = "$2" ]; }

@test "members pass the policy restricted, and found no tree until they are told to" {
    run kubectl apply -k "$K"
    [[ $status = 0 && $output != *Warning* ]]
    for pod in quorumfs-{0,1,2}; do wait_until 60 logs_of quorumfs "$pod" 'cluster.sh found'; done
    same "ready pods" "$(count_ready quorumfs-member,quorumfs-admin)" 0
    cluster found
    members_are_ready
    fails_with 'there is a tree already' cluster found
    same "the owner of the tree" "$(cluster run stat -c %u .)" 0
    address=$(kubectl get pod -n quorumfs quorumfs-1 -o 'jsonpath={.status.podIP}')
    curl -s "http://$address:2381/metrics" | grep -x 'quorumfs_healthy 1'
}

@test "an application starts only when its files are there, and gets a change within a second" {
    kubectl create namespace shop
    kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted
    cluster line shop conf --only conf
    kubectl create --dry-run=client -o json -f "$K/app.yaml" | python3 -c '
import json, sys
app = json.load(sys.stdin)
del app["metadata"]["namespace"]
script = open(sys.argv[1]).read().replace("seen=", "exec >/dev/udp/10.77.0.254/9000; seen=", 1)
app["spec"]["template"]["spec"]["containers"][0]["command"] = ["bash", "-c", script, "app", "/config/live"]
print(json.dumps(app))' "$BATS_TEST_DIRNAME/application.sh" | kubectl apply -n shop -f -
    wait_until 60 eval "kubectl logs -n shop deployment/app -c follow | grep conf"
    same "ready applications" "$(count_ready app)" 0
    publish_version first
    wait_until 60 applications_run first
    for n in {1..7}; do
        cluster run bash -c "mkdir -p /tmp/c/more; echo v$n | tee /tmp/c/site.conf >/tmp/c/more/other.conf
            echo v$n \$EPOCHREALTIME; quorumfs publish /tmp/c conf >&2" >>"$WORLD/sent"
        wait_until 60 applications_run "v$n"
    done
    median=$(awk 'NR == FNR { sent[$1] = $2; next } $1 in sent { print int(($3 - sent[$1]) * 1000) }' \
        "$WORLD/sent" "$WORLD/judge.log" | sort -n | sed -n 8p)
    echo "# from publish to the application: $median ms (median)" >&3
    ((median < 1000))
}

@test "publish waits for the sidecars, undoes what they refuse, and can be rolled back" {
    publish_version good -m 'a good "one"' --wait --undo
    good=$(cluster control revision)
    [[ $(cluster log conf --last 1) == *'a good'* ]]
    : >"$WORLD/conf/site.conf"
    fails_with 'the check failed' cluster publish "$WORLD/conf" conf --wait --undo
    same "the file" "$(cluster run cat conf/site.conf)" good
    publish_version later --wait
    [[ $(cluster diff "$good" conf) == *+later* ]]
    cluster rollback conf "$good" --wait
    [[ $(cluster rollout conf) == *'2 run it'* ]]
    echo piped | "$EXAMPLES/container/cluster.sh" run tee note
    same "what was piped" "$(cluster run cat note)" piped
    start_writer
}

@test "readers mount on each node, and the mount point is never a bare directory" {
    kubectl apply -f "$K/readers.yaml" -f "$K/app-mount.yaml"
    wait_until 60 has_one_reader 1
    wait_until 60 logs_of quorumfs-mounts "$(reader_on 1)" 'no invitation'
    fails_with 'not connected' on_node 1 mkdir -p "$TREE/conf"
    # shellcheck disable=SC2016 # the shell on the node expands it
    (on_node 1 sh -c 'while sleep 0.01; do names=$(ls "$1" 2>/dev/null) && [ -z "$names" ] && echo BAD empty
        done >/mnt/judge' sh "$TREE") </dev/null >/dev/null 2>&1 3>&- &
    disown
    cluster readers --read-only
    wait_until 60 has_ready 4 quorumfs-reader
    kubectl wait --for condition=Ready pod/app-mount --timeout 2m
    kubectl exec app-mount -c app -- cat /quorumfs/tree/conf/site.conf
    fails_with 'Read-only' on_node 1 touch "$TREE/by-root"
    [[ $(cluster status --readers) == *node3* ]]
}

@test "a rolling update loses nothing, and watchers on the nodes outlive it and a crash" {
    on_node 1 sh -c "mkdir /mnt/bound && mount --bind $TREE/ledger /mnt/bound"
    (on_node 1 inotifywait -m -e close_write --format %f /mnt/bound) </dev/null >"$WORLD/events" 2>&1 3>&- &
    disown
    wait_until 60 grep -E '^[0-9]+$' "$WORLD/events"
    kubectl rollout restart -n quorumfs statefulset
    kubectl rollout restart -n quorumfs-mounts statefulset,daemonset
    kubectl rollout status -n quorumfs statefulset quorumfs --timeout 4m
    kubectl rollout status -n quorumfs-mounts statefulset,daemonset --timeout 4m
    wait_until 60 has_one_reader 1
    on_node 1 kill -9 "$(cat "$WORLD/node1/var/lib/quorumfs/reader/lock")"
    all_is_well
    wait_until 60 grep -x "$(tail -n 1 "$WORLD/acknowledged")" "$WORLD/events"
}

@test "an update of the readers that cannot mount leaves the old ones serving" {
    old=$(reader_on 1)
    kubectl set env -n quorumfs-mounts daemonset/quorumfs-reader OPTIONS=raeds=local
    wait_until 60 eval "kubectl logs -n quorumfs-mounts -l app=quorumfs-reader | grep 'status 2'"
    all_is_well
    for n in 1 2 3 4; do on_node $n timeout 20 cat "$TREE/conf/site.conf"; done
    kubectl rollout undo -n quorumfs-mounts daemonset/quorumfs-reader
    for n in 1 2 3 4; do wait_until 60 has_one_reader $n; done
    same "the pod" "$(reader_on 1)" "$old"
    all_is_well
    wait_until 60 grep -x "$(tail -n 1 "$WORLD/acknowledged")" "$WORLD/events"
}

@test "a reader that is deleted or removed comes back, and one that is not ready holds up no update" {
    kubectl delete -n quorumfs-mounts "$(reader_on 1)"
    cluster remove node2
    wait_until 60 logs_of quorumfs-mounts "$(reader_on 2)" 'status 3'
    wait_until 60 cluster status --reader node2
    touch "$WORLD/node3/var/lib/quorumfs/reader.hold"
    wait_until 60 has_ready 3 quorumfs-reader
    old=$(kubectl get pods -n quorumfs-mounts -l app=quorumfs-reader -o name)
    kubectl rollout restart -n quorumfs-mounts daemonset
    # shellcheck disable=SC2086 # a word for each pod
    kubectl wait -n quorumfs-mounts --for delete $old --timeout 4m
    rm "$WORLD/node3/var/lib/quorumfs/reader.hold"
    wait_until 60 has_ready 4 quorumfs-reader
}

@test "each node is drained and replaced, and no second member is evicted meanwhile" {
    kubectl delete pod app-mount --grace-period 1
    same "disruptions allowed" "$(kubectl get pdb -n quorumfs -o 'jsonpath={..disruptionsAllowed}')" 1
    for n in 1 2 3 4; do
        kubectl drain "node$n" --ignore-daemonsets --delete-emptydir-data --timeout 4m
        node_off $n
        kubectl delete node "node$n"
        kubectl delete pods -A --field-selector "spec.nodeName=node$n" --force
        same "bad reads on the node" "$(cat "$WORLD/node$n/mnt/judge" 2>/dev/null)" ""
        remove_disk $n
        node_up $n
        wait_until 60 node_is_ready $n
    done
    members_are_ready
    wait_until 60 has_ready 4 quorumfs-reader
    all_is_well
}

@test "a member that has lost its volume comes back by one command" {
    lose_volume quorumfs-0
    writer_goes_on
    same "ready members" "$(count_ready quorumfs-member)" 2
    fails_with 'disruption budget' kubectl create --raw /api/v1/namespaces/quorumfs/pods/quorumfs-1/eviction -f - \
        <<<'{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "quorumfs-1"}}'
    fails_with 'cluster.sh mend' cluster recover
    cluster mend
    members_are_ready
    all_is_well
    applications_follow mended
}

@test "when two have lost theirs no pod is ready, and the recipe in the log brings all writes back" {
    lose_volume quorumfs-2
    lose_volume quorumfs-1
    wait_until 60 has_ready 0 quorumfs-member,quorumfs-admin
    logs_of quorumfs quorumfs-1 'cluster.sh recover'
    same "applications that go on" "$(count_ready app)" 2
    fails_with 'there is a tree already' cluster found
    fails_with 'cluster.sh recover' cluster mend
    cluster recover
    members_are_ready
    all_is_well
    applications_follow recovered
}

@test "a backup is restored, and sidecars and readers follow" {
    cp "$WORLD/acknowledged" "$WORLD/before"
    cluster backup "$WORLD/backup.db"
    "$QUORUMFS" check "$WORLD/backup.db"
    stop_writer
    cluster run rm -r ledger
    head -c 20000 "$WORLD/backup.db" >"$WORLD/cut.db"
    run cluster restore "$WORLD/cut.db"
    ((status == 1))
    has_three_voters
    cluster line shop late --only conf
    fails_with 'cluster.sh line shop late' cluster restore "$WORLD/backup.db"
    fails_with secret/late cluster status
    cluster line shop late --only conf
    has_three_voters
    same "kept copies" "$(kubectl exec -n quorumfs-mounts quorumfs-admin-0 -- sh -c 'ls -d /var/lib/quorumfs/data.before*' | wc -l)" 2
    members_are_ready
    nothing_is_lost "$WORLD/before"
    applications_follow restored
    stop_writer
    publish_version last
    for n in 1 2 3 4; do wait_until 60 tree_of_node_has $n last; done
    fails_with 'Read-only' on_node 1 touch "$TREE/by-root"
}
