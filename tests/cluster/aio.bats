# A member needs the kernel's asynchronous I/O, and says what to do if it gets none.
load ../lib/harness

setup() { root_file; }
teardown() { nothing_left; }

names_remedies() { # names_remedies WORD of quorumfs...
    fails_with 'use a kernel with CONFIG_AIO' within 60 lacking aio "$QUORUMFS" "$@"
    fails_with 'raise the sysctl fs.aio-max-nr' within 60 lacking aio-events "$QUORUMFS" "$@"
}

@test "a start without AIO names the remedy" {
    "$QUORUMFS" init "$DIR"
    names_remedies serve "$DIR"
}

# bats test_tags=slow
@test "so do init and a start on a disk with direct I/O, where libraft tries AIO at once" {
    truncate -s 1G "$QFS_ROOT/image"
    mkfs.ext4 -q "$QFS_ROOT/image"
    mount --mkdir -o loop "$QFS_ROOT/image" "$QFS_ROOT/disk"
    names_remedies init "$QFS_ROOT/disk/q"
    "$QUORUMFS" init "$QFS_ROOT/disk/q"
    names_remedies serve "$QFS_ROOT/disk/q"
    umount "$QFS_ROOT/disk"
}

# bats test_tags=slow
@test "a running member that gets no AIO for its next segment names the remedy, and loses nothing" {
    local tracer n=0
    mkdir -p "$MNT"
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 daemon_start # that check does not work under strace
    strace -f -p "$(daemon_pid)" -e trace=io_setup -e inject=io_setup:error=EAGAIN \
        2>"$QFS_ROOT/trace" 3>&- &
    tracer=$!
    wait_until 10 grep -q attached "$QFS_ROOT/trace"
    while ((n < 40)) && within 60 dd if=/dev/urandom of="$MNT/$n" bs=500K count=1 conv=fsync; do
        n=$((n + 1))
    done
    wait_until 10 grep -q 'the member stops: .*raise the sysctl fs.aio-max-nr' "$MNT.log"
    wait "$tracer"
    daemon_gone 1
    daemon_start
    same "the last file that was acknowledged" "$(stat -c %s "$MNT/$((n - 1))")" 512000
    daemon_stop
}
