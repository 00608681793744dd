# shellcheck shell=bash disable=SC2154
# Machines with a token: programs of an unknown uid without capabilities, which see no mount and no
# /dev/fuse. Loaded behind harness, cluster and commands.

enter_token_test() {
    enter_cluster_test || return 1
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    live=$S/live jobs=()
    mkdir -p "$S" "$M1/$T"/{nginx,db,hosts/web7} && chown 54321 "$S" && cd "$S" || return 1
    echo 1 >"$M1/$T/nginx/conf"
    echo hunter2 >"$M1/$T/db/password"
    [ -e "$QFS_ROOT/program" ] || cp "$QUORUMFS" "$QFS_ROOT/program"
}

leave_token_test() {
    [ ${#jobs[@]} = 0 ] || { kill "${jobs[@]}"; wait "${jobs[@]}"; } 2>/dev/null || true
    [ -n "${BATS_TEST_COMPLETED:-}" ] || cat "$S/out" 2>/dev/null
    leave_cluster_test
}

# shellcheck disable=SC2016
STRANGER=(unshare -m sh -c 'umount -l "$0"/m*[0-9] 2>/dev/null; mount --bind /dev/null /dev/fuse &&
    exec setpriv --reuid 54321 --regid 54321 --clear-groups --bounding-set -all "$0/program" "$@"')

stranger() { within 60 "${STRANGER[@]}" "$QFS_ROOT" "$@" 3>&-; }

# start_stranger ARGUMENT...: in the background. $job is its process.
start_stranger() {
    "${STRANGER[@]}" "$QFS_ROOT" "$@" >>"$S/out" 2>&1 3>&- </dev/null &
    job=$!
    jobs+=("$job")
}

# make_token ARGUMENT...: the token $T goes to the file `line`.
make_token() { quorumfs token create "$T" --mount "$M1" "$@" >line && chown 54321 line; }
has() { wait_until 60 grep -qx "$2" "$live/$1"; }
names() { (cd "$live/..data" && find . -mindepth 1 -printf '%P\n' | LC_ALL=C sort | xargs); }
rollout_says() { wait_until 60 eval "quorumfs rollout '$M1/$T' | grep -F '$1'"; }
