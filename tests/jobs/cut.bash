# shellcheck shell=bash
# Three members, of which the first is cut off while a close waits. $F is a file on that one, with
# the content `old`. Loaded behind lib/cluster, lib/netns and lib/linger.

setup_file() {
    export PATIENT=(--session-ttl 10s) QUORUMFS_CLOSE_TIMEOUT=10m
    netns_file 3
    cluster_file 3
    allow_log 'commit of .* failed|majority|lock: '
    export QUORUMFS_TIMEOUT=3s
    on 1 restart HUP
}

teardown_file() { netns_cluster_end; }

setup() {
    enter_cluster_test
    # shellcheck disable=SC2034 # the cases use it
    F=$M1/$T
    wait_until 30 write_on 1 "$T" old
    actor_start A setsid
}

teardown() {
    for n in 1 2 3; do plug "$n"; done
    actors_end
    leave_cluster_test
}

metric() { sed -n "s/^quorumfs_$1 //p" "$M1/.quorum/metrics"; }
cut_off() { unplug 1 && becomes leader 0 said_by 1 leader; }
write_elsewhere() { wait_until 60 write_on 2 "$@"; } # write_elsewhere NAME TEXT

# The commands of a member keep their order, so the store has seen those that waited.
reconnect() { plug 1 && wait_until 60 write_on 1 "$T.later" x; }

begin_write() { "$1" open 3 "$2" "$3" && "$1" write 3 "$4"; } # begin_write ACTOR FILE FLAGS TEXT

doubts() { grep -c 'its locks may be lost' "$M1.log" || true; }
has_more_doubts() { (($(doubts) > $1)); }
