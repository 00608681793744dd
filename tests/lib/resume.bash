# shellcheck shell=bash
# Locks over restarts. Loaded behind linger.bash. A KIND of lock is flock or fcntl on the file
# $LOCKED of the tree, or named (by flock) or open (for writing) on .quorum/locks/$LOCKED.

export KINDS=(flock fcntl named open)

lock_open() { # lock_open ACTOR KIND [MOUNT]
    case $2 in
        flock | fcntl) "$1" open 3 "${3:-$MNT}/$LOCKED" + ;;
        named) "$1" open 3 "${3:-$MNT}/.quorum/locks/$LOCKED.named" r ;;
    esac
}

lock_begin() { # lock_begin ACTOR KIND [MOUNT]: actor_end gets the result
    case $2 in
        flock | named) actor_begin "$1" flockw 3 x ;;
        fcntl) actor_begin "$1" lockw 3 w ;;
        open) actor_begin "$1" open 3 "${3:-$MNT}/.quorum/locks/$LOCKED" w ;;
    esac
}

lock_take() { lock_open "$@" && lock_begin "$@" && actor_end "$1"; }

each_kind() { # each_kind PREFIX FUNCTION [MOUNT]: calls it with the actor PREFIX_KIND and the kind
    local kind
    for kind in "${KINDS[@]}"; do "$2" "$1_$kind" "$kind" "${@:3}" || return 1; done
}

starts_holding() { actor_start "$1" setsid && lock_take "$@"; }
starts_waiting() { actor_start "$1" setsid && lock_open "$@" && lock_begin "$@"; }
has_lock() { "$1" poll 3 && same "poll of $1" "$(said)" ready; }
has_lost() { "$1" poll 3 && same "poll of $1" "$(said)" err; }
gets_lock() { actor_end "$1"; }
closes() { "$1" close 3; }

# rows STATE [MOUNT]: the lines of .quorum/holders with that state, up to the fencing token.
rows() {
    cat "${2:-$MNT}/.quorum/revision" >/dev/null
    awk -F'\t' -v state="$1" '$3 == state' "${2:-$MNT}/.quorum/holders" | cut -f1-11
}
n_rows() { rows "$@" | wc -l; }

# A new request is sent only when the daemon has given back what the last one has left.
has_recovered() { within 60 flock "${1:-$MNT}/.quorum/locks/probe" true && wait_until 30 probe_is_free "$@"; }
probe_is_free() { [[ $(rows holds "$@") != */probe$'\t'* ]]; }

needs_resend() { needs_linux 6.9 "requests that are sent again"; }
