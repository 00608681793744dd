#!/usr/bin/env bats
# Each file of the killed member 3 is deleted, truncated, zeroed, flipped or outdated. Only a lost
# key or identity needs a person. QFS_ROWS selects rows by a regular expression: 'open.* flipped'.
# shellcheck disable=SC2154
load ../../lib/harness
load ../../lib/cluster
load sick

setup() { sick_root && SAVED=$QFS_ROOT/saved && needs_failpoints; }
teardown() { sick_end; }

write_many() { for _ in $(seq "$1"); do write_on 1 "f$((++N_FILES))" "$(seq -f "$N_FILES %g" 400)"; done; }
write_large() { write_on 1 large "$(seq 21000)"; } # which is enough for a marker
restart_third() { member_stop 3 && machines_start 3; } # which closes its open segment
tree_of() { (set -o pipefail && within 30 env -C "$QFS_ROOT/m$1" grep -r --include 'f[0-9]*' --exclude-dir '.quorum*' '' | sort | cksum); }

# prepare current|lagging: saves three killed members. The third has two markers, closed segments
# below and above the newer one, a used open segment, and unused ones.
prepare() {
    local n
    export QUORUMFS_TEST_MARKER_BYTES=100000
    sick_cluster --election-timeout 500ms --heartbeat 50ms
    mkdir "$SAVED"
    write_large
    write_many 5
    restart_third
    write_many 2
    write_large
    write_many 5
    unset QUORUMFS_TEST_MARKER_BYTES
    restart_third
    write_many 5
    restart_third
    write_many 5
    copy_running 3 "$SAVED/older"
    leads 2 && leads 1 # two more terms, for metadata1 and metadata2
    write_many 5
    [ "$1" = current ] || member_stop 2
    write_many 60
    TREE=$(tree_of 3)
    machines_kill 1 2 3
    for n in 1 2 3; do cp -a --sparse=always "$QFS_ROOT/d$n" "$SAVED/$n"; done
    "$QUORUMFS" check "$SAVED/3" >"$SAVED/report"
    cat "$SAVED/report"
    export QUORUMFS_TIMEOUT=2s QUORUMFS_OFFLINE_READS=fail # reads_wrongly also asks without a majority
}

# kind_of FILE: its name, without the numbers that differ from run to run.
kind_of() {
    local marker first last
    marker=$(awk '/^raft.snapshot/ { index_ = $3 } END { print index_ }' "$SAVED/report")
    case $1 in
    raft/open-*) if grep -q "^$1 unused" "$SAVED/report"; then echo unused-segment; else echo open-segment; fi ;;
    raft/snapshot-*-"$marker"-*) echo "marker${1##*[0-9]}" ;;
    raft/snapshot-*) echo "old-marker${1##*[0-9]}" ;;
    raft/0*)
        IFS=- read -r first last <<<"${1#raft/}"
        if ((10#$last <= marker)); then
            echo covered-segment
        elif ((10#$first <= marker)); then
            echo marked-segment
        else
            echo closed-segment
        fi
        ;;
    *) echo "$1" ;;
    esac
}

# damage FILE HOW: in the middle of what is written there. Fails if that changes nothing.
damage() {
    local file=$QFS_ROOT/d3/$1 size at byte
    size=$(sed -n "s|^$1 index .*, \([0-9]*\) of .*|\1|p" "$SAVED/report")
    size=${size:-$(stat -c %s "$file")}
    at=$((size / 2))
    case $2 in
    deleted) rm "$file" ;;
    truncated) truncate -s $at "$file" ;;
    zeroed) fallocate --punch-hole -o $((at / 4096 * 4096)) -l 4096 "$file" ;;
    outdated) [ ! -e "$SAVED/older/$1" ] || cp "$SAVED/older/$1" "$file" ;;
    flipped)
        byte=$(od -An -tu1 -j $at -N1 "$file")
        printf '%b' "\\x$(printf %x $((${byte:-0} ^ 1)))" | dd of="$file" bs=1 seek=$at conv=notrunc status=none
        ;;
    esac
    ! cmp -s "$file" "$SAVED/3/$1" || false
}

has_crashed() {
    compgen -G "$QFS_ROOT/sanitizer*" >/dev/null || { has_exited 3 && [[ $(exit_status 3) != [13] ]]; }
}

reads_wrongly() {
    local tree
    mounted "$QFS_ROOT/m$1" && tree=$(tree_of "$1") && [ "$tree" != "$TREE" ]
}

has_tree() { [ "$(tree_of "$1")" = "$TREE" ]; }

