#!/usr/bin/env bats
# After a power failure, the directory of `quorumfs follow` shows one whole revision that passed its
# check. The directory is on a recorded ext4 disk, and the power fails before each flush in turn.
#
# With the mount option dirsync, ext4 commits its journal after each change of a directory. Without
# it, a timer or another program can cause such a commit at any moment, but a test would not meet it.
load ../lib/harness
load disks

setup() {
    mount_file
    cd "$QFS_ROOT" || return 1
    mkdir images shown views
    tree=$MNT/conf
    live=$QFS_ROOT/d1/live
    wrapper=() layout=()
}

teardown() {
    local rc=0
    cd / || return 1
    log_check || rc=1
    cleanup "$QFS_ROOT"
    return $rc
}

# view DIRECTORY: the names, modes and contents that a program finds there. A link that leads
# nowhere cannot be opened, so it counts as absent.
view() {
    [ -d "$1" ] || return 0
    env -C "$1" find -L . -mindepth 1 -name '..*' -prune -o ! -type l -printf '%p %y %m\n' \
        -type f -exec cksum {} + | sort
}

follow_once() {
    within 60 "${wrapper[@]}" "$QUORUMFS" follow --once "$tree" "$live" "${layout[@]}" \
        --check '! grep -q typo main' --reload '! grep -q crash main'
}

# ---- Before the failure ----

# release NAME OUTCOME: publishes the folder src and lets the follower try it. Meanwhile the file
# `state` names the revisions that the disk may show.
release() {
    within 60 "$QUORUMFS" publish src "$tree" >/dev/null
    view src >"views/$1"
    if [ "$2" = 'the check failed' ]; then echo "$good"; else echo "$good $1"; fi >state.new
    mv state.new state
    if [ "$2" = taken ]; then
        follow_once
        good=$1
    else
        fails_with "$2" follow_once
    fi
    echo "$good" >state.new
    mv state.new state
}

record_empty_disk() {
    truncate -s 32M images/d1
    mkfs.ext4 -q -b 4096 images/d1
    recording_begins
    good=nothing
    touch views/nothing
}

record_releases() {
    record_empty_disk
    mkdir -p src/sites
    echo first | tee src/{main,old,sites/a} >/dev/null
    release first taken

    seq 20000 >src/sites/large
    echo changed >src/main
    rm src/sites/a
    release changed taken

    echo typo >src/main
    release refused 'the check failed'

    echo crash >src/main
    mv src/old src/new
    release undone 'the reload failed'

    echo newest >src/main
    chmod 600 src/new
    release newest taken
    recording_ends
}

# ---- After the failure ----

power_returns() { # power_returns FLUSH
    rm -rf cut
    disks cut images record cut "$QFS_SEED.$1" --flush "$1" >moment
    plug_in cut
}

# Prints the name of the revision that the directory shows, if it is whole and was allowed then.
revision_shown() {
    local name seen
    seen=$(view "$live" | sed '/\/\.quorumfs-/d') # without the temporary files of --plain
    for name in $(<cut/state); do
        [ "$seen" != "$(<"views/$name")" ] || { echo "$name" && return; }
    done
    fail "$(<moment)"$'\n'"expected one of: $(<cut/state); seen:"$'\n'"$seen"
}

catches_up() {
    follow_once >/dev/null
    same "after $(<moment)" "$(view "$live")" "$(<views/newest)"
    same "the names after $(<moment)" \
        "$(find "$live" -mindepth 1 -maxdepth 1 -printf '%f\n' |
            sed -E 's/^\.\.[0-9]+\..{6}$/COPY/' | LC_ALL=C sort | xargs)" \
        '..data COPY main new sites'
}

survives_cuts() {
    local flush flushes
    record_releases
    flushes=$(disks count record)
    for ((flush = 0; flush < flushes; flush++)); do
        power_returns "$flush"
        revision_shown >>met
        catches_up
        unplug
    done
    same "revisions that $flushes cuts met" "$(sort -u met | xargs)" \
        'changed first newest nothing undone'
}

# Without noauto_da_alloc, ext4 itself flushes a file that is renamed over another one.
one_change_survives_cuts() {
    local flush flushes
    DISK_OPTIONS=noauto_da_alloc record_empty_disk
    mkdir src
    echo first >src/main
    within 60 "$QUORUMFS" publish src "$tree"
    follow_once
    view src >views/first
    good=first
    echo changed >src/main
    release changed taken
    recording_ends
    flushes=$(disks count record)
    for ((flush = 0; flush < flushes; flush++)); do
        power_returns "$flush"
        revision_shown >>met
        unplug
    done
    same "revisions that $flushes cuts met" "$(sort -u met | xargs)" 'changed first'
}

# ---- Tests ----

# bats test_tags=slow
@test "one delivered file is whole after a power failure, and stays once it is in use" {
    one_change_survives_cuts
}

# bats test_tags=slow
@test "one delivered file is whole and stays with --plain too" {
    layout=(--plain --state "$QFS_ROOT/copies")
    one_change_survives_cuts
}

# bats test_tags=long
@test "a follower's directory shows one checked revision after a power failure, and catches up" {
    survives_cuts
}

# bats test_tags=long
@test "that also holds if the journal is committed after each change of a directory" {
    DISK_OPTIONS=dirsync survives_cuts
}

# bats test_tags=long
@test "with --plain each file is whole after a power failure, and the next start ends at one revision" {
    local flush flushes
    layout=(--plain --state "$QFS_ROOT/d1/state")
    DISK_OPTIONS=dirsync record_releases
    flushes=$(disks count record)
    ((flushes > 20))
    for ((flush = RANDOM % 3; flush < flushes; flush += 3)); do
        power_returns "$flush"
        same "files that no checked revision has, after $(<moment)" \
            "$(view "$live" | grep '^[0-9]' | grep -vF /.quorumfs- |
                grep -vxFf <(cat views/{first,changed,undone,newest}))" ''
        follow_once >/dev/null
        same "after $(<moment)" "$(view "$live")" "$(<views/newest)"
        unplug
    done
}

# bats test_tags=long
@test "the control: without the follower's syncs, the check finds files that have lost their contents" {
    local flush flushes
    # LeakSanitizer does not work under strace.
    wrapper=(env "ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0"
        strace -o /dev/null -e 'inject=fsync,syncfs:retval=0')
    DISK_OPTIONS=dirsync record_releases
    flushes=$(disks count record)
    for ((flush = 0; flush < flushes; flush++)); do
        power_returns "$flush"
        run revision_shown
        unplug
        [[ $status == 0 || $output != *' 0 ./main'* ]] || return 0
    done
    fail "no loss was found in $flushes cuts"
}
