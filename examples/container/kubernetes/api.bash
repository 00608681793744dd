# shellcheck shell=bash
# The API of Kubernetes, as the service account of a member's pod may use it.
#
# The Secret STATEFULSET-state belongs to the members and not to the chart, so it outlives an
# uninstall and the loss of all volumes. Its keys, which `state` holds:
#
#   cluster    the id of the cluster. While it is there, no pod creates another one.
#   revision   a recent revision, above which a restore has to go on
#   POD        "empty" or "retired" while that pod asks to join, and then its join token
#   tokens     the keys of the tree's access tokens, as the leader saw them last
#   revoked    the keys that have gone since. They are hashes, not secrets.
#   managed    the names of the tokens that come from the chart, or once did
#   issued.NAME   the cluster in which that token and its Secret last agreed
#   setting.NAME  "set" while that setting has its value from the chart
#   applied    the cluster and the configuration that the leader has last gone through
#   problems   what it could not do then, with tabs between the sentences
#   events     what it has done to tokens since the cluster was made, likewise

account=${SERVICE_ACCOUNT:-/var/run/secrets/kubernetes.io/serviceaccount}
MISSING=4 FORBIDDEN=5
declare -A state

# api PATH [OPTION OF CURL...]: prints the answer. The status may be MISSING or FORBIDDEN.
api() {
    local host=$KUBERNETES_SERVICE_HOST answer
    [[ $host != *:* ]] || host=[$host]
    answer=$(curl -sS --noproxy '*' --connect-timeout 3 --max-time 10 --cacert "$account/ca.crt" \
        -H @<(printf 'Authorization: Bearer %s' "$(<"$account/token")") -w '%{http_code}' \
        "${@:2}" "https://$host:$KUBERNETES_SERVICE_PORT$1") || return 1
    case ${answer: -3} in
        2??) printf %s "${answer%???}" && return ;;
        404) [ $# != 1 ] || return $MISSING ;;
    esac
    echo "Kubernetes says: $(jq -r .message <<<"${answer%???}" 2>/dev/null || echo "${answer: -3}")" >&2
    case ${answer: -3} in 404) return $MISSING ;; 401 | 403) return $FORBIDDEN ;; *) return 1 ;; esac
}

# apply PATH [QUERY]: creates or changes the object on standard input. Unlike POST it has the name in
# its path, so the Role can limit it to that name.
apply() {
    jq --arg name "${1##*/}" '.metadata.name = $name' |
        api "$1?fieldManager=$POD&force=true${2:+&$2}" -X PATCH --data-binary @- \
            -H 'Content-Type: application/apply-patch+yaml' >/dev/null
}

secret_path() { echo "/api/v1/namespaces/$1/secrets/$2"; }

load_state() {
    local json key value
    json=$(api "$(secret_path "$NAMESPACE" "$STATEFULSET-state")") || (($? == MISSING)) || return
    state_exists=$json
    json=$(jq -r '.data // {} | to_entries[] | "\(.key) \(.value | @base64d)"' <<<"$json") || return
    state=()
    while IFS=' ' read -r key value; do [ -z "$key" ] || state[$key]=$value; done <<<"$json"
}

# save_state KEY=VALUE...: changes only these keys, in one step. An empty value removes its key.
save_state() {
    local path pair changed=()
    for pair; do [ "${state[${pair%%=*}]:-}" = "${pair#*=}" ] || changed+=("$pair"); done
    ((${#changed[@]})) || return 0
    path=$(secret_path "$NAMESPACE" "$STATEFULSET-state")
    [ -n "$state_exists" ] || apply "$path" <<<'{"apiVersion": "v1", "kind": "Secret"}' || return
    printf '%s\n' "${changed[@]}" | jq -Rn '[inputs | capture("(?<key>[^=]*)=(?<value>.*)")] |
        {data: (from_entries | map_values(if . == "" then null else @base64 end))}' |
        api "$path" -X PATCH --data-binary @- -H 'Content-Type: application/merge-patch+json' >/dev/null ||
        return
    for pair; do state[${pair%%=*}]=${pair#*=}; done
}

# Sets `replicas`, and `config` to the JSON that the chart has put on the StatefulSet. That is not in
# the pods' template, so a new token restarts no member. `template` is the hash of the template from
# which Kubernetes would now create any pod, or "null" if that is not certain.
# shellcheck disable=SC2034 # the callers read them
load_statefulset() {
    local json
    json=$(api "/apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$STATEFULSET") || return
    json=$(jq -r '(select(.status.observedGeneration == .metadata.generation and
        .spec.updateStrategy.rollingUpdate.partition == 0).status.updateRevision // null) as $template |
        "\(.spec.replicas) \($template) \(.metadata.annotations["quorumfs/config"] | fromjson)"' <<<"$json") || return
    read -r replicas template config <<<"$json"
}
