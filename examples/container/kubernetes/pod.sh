#!/bin/bash
# pod.sh STEP: what lets a member of the Helm chart create its cluster, join it and leave it without
# a person. supervise.sh, the pod's preStop hook and cluster.sh call it. See quorumfs-kubernetes(7).
#
# The chart sets STATEFULSET, NAMESPACE, POD, and QUORUMFS_ADVERTISE as POD.DOMAIN:PORT.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=examples/container/member.sh
. "$here/../member.sh"
# shellcheck source=examples/container/kubernetes/api.bash
. "$here/api.bash"
# shellcheck source=examples/container/kubernetes/leader.bash
. "$here/leader.bash"
# shellcheck source=examples/container/kubernetes/tokens.bash
. "$here/tokens.bash"
# shellcheck source=examples/container/kubernetes/rollout.bash
. "$here/rollout.bash"
set +e # any call can fail, and is then repeated by the next round
export NAMESPACE

domain=${QUORUMFS_ADVERTISE#*.} # with the port; it stands for all members
CLUSTER_SH="cluster.sh -n $NAMESPACE --name $STATEFULSET"

has_other_cluster() { [[ -n ${state[cluster]:-} && ${state[cluster]} != "$(cluster_in "$data")" ]]; }
is_unrecorded() { has_data && [ -e "$data.made" ] && [ "$(<"$data.made")" = "$(cluster_in "$data")" ]; }

# A cluster that was made here is recorded before it serves. Any other member also starts while
# Kubernetes does not answer.
pod_may_start() {
    local cluster
    cluster=$(cluster_in "$data")
    if is_unrecorded; then
        load_state && save_state "cluster=$cluster" tokens= events= "$POD=" && rm "$data.made"
        return
    fi
    [ -n "$cluster" ] && load_state 2>/dev/null || return 0
    if has_other_cluster; then
        echo "this volume has the cluster $cluster, which ${state[cluster]} has replaced. The pod joins" \
            "that one. To go back to this volume's cluster, delete the Secret $STATEFULSET-state."
        return 1
    fi
    save_state "$POD=" || true
}

# Only if no cluster was ever recorded, and each pod has said that its volume never had one.
may_create() {
    local i
    [[ $POD = "$STATEFULSET-0" && -z ${state[cluster]:-} ]] && load_statefulset || return
    for ((i = 0; i < replicas; i++)); do [ "${state[$STATEFULSET-$i]:-}" = empty ] || return; done
    ((replicas > 0))
}

create() {
    local settings
    mapfile -t settings < <(jq -r '.settings | to_entries[] | "--\(.key)=\(.value)"' <<<"$config")
    step_found "${settings[@]}"
}

explain_wait() {
    if [ -z "${state[cluster]:-}" ]; then
        say "this pod has no data. A cluster is created when all pods run, and none has ever had data."
    else
        say "this pod waits to join the cluster ${state[cluster]}. If most volumes are lost, run" \
            "\"$CLUSTER_SH recover\", and if all are, \"$CLUSTER_SH restore FILE\". For an empty tree," \
            "delete all volume claims and the Secret $STATEFULSET-state. See quorumfs-kubernetes(7)."
    fi
}

seek_cluster() {
    local wish=empty
    ! is_unrecorded && load_state || return
    ! has_data || has_other_cluster || return 0
    if [[ ${state[$POD]:-} = qfs1* ]]; then
        step_retire && step_join <<<"${state[$POD]}" && return
    fi
    ! has_data && [ "$(step_state)" = empty ] || wish=retired
    save_state "$POD=$wish" || return
    if may_create; then create; else explain_wait; fi
}

# A member that follows a leader leaves Kubernetes alone.
pod_run() {
    local status
    exec 7>>"$data.join"
    while :; do
        status=$(timeout -s KILL 10 "$program" control status --mount "$data" 2>/dev/null)
        if [[ $status = *$'\nrole: leader\n'* ]]; then
            lead
        else
            surplus_since='' # another leader may remove those pods
        fi
        if [ -z "$status" ] && flock 7; then
            [ -e "$data.hold" ] || seek_cluster
            flock -u 7
        fi
        replace_stuck_pods "$status"
        sleep "${PERIOD:-2}"
    done
}

# A pod beyond the number of replicas goes on voting until the leader has removed it. Otherwise
# lowering that number could cost the majority.
pod_leave() {
    local must_wait='' give_up_at=$((SECONDS + 5))
    while has_data && [ ! -e "$data.hold" ]; do
        load_statefulset && load_state
        case $? in
            0) is_surplus "$POD" && ! has_other_cluster && must_wait=yes || return 0 ;;
            "$MISSING" | "$FORBIDDEN") return 0 ;; # the chart is uninstalled
            *) [ -n "$must_wait" ] || ((SECONDS < give_up_at)) || return 0 ;;
        esac
        sleep 1
    done
}

pod_recorded() { load_state && tr '\t' '\n' <<<"${state[$1]:-}" | sed '/^$/d'; }

# Fails unless this cluster is the recorded one, its leader has applied the present values, and each Secret works.
pod_check() {
    local end=$((SECONDS + 60))
    until load_state; do ((SECONDS < end)) && sleep 1 || return; done
    if has_other_cluster; then
        echo "the Secret $STATEFULSET-state names the cluster ${state[cluster]}, but $(cluster_in "$data") is running," \
            "so a restarted pod would not come back. To keep the running cluster, delete that Secret." >&2
        return 1
    fi
    save_state applied= || return # the leader compares again, since its last result may be out of date
    until load_statefulset && load_state && [ "${state[applied]:-}" = "$(config_version)" ]; do
        ((SECONDS < end)) || { echo "no leader has applied the chart's values" >&2 && return 1; }
        sleep 1
    done
    [ -z "${state[problems]:-}" ] || tr '\t' '\n' <<<"${state[problems]}" >&2
    try_secrets && [ -z "${state[problems]:-}" ]
}

"pod_${1:?STEP is missing}" "${@:2}"