# Starts the members, and sets `outcome`. A lagging member is at first the only one that 3 meets.
find_outcome() {
    machine_launch 2
    [ "$1" = lagging ] || machines_start 1
    machine_try 3
    outcome='wrong read'
    ! reads_wrongly 3 || return 0
    [ "$1" = current ] || machines_start 1
    if recovers 3; then
        outcome='harmless or healed'
        [ "$(said_by 3 member)" = 3 ] || outcome=replaced
        wait_until 30 has_tree 3 || outcome='wrong read'
    elif has_exited 3 && tail -3 "$M3.log" | grep -q 'use quorumfs join'; then
        outcome='stops with the remedy'
    else
        outcome='out of service'
    fi
    ! has_crashed || outcome=crash
    wait_until 30 has_tree 1 && wait_until 30 has_tree 2 || outcome='writes lost'
}

# is_right ROW STATUS: of `check`, which cannot see what only the other members know.
is_right() {
    case $outcome in
    'harmless or healed') ;;
    replaced)
        [[ $1 =~ ^(raft/|marker|(open|closed|marked)-segment) ]] &&
            [[ $2 != 0 || $1 =~ outdated|starts\ deleted ]]
        ;;
    'stops with the remedy') [[ $1 =~ ^(member.pem|raft/epoch) && $2 != 0 ]] ;;
    *) false ;;
    esac
}

# run_row current|lagging FILE HOW
run_row() {
    local row outcome checked=0
    row="$(kind_of "$2") $3"
    [[ $row =~ ${QFS_ROWS:-.} ]] && ! grep -q "^$row:" "$SAVED/rows" || return 0
    put_back 3 "$SAVED/3"
    damage "$2" "$3" || return 0
    put_back 1 "$SAVED/1"
    put_back 2 "$SAVED/2"
    : >"$M3.log"
    "$QUORUMFS" check "$QFS_ROOT/d3" >/dev/null 2>&1 || checked=$?
    find_outcome "$1" 2>/dev/null
    echo "$row: $outcome" >>"$SAVED/rows"
    if ! is_right "$row" $checked; then
        WRONG=$((WRONG + 1))
        figure "WRONG: $row: $outcome; check exits with $checked; $(tail -1 "$M3.log")"
    fi
    machines_kill 1 2 3
    log_check || WRONG=$((WRONG + 1))
}

# Of each kind the newest file is taken. quorumfs.conf is left out, since the administrator writes it.
matrix() {
    local file files how WRONG=0
    prepare "$1"
    mapfile -t files < <(find "$SAVED/3" -type f ! -name quorumfs.conf -printf '%P\n' | sort -r)
    same "kinds of segments and markers" \
        "$(for file in "${files[@]}"; do kind_of "$file"; done | sort -u | grep -cE '(covered|closed|open|unused)-|marker')" 8
    : >"$SAVED/rows"
    for file in "${files[@]}"; do
        for how in deleted truncated zeroed flipped outdated; do run_row "$1" "$file" $how; done
    done
    figure "$(wc -l <"$SAVED/rows") cases:$(cut -d: -f2 "$SAVED/rows" | sort | uniq -c | tr -s ' ' | paste -sd,)"
    [ -s "$SAVED/rows" ]
    same "wrong outcomes" "$WRONG" 0
}

# unreadable PATTERN: the first sector of that file goes bad while member 3 is stopped.
unreadable() {
    local file
    slow_disks
    sick_cluster
    write_many 3
    TREE=$(tree_of 3)
    member_stop 3
    file=$(compgen -G "$QFS_ROOT/d3/$1" | sort | tail -1)
    unmount "$QFS_ROOT/disk3"
    disk_is 3 "bad$(debugfs -R "bmap data/${file#*/d3/} 0" "$QFS_ROOT/image3")"
    disk_mount 3
    fails_with 'Input/output error' head -c1 "$file"
    fails_with damaged "$QUORUMFS" check "$QFS_ROOT/d3"
    machine_launch 3
    recovers 3
    wait_until 30 has_tree 3
}

# bats test_tags=slow
@test "an unreadable first sector of the database is fetched" {
    unreadable 'state-*.db'
    same "its id" "$(said_by 3 member)" 3
}

# bats test_tags=slow
@test "an unreadable sector of the log has the member replaced" { unreadable 'raft/0*'; }
# bats test_tags=timed
@test "a damaged file, while the others are current" { matrix current; }
# bats test_tags=timed
@test "a damaged file, and at first only a lagging member" { matrix lagging; }
