# shellcheck shell=bash disable=SC2154 # api.bash sets the variables
# Kubernetes replaces one pod, and waits until it is ready. But a member is ready only with a majority.
# So if wrong values have stopped most pods, the corrected ones would never reach the others.

pods_path=/api/v1/namespaces/$NAMESPACE/pods stuck_pods='' next_look=0

# Prints name and uid of each pod with an older template, if this pod has the newest and no pod is ready.
# A pod without data has not tried its values on a daemon, so it spares the running pods of a cluster.
find_stuck_pods() {
    local i pods='' spare=''
    load_statefulset && [ "$template" != null ] || return
    has_data || { load_state && spare=${state[cluster]:-}; } || return
    for ((i = 0; i < replicas; i++)); do
        pods+=$(api "$pods_path/$STATEFULSET-$i") || (($? == MISSING)) || return
    done
    jq -rs --arg template "$template" --arg spare "$spare" '
        def is_new: .labels["controller-revision-hash"] == $template;
        select(any(.[].status.conditions[]?; .type == "Ready" and .status == "True") | not) |
        map(select(.metadata.deletionTimestamp | not)) | select(any(.metadata | .name == env.POD and is_new)) |
        .[] | select($spare == "" or .status.containerStatuses[0].state.running == null) |
        .metadata | select(is_new | not) | "\(.name) \(.uid)"' <<<"$pods"
}

# replace_stuck_pods STATUS, which is empty if the daemon does not answer. Only a pod that works with
# the newest values spreads them. It looks twice, because no pod is ready during an election either.
replace_stuck_pods() {
    local before=$stuck_pods pod uid
    if [[ -e $data.hold || $1 = *$'\nleader: '[1-9]* ]] || { [ -z "$1" ] && has_data; }; then
        stuck_pods=''
        return
    fi
    ((SECONDS >= next_look)) || return 0
    stuck_pods=$(find_stuck_pods) next_look=$((SECONDS + 15))
    [[ -n $stuck_pods && $stuck_pods = "$before" ]] || return 0
    while read -r pod uid; do
        api "$pods_path/$pod" -X DELETE -H 'Content-Type: application/json' \
            -d '{"gracePeriodSeconds": 60, "preconditions": {"uid": "'"$uid"'"}}' >/dev/null &&
            say "no pod is ready, so $pod is replaced by one with the newest values"
    done <<<"$stuck_pods"
}
