# shellcheck shell=bash
# The steps of the jobs with Patroni, for table.bash. Node N is examples/patroni.sh on member N.

PATRONI_SH=$QFS_LIB/../../examples/patroni.sh
AS_POSTGRES=(setpriv --reuid postgres --regid postgres --init-groups)
NODES=()

# Runs the commands of etcdctl that the example gives at its top.
give_role() {
    local commands
    commands=$(sed -n 's/^# *\(etcdctl .*\)/\1/p' "$PATRONI_SH")
    ETCDCTL_ENDPOINTS=$E1 within 60 sh -ec "${commands:?}" >&2
}

# ask_node N PATH [FILTER of jq]: it fails unless Patroni answers with status 200.
ask_node() { ETCD=127.0.0.1:801$1 get "$2" --fail | jq -r "${3:-.}"; }

node_start() { # node_start N ROLE
    local member=E$1
    install -d -o postgres -m 700 "$W/pg"
    [ -e "$W/patroni.sh" ] || install "$PATRONI_SH" "$W"
    spawn "${AS_POSTGRES[@]}" "$W/patroni.sh" "$W/pg" "$1" "${!member}"
    NODES[$1]=$!
    wait_until 60 ask_node "$1" "/$2"
}

patronictl_edit() { # patronictl_edit NAME=VALUE...
    within 60 "${AS_POSTGRES[@]}" patronictl -c "$W/pg/node1.yml" edit-config --force \
        "${@/#/--set=}" >&2
}

# Prints what changes if node 1 is demoted, even for a moment.
term_of_primary() { ask_node 1 /primary '"timeline \(.timeline) since \(.postmaster_start_time)"'; }

sql() { # sql N QUERY
    PGPASSWORD=$(<"$W/pg/password") within 60 psql -XqAt -h 127.0.0.1 -p "544$1" -U postgres -c "$2"
}

# keeps_primary WHAT: Patroni can change its configuration, each node takes that, and node 1 has been
# the primary since $TERM_BEFORE.
keeps_primary() {
    local n size=$((100 + ++CHANGES))kB
    patronictl_edit "postgresql.parameters.work_mem=$size"
    for n in "${!NODES[@]}"; do becomes "work_mem of node $n" "$size" sql "$n" 'show work_mem'; done
    same "the primary after $1" "$(term_of_primary)" "$TERM_BEFORE"
    echo "$1: it stays the primary"
}

# Root's ways to save the file `config`, whose new content is in $1. The first and the last one do
# not change it.
# shellcheck disable=SC2016 # another shell expands them
EDITS=(
    'cp config config.bak'
    't=$(mktemp -p .) && cat "$1" >"$t" && mv "$t" config'
    't=$(mktemp -p "$W") && cat "$1" >"$t" && mv "$t" config'
    'jq -c . "$1" >t && mv t config'
    'install -m 600 "$1" config'
    'vim -Nes -u NONE -i NONE -c "%d | 0r $1" -c wq config'
    '"$QUORUMFS" publish "$1" "$PWD/config"'
    'chmod 600 config'
)

# Makes each edit on member 2. A real etcd has no files, and gets a put instead.
edit_in_each_way() {
    local i
    for i in "${!EDITS[@]}"; do
        ctl get /service/demo/config --print-value-only | jq -c ".edit = $i" >"$W/config"
        if on_peer; then
            ctl put /service/demo/config <"$W/config" >&2
        else
            (cd "$M2/service/demo" && within 60 sh -c "${EDITS[i]}" sh "$W/config") >&2
        fi
        [[ ${EDITS[i]} != *\$1* ]] || becomes "the edit that Patroni has" "$i" ask_node 1 /config .edit
        keeps_primary "${EDITS[i]}"
    done
}

restart_members() { # restart_members N...
    local id
    for id; do
        if ! on_peer; then
            member_end "$id"
            members_start "$id"
            within 60 "$QUORUMFS" status "$QFS_ROOT/m$id" --wait >&2
        fi
        keeps_primary "a restart of member $id"
    done
}

# Root and a colleague have a secret each in a directory of postgres, and in one that all may write.
# postgres takes the last two into its own directory, and tries to bring all four into the prefix.
secrets_stay_secret() {
    local file way
    if ! on_peer; then
        install -d -o postgres "$A/own"
        install -d -m 777 "$A/shared"
        for file in own/root own/colleague shared/root2 shared/colleague2; do
            install -m 600 <(echo TOP-SECRET) "$A/$file"
        done
        chown 1234 "$A"/*/colleague*
        "${AS_POSTGRES[@]}" mv "$A"/shared/* "$A/own"
        for file in "$A"/own/{root,colleague}{,2}; do
            for way in mv ln 'ln -s'; do
                # shellcheck disable=SC2086 # a command and its option
                fails_with 'Permission denied' "${AS_POSTGRES[@]}" $way "$file" "$M1/service/demo/"
            done
            AS=${AS_POSTGRES[*]} fails_with 'permission denied' ctl get "${file#"$M1"}"
        done
        AS=${AS_POSTGRES[*]} fails_with 'permission denied' ctl get --prefix "/$T/own/"
    fi
    AS=${AS_POSTGRES[*]} ctl get --prefix /service/ >"$W/keys"
    grep -qx /service/demo/leader "$W/keys"
    same "secrets in the prefix" "$(grep -c TOP-SECRET "$W/keys")" 0
    echo "no secret leaks"
}
