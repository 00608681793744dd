#!/usr/bin/env bats
# A control plane moves from etcd to quorumfs and back, while its controller-manager runs on.
# bats file_tags=timed
load ../lib/harness

THEIRS=http://127.0.0.1:2379 OURS=http://127.0.0.1:3379

setup() {
    WORLD=$(mktemp -d /var/tmp/quorumfs-world.XXXXXX)
    load world
    [ -z "$(world_lacks)" ] || skip "this machine lacks $(world_lacks | xargs): see tests/README.md"
    PATH=$("$BATS_TEST_DIRNAME/../etcd/newer.sh"):$PATH
    hub_up
    write_credentials
}

teardown() { world_down; }

objects() { kubectl get -A namespaces,configmaps,deployments,replicasets,pods -o 'custom-columns=:.metadata.uid' | sort; }
count_pods() { kubectl get pods -o name | wc -l; }

scale_to() {
    kubectl scale deployment web --replicas "$1"
    becomes pods "$1" count_pods
}

# move OLD NEW [OPTION...]: follows while an object is made, stops the API server, and finishes.
move() {
    local mover
    "$QUORUMFS" migrate "$@" >"$WORLD/moved" 2>&1 3>&- &
    mover=$!
    wait_until 60 grep 'and follows' "$WORLD/moved"
    kubectl create configmap "during-${2##*:}"
    before=$(objects)
    end_group api
    kill -TERM $mover
    wait $mover || fail "$(cat "$WORLD/moved")"
}

@test "a deployment is scaled after the move and after the way back, and no object is lost" {
    etcd_up
    api_server_up $THEIRS
    controllers_up
    kubectl create deployment web --image none --replicas 3
    becomes pods 3 count_pods

    "$QUORUMFS" init "$WORLD/ours" --bump-revision 1000000000 --max-value 2M
    launch ours "$QUORUMFS" serve "$WORLD/ours" --etcd $OURS
    "$QUORUMFS" status "$WORLD/ours" --wait --timeout 1m
    move $THEIRS $OURS
    end_group etcd
    api_server_up $OURS
    same objects "$(objects)" "$before"
    scale_to 8

    rm -r "$WORLD/etcd"
    etcd_up
    move $OURS $THEIRS --to-etcd
    [[ $(<"$WORLD/moved") =~ --bump-revision\ ([0-9]+) ]]
    etcdctl snapshot save "$WORLD/s.db"
    end_group etcd
    end_group ours
    rm -r "$WORLD/etcd"
    etcdutl snapshot restore "$WORLD/s.db" --bump-revision "${BASH_REMATCH[1]}" --mark-compacted \
        --data-dir "$WORLD/etcd"
    etcd_up
    api_server_up $THEIRS
    same objects "$(objects)" "$before"
    scale_to 13
}
