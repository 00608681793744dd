#!/usr/bin/env bats
# The Helm chart on real kubelets, under a writer with a token and an application that checks what it
# reads. No pod is privileged. Where a job has a count of commands, its test types no more.
# bats file_tags=timed
load ../lib/harness
load story
load pods
load helm

setup_file() {
    WORLD=$(mktemp -d /var/tmp/quorumfs-world.XXXXXX)
    export WORLD NS=platform WHERE='-n platform --name q'
    load world
    [ -z "$(world_lacks)" ] || return 0
    open_world 3
    use_cluster_dns
    cat >"$WORLD/values.yaml" <<END
antiAffinity: preferred
settings: {quota: 3G, timeout: 7s}
tokens:
  ci: {publish: [conf, ledger]}
  app: {read: [conf], namespace: shop, secret: conf}
backup: {schedule: "0 0 29 2 *", keep: 2}
END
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
    K=$EXAMPLES/kubernetes
    cd "$WORLD" || return 1
}

teardown() { end_chapter; }

identity() { cluster_id && token_in platform q-ci && token_in shop conf; }

@test "members.yaml is what the chart gives, and bad values are refused" {
    diff <("$K/render.sh") "$K/members.yaml"
    fails_with qouta chart template --set settings.qouta=1G
    fails_with memebrs chart template --set memebrs=5
    fails_with 'needs a right' chart template --set tokens.x.secret=x
    fails_with 'platform/q-state is for' chart template --set tokens.ci.secret=q-state
    fails_with members chart template --set members=8
    [[ $(chart template --set members=2) == *'maxUnavailable: 0'* ]]
    fails_with members chart template --set members=null
    fails_with keep chart template --set backup.keep=null
    helm template q "$K/chart" -f <(printf '%s\n' tokens: backup:) >/dev/null
    [[ $(chart template --api-versions security.openshift.io/v1) != *runAsUser* ]]
}

