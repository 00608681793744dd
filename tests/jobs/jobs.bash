# shellcheck shell=bash
# Runs the jobs of job.sh on three machines, and judges them. Loaded behind lib/cluster.

COLUMNS_OF_TABLE=(echo echo+sync read watch lease lock token)
declare -gA JOBS_OF=(
    [echo]='append create replace slow locked' [echo+sync]='synced abandon' [read]='read wildcard'
    [watch]=watch [lease]='renew alive register' [lock]='lock hold rival server'
    [token]='token_hold token_rival'
)

# jobs_start [JOB...]: each job has a session of its own, as under cron. Neighbours differ in their shell.
jobs_start() {
    local n job count=0 shells=(bash dash)
    read -ra JOBS <<<"${*:-${JOBS_OF[*]}}"
    OUT=$QFS_ROOT/out.$T MACHINES=(1 2 3)
    mkdir "$OUT" "$M1/$T" "$M1/$T"/{conf,{create,abandon}.{1,2,3}}
    for n in value.{1,2,3} quiet conf/{a,b}.conf; do write_on 1 "$T/$n" '<0>'; done
    [[ ${JOBS[*]} != *token* ]] ||
        "$QUORUMFS" token create "$T" --lock="$T".{1,2,3} --mount "$M1" -o "$OUT/lock.token"
    for job in "${JOBS[@]}"; do
        for n in 1 2 3; do
            touch "$OUT/$job.$n".{ok,failed,wrong}
            setsid "${shells[count++ % 2]}" "$BATS_TEST_DIRNAME/job.sh" "$job" "$n" "$T" "$OUT" \
                >"$OUT/$job.$n.output" 2>&1 3>&- &
            echo $! >"$OUT/$job.$n.session"
            disown
        done
    done
    jobs_go_on
}

