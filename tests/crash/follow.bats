#!/usr/bin/env bats
# The flushes of `quorumfs follow`: their order, and what comes of one that fails.
# ext4 flushes more than it is asked to, so power/follow.bats does not show each missing one.
load ../lib/harness
load ../lib/commands
load flushes

setup_file() { mount_file; }
teardown_file() { unmount_file; }
teardown() { leave_test; }

setup() {
    enter_test
    echo 1 >conf
    cd -P "$S" || return 1
    mkdir work
    follow=(follow --once "$T" work/live --state work/state)
}

once() { quorumfs "${follow[@]}" "$@"; }
record() { traced -z -e 'trace=/^(rename|mkdir|symlink|unlink),fsync,syncfs' "$QUORUMFS" "$@"; }

# Prints each recorded call with its last path, in which the random names are replaced.
steps() {
    sed -E 's/>, "([^/])/\/\1/g; s/^(\w+)\(.*[<"]\/[^">]*\/(work[^">]*).*/\1 \2/; s/^(\w+)at2? /\1 /
        s/ work\// /; s/state\/live-\w{16}/STATE/; s/\.\.[0-9]+\.\w{6}/COPY/
        s/\.quorumfs-\w{16}~/TEMPORARY/; s/saved\/[0-9]+/saved/' calls
}

# in_order STEP...: other steps may come between them.
in_order() {
    local step
    while read -r step; do
        [ "$step" != "${1:-}" ] || shift
    done < <(steps)
    (($# == 0)) || fail "$(steps)"$'\n'"missing, from the first one on: $(printf '%s; ' "$@")"
}

# ---- The order ----

@test "a copy and the way back are flushed before a switch, and the switch before the old copy goes" {
    mkdir "$T"/{same,less} && touch "$T/less/f"
    once
    echo 2 >"$T/new" && rm "$T"/{conf,less/f}
    record "${follow[@]}"
    in_order 'fsync STATE/COPY/same' 'unlink STATE/COPY/less/f' 'fsync STATE/COPY/less' \
        'fsync STATE/COPY/new' 'fsync STATE/COPY' 'symlink STATE/..back' 'fsync STATE' \
        'rename live/COPY' 'fsync live' 'rename live/..data' 'fsync live' 'rename STATE/COPY' \
        'unlink live/conf' 'fsync live' 'unlink STATE/..back' 'fsync STATE' 'unlink STATE/COPY/conf'
}

@test "a switch back is flushed before the refused copy goes" {
    once
    echo 2 >"$T/conf"
    fails_with 'the reload failed' record "${follow[@]}" --reload 'grep 1 conf'
    in_order 'rename live/..data' 'rename live/COPY' 'fsync live' 'rename live/..data' 'fsync live' \
        'unlink STATE/COPY/conf' 'unlink STATE/..back' 'fsync STATE'
}

@test "many changes, or the links of many directories, are flushed with their file system" {
    mkdir "$T"/d{10..30}
    record "${follow[@]}"
    in_order 'mkdir STATE/COPY/d30' 'syncfs STATE' 'rename live/..data'
    echo 2 >"$T/conf"
    record "${follow[@]}"
    in_order 'mkdir STATE/COPY/d30' 'syncfs STATE' 'rename live/..data'
}

@test "--plain flushes the original, the manifest and the new file before it replaces one" {
    mkdir work/live && echo mine >work/live/conf
    record "${follow[@]}" --plain
    in_order 'mkdir STATE/saved' 'syncfs STATE' 'fsync STATE/manifest.new' 'rename STATE/manifest' \
        'fsync STATE' 'fsync live/TEMPORARY' 'rename live/conf' 'fsync live' 'rename STATE/manifest'
}

@test "--plain flushes a removal, and an original that comes back, before the manifest forgets them" {
    local before
    mkdir work/live "$T/d" && echo mine >work/live/conf && rm "$T/conf" && before=$(rev)
    echo 1 >"$T/conf" && touch "$T/d/f"
    once --plain
    quorumfs rollback "$T" "$before"
    record "${follow[@]}" --plain
    in_order 'fsync live/TEMPORARY' 'rename live/conf' 'fsync live' 'rename STATE/manifest'
    in_order 'unlink live/d/f' 'fsync live/d' 'rename STATE/manifest'
}

@test "--plain flushes many files with each of their file systems" {
    mkdir -p work/live/other "$T/other" && touch "$T"/{,other/}f{1..9}
    mount -t tmpfs -o mode=755 none work/live/other
    record "${follow[@]}" --plain
    umount work/live/other
    in_order 'syncfs live' 'rename live/f1' 'syncfs live' 'rename STATE/manifest'
    in_order 'syncfs live/other' 'rename live/other/f1' 'syncfs live/other' 'rename STATE/manifest'
}

# ---- Failures ----

# A failure that only draws a warning leaves the new revision in use.
is_told_and_whole() {
    grep -Eq 'Input/output error|cannot create the symbolic links' said
    same "exit status and content" "$1 $(<work/live/conf)" "$(($1 != 0)) $(($1 ? 1 : 2))"
}

@test "a flush that fails is told, and a follower that fails for it keeps the old revision" {
    once
    echo 2 >"$T/conf"
    each_flush_fails fsync is_told_and_whole "$QUORUMFS" "${follow[@]}"
}

# bats test_tags=slow
@test "so it is with --plain" {
    mkdir work/live && echo mine >work/live/returned && touch "$T/returned"
    once --plain
    echo 2 >"$T/conf" && rm "$T/returned"
    each_flush_fails fsync is_told_and_whole "$QUORUMFS" "${follow[@]}" --plain
}

@test "so it is if the flush of a file system fails" {
    mkdir "$T"/d{1..20}
    once --plain
    echo mine >work/live/f1 && echo 2 | tee "$T"/f{1..20} >"$T/conf"
    each_flush_fails syncfs is_told_and_whole "$QUORUMFS" "${follow[@]}" --plain
}

# ---- New directories ----

@test "a follower flushes the name of each directory that it makes for DIR and for its state" {
    local layout
    for layout in '' --plain; do
        rm -r work && mkdir -p work/{etc,var}
        record follow --once "$T" work/etc/app/live --state work/var/state $layout
        in_order 'mkdir etc/app' 'fsync etc'
        in_order 'mkdir etc/app/live' 'fsync etc/app'
        in_order 'mkdir var/state' 'fsync var'
        in_order 'mkdir var/STATE' 'fsync var/state'
    done
}
