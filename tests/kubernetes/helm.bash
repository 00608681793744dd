# shellcheck shell=bash
# The release q of the chart in $K, in the namespace $NS, and a writer that uses its token ci.

use_cluster_dns() {
    printf '%s\n' "nameserver $HUB" 'search cluster.local' 'options ndots:5' >"$WORLD/resolv.conf"
    mount --bind "$WORLD/resolv.conf" /etc/resolv.conf # so the writer finds the members as a pod does
}

chart() { helm "$1" q "$K/chart" -n "$NS" -f "$WORLD/values.yaml" "${@:2}"; }
token_in() { kubectl get secret -n "$1" "$2" -o 'jsonpath={.data.token}' | base64 -d; }
copy_token() { token_in "$NS" q-ci >"$WORLD/ci.new" && mv "$WORLD/ci.new" "$WORLD/ci.token"; }
token_differs() { [ -n "$(token_in "$1" "$2")" ] && [ "$(token_in "$1" "$2")" != "$3" ]; }
ci() { QUORUMFS_TOKEN_FILE=$WORLD/ci.token within 100 "$QUORUMFS" "$@"; }
members_are_ready() { wait_until 180 has_ready "${1:-3}" q-member; }
count_pods() { kubectl get pods -A -l "app=$1" -o name | wc -l; }
has_pods() { [ "$(count_pods "$2")" = "$1" ]; }

publish_busy() { ci publish "$WORLD/busy" conf; }
write_ledger() { ci put "ledger/$1" <<<"$1"; }
read_ledger() {
    local copy
    copy=$(mktemp -d "$WORLD/ledger.XXXXXX")
    ci follow ledger "$copy/live" --once >&2 && cat "$copy"/live/[0-9]*
}
