# Three members on loopback that reach each other only through delay.py: far apart, or with somebody who listens in between. Loaded behind cluster.bash:
#
#     setup_file() { between_file MILLISECONDS FILE [OPTION of init...]; }  # FILE, in $QFS_ROOT: see delay.py; or ""
#     teardown_file() { between_file_end; }
#
# Descriptor 8 is the input of delay.py.

between_file() {
    local id pairs=() list= own=() delay=$1 file=$2
    shift 2
    export CLUSTER_SIZE=3
    root_file || return 1
    allow_coming_and_going
    find_ports
    for id in 1 2 3; do own[id]=$(tr , '\n' <<<"$CLUSTER_LIST" | sed -n "s/^$id=.*://p"); done
    # What others connect to is a proxy before each member, at one of the 64 ports that are this file's.
    for id in 1 2 3; do
        pairs+=("$((own[id] + 32))=${own[id]}")
        list+=${list:+,}$id=127.0.0.1:$((own[id] + 32))
    done
    cd "$QFS_ROOT" || return 1
    mkfifo delay.in
    python3 "$QFS_LIB/delay.py" "$delay" "${pairs[@]}" ${file:+"$file"} <delay.in >delay.out 2>&1 3>&- &
    exec 8>delay.in
    wait_until 10 grep -q ready delay.out
    cd / || return 1
    for id in 1 2 3; do
        "$QUORUMFS" init "$QFS_ROOT/d$id" --id $id --cluster "$list" --listen "127.0.0.1:${own[id]}" "$@" "${PATIENT[@]}" >/dev/null || return 1
        export "M$id=$QFS_ROOT/m$id" "PORT$id=${own[id]}"
    done
    members_start && wait_all_serve
}

between_file_end() {
    local rc=0
    cluster_file_end || rc=1
    exec 8>&-
    return $rc
}