has_rounds() { # has_rounds FILE COUNT
    local rounds
    mapfile rounds <"$1" && ((${#rounds[@]} >= $2))
}

has_result() { [ -s "$1.wrong" ] || has_rounds "$1.ok" "$2"; }

# jobs_go_on: each job has begun and finished another round.
jobs_go_on() {
    local n job rounds
    local -A wanted
    for n in "${MACHINES[@]}"; do
        for job in "${JOBS[@]/hold/work}"; do
            # A watcher has nothing to do when the machine that writes its file is lost.
            [[ $job != watch || ${MACHINES[*]} == *$((n % 3 + 1))* ]] || continue
            mapfile rounds 2>/dev/null <"$OUT/$job.$n.ok" || rounds=()
            wanted[$OUT/$job.$n]=$((${#rounds[@]} + 2))
        done
    done
    for job in "${!wanted[@]}"; do wait_until 60 has_result "$job" "${wanted[$job]}"; done
}

# jobs_kill N...: with all their children.
jobs_kill() {
    local n file
    for n; do
        for file in "$OUT"/*."$n".session; do
            [ -e "$file" ] || continue
            kill -9 -- "-$(<"$file")" 2>/dev/null || true
            rm "$file"
        done
    done
}

jobs_stop() {
    local file
    jobs_go_on
    touch "$OUT/stop"
    for file in "$OUT"/*.session; do
        [[ $file != */watch.* ]] || continue
        wait_until 60 has_ended "$(<"$file")"
        rm "$file"
    done
}

# ---- The verdict ----

stored() { # stored JOB N
    if [ "$1" = create ]; then
        within 120 find "$M1/$T/create.$2" -type f -exec cat {} +
    else
        within 30 cat "$M1/$T/$1.$2"
    fi
}

check_writes() { # check_writes JOB N
    stored "$@" | sort >"$OUT/stored"
    {
        sort "$OUT/$1.$2.ok" | comm -23 - "$OUT/stored" | sed "s/^/$1 on machine $2 has lost round /"
        uniq -d "$OUT/stored" | sed "s/^/$1 on machine $2 has doubled round /"
    } >>"$OUT/$1.$2.wrong"
}

check_newer() { # check_newer N
    local file
    [ -e "$OUT/abandon.$1.newer" ] || return 0
    while read -r file; do
        file_is 1 "$T/$file" newer || echo "a writer that was given up has overwritten $file"
    done <"$OUT/abandon.$1.newer" >>"$OUT/abandon.$1.wrong"
}

check_watcher() { # check_watcher N
    local file
    for file in quiet "value.$(($1 % 3 + 1))"; do
        wait_until 30 cmp "$M1/$T/$file" "$OUT/watch.$1.$file" ||
            echo "the watcher on machine $1 has missed the last $file" >>"$OUT/watch.$1.wrong"
    done
}

# The limits that the manual states. An event adds a line to a file when it meets one on machine N:
#
#   crash.N     each job may lose the one plain echo that it has under way
#   outage.N    beside another event, it has no majority for longer than `timeout`, so a wildcard may match nothing
#   doubt.N     the same for `session-ttl`, so the one plain echo under a lock may be lost
#   expired.N   the others have gone on meanwhile, so its leases and locks end
is_excepted() { # is_excepted COLUMN JOB N
    local causes=("$OUT/crash.$3")
    case $1/$2 in
    echo/*)
        [ "$2" != locked ] || causes+=("$OUT/doubt.$3")
        ! grep -q doubled "$OUT/$2.$3.wrong" &&
            (($(grep -c "^$2 on" "$OUT/$2.$3.wrong") <= $(cat "${causes[@]}" 2>/dev/null | wc -l)))
        ;;
    read/wildcard) [ -e "$OUT/outage.$3" ] ;;
    lease/*) [ -e "$OUT/expired.$3" ] ;;
    token/token_hold) [ -e "$OUT/expired.$3" ] || [ -e "$OUT/doubt.$3" ] && ! grep -q 'two jobs' "$OUT/$2.$3.wrong" ;;
    lock/rival | lock/server) [ -e "$OUT/expired.$(($3 % 3 + 1))" ] ;;
    *) return 1 ;;
    esac
}

meets_limits() { # meets_limits N LIMIT...
    local limit
    for limit in "${@:2}"; do echo >>"$OUT/$limit.$1"; done
}

cell() { # cell COLUMN
    local job n ran='' errors='' excepted='' wrong=''
    for job in ${JOBS_OF[$1]}; do
        for n in 1 2 3; do
            [ ! -s "$OUT/$job.$n.ok" ] || ran=ok
            [ ! -s "$OUT/$job.$n.failed" ] || errors=errors
            [ -s "$OUT/$job.$n.wrong" ] || continue
            if is_excepted "$1" "$job" "$n"; then excepted=exception; else wrong=WRONG; fi
        done
    done
    echo "${wrong:-${excepted:-${errors:-${ran:--}}}}"
}

table_row() { printf '# %-26s%s\n' "$1" "$(printf '%-11s' "${@:2}")"; }

# jobs_judge EVENT: ends the jobs, and adds a row to the table.
jobs_judge() {
    local n job column cells=()
    jobs_stop
    for job in "${JOBS[@]}"; do
        case $job in
        append | create | slow | locked | synced) for n in 1 2 3; do check_writes "$job" "$n"; done ;;
        abandon) for n in 1 2 3; do check_newer "$n"; done ;;
        watch) for n in "${MACHINES[@]}"; do check_watcher "$n"; done ;;
        esac
    done
    for column in "${COLUMNS_OF_TABLE[@]}"; do cells+=("$(cell "$column")"); done
    table_row "$1" "${cells[@]}" "$(cat "$OUT"/*.ok | wc -l)" >>"$QFS_ROOT/table"
    [[ ${cells[*]} != *WRONG* ]] || fail "$(head -qn 2 "$OUT"/*.wrong)"
}

no_call_has_failed() { # no_call_has_failed N...
    local n
    for n; do
        [ -z "$(cat "$OUT"/*."$n".failed)" ] || fail "calls on machine $n: $(tail -qn 2 "$OUT"/*."$n".output)"
    done
}

print_table() {
    table_row event "${COLUMNS_OF_TABLE[@]}" rounds
    cat "$QFS_ROOT/table"
    echo '# errors: a job was told of a failure. exception: a stated limit, see is_excepted in jobs.bash.'
}
