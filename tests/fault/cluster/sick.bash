# shellcheck shell=bash disable=SC2034,SC2154
# Three machines whose disks and clocks can go wrong. Loaded behind lib/harness and lib/cluster:
#
#     setup() { sick_root && slow_disks && sick_cluster; }   # each test has its own cluster
#     teardown() { sick_end; }
#
# N is a machine: its directory, mount and address. Its member id changes if it replaces itself.
# In timed cases the program has its default timeouts, since the promises are made for those.

SICK_LIB=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
! is_timed || STRETCH=1 # what has not happened after 30 s is a failure here

# ---- Start and end ----

sick_root() {
    export CLUSTER_SIZE=3
    root_file || return 1
    ! is_timed || unset QUORUMFS_TIMEOUT
    allow_log '(error|warning): ' # assertions and sanitizers still fail a test
}

# sick_cluster [OPTION of init...]: member 1 leads.
sick_cluster() { cluster_init "$@" && machines_start 1 2 3 && wait_all_serve && leads 1; }

machine_launch() {
    local dead=$QFS_ROOT/m$1 clock=$QFS_ROOT/clock$1 program=$QUORUMFS
    ! mounted "$dead" || umount -l "$dead"
    [ -z "${SICK_PROBES:-}" ] || local -x QUORUMFS_ETCD=unix:$QFS_ROOT/etcd$1
    [ ! -e "$clock" ] ||
        local -x QFS_PROGRAM=$program QUORUMFS=$SICK_LIB/faketime.sh FAKETIME_TIMESTAMP_FILE=$clock
    on "$1" daemon_launch
}

machines_start() {
    local n
    for n; do machine_launch "$n" || return 1; done
    for n; do on "$n" member_ready || return 1; done
}

# machine_try N: starts it, and returns when it serves or has exited.
machine_try() { machine_launch "$1" && on "$1" wait_until 60 member_ready_or_dead; }

has_exited() { [ -s "$QFS_ROOT/m$1.exit" ]; }
exit_status() { cat "$QFS_ROOT/m$1.exit"; }

machines_kill() {
    local n
    for n; do ! member_runs "$n" || kill -9 "$(on "$n" daemon_pid)" || true; done
    for n; do
        [ ! -s "$QFS_ROOT/m$n.pid" ] || wait_until 30 has_exited "$n" || return 1
        ! mounted "$QFS_ROOT/m$n" || umount -l "$QFS_ROOT/m$n"
    done
}

# recovers N: all become healthy, while N is restarted as by systemd: not after status 3.
recovers() {
    local restarts=0 end=$((SECONDS + 60 * STRETCH))
    until all_are_healthy 2>/dev/null; do
        ((SECONDS < end)) || fail "the cluster did not become healthy" || return 1
        if has_exited "$1"; then
            [ "$(exit_status "$1")" = 1 ] && ((restarts++ < 3)) ||
                fail "machine $1 stays down with status $(exit_status "$1")" || return 1
            machine_launch "$1"
        fi
        QFS_NAP=0.1 nap
    done
}

sick_end() {
    local n rc=0
    cd / || return 1
    [ -n "${BATS_TEST_COMPLETED:-}" ] || for n in 1 2 3; do echo "health $n: $(health_of "$n" 2>&1)"; done
    for n in 1 2 3; do
        ! mounted "$QFS_ROOT/disk$n" || { disk_is "$n" 0 && fsfreeze -u "$QFS_ROOT/disk$n"; } 2>/dev/null || true
    done
    [ -n "${BATS_TEST_COMPLETED:-}" ] || members_report
    machines_kill 1 2 3 || rc=1
    [ ! -e "$QFS_ROOT/faketime-files" ] || xargs rm -f <"$QFS_ROOT/faketime-files"
    log_check || rc=1
    for n in 1 2 3; do ! mounted "$QFS_ROOT/disk$n" || unmount "$QFS_ROOT/disk$n" || rc=1; done
    cleanup "$QFS_ROOT" || rc=1
    return $rc
}

# ---- Disks and clocks ----

# slow_disks: each data directory will be on an ext4 of its own, on top of slowdisk.c.
slow_disks() {
    local n image
    for n in 1 2 3; do
        image=$QFS_ROOT/image$n
        touch "$image" && mkdir "$QFS_ROOT/disk$n" && disk_is "$n" 0 &&
            slowdisk "$image.state" "$image" 3>&- &&
            mkfs.ext4 -q -b 4096 -E nodiscard,assume_storage_prezeroed=1 "$image" &&
            disk_mount "$n" && mkdir -m 700 "$QFS_ROOT/disk$n/data" &&
            ln -s "disk$n/data" "$QFS_ROOT/d$n" || return 1
    done
}

