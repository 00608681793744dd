#!/bin/sh
# job.sh JOB MACHINE NAME OUT: repeats one job on a machine's mount until the file OUT/stop exists.
# Both bash and dash run this. The job works in the directory NAME of the tree. It knows only what
# any script knows, and reports in files that begin with OUT/JOB.MACHINE:
#
#   .ok       the number of each round that had the status 0
#   .failed   the number of each other round
#   .wrong    each wrong result that came with the status 0
#
# QFS_JOB_PAUSE is a pause in seconds after each round with the status 0.
#
# shellcheck disable=SC2317 # the functions are called by their names
job=$1 me=$2 name=$3 out=$4
next=$((me % 3 + 1))
mount=$QFS_ROOT/m$me
dir=$mount/$name leases=$mount/.quorum/leases report=$out/$job.$me
round=0

wrong() { echo "$job on machine $me, round $round: $*" >>"$report.wrong"; }
pace() { sleep 0.1; }
runs() { [ ! -e "$out/stop" ]; }

# ---- A key ----

job_append() { echo "$round" >>"$dir/append.$me"; }
job_create() { echo "$round" >"$dir/create.$me/$round"; }
job_locked() { (flock 9 && echo "$round" >>"$dir/locked.$me") 9>>"$dir/own.$me"; }
job_synced() { echo "$round" >>"$dir/synced.$me" && sync "$dir/synced.$me"; }

# A slow command. It keeps its file open while OUT/slow exists, so its close can be put into an event.
job_slow() {
    pace
    {
        echo "$round" || return 1
        while [ -e "$out/slow" ]; do : >"$report.open" && pace; done
    } >>"$dir/slow.$me"
}

# A writer that hangs is given up, and the next machine writes a newer value. .newer lists those files.
job_abandon() {
    file=abandon.$me/$round patience=5
    (
        exec >"$dir/$file" && echo abandoned || exit 1
        while pace && [ -e "$out/slow" ]; do : >"$report.open"; done
        exec >&-
    ) &
    while [ $patience -gt 0 ] && pace && kill -0 $! 2>/dev/null; do
        [ -e "$out/slow" ] || patience=$((patience - 1))
    done
    kill $! 2>/dev/null
    wait $! 2>/dev/null && return
    pace
    "$QUORUMFS" put "$QFS_ROOT/m$next/$name/$file" newer && echo "$file" >>"$report.newer"
}

# value_of NUMBER: sets $value to between one and three lines, each of which names the number.
value_of() {
    value="<$1>"
    for more in 1 2; do
        [ $(($1 % 3)) -lt $more ] || value="$value
<$1>"
    done
}

job_replace() {
    value_of "$round"
    echo "$value" >"$dir/value.$me" && seen=$(cat "$dir/value.$me") || return 1
    [ "$seen" = "$value" ] || wrong "the file has $seen"
}

# `read` takes an error for the end of the file, so its loop may see only a part of a version.
job_read() {
    seen=$(cat "$dir/value.$next") || return 1
    number=${seen%%>*}
    case ${number#<} in
    '' | *[!0-9]*) value=none ;;
    *) value_of "${number#<}" ;;
    esac
    [ "$seen" = "$value" ] || wrong "cat gave $seen"
    first=
    # shellcheck disable=SC2094 # it only asks for the attributes
    while read -r line; do
        [ "$line" = "${first:=$line}" ] || wrong "a loop read $first and then $line"
        pace
        [ -e "$dir/value.$next" ] || return 1
    done <"$dir/value.$next"
}

# Like most programs, a shell takes a directory that it cannot list for an empty one.
job_wildcard() {
    pace
    set -- "$dir"/conf/*.conf
    { [ $# = 2 ] && [ -e "$1" ]; } || wrong "the files seem to be deleted"
}

# ---- A watch ----

# The file `quiet` changes only in the middle of an event, so that no later change can make up for a
# lost event. The watcher keeps what it has last read, and is killed in the end.
job_watch() {
    inotifywait -m -e close_write --format %w "$dir/value.$next" "$dir/quiet" | while read -r file; do
        until cat "$file" >"$report.${file##*/}"; do pace; done
        echo "$round" >>"$report.ok"
    done
    wrong "inotifywait has ended"
}

# ---- A lease ----

