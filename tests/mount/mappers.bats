#!/usr/bin/env bats
# A shared mapping for writing ends its program, and the log says why. Mappings for reading work.
# shellcheck disable=SC2016 # texts for other shells
load ../lib/harness
load ../lib/linger
setup_file() { mount_file && allow_log 'cannot be written through a shared mapping'; }
teardown_file() { unmount_file; }
setup() { enter_test && needs_shared_mappings; }
teardown() { leave_test; }

PYTHON=/usr/bin/python3 # it has Debian's modules
STORE='import mmap, os, sys; mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)[0] = 33'

is_refused() { # is_refused FILE COMMAND...: FILE is a pattern
    local status=0
    within 60 env --default-signal=BUS "${@:2}" || status=$?
    same "the status of $2" $status $((128 + $(kill -l BUS)))
    expect_log "/$1\" cannot be written through a shared mapping, so .*SIGBUS: keep the file on a"
}

@test "a program that maps a file for writing gets SIGBUS, and the file stays" {
    put f value
    is_refused f $PYTHON -c "$STORE" f
    same "lines in the log" "$(grep -c "${T##*/}/f\" cannot be written" "$MNT.log")" 1
    holds f value
    put f next
    holds f next
}

@test "so it does after it has read the file by another mapping, and beside busy threads" {
    put f value
    is_refused f $PYTHON -c '
import mmap, os, threading
def churn():
    while True:
        mmap.mmap(-1, 4096).close()
fd = os.open("f", os.O_RDWR)
assert mmap.mmap(fd, 0, prot=mmap.PROT_READ)[:] == b"value"
threading.Thread(target=churn, daemon=True).start()
mmap.mmap(fd, 0)[0] = 33'
    holds f value
}

@test "so it does on a mount that has outlived its daemon" {
    put f value
    cd /
    restart HUP
    expect_log 'took over the mount'
    is_refused f $PYTHON -c "$STORE" "$T/f"
    holds "$T/f" value
}

@test "so it does in a transaction and in a lease" {
    local q=$MNT/.quorum
    put f value
    mkdir "$q/txn/t" "$q/leases/w"
    echo 600 >"$q/leases/w/ttl"
    put "$q/leases/w/keys/k" value
    put "$q/txn/t/tree/${T#"$MNT/"}/f" staged
    is_refused k $PYTHON -c "$STORE" "$q/leases/w/keys/k"
    is_refused txn $PYTHON -c "$STORE" "$q/txn/t/tree/${T#"$MNT/"}/f"
    rmdir "$q/txn/t" "$q/leases/w"
}

# changes_cached_page: A changes a page that B has read, so the kernel asks nobody.
changes_cached_page() {
    put f 'old old'
    actor_start A
    actor_start B setsid
    A open 3 f +
    B open 3 f r
    A mmap 3 0 s 7
    B mmap 3 0 r 7
    B mread 0 0 3
    A mwrite 0 0 new
}

@test "a change to a page that was read for somebody else fails, with its other writes" {
    changes_cached_page
    A fails EIO msync 0
    A fails EIO pwrite 3 4 new
    A fails EIO close 3
    expect_log '/f" cannot be written through a shared mapping, so what was written there is dropped'
    holds f 'old old'
}

@test "such a page does not hold up a truncation" {
    changes_cached_page
    B truncate f 5
    A fails EIO msync 0
    holds f 'old o'
}

@test "a private mapping of a file with O_RDWR can be changed" {
    put f value
    actor_start A
    A open 3 f +
    A mmap 3 0 p 5
    A mwrite 0 0 V
    A mread 0 0 5
    same "its copy" "$(said)" Value
}

# ---- Real programs ----

sources() {
    echo 'int main(void) { return 0; }' >main.c
    cc -c -fPIC main.c
}

@test "LMDB and SQLite's WAL mode are refused before they acknowledge a commit" {
    is_refused lock.mdb $PYTHON -c 'import lmdb; lmdb.open("db").begin(write=True).commit()'
    is_refused wal-shm sqlite3 wal 'pragma journal_mode = wal; create table t(a)'
}

@test "SQLite works with mmap_size, and in WAL mode with an exclusive lock" {
    local how
    for how in 'mmap_size = 0' 'mmap_size = 1000000' 'locking_mode = exclusive; pragma journal_mode = wal'; do
        sqlite3 db "pragma $how; create table t(a); insert into t values(zeroblob(9000));
            insert into t select * from t"
        same rows "$(sqlite3 db "pragma $how; select sum(length(a)) from t" | tail -1)" 18000
        rm db
    done
}

# bats test_tags=slow
@test "gold, lld, tdb and gdbm are refused" {
    sources
    is_refused gold ld.gold -shared main.o -o gold
    is_refused 'lld[^/]*' ld.lld -shared main.o -o lld
    is_refused tdb tdbtool tdb create tdb
    is_refused gdbm gdbmtool gdbm store key value
}

# bats test_tags=slow
@test "with shared-mappings = no, gold, lld and tdb do without" {
    daemon_stop
    daemon_start --shared-mappings no
    cd "$T"
    sources
    cc -fuse-ld=gold main.o -o gold && ./gold
    cc -fuse-ld=lld main.o -o lld && ./lld
    printf 'create tdb\nstore key value\n' | tdbtool
    tdbdump tdb | grep -q '"value"'
    daemon_stop
    daemon_start
}

# bats test_tags=slow
@test "git, GNU ld, cp, rsync, vim, ripgrep, exec and dlopen work" {
    sources
    cc -fuse-ld=bfd main.o -o program
    cc -fuse-ld=bfd -shared main.o -o library.so
    cp program copied
    rsync copied synced
    ./synced
    $PYTHON -c 'import ctypes; assert ctypes.CDLL("./library.so").main() == 0'
    vim -u NONE -i NONE -es -c 's/0/1/' -c wq main.c
    rg --mmap -q 'return 1' main.c
    git init -q
    git add .
    git -c user.name=a -c user.email=a@b commit -qm first
    git gc -q
    git fsck
}

# bats test_tags=slow
@test "GeoIP, cdb, LMDB without its lock file, Python and Java read their mappings" {
    { # one node that leads every address to the text "here"
        printf '\0\0\21\0\0\21' && head -c 16 /dev/zero
        printf 'Dhere\253\315\357MaxMind.com\351Jnode_count\301\1Krecord_size\241\30Jip_version\241\4'
        printf 'Mdatabase_typeAtIlanguages\0\4Kbuild_epoch\1\2\1Kdescription\340'
        printf '[binary_format_major_version\241\2[binary_format_minor_version\240'
    } >geo.mmdb
    mmdblookup --file geo.mmdb --ip 192.0.2.1 | grep -q here
    echo key value | cdb -c -m map.cdb
    same cdb "$(cdb -q map.cdb key)" value
    $PYTHON -c '
import lmdb, mmap, os, shutil, sys
with lmdb.open(sys.argv[1]) as db, db.begin(write=True) as txn:
    txn.put(b"key", b"value")
shutil.copytree(sys.argv[1], "db")
assert lmdb.open("db", readonly=True, lock=False).begin().get(b"key") == b"value"
assert b"here" in mmap.mmap(os.open("geo.mmdb", os.O_RDWR), 0, access=mmap.ACCESS_READ)[:]' "$S/db"
    cat >"$S/Map.java" <<'END'
import java.nio.channels.FileChannel;

class Map {
    public static void main(String[] args) throws Exception {
        FileChannel file = FileChannel.open(java.nio.file.Path.of("geo.mmdb"));
        System.exit(file.map(FileChannel.MapMode.READ_ONLY, 0, file.size()).get(2) - 17);
    }
}
END
    within 120 java "$S/Map.java"
}
