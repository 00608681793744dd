# A copy of a control file is whole, or fails, whichever program makes it.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    Q=$MNT/.quorum
    t=${T#"$MNT/"}
    mkdir d
    head -c 200000 /dev/urandom >d/f
    copies=("$Q/snapshot.db" "$Q/tar/head/$t/d.tar")
}
teardown() {
    exec 8<&-
    leave_test
}

copier() { within 30 python3 "$BATS_TEST_DIRNAME/copiers.py" "$@"; }

# Each of these writes its copy of a file to the standard output.
busybox_cat() { busybox cat "$1"; }
busybox_cp() { busybox cp "$1" "$S/copy" && cat "$S/copy"; }
busybox_tar() { busybox tar -c -C "${1%/*}" "${1##*/}" | tar -xO; }
bsd_tar() { bsdtar -cf - -C "${1%/*}" "${1##*/}" | tar -xO; }
gnu_cpio() { (cd "${1%/*}" && cpio --quiet -oH ustar <<<"${1##*/}") | tar -xO; }
rsync_it() { rsync -I "$1" "$S/copy" && cat "$S/copy"; }

# is_copy_of FILE COPY: each snapshot has the record of the one before it, so no two are equal.
is_copy_of() {
    if [[ $1 != *.db ]]; then
        cmp "$2" <(cat "$1") || return 1
        return 0
    fi
    within 60 "$QUORUMFS" check "$2" | grep -q "revision $(rev)\b" || return 1
    same size "$(stat -c %s "$2")" \
        "$(sqlite3 "file:$2?immutable=1" 'SELECT page_size * page_count FROM pragma_page_size, pragma_page_count')"
}

is_whole() { # is_whole FILE COMMAND...
    "${@:2}" "$1" >"$S/seen"
    [ -s "$S/seen" ] || fail "$1 by ${*:2} is empty"
    is_copy_of "$1" "$S/seen" || fail "$1 by ${*:2}"
}

@test "snapshot.db and archives are whole, also for programs that go by the size" {
    local file how
    for file in "${copies[@]}"; do
        for how in busybox_cat busybox_cp busybox_tar bsd_tar gnu_cpio rsync_it; do
            is_whole "$file" $how
        done
        for how in by_sendfile by_splice by_tarfile; do is_whole "$file" copier $how; done
    done
}

# bats test_tags=slow
@test "Java copies them whole" {
    command -v java >/dev/null || skip "there is no java"
    echo 'import java.nio.file.*; class Copy { public static void main(String[] a) throws Exception {
        for (int i = 1; i < a.length; i++) Files.copy(Path.of(a[i]), Path.of(a[0] + i)); } }' \
        >"$S/Copy.java"
    java "$S/Copy.java" "$S/copy" "${copies[@]}"
    is_copy_of "${copies[0]}" "$S/copy1"
    is_copy_of "${copies[1]}" "$S/copy2"
}

# bats test_tags=slow
@test "a copy that grows after the stat fails for a program that goes by the size, and no other" {
    local file grow="head -c 900000 /dev/urandom >\$(mktemp $T/d/XXXXXX)"
    for file in "${copies[@]}"; do
        ! copier by_size "$file" "$grow" >/dev/null 2>"$S/said" || fail "$file was cut off"
        grep -q 'Stale file handle' "$S/said"
        grep -q 'has grown' "$Q/why"
        copier to_the_end "$file" "$grow" >"$S/seen"
        is_copy_of "$file" "$S/seen"
    done
    # A buffered reader asks for more than it wants, and this file grows by less than its buffer.
    fails_with 'Stale file handle' copier by_tarfile "${copies[1]}" "echo >$T/d/small"
}

@test "small control files are whole by sendfile" {
    local file
    mkdir "$Q/leases/l" "$Q/txn/t" "$Q/bookmarks/b"
    echo 1000 >"$Q/leases/l/ttl"
    exec 8>"$Q/locks/k"
    printf v >&8
    for file in README hash revision config/quota members/1/role leases/l/{ttl,alive} \
        txn/t/status bookmarks/b/revision locks/k; do
        is_whole "$Q/$file" busybox_cat
    done
    busybox cat "$Q/leases/l/remaining" >"$S/seen"
    grep -Eqx '[0-9]{3,4}' "$S/seen"
    rmdir "$Q/leases/l" "$Q/txn/t" "$Q/bookmarks/b"
}

@test "a small file that becomes shorter while it is open is whole, or the call fails" {
    local ttl=$Q/leases/m/ttl
    mkdir "$Q/leases/m"
    echo 1000000 >"$ttl"
    same "after a stat" "$(copier by_splice "$ttl" "echo 999 >$ttl; test -s $ttl")" 1000000
    echo 1000000 >"$ttl"
    exec 8<"$ttl"
    echo 999 >"$ttl"
    same "beside an older reader" "$(busybox cat "$ttl")" 999
    same "the older reader" "$(busybox cat <&8)" 1000000
    rmdir "$Q/leases/m"
}

@test "a stream does not seem to end for a program that uses sendfile or splice" {
    local stream reader
    stream=$Q/since/$(rev)/$t/.events
    echo 1 >new
    mkfifo "$S/pipe"
    busybox cat "$stream" >"$S/pipe" 3>&- &
    reader=$!
    exec 8<"$S/pipe"
    same "the first event" "$(within 30 head -1 <&8 | cut -f2,3)" "$(printf 'put\t%s' "$t/new")"
    kill $reader
    wait $reader || true
}