@test "the commands of the manual print what it shows" {
    type_page() { PATH=$PATH:$EXAMPLES/container:${QUORUMFS%/*} PYTHONPATH=$EXAMPLES/../tests/examples \
        python3 -B "$EXAMPLES/../tests/kubernetes/page.py" "$@"; }
    cp -r "$K" page && cd page
    sed -n '/^image: /,/^  app: /p' "$EXAMPLES/../fs/manual/kubernetes.md" >values.yaml
    add_namespace shop
    type_page install
    launch forward kubectl port-forward -n quorumfs service/quorumfs 7400:clients
    wait_until 60 grep Forwarding "$WORLD/forward.log"
    type_page publish-from-ci-or-a-laptop give-a-pod-its-files
    wait_until 120 eval "kubectl logs -n shop deployment/app -c app | grep -x 'loaded: hello'"
    end_group forward
    kubectl delete namespace quorumfs shop --timeout 4m
}

@test "one install gives a cluster with its settings and tokens, under the policy restricted" {
    add_namespace platform
    add_namespace shop
    run chart install --wait --timeout 5m
    [[ $status = 0 && $output != *[Ww]arning* ]]
    copy_token
    has_three_voters
    cluster status
    same "settings" "$(cluster config quota) $(cluster config timeout)" "3G 7s"
    run kubectl auth can-i get secret/other -n shop --as system:serviceaccount:platform:q
    same "the members may read other Secrets" "$output" no
}

@test "a laptop publishes through a forwarded port, and the sidecar's example reloads" {
    launch forward kubectl port-forward -n platform service/q 7400:clients
    kubectl create -n shop -f "$K/app.yaml"
    write_version conf first
    wait_until 60 ci publish conf conf --via localhost:7400
    [[ $(ci log conf --via localhost:7400) == *' ci '* ]]
    kubectl rollout status -n shop deployment app --timeout 4m
    wait_until 60 eval "kubectl logs -n shop deployment/app -c app | grep -x 'loaded: first'"
    write_version conf second
    [[ $(ci publish conf conf --wait --undo --via localhost:7400) == *'2 run it'* ]]
    wait_until 60 eval "kubectl logs -n shop deployment/app -c app | grep -x 'loaded: second'"
    : >conf/site.conf
    fails_with 'has undone it' ci publish conf conf --wait --undo --via localhost:7400
    end_group forward
    run kubectl exec -n platform q-0 -- curl -s http://127.0.0.1:2379/version
    same "curl's status for etcd's API, which a forwarded port could reach" "$status" 7
    deploy_application "$K/app.yaml"
    wait_until 120 applications_run second
    start_writer
}

@test "a job without privileges publishes with the Secret of its token" {
    kubectl create -n platform -f - <<END
apiVersion: batch/v1
kind: Job
metadata: {name: ci}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      securityContext: {runAsNonRoot: true, runAsUser: 54321, seccompProfile: {type: RuntimeDefault}}
      volumes: [{name: token, secret: {secretName: q-ci}}]
      containers:
        - name: ci
          image: $(kubectl get pod -n platform q-0 -o 'jsonpath={.spec.containers[0].image}')
          command: [sh, -c, "test ! -e /dev/fuse && quorumfs publish /etc/debian_version ledger/from-job"]
          env: [{name: QUORUMFS_TOKEN_FILE, value: /token/token}]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: token, mountPath: /token}]
END
    kubectl wait -n platform job/ci --for condition=Complete --timeout 3m
    [[ $(ci get ledger/from-job) = 12.* && $(ci log ledger/from-job) = *' ci '* ]]
}

@test "upgrading and applying again change neither the tree nor a token" {
    before=$(identity)
    chart upgrade --wait
    chart upgrade --wait --set settings.timeout=8s,settings.quota=4G,'tokens.app.read={conf,more}' --timeout 5m
    cluster status
    same "settings" "$(cluster config quota) $(cluster config timeout)" "4G 8s"
    [[ $(cluster token list) == *'read conf, read more'* ]]
    same "the cluster and its tokens" "$(identity)" "$before"
    sed -i 's/timeout: 7s/timeout: 8s/' values.yaml
    all_is_well
}

@test "a bad setting or a foreign Secret shows in the status, and a token goes with its values" {
    kubectl create secret generic -n shop theirs --from-literal token=precious
    chart upgrade --set settings.quota=much,'tokens.x.read={conf}',tokens.x.namespace=shop,tokens.x.secret=theirs \
        --set 'tokens.y.read={conf}'
    run cluster status
    [[ $status = 1 && $output = *much* && $output = *'shop/theirs belongs to somebody else'* ]]
    same "their Secret" "$(token_in shop theirs)" precious
    token_in platform q-y >y.token
    "$QUORUMFS" ls conf --token-file y.token
    chart upgrade
    cluster status
    wait_until 60 fails_with 'do not know this token' "$QUORUMFS" ls conf --token-file y.token
    chart upgrade --set 'tokens.y.read={conf},tokens.y.lock={job}'
    cluster status
    "$QUORUMFS" ls conf --token-file y.token
    "$QUORUMFS" lock job --token-file y.token -- true
}

@test "what is changed by hand is put back, and a token that was made by hand is left alone" {
    cluster token create own --read conf >own.token
    cluster token update ci --publish conf --publish ledger --publish secret
    cluster config quota 9M
    kubectl delete pvc -n platform q-backups
    chart upgrade --set 'tokens.own.read={more}',settings.quota=9G
    run cluster status
    [[ $status = 1 && $output = *'token own exists already'* && $output != *8G* ]]
    [[ $(cluster token list) != *secret* ]]
    "$QUORUMFS" ls conf --token-file own.token
    kubectl get pvc -n platform q-backups
    chart upgrade
    cluster status
    cluster token revoke own # only now, or the members could create a token of that name
    cluster config quota 9M
    wait_until 60 eval 'cluster config quota | grep -x 3G'
    [[ $(cluster member list) == *q-2* ]]
}

@test "3 members become 5, and 3 again" {
    chart upgrade --set members=5
    members_are_ready 5
    [[ $(cluster status) == *"2 more voters may fail"* ]]
    chart upgrade
    wait_until 180 has_pods 3 q-member
    same "members" "$(count_members)" 3
    all_is_well
}

@test "a node dies during a rollback, and no member may be evicted meanwhile" {
    stop_writer
    write_version conf good && ci publish conf conf --wait
    write_version conf bad && ci publish conf conf --wait
    read -r pod node < <(kubectl get pods -n platform -l app=q-member --no-headers \
        -o custom-columns=:metadata.name,:spec.nodeName | grep -v node1)
    cluster move-leader "$pod"
    node_off "${node#node}"
    ci rollback conf --wait
    same "the file" "$(cluster get conf/site.conf)" good
    start_writer
    wait_until 180 has_ready 2 q-member
    for other in q-{0,1,2}; do
        [ "$other" = "$pod" ] || wait_until 60 fails_with 'disruption budget' may_evict platform "$other"
    done
    node_up "${node#node}"
    members_are_ready
    all_is_well
}

@test "a pod that has lost its volume comes back by itself" {
    before=$(identity)
    lose_volumes platform q-0
    members_are_ready
    has_three_voters # as soon as the budget allows an eviction
    same "members" "$(count_members)" 3
    same "the cluster and its tokens" "$(identity)" "$before"
    all_is_well
}

@test "an uninstall keeps the volumes, and the next install goes on with them" {
    before=$(identity)
    helm uninstall q -n platform
    wait_until 120 has_pods 0 q-member
    chart template | kubectl apply -f -
    members_are_ready
    chart template | kubectl apply -f -
    all_is_well
    chart template | kubectl delete -f -
    wait_until 120 has_pods 0 q-member
    kubectl get pvc -n platform q-backups
    chart install --wait --timeout 5m
    same "the cluster and its tokens" "$(identity)" "$before"
    all_is_well
}

@test "the plain manifests give a second cluster in another namespace, and deleting them keeps it" {
    add_namespace staging
    mkdir overlay
    cp -r "$K" overlay/base
    printf '%s\n' 'namespace: staging' 'resources: [base]' >overlay/kustomization.yaml
    kubectl apply -f "$K/setup.yaml"
    kubectl apply -k overlay
    WHERE='-n staging' cluster found
    WHERE='-n staging' cluster put k v
    kubectl delete -k overlay
    wait_until 120 has_pods 0 quorumfs-member
    kubectl apply -k overlay
    WHERE='-n staging' cluster found
    same "the value" "$(WHERE='-n staging' cluster get k)" v
    mkdir src && echo w >src/k
    WHERE='-n staging' cluster publish src /mnt/q/d # as scripts for the admin pod have it
    same "the value" "$(WHERE='-n staging' cluster get d/k)" w
    cluster status
    kubectl delete -k overlay
}

@test "a lost majority takes one command, and old volumes of the former cluster join the new one" {
    tokens=$(token_in platform q-ci)
    chart upgrade --set members=5
    members_are_ready 5
    lose_volumes platform q-0 q-1 q-2
    kubectl scale -n platform statefulset q --replicas 4
    kubectl delete pod -n platform q-4 --grace-period 1 # its volume keeps the former cluster
    wait_until 60 logs_of platform q-0 'cluster.sh -n platform --name q recover'
    cluster recover
    kubectl scale -n platform statefulset q --replicas 5
    members_are_ready 5
    logs_of platform q-4 'has replaced'
    chart upgrade --force-conflicts
    wait_until 180 has_pods 3 q-member
    same "the token" "$(token_in platform q-ci)" "$tokens"
    all_is_well
}

@test "the CronJob keeps the last backups" {
    cluster token create laptop --read conf >laptop.token
    stop_writer
    cp acknowledged before
    for n in 1 2 3; do
        cluster put "backups/$n" "$n"
        kubectl create job -n platform "backup$n" --from cronjob/q-backup
        kubectl wait -n platform "job/backup$n" --for condition=Complete --timeout 3m
    done
    run cluster backups
    same "backups" "$status ${#lines[@]}" "0 2"
    [[ ${lines[1]} = *-r$(cluster control revision).db ]]
}

@test "when all volumes are lost no tree is created, and a restore after a rotation locks nobody out" {
    old=$(token_in shop conf)
    fails_with 'delete its Secret' cluster token rotate app
    kubectl delete secret -n shop conf
    wait_until 60 token_differs shop conf "$old"
    cluster token revoke laptop
    cluster status
    wait_until 60 eval "kubectl get secret -n platform q-state -o 'jsonpath={.data.tokens}' | base64 -d | wc -w | grep -x 5" # - and four keys
    highest=$(cluster control revision)
    lose_volumes platform q-0 q-1 q-2
    chart upgrade
    for pod in q-{0,1,2}; do wait_until 120 logs_of platform "$pod" 'restore FILE'; done
    fails_with 'restore a backup' cluster found
    run cluster restore latest
    echo "$output"
    [[ $status = 0 && $output = *'token laptop was revoked'* && $output = *'Secret shop/conf has a new token'* ]]
    [[ $output != *q-ci* ]]
    echo "$old" >old.token
    for token in old laptop; do fails_with 'token' "$QUORUMFS" ls conf --token-file "$token.token"; done
    (($(cluster control revision) > highest))
    nothing_is_lost before
    applications_follow restored
    stop_writer
    highest=$(cluster control revision)
    cluster restore latest --bump-revision 1000
    (($(cluster control revision) > highest))
}
