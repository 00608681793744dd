# shellcheck shell=bash disable=SC2154 # pod.sh, api.bash and leader.bash set the variables
# The access tokens of the chart, and their Secrets. A token's *key* is the hash by which the tree
# knows its secret. The annotations of a Secret say whose it is, what its token's key is, and which
# rights have led to which file in the tree. So the leader notices a change on either side.

declare -A keys files file_at_revision
tokens_changed=''

note_event() {
    say "$*"
    save_state "events=$({ tr '\t' '\n' <<<"${state[events]:-}" && echo "$*"; } | grep . | tail -n 100 | paste -s)"
}

read_file() { ask get ".quorum-parts/$1"; }

key_in() { # key_in FILE: sets `key`
    local pattern=$'\nkey (.{16})'
    key=''
    [[ ! $'\n'$1 =~ $pattern ]] || key=${BASH_REMATCH[1]}
}

# Fills `files` and `keys` with the file and the key of each token in the tree.
load_keys() {
    local listing name at key
    listing=$(ask ls .quorum-parts --json 2>/dev/null) || (($? == 4)) || return # 4: there is none yet
    listing=$(jq -r '.entries[] | select(.type == "file") | "\(.mod_revision) \(.path)"' <<<"$listing") || return
    keys=() files=()
    while read -r at name; do
        name=${name#*/}
        [[ $name =~ ^[[:alnum:]_-][[:alnum:]._-]*$ ]] || continue
        at="$cluster $at $name"
        [ -n "${file_at_revision[$at]:-}" ] || file_at_revision[$at]=$(read_file "$name") || return
        files[$name]=${file_at_revision[$at]}
        key_in "${files[$name]}"
        keys[$name]=$key
    done <<<"$listing"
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
        (.metadata.annotations["quorumfs/owner", "quorumfs/key", "quorumfs/rights"] | . // ""),
        (.data.token // "" | @base64d)' <<<"$json")"
    [ "$owner" != "$NAMESPACE/$STATEFULSET" ] || return 0
    echo "the Secret $1/$2 belongs to somebody else: delete it, or give its token another \"secret\" in the values" >&2
    return 1
}

# The chart takes over no token that somebody has made by hand, since its holders would be locked out.
claim_name() {
    [[ " ${state[managed]:-} " != *" $1 "* ]] || return 0
    if [[ -n ${keys[$1]:-} && -z $held ]]; then
        echo "a token $1 exists already: revoke it, or choose another name in the values" >&2
        return 1
    fi
    save_state "managed=${state[managed]:+${state[managed]} }$1"
}

# apply_token NAME NAMESPACE SECRET RIGHT...: the Secret gets a new token only if it lacks the present one.
apply_token() {
    local name=$1 path token file grace=1h key=${keys[$1]:-}
    path=$(secret_path "$2" "$3")
    read_secret "$2" "$3" && claim_name "$name" || return
    if [[ -n $key && -n $held && $held_rights = "$(cksum <<<"${files[$name]}") ${*:4}" ]]; then
        save_state "issued.$name=$cluster"
        return
    fi
    write_secret "$path" trial '' '' dryRun=All || return # or each try would change the token
    token=$held
    if [ -z "$key" ]; then
        token=$(quietly ask token create "$name" "${@:4}" --via "$domain") || return
    else
        quietly ask token update "$name" "${@:4}" --for forever || return
        # After a restore the tree has the secret of the backup, which may have leaked.
        [[ -z $held || ${state[issued.$name]:-} = "$cluster" ]] || grace=0
        [[ $key = "$held_key" && -n $held ]] ||
            token=$(quietly ask token rotate "$name" --grace $grace --via "$domain") || return
    fi
    file=$(read_file "$name") || return
    key_in "$file"
    [[ -z $held || $token = "$held" ]] ||
        note_event "the Secret $2/$3 has a new token, so replace the copies that were made of it"
    write_secret "$path" "$token" "$key" "$(cksum <<<"$file") ${*:4}" && save_state "issued.$name=$cluster"
}

# Prints a line for each token of the chart, with tabs between the arguments of apply_token.
wanted_tokens() { jq -r '.tokens[] | [.name, .namespace // env.NAMESPACE, .secret] + .rights | join("\t")' <<<"$config"; }

# A token that has left the values expires, but is not revoked. So it comes back with its secret after
# an upgrade that has only forgotten it.
apply_tokens() {
    local wanted words name names=' ' managed=''
    wanted=$(wanted_tokens) || return
    while IFS=$'\t' read -ra words; do
        ((${#words[@]})) || continue
        names+="${words[0]} "
        apply_token "${words[@]}" || echo "the token ${words[0]} is not as the values describe it" >&2
    done <<<"$wanted"
    for name in ${state[managed]:-}; do
        [[ $names = *" $name "* || -n ${keys[$name]:-} ]] || continue
        managed+=" $name"
        [[ $names != *" $name "* && ${files[$name]} != *$'\n'until* ]] || continue
        quietly ask token update "$name" --for 1s && say "the token $name expires, because the values no longer have it"
    done
    save_state "managed=${managed# }"
}

# Tries the token of each Secret by a connection.
try_secrets() {
    local words status=0
    while IFS=$'\t' read -ra words; do
        ((${#words[@]})) || continue
        read_secret "${words[1]}" "${words[2]}" && [ "$(step_try_token <<<"$held")" = works ] && continue
        echo "the token in the Secret ${words[1]}/${words[2]} does not work: delete that Secret to get a new one" >&2
        status=1
    done <<<"$(wanted_tokens)"
    return $status
}
