#!/usr/bin/env bats
# The scripts of the Helm chart's pods, without containers. A stand-in for curl keeps the objects of
# Kubernetes in files. The hunt runs the chart on real kubelets: tests/kubernetes/chart.bats.
load ../lib/harness

setup() {
    root_file
    export S=$QFS_ROOT/s PATH=$QFS_ROOT/s/bin:$PATH
    mkdir -p "$S/bin" "$S/api"
    cat >"$S/bin/curl" <<'END'
#!/bin/bash
url=${*: -1} object=${url%\?*}
object=$S/api/${object##*/}
exec 9>>"$S/api.lock" && flock 9
if [[ $url = *dryRun* ]]; then
    cat >/dev/null
elif [[ $* = *apply-patch* && ! -e $object ]]; then
    cat >"$object"
elif [ ! -e "$object" ]; then
    exec printf '{"message": "not found"}404'
elif [[ $* = *DELETE* ]]; then
    rm "$object"
elif [[ $* = *PATCH* ]]; then
    jq -s '.[0] * .[1] | del(.data[]? | nulls)' "$object" - >"$object.new" && mv "$object.new" "$object"
else
    cat "$object"
fi
printf 200
END
    chmod +x "$S/bin/curl"
    echo secret >"$S/token"
    for n in {0..4}; do echo "127.0.0.1$n q-$n.peers peers"; done >"$S/hosts"
    mount --bind "$S/hosts" /etc/hosts
    jq -n '{spec: {replicas: 3}, metadata: {annotations: {"quorumfs/config": ({settings: {quota: "7M"},
        tokens: [{name: "ci", secret: "q-ci", rights: ["--publish=conf"]}]} | tojson)}}}' >"$S/api/q"
}

teardown() {
    local n
    [ -n "${BATS_TEST_COMPLETED:-}" ] || tail "$S"/log?
    for n in "${!pids[@]}"; do stop "$n"; done
    force_unmount "$S/mnt/q"
    umount /etc/hosts
    nothing_left
}

# exec_in_pod N COMMAND...: number 5 is the pod of admin.yaml, and the others are the chart's.
exec_in_pod() {
    local role=(ROLE=server STATEFULSET=q NAMESPACE=n POD="q-$1" SERVICE_ACCOUNT="$S" PERIOD=0.5
        KUBERNETES_SERVICE_HOST=api.invalid KUBERNETES_SERVICE_PORT=443 QUORUMFS_ADVERTISE="q-$1.peers:7400")
    (($1 != 5)) || role=(ROLE=standby MOUNT="$S/mnt/q")
    exec env "${role[@]}" DATA="$S/$1/data" TMPDIR="$S" QUORUMFS_ETCD=off QUORUMFS_LISTEN="127.0.0.1$1:7400" "${@:2}"
}

start() {
    exec_in_pod "$1" setsid "$QFS_EXAMPLES/container/entrypoint.sh" </dev/null >"$S/log$1" 2>&1 3>&- &
    pids[$1]=$!
}

stop() { # as the end of a container does, it ends all of its processes
    kill -9 -- "-${pids[$1]}"
    wait "${pids[$1]}" 2>/dev/null || true
    unset "pids[$1]"
}

has_voters() { [[ $("$QUORUMFS" status "$S/1/data") == *": healthy, "*"1 more voter may fail"* ]]; }
ci() { within 60 "$QUORUMFS" "$@" --token-file <(jq -r '.data.token | @base64d' "$S/api/q-ci"); }

cluster() { within 60 "$QFS_EXAMPLES/container/cluster.sh" "$@" 3>&-; }
edit_statefulset() { jq "$1" "$S/api/q" >"$S/new" && mv "$S/new" "$S/api/q"; }

# A daemon that starts without a majority answers nothing before its timeout is over.
use_default_timeout() { export QUORUMFS_TIMEOUT=5s; }

start_alone() {
    edit_statefulset '.spec.replicas = 1'
    start 0
    wait_until 60 test -s "$S/api/q-ci"
    wait_until 60 ci put conf/k v
}

