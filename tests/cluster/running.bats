# A program that runs from the tree keeps its bytes, whoever gives its file a new content.
load ../lib/harness
load ../lib/cluster
setup_file() { cluster_file 3; }
teardown_file() { cluster_file_end; }
setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir -p "$S/src" "$M1/$T"
    started=()
}
teardown() {
    exec 7>&- 8<&-
    [ ${#started[@]} = 0 ] || kill "${started[@]}" 2>/dev/null || true
    wait "${started[@]}" 2>/dev/null || true
    ! mounted "$S/bound" || umount "$S/bound"
    leave_cluster_test
}

publish() { "$QUORUMFS" publish "$S/src" "$1/$T" >/dev/null; }

# start COMMAND...: it reads what is written to descriptor 7, and answers on descriptor 8.
start() {
    mkfifo "$S/in" "$S/out"
    "$@" <"$S/in" >"$S/out" 3>&- &
    program=$!
    started+=("$program")
    exec 7>"$S/in" 8<"$S/out"
}

answers() { # answers LINE EXPECTED
    local line
    echo "$1" >&7
    read -r line <&8 || fail "the program has ended"
    same "the answer" "$line" "$2"
}

ends_well() {
    exec 7>&-
    wait_until 10 eval "! process_runs $program"
    wait "$program"
}

@test "publishing does not end a program, and the next start has the new one" {
    cp /bin/cat "$S/src/p"
    publish "$M1"
    start "$M2/$T/p"
    answers one one
    cp /bin/echo "$S/src/p"
    publish "$M1"
    same "the new program" "$("$M2/$T/p" new)" new
    answers two two
    ends_well
}

@test "publishing leaves a mapping of a binary file as it is" {
    needs_shared_mappings
    head -c 20000 /dev/zero >"$S/src/data"
    publish "$M1"
    start python3 -uc 'import mmap, sys
f = open(sys.argv[1]); m = mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ)
for line in sys.stdin: print(m[int(line)])' "$M2/$T/data"
    answers 0 0
    echo short >"$S/src/data"
    publish "$M1"
    holds "$M2/$T/data" 'short\n'
    answers 19999 0
    ends_well
}

@test "a file that is bound elsewhere gets what is published" {
    local name
    : >"$S/bound"
    for name in text key; do
        if [ $name = text ]; then seq 10000; else printf 'k\0y'; fi >"$S/src/$name"
        publish "$M1"
        mount --bind "$M2/$T/$name" "$S/bound"
        printf 'n\0w' >"$S/src/$name"
        publish "$M1"
        holds "$S/bound" 'n\0w'
        umount "$S/bound"
    done
}

@test "so does a bound file that is replaced, since programs may map it" {
    local member round
    : >"$S/bound"
    head -c 20000 /dev/zero >"$S/src/data"
    publish "$M1"
    for member in "$M1" "$M2"; do
        mount --bind "$member/$T/data" "$S/bound"
        for round in 1 2 3; do
            { head -c $((9000 * round)) /dev/zero && echo "$member"; } >"$S/src/data"
            publish "$M1"
            cmp "$S/bound" "$S/src/data"
            same size "$(stat -c '%s %h' "$S/bound")" "$(stat -c '%s 1' "$S/src/data")"
        done
        umount "$S/bound"
    done
}

@test "a program that runs from a bound file keeps its bytes, and the file is new when it has ended" {
    : >"$S/bound"
    cp /bin/cat "$S/src/p"
    publish "$M1"
    mount --bind "$M2/$T/p" "$S/bound"
    start "$S/bound"
    answers one one
    cp /bin/true "$S/src/p"
    publish "$M1"
    cp /bin/echo "$S/src/p"
    publish "$M1"
    same "the new program" "$("$M2/$T/p" new)" new
    answers two two
    ends_well
    wait_until 10 cmp "$S/bound" /bin/echo # the kernel tells of the last close a moment later
    same "the bound program" "$("$S/bound" new)" new
}

@test "cp on another member does not end a program, and the next start has the new one" {
    cp /bin/cat "$M1/$T/p"
    start "$M2/$T/p"
    answers one one
    watch "$S/events" -m -e modify --format '%e %f' "$M2/$T" 7>&-
    cp /bin/echo "$M1/$T/p"
    same "the new program" "$("$M2/$T/p" new)" new
    same size "$(stat -c %s "$M2/$T/p")" "$(stat -c %s /bin/echo)"
    wait_until 10 grep -qx 'MODIFY p' "$S/events"
    cp /bin/sleep "$M1/$T/p"
    "$M2/$T/p" 1000 3>&- 7>&- &
    started+=("$!")
    wait_until 10 grep -q "$M2/$T/p" "/proc/$!/maps"
    cp /bin/true "$M1/$T/p"
    cmp "$M2/$T/p" /bin/true
    fails_with 'Text file busy' cat "/proc/$program/exe"
    answers two two
    ends_well
    cmp "$M2/$T/p" /bin/true
}

@test "a shared library keeps its bytes when a transaction empties its file" {
    local library
    library=$(ldd /bin/cat | awk '$1 ~ /^libc\.so/ { print $3 }')
    echo 4M >"$M1/.quorum/config/max-value"
    cp "$library" "$M1/$T/"
    start env LD_LIBRARY_PATH="$M1/$T" cat
    answers one one
    grep -q "$M1/$T/libc" "/proc/$program/maps"
    mkdir "$M1/.quorum/txn/t"
    : >"$M1/.quorum/txn/t/tree/$T/${library##*/}"
    /bin/echo >"$M1/.quorum/txn/t/commit"
    rmdir "$M1/.quorum/txn/t"
    stat "$M1/$T/${library##*/}" >/dev/null
    answers two two
    ends_well
}
