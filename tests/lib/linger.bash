# shellcheck shell=bash
# Restarts of a daemon whose mount stays. Loaded behind the harness. Between `away` and `back` the
# shell of the test must not touch the mount, and so must not work in it.

export QUORUMFS_LINGER=10m

allow_restarts() {
    allow_log 'commit: uncommitted changes to .* are lost: the member stops'
}

away() { # away HUP|KILL
    kill -"$1" "$(daemon_pid)"
    if [ "$1" = HUP ]; then daemon_gone 0; else daemon_gone 137; fi
}

starts() { grep -c 'mount: mounted' "$MNT.log"; }

back() { # back [OPTION...]
    local before
    before=$(starts)
    daemon_launch "$@" && becomes starts $((before + 1)) starts
}

restart() { away "$1" && back "${@:2}"; }

keeper() { setting_of "$MNT/.quorum/status" keeper; }
has_ended() { ! process_runs "$1"; }

# upgrade_from PROGRAM: until end_upgrade, the tree and the mount are new ones that an older release
# has made. Only such ones can go back to it.
upgrade_from() {
    daemon_stop
    mv "$DIR" "$DIR.own"
    QFS_TEST_FAILPOINTS='' QFS_FAILPOINTS=0 QUORUMFS=$1 daemon_start
    restart HUP
    mkdir "$T"
}

end_upgrade() {
    actors_end
    daemon_stop
    rm -r "$DIR" && mv "$DIR.own" "$DIR"
    daemon_start
}