# The stand-in for kubectl fails each call that contains the text in $S/broken.
use_kubectl() { # use_kubectl ADMIN_PODS
    export ADMIN_PODS=$1
    cat >"$S/bin/kubectl" <<'END'
#!/bin/bash
[[ ! -e $S/broken || $* != *"$(cat "$S/broken")"* ]] || exit 1
case $* in
    'get statefulset '*-admin*) echo "$ADMIN_PODS" ;;
    'get statefulset '*) jq .spec.replicas "$S/api/q" ;;
    'get pod '*) [[ $5 = *-admin-0 ]] || echo q ;;
    'auth can-i '*) echo yes ;;
    'create -f -') jq -r .stringData.token >"$S/secret" ;;
    exec*job/*related.sh*) BACKUPS=$S/backups "$QFS_EXAMPLES/container$6" "$7" ;;
    exec*job/*) shift 5 && "${@/#\/backups/$S/backups}" ;;
    exec*-admin-0*) exec_in_pod 5 "$QFS_EXAMPLES/container$9" "${@:10}" ;;
    exec*) exec_in_pod "${5##*-}" "$QFS_EXAMPLES/container$9" "${@:10}" ;;
esac
END
    chmod +x "$S/bin/kubectl"
    export -f exec_in_pod
}

@test "the pods create one cluster with its token, and none again when all volumes are lost" {
    for n in 0 1 2; do start $n; done
    wait_until 60 has_voters
    ci put conf/k v
    same "the quota" "$("$QUORUMFS" config quota --mount "$S/1/data")" 7M
    for n in 0 1 2; do stop $n; done
    rm -r "$S"/{0,1,2}
    for n in 1 2; do start $n && wait_until 60 grep 'restore FILE' "$S/log$n"; done
    start 0
    wait_until 60 grep 'restore FILE' "$S/log0"
    absent "$S/0/data"
}

@test "line and readers make their Secrets, and old names of cluster.sh are refused with today's" {
    start_alone
    use_kubectl 0
    cluster line shop conf --read conf --announce up
    same "the value" "$("$QUORUMFS" get conf/k --token-file <(cat "$S/secret"))" v
    cluster readers --read-only
    "$QUORUMFS" join "$S/reader" "$S/secret" --feeds 0
    cluster invite --members | grep ^qfm1
    fails_with 'use --read PATH' cluster line shop conf --only conf
    fails_with 'use --announce PATH' cluster line shop conf --read conf --write=up
    fails_with 'use cluster.sh member add' cluster invite
    fails_with 'use cluster.sh token create' cluster invite --name web --only conf
    fails_with 'use cluster.sh member remove' cluster remove 2
    cluster member remove 2
}

# bats test_tags=slow
@test "no cluster is created beside data that Kubernetes has no record of" {
    for n in 0 1 2; do start $n; done
    wait_until 60 has_voters
    ci put conf/k v
    for n in 0 1 2; do stop $n; done
    rm -r "$S/0" "$S/api/q-state"
    start 0
    wait_until 60 grep 'when all pods run' "$S/log0"
    for n in 1 2; do start $n; done
    wait_until 60 has_voters
    same "the value" "$(ci get conf/k)" v
}

# bats test_tags=slow
@test "surplus pods leave although another member is down, and that one joins again" {
    set_replicas() { jq ".spec.replicas = $1" "$S/api/q" >"$S/new" && mv "$S/new" "$S/api/q"; }
    members_are() { [ "$("$QUORUMFS" member list "$S/1/data" | grep -o 'q-.\.peers' | sort | xargs)" = "$*" ]; }
    set_replicas 5
    for n in {0..4}; do SURPLUS_PATIENCE=5 start "$n"; done
    wait_until 60 eval "'$QUORUMFS' status '$S/1/data' | grep '2 more voters may fail'"
    ci put conf/k v
    stop 0
    set_replicas 3
    wait_until 60 members_are q-1.peers q-2.peers
    stop 3 && stop 4
    wait_until 60 ci put conf/k w
    start 0
    wait_until 60 has_voters
    members_are q-{0,1,2}.peers
}

# bats test_tags=slow
@test "a token that leaves the values stops, and comes back with its secret" {
    set_config() { jq ".metadata.annotations[] |= (fromjson | $1 | tojson)" "$S/q" >"$S/new" && mv "$S/new" "$S/api/q"; }
    jq '.spec.replicas = 1' "$S/api/q" >"$S/q"
    set_config .
    start 0
    wait_until 60 ci put conf/k v
    token=$(jq .data "$S/api/q-ci")
    set_config '.tokens = []'
    wait_until 60 fails_with 'do not know this token' ci get conf/k
    set_config '.tokens[0].rights += ["--read=more"]'
    wait_until 60 ci get conf/k
    same "the Secret" "$(jq .data "$S/api/q-ci")" "$token"
    "$QUORUMFS" token revoke ci --mount "$S/0/data"
    wait_until 60 grep 'has a new token' "$S/log0"
    wait_until 60 ci get conf/k
}

# bats test_tags=slow
@test "a secret that a restore brings back gets no grace period, even if its rotation is not recorded" {
    use_kubectl 0
    start_alone
    jq -r '.data.token | @base64d' "$S/api/q-ci" >"$S/other"
    cluster backup "$S/backup.db"
    flock "$S/api.lock" rm "$S/api/q-ci"
    wait_until 60 test -s "$S/api/q-ci"
    cluster status --wait
    stop 0
    rm "$S/api/q-state"
    start 0
    wait_until 60 cluster status
    "$QUORUMFS" get conf/k --token-file "$S/other"
    cluster restore "$S/backup.db"
    ci get conf/k
    fails_with 'does not know this token' "$QUORUMFS" get conf/k --token-file "$S/other"
}

# bats test_tags=slow
@test "recover keeps what only the admin pod has, also after a failed try" {
    use_default_timeout
    use_kubectl 1
    for n in 0 1 2 5; do start $n; done
    cluster found
    wait_until 60 has_voters
    stop 0
    wait_until 60 "$QUORUMFS" put newest v --mount "$S/1/data"
    wait_until 60 test -e "$S/mnt/q/newest"
    stop 1 && stop 2
    rm -r "$S"/{1,2}
    for n in 0 1 2; do start $n; done
    echo 'quorumfs-admin --ignore-not-found' >"$S/broken"
    fails_with 'does not say whether there is an admin pod' cluster recover
    echo ' adopt' >"$S/broken"
    fails_with 'quorumfs-admin-0 has the newest data' cluster recover
    rm "$S/broken"
    cluster recover
    same "the last change" "$("$QUORUMFS" get newest --mount "$S/0/data")" v
}

# Each round of the pod takes ten minutes here, and q-3 is surplus in all of them.
@test "a pod that leads again waits the whole time before it removes a member that is down" {
    cat >"$S/rounds" <<'END'
. "$QFS_EXAMPLES/container/kubernetes/pod.sh" recorded cluster
roles=(leader follower leader leader) round=0 replicas=3 members='4 healthy q-3'
timeout() { printf 'member: 1\nrole: %s\nterm: 1\n' "${roles[round]}"; }
lead() { if surplus_is_overdue; then echo removes; else echo waits; fi; }
sleep() { SECONDS=$((SECONDS + 600)) && ((++round < ${#roles[@]})) || exit 0; }
pod_run
END
    same "the leader's rounds" "$(DATA=$S/data STATEFULSET=q NAMESPACE=n POD=q-0 SERVICE_ACCOUNT=$S TMPDIR=$S \
        KUBERNETES_SERVICE_HOST=api.invalid KUBERNETES_SERVICE_PORT=443 QUORUMFS_ADVERTISE=q-0.peers:7400 \
        within 20 bash "$S/rounds" | xargs)" 'waits waits removes'
}

# bats test_tags=slow
@test "a pod replaces the older ones only if it works with the newest values, and no pod is ready" {
    pod() { # pod N TEMPLATE READY
        jq -n --args '$ARGS.positional | {metadata: {name: .[0], labels: {"controller-revision-hash": .[1]}},
            status: {conditions: [{type: "Ready", status: .[2]}]}}' "q-$1" "$2" "$3" >"$S/api/q-$1"
    }
    left_after() (exec_in_pod 2 bash "$S/rounds" "$@") # a round for each status of the daemon
    cat >"$S/rounds" <<'END'
. "$QFS_EXAMPLES/container/kubernetes/pod.sh" recorded cluster >/dev/null
for status; do SECONDS=$((SECONDS + 60)) && replace_stuck_pods "$status"; done
cd "$S/api" && echo q-?
END
    alone=$'role: follower\nleader: 0' led=$'role: follower\nleader: 1' all='q-0 q-1 q-2'
    install -D /dev/null "$S/2/data/CURRENT"
    edit_statefulset '.status.updateRevision = "new" | .spec.updateStrategy.rollingUpdate.partition = 0'
    pod 0 old False
    pod 1 new False
    pod 2 old False
    same "with older values itself" "$(left_after "$alone" "$alone")" "$all"
    pod 2 new False
    same "with a daemon that does not start" "$(left_after '' '')" "$all"
    same "after two elections" "$(left_after "$alone" "$led" "$alone")" "$all"
    pod 1 new True
    same "beside a ready pod" "$(left_after "$alone" "$alone")" "$all"
    pod 1 new False
    same "when it is stuck" "$(left_after "$alone" "$alone")" 'q-1 q-2'

    rm -r "$S/2"
    pod 0 old False
    jq '.metadata.name = "q-1" | .status.containerStatuses[0].state.running = {}' "$S/api/q-0" >"$S/api/q-1"
    jq -n '.data.cluster = ("c" | @base64)' >"$S/api/q-state"
    same "without data, beside a running member" "$(left_after '' '')" 'q-1 q-2'
    rm "$S/api/q-state"
    same "before there is a cluster" "$(left_after '' '')" q-2
}

@test "the backup job keeps the newest backups, and refuses to keep none" {
    job() { KEEP=$1 BACKUPS=$S/backups QUORUMFS=$S/bin/made "$QFS_EXAMPLES/container/kubernetes/backup.sh"; }
    kept() { (cd "$S/backups" && echo *); }
    mkdir "$S/backups"
    printf '#!proof %064d\n' 1 | tee "$S"/backups/quorumfs-a-r{8,9,10}.db
    printf '#!/bin/sh\necho quorumfs-a-r10.db: revision 10\n' >"$S/bin/made"
    chmod +x "$S/bin/made"
    for keep in 0 ''; do fails_with 'would remove all backups' job "$keep"; done
    same "after the refusals" "$(kept)" 'quorumfs-a-r10.db quorumfs-a-r8.db quorumfs-a-r9.db'
    job 2
    same "the newest" "$(kept)" 'quorumfs-a-r10.db quorumfs-a-r9.db'
}

@test "an installation that was restored from another one's backup leaves that one's backups alone" {
    job() { INSTALLATION=$1 NAME=quorumfs-a-r$2.db KEEP=1 QUORUMFS=$S/bin/made "$scripts/backup.sh"; }
    scripts=$QFS_EXAMPLES/container/kubernetes
    export BACKUPS=$S/backups
    mkdir "$BACKUPS"
    cat >"$S/bin/made" <<'END'
#!/bin/sh
printf '#!proof %064d\n' 1 >"$NAME" && echo "./$NAME: revision 1"
END
    chmod +x "$S/bin/made"
    (umask 077 && job n/real 1)
    same "the mode, for jobs of other users" "$(stat -c %a "$BACKUPS/.installations")" 666
    job n/clone 2
    job n/clone 3
    same "the backups" "$(cd "$BACKUPS" && echo *)" 'quorumfs-a-r1.db quorumfs-a-r3.db'
    same "the newest one's tree" "$("$scripts/related.sh" quorumfs-a-r3.db)" quorumfs-a-r3.db
}

@test "no default comes back that might compact history, or that the tree exceeds" {
    cat >"$S/verdict" <<'END'
. "$QFS_EXAMPLES/container/kubernetes/pod.sh" recorded cluster
given=("$@")
ask() { if [ "$1" = config ]; then echo "${given[1]}"; else printf 'bytes: %s\nhistory_bytes: %s\n' "${given[@]:2}"; fi; }
if may_reset "$1"; then echo goes; else echo stays; fi
END
    while read -ra row; do # the verdict, the setting, and the sizes of the tree and of its history
        same "${row[*]:1}" "$(exec_in_pod 0 bash "$S/verdict" "${row[@]:1}")" "${row[0]}"
    done <<'END'
goes  retain revisions:1000 3000000000 0
stays retain revisions:1000 0 3000000000
stays retain revisions:1000,bytes:3G 0 0
stays retain revisions:3000001,bytes:1M 0 0
stays retain time:2160h 0 0
goes  quota 4G 0 3000000000
stays quota 4G 3000000000 0
goes  quota 2G 3000000000 0
END
}

@test "status fails until Kubernetes has acted on the newest values" {
    cat >"$S/bin/kubectl" <<'END'
#!/bin/bash
case $* in *observedGeneration*) echo old,2,1 ;; *replicas*) echo 1 ;; esac
END
    chmod +x "$S/bin/kubectl"
    fails_with 'has not yet acted on the newest values' cluster status
}

# bats test_tags=slow
@test "the backups of another tree are neither pruned nor outranked, but those from before a restore are" {
    job() {
        jq -r '.data.token | @base64d' "$S/api/q-ci" >"$S/job.token"
        QUORUMFS_TOKEN_FILE=$S/job.token KEEP=$1 BACKUPS=$S/backups "$QFS_EXAMPLES/container/kubernetes/backup.sh"
    }
    use_kubectl 0
    mkdir "$S/backups"
    cd "$S"
    edit_statefulset '.metadata.annotations[] |= (fromjson | .tokens[0].rights += ["--backup"] | tojson)'
    start_alone
    ci put conf/precious v
    job 1
    real=$(cluster backups latest)
    stop 0
    rm -r "$S/0" "$S"/api/q-{state,ci} "$real"
    start_alone
    job 1
    test -e "backups/$real"
    other=$(cluster backups | tail -n 1)
    run cluster restore latest
    [[ $status = 1 && $output = *"$other"*'Other trees'*"$real" ]]
    cluster restore "$real" # which rotates the token
    same "the value" "$(ci get conf/precious)" v
    job 2
    fails_with 'there is no backup' cluster backups rm "$other" ../token
    cluster backups rm "$other"
    newest=$(cluster backups latest)
    same "the backups" "$(cluster backups | xargs)" "$real $newest"
    job 1
    absent "backups/$real"
}

# bats test_tags=slow
@test "a setting that leaves the values goes back to its default, and one that was set by hand stays" {
    config() { "$QUORUMFS" config "$@" --mount "$S/0/data"; }
    set_settings() { edit_statefulset ".metadata.annotations[] |= (fromjson | .settings = $1 | tojson)"; }
    check() (exec_in_pod 0 "$QFS_EXAMPLES/container/member.sh" pod check)
    set_settings {}
    start_alone
    defaults=$(config)
    set_settings '{quota: "7M", "max-value": "4K", retain: "revisions:1000", "session-ttl": "20s",
        heartbeat: "1500ms", "election-timeout": "15s"}'
    check
    config max-value 8K
    check
    same "the chart's limit" "$(config max-value)" 4K
    set_settings {}
    check
    same "the settings" "$(config)" "$defaults"
    set_settings '{retain: "time:2160h"}'
    check
    set_settings {}
    run check
    [[ $status = 1 && $output =~ stays\ time:2160h.*config\ retain\ (.*) ]]
    same "a longer history" "$(config retain)" time:2160h
    config retain "${BASH_REMATCH[1]}"
    config quota 9M
    set_settings '{quota: "much"}'
    fails_with much check
    set_settings {}
    check
    same "the quota that was set by hand" "$(config quota)" 9M
}

# bats test_tags=slow
@test "status fails while the state Secret is one from before a restore" {
    use_kubectl 0
    start_alone
    cluster status --wait
    cp "$S/api/q-state" "$S/old"
    cluster backup "$S/backup.db"
    cluster restore "$S/backup.db"
    flock "$S/api.lock" cp "$S/old" "$S/api/q-state"
    fails_with 'a restarted pod would not come back' cluster status --wait
    flock "$S/api.lock" rm "$S/api/q-state"
    cluster status --wait
}

# bats test_tags=slow
@test "an older token Secret that is put back leaves the current secret its grace period" {
    start_alone
    wait_until 60 grep issued "$S/api/q-state"
    cp "$S/api/q-state" "$S/old-state"
    flock "$S/api.lock" mv "$S/api/q-ci" "$S/old"
    wait_until 60 test -s "$S/api/q-ci"
    jq -r '.data.token | @base64d' "$S/api/q-ci" >"$S/current"
    flock "$S/api.lock" cp "$S/old" "$S/api/q-ci"
    wait_until 60 grep 'has a new token' "$S/log0"
    wait_until 60 ci get conf/k
    same "the value" "$("$QUORUMFS" get conf/k --token-file "$S/current")" v
    stop 0
    cp "$S/old" "$S/api/q-ci"
    cp "$S/old-state" "$S/api/q-state" # as the backup of a namespace has both
    rm "$S/log0"
    start 0
    wait_until 60 grep 'has a new token' "$S/log0"
    same "with the older state too" "$("$QUORUMFS" get conf/k --token-file "$S/current")" v
}

# bats test_tags=slow
@test "recover passes over a volume that was put back to an older snapshot" {
    use_default_timeout
    use_kubectl 0
    for n in 0 1 2; do start $n; done
    wait_until 60 has_voters
    stop 0
    cp -a "$S/0" "$S/snapshot"
    start 0
    wait_until 60 "$QUORUMFS" put newest v --mount "$S/0/data"
    wait_until 60 "$QUORUMFS" get newest --mount "$S/1/data"
    wait_until 60 has_voters
    stop 0 && stop 2
    rm -r "$S"/{0,2}
    mv "$S/snapshot" "$S/0"
    for n in 0 2; do start $n; done
    wait_until 60 grep outdated "$S/0/data/raft/starts"
    cluster recover >"$S/said"
    grep 'quorumfs-0 has an outdated copy' "$S/said"
    same "the last change" "$("$QUORUMFS" get newest --mount "$S/0/data")" v
    test -e "$S/0/data.before/CURRENT"
}