disk_mount() {
    mount -o loop "$QFS_ROOT/image$1" "$QFS_ROOT/disk$1" &&
        losetup --direct-io=on "$(findmnt -no SOURCE "$QFS_ROOT/disk$1")"
}

# disk_is N hang|eio|MILLISECONDS: the last is the time of a flush, and 0 ends the fault.
disk_is() { ln -sfn "$2" "$QFS_ROOT/image$1.state"; }

# clock_is N OFFSET: as -7d, +5y, or +0 for the right time. The first call for a machine has to come
# before its start. A running daemon follows later ones within two seconds.
clock_is() { echo "$2" >"$QFS_ROOT/clock.new" && mv "$QFS_ROOT/clock.new" "$QFS_ROOT/clock$1"; }

# copy_running N TO: copies the directory as a snapshot of the running machine would.
copy_running() {
    member_pause "$1" && cp -a --sparse=always "$QFS_ROOT/d$1/." "$2" && member_resume "$1"
}

put_back() { rm -rf "$QFS_ROOT/d$1" && cp -a "$2" "$QFS_ROOT/d$1"; } # put_back N COPY

# ---- What the members say ----

# ask COMMAND...: gives up after 5 s. A process that waits for a daemon on a hanging disk cannot be
# killed, so it must not hold a pipe of ours.
ask() {
    local rc=0 out=$QFS_ROOT/answer.$BASHPID
    timeout -s KILL 5 "$@" >"$out" 2>&1 3>&- || rc=$?
    printf '%s\n' "$(<"$out")" >&$((rc ? 2 : 1))
    return $rc
}

said_by() { ask sed -n "s/^$2: *//p" "$QFS_ROOT/m$1/.quorum/status"; }
health_of() { ask cat "$QFS_ROOT/m$1/.quorum/health"; }
metric_of() { ask sed -n "s/^quorumfs_$2 //p" "$QFS_ROOT/m$1/.quorum/metrics"; }

# probe N PAGE: succeeds if the answer is 200. The machine was started with SICK_PROBES=1.
probe() { curl -fsS -m 10 -o /dev/null --unix-socket "$QFS_ROOT/etcd$1" "http://localhost/$2"; }

# health_names N SICK WORD: a line of N's health has that member and the word.
health_names() {
    local who="member $2\\b"
    [ "$1" != "$2" ] || who= # a member need not give its own id
    health_of "$1" | grep -vx ok | grep -E "$who" | grep -E "$3"
}

all_are_healthy() {
    local n
    for n in 3 2 1; do
        mounted "$QFS_ROOT/m$n" && [ "$(health_of "$n")" = ok ] &&
            [ "$(said_by "$n" may_fail)" = 1 ] || return 1
    done
}

leads() { hand_over "$(said_by "$1" member)" "$1" && wait_all_follow; }

figure() { echo "# $*" >&3; } # is shown for a test that passes, too

# ---- A steady writer ----

writer_start() {
    WRITES=writes$((++WRITERS))
    mkdir "$QFS_ROOT/m$1/$WRITES" && : >"$QFS_ROOT/acks" || return 1
    python3 "$SICK_LIB/writer.py" "$QFS_ROOT/m$1/$WRITES" >>"$QFS_ROOT/acks" 3>&- &
    WRITER=$!
    writes_go_on 3
}

has_acks() { (($(wc -l <"$QFS_ROOT/acks") >= $1)); }
writes_go_on() { QFS_NAP=0.1 wait_until 30 has_acks $(($(wc -l <"$QFS_ROOT/acks") + $1)); }
writer_stop() { kill "$WRITER" && { wait "$WRITER" || true; }; }
longest_gap_ms() { cut -d' ' -f2 "$QFS_ROOT/acks" | sort -n | tail -1; }

# has_all_writes N...: each file that the last writer got acknowledged.
has_all_writes() {
    local n names
    names=$(cut -d' ' -f1 "$QFS_ROOT/acks")
    for n; do
        same "the writes on machine $n" \
            "$(within 30 env -C "$QFS_ROOT/m$n/$WRITES" xargs cat <<<"$names" | tr -d ' ')" \
            "$names" || return 1
    done
}
