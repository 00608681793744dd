# shellcheck shell=bash disable=SC2154 # pod.sh, api.bash and leader.bash set the variables
# The access tokens of the chart, and their Secrets. A token's *key* is the hash by which the tree
# knows its secret. The annotations of a Secret say whose it is, and its token's key and rights.

declare -A keys key_at_revision
tokens_changed=''

note_event() {
    say "$*"
    save_state "events=$({ tr '\t' '\n' <<<"${state[events]:-}" && echo "$*"; } | grep . | tail -n 100 | paste -s)"
}

key_of() { ask get ".quorum-parts/$1" | sed -n 's/^key \(.\{16\}\).*/\1/p'; }

# Fills `keys` with the key of each token in the tree.
load_keys() {
    local files name at
    files=$(ask ls .quorum-parts --json 2>/dev/null) || (($? == 4)) || return # 4: there is none yet
    files=$(jq -r '.entries[] | select(.type == "file") | "\(.mod_revision) \(.path)"' <<<"$files") || return
    keys=()
    while read -r at name; do
        name=${name#*/}
        [[ $name =~ ^[[:alnum:]_-][[:alnum:]._-]*$ ]] || continue
        at="$cluster $at $name"
        [ -n "${key_at_revision[$at]:-}" ] || key_at_revision[$at]=$(key_of "$name") || return
        keys[$name]=${key_at_revision[$at]}
    done <<<"$files"
}

# A restore brings back the secrets that were revoked or rotated after the backup.
revoke_again() {
    local name
    for name in "${!keys[@]}"; do
        [[ -n ${keys[$name]} && ${state[revoked]:-} = *"${keys[$name]}"* ]] || continue
        ask token revoke "$name" || return
        unset 'keys[$name]'
        note_event "the token $name was revoked or rotated after the backup, so its old secret is revoked again"
    done
}

# Records the keys that have gone from the tree. A new cluster begins without the list `tokens`.
track_tokens() {
    local key now revoked=${state[revoked]:-}
    load_keys || return
    [ -n "${state[tokens]:-}" ] || revoke_again || return
    now=$(printf '%s\n' - "${keys[@]}" | sort | paste -s -d ' ')
    for key in ${state[tokens]:-}; do [[ $now = *"$key"* ]] || revoked+=" $key"; done
    ((${#revoked} <= 170000)) || revoked=${revoked: -170000} # the last 10,000
    tokens_changed=''
    # shellcheck disable=SC2034 # leader.bash reads it
    [ "$now" = "${state[tokens]:-}" ] || tokens_changed=yes
    save_state "tokens=$now" "revoked=$revoked"
}

# write_secret PATH TOKEN KEY RIGHTS [QUERY]. The token stays out of the arguments of programs.
write_secret() {
    printf '%s\n' "$2" | jq -Rs --arg owner "$NAMESPACE/$STATEFULSET" --arg key "$3" --arg rights "$4" \
        '{apiVersion: "v1", kind: "Secret", data: {token: @base64}, metadata: {annotations:
            {"quorumfs/owner": $owner, "quorumfs/key": $key, "quorumfs/rights": $rights}}}' |
        apply "$1" "${5:-}"
}

# Sets `held`, `held_key` and `held_rights` from a Secret. They are empty if it is missing.
read_secret() { # read_secret NAMESPACE NAME
    local json owner
    held='' held_key='' held_rights=''
    json=$(api "$(secret_path "$1" "$2")") || { (($? == MISSING)) && return; } || return
    { read -r owner && read -r held_key && read -r held_rights && read -r held; } <<<"$(jq -r '
        .metadata.annotations["quorumfs/owner", "quorumfs/key", "quorumfs/rights"] // "",
        (.data.token // "" | @base64d)' <<<"$json")"
    [ "$owner" != "$NAMESPACE/$STATEFULSET" ] || return 0
    echo "the Secret $1/$2 belongs to somebody else: give its token another \"secret\" in the values" >&2
    return 1
}

# The warnings of a command that succeeds are no problems.
quietly() {
    local said
    { said=$("$@" 2>&1 >&3); } 3>&1 || { echo "${said:-$* has failed}" >&2 && return 1; }
}

# apply_token NAME NAMESPACE SECRET RIGHT...: the Secret gets a new token only if it lacks the present one.
apply_token() {
    local name=$1 path token key rights="$cluster ${*:4}"
    path=$(secret_path "$2" "$3")
    read_secret "$2" "$3" || return
    token=$held key=${keys[$name]:-}
    [[ -z $key || $held_rights = "$rights" ]] || quietly ask token update "$name" "${@:4}" || return
    if [[ -z $key || $key != "$held_key" || -z $held ]]; then
        write_secret "$path" trial '' '' dryRun=All || return # or each try would rotate the token
        if [ -z "$key" ]; then
            token=$(quietly ask token create "$name" "${@:4}" --via "$domain") || return
        else
            token=$(quietly ask token rotate "$name" --via "$domain") || return
        fi
        key=$(key_of "$name") || return
        [ -z "$held" ] || note_event "the Secret $2/$3 has a new token, so replace the copies that were made of it"
    elif [ "$held_rights" = "$rights" ]; then
        return 0
    fi
    write_secret "$path" "$token" "$key" "$rights"
}

# Prints a line for each token of the chart, with tabs between the arguments of apply_token.
wanted_tokens() { jq -r '.tokens[] | [.name, .namespace // env.NAMESPACE, .secret] + .rights | join("\t")' <<<"$config"; }

apply_tokens() {
    local wanted words name names=' '
    wanted=$(wanted_tokens) || return
    while IFS=$'\t' read -ra words; do
        ((${#words[@]})) || continue
        names+="${words[0]} "
        apply_token "${words[@]}" || echo "the token ${words[0]} is not as the values describe it" >&2
    done <<<"$wanted"
    for name in ${state[managed]:-}; do
        [[ $names != *" $name "* && -n ${keys[$name]:-} ]] || continue
        if ask token revoke "$name"; then
            say "the token $name is revoked, because the values no longer have it"
        else
            names+="$name "
        fi
    done
    save_state "managed=${names# }"
}

# Tries the token of each Secret by a connection.
try_secrets() {
    local words status=0
    while IFS=$'\t' read -ra words; do
        ((${#words[@]})) || continue
        read_secret "${words[1]}" "${words[2]}" && step_try_token <<<"$held" && continue
        echo "the token in the Secret ${words[1]}/${words[2]} does not work: delete that Secret to get a new one" >&2
        status=1
    done <<<"$(wanted_tokens)"
    return $status
}