# expect_key MACHINE KEY: another error than a missing file says nothing about the key. A job that
# has to renew a lease cannot wait for a read without a limit.
expect_key() {
    seen=$(timeout --foreground 5 cat "$QFS_ROOT/m$1/$name/$2" 2>&1) && return
    case $seen in *'No such file'*) wrong "the key $2 is gone" ;; esac
    return 1
}

grant() { # grant LEASE KEY
    mkdir "$leases/$1" && echo 15 >"$leases/$1/ttl" && echo up >"$leases/$1/keys/$name/$2"
}

job_renew() {
    [ "$round" != 1 ] || grant "$name.renew.$me" "renew.$me"
    pace
    touch -c "$leases/$name.renew.$me"
    renewed=$?
    expect_key "$me" "renew.$me" && return $renewed
}

job_alive() {
    if [ "$round" = 1 ]; then
        grant "$name.alive.$me" "alive.$me"
        exec 9>"$leases/$name.alive.$me/alive"
    fi
    pace
    seen=$(cat "$leases/$name.alive.$me/alive") || seen=yes # the key then tells whether it has ended
    [ "$seen" = yes ] || wrong "the lease is not renewed any more"
    expect_key "$me" "alive.$me"
}

# A service starts again and registers, while its old lease ends.
job_register() {
    lease=$leases/$name.register.$me
    pace
    mkdir "$lease.$round" || return 1
    {
        rmdir "$lease.$((round - 1))" 2>/dev/null >&2
        echo up
    } >"$lease.$round/keys/$name/register.$me" || return 1
    [ ! -e "$out/crash.$me" ] || sync "$dir/register.$me" || return 1 # jobs.bash has the exception
    expect_key "$me" "register.$me"
}

# ---- A lock ----

# under LOCK OPTION COMMAND...: a lock of the local kernel tells whether another job is at work.
under() {
    lock=$1 option=$2
    shift 2
    flock "$option" -E 0 "$dir/$lock" flock -n -E 99 "$out/$lock" "$@"
    status=$?
    [ $status != 99 ] || wrong "two jobs hold $lock"
    return $status
}

job_lock() { under deploy.lock -x sleep 0.05; }

# A long job, which lasts through the event, and its rival on another machine.
job_hold() { under "long.$me" -x sh "$0" work "$me" "$name" "$out"; }
job_work() { pace; }
job_rival() { pace && under "long.$next" -n true; }

# A Go server holds a lock through the event. The one on the next machine must not lose its own.
job_server() {
    if [ "$round" = 1 ]; then
        "$QFS_ROOT/server" "$report.socket" "$dir/server.$me" flock &
        trap 'kill $!' EXIT
        until [ -e "$report.socket" ] && [ -e "$out/server.$next.socket" ]; do pace; done
    fi
    sleep 0.5
    flock -n -E 99 "$dir/server.$next" true
    case $? in
    0) ! serves "$next" || wrong "two jobs hold server.$next" ;;
    99) serves "$me" ;;
    *) return 1 ;;
    esac
}

serves() { curl -fs -m 10 --unix-socket "$out/server.$1.socket" http://localhost/; }

# ---- A lock with a token ----

# As job_hold, from this machine's network. Its rival is on a mount, and no event excuses two holders.
job_token_hold() {
    nsenter --net="/run/netns/$QFS_NETNS-$me" "$QUORUMFS" lock "$name.$me" --token-file "$out/lock.token" -- \
        flock -n -E 99 "$out/token.$me" sh "$0" token_work "$me" "$name" "$out"
    case $? in
    0) return ;;
    99) wrong "two jobs hold $name.$me" ;;
    *) ! grep -q 'is lost' "$report.output" || wrong "the lock is lost" ;;
    esac
    return 1
}
job_token_work() { pace; }

job_token_rival() {
    sleep 0.5
    "$QUORUMFS" lock "$name.$next" --mount "$mount" --timeout 0 -- flock -n -E 99 "$out/token.$next" true
    case $? in
    0 | 75) ;;
    99) wrong "two jobs hold $name.$next" ;;
    *) return 1 ;;
    esac
}

while runs; do
    round=$((round + 1))
    if "job_$job"; then
        echo "$round" >>"$report.ok"
        [ -z "${QFS_JOB_PAUSE:-}" ] || sleep "$QFS_JOB_PAUSE"
    else
        echo "$round" >>"$report.failed"
        pace
    fi
done
