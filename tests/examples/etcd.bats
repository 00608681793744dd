# Keys of an etcd as files.
load ../lib/harness
load ../lib/cluster
load ../lib/etcd
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

# What `etcdctl get --prefix "" --write-out json` of etcd 3.4 says of: /app = x, /app/conf of two lines, an empty /app/empty, /dir/ = z, /services/web/1 with a
# byte 1, /services/web/2 with a lease, and plain = y.
etcd_says() {
    cat <<'E'
{"header":{"cluster_id":14841639068965178418,"member_id":10276657743932975437,"revision":8,"raft_term":2},"kvs":[{"key":"L2FwcA==","create_revision":5,"mod_revision":5,"version":1,"value":"eA=="},{"key":"L2FwcC9jb25m","create_revision":2,"mod_revision":2,"version":1,"value":"b25lCnR3bw=="},{"key":"L2FwcC9lbXB0eQ==","create_revision":3,"mod_revision":3,"version":1},{"key":"L2Rpci8=","create_revision":7,"mod_revision":7,"version":1,"value":"eg=="},{"key":"L3NlcnZpY2VzL3dlYi8x","create_revision":4,"mod_revision":4,"version":1,"value":"YQFi"},{"key":"L3NlcnZpY2VzL3dlYi8y","create_revision":8,"mod_revision":8,"version":1,"value":"MTAuMC4wLjg=","lease":7587899668725226764},{"key":"cGxhaW4=","create_revision":6,"mod_revision":6,"version":1,"value":"eQ=="}],"count":7}
E
}

@test "keys become files, and those that cannot are named" {
    local status=0
    etcd_says | "$QFS_EXAMPLES/from-etcd.py" . >"$S/out" 2>"$S/left" || status=$?
    same status "$status" 1
    same files "$(find . -type f | sort | paste -sd' ')" './app/.value ./app/conf ./app/empty ./plain ./services/web/1'
    holds app/conf 'one\ntwo'
    holds app/empty ''
    holds services/web/1 'a\001b'
    same "left out" "$(sed 's/.*: //' "$S/left" | paste -sd' ')" '/dir/ /services/web/2'
}

# bats test_tags=slow
@test "a second time only what has changed is written" {
    local before
    etcd_says | "$QFS_EXAMPLES/from-etcd.py" . >/dev/null 2>&1 || true
    echo other >plain
    before=$(rev)
    etcd_says | "$QFS_EXAMPLES/from-etcd.py" . >/dev/null 2>&1 || true
    same revisions $(($(rev) - before)) 1
    holds plain y
}

# bats test_tags=slow
@test "a key that cannot be written ends it with a sentence" {
    mkdir "$S/readonly"
    mount --bind -o ro . "$S/readonly"
    run "$QFS_EXAMPLES/from-etcd.py" "$S/readonly" < <(etcd_says)
    umount "$S/readonly"
    same "what it says" "$status $output" "1 from-etcd: stopped at /app: Read-only file system"
}

# ---- There and back -----------------------------------------------------------------------------------------------------------------

# bats test_tags=long
@test "what goes to an etcd and comes back is the same, whatever its names and bytes" {
    etcd_start
    python3 -c '
import os, random
random.seed(1)
for i in range(2000):
    d = "tree/d%d" % (i % 50)
    os.makedirs(d, exist_ok=True)
    with open("%s/f %d\N{SNOWMAN}" % (d, i), "wb") as f:
        f.write(random.randbytes(random.choice((0, 10, 300))))
os.makedirs("tree/key")
for name, text in ("tree/key/.value", "of the directory"), ("tree/key/sub", "below"):
    with open(name, "w") as f: f.write(text)'
    within 60 "$QFS_EXAMPLES/to-etcd.py" tree
    same "the key that is a directory" "$(etcdctl get /key --print-value-only)" 'of the directory'
    etcdctl get --prefix / --write-out json | within 60 "$QFS_EXAMPLES/from-etcd.py" back
    diff -r tree back
    echo changed >'tree/key/sub'
    ln -s sub tree/key/link
    fails_with 'left out, it is a symbolic link: tree/key/link' "$QFS_EXAMPLES/to-etcd.py" tree
    same "what has changed" "$(etcdctl get /key/sub --print-value-only)" changed
    etcdctl user add root:secret && etcdctl user grant-role root root && etcdctl auth enable
    fails_with 'user name is empty' "$QFS_EXAMPLES/to-etcd.py" tree/key
    ETCDCTL_USER=root:secret "$QFS_EXAMPLES/to-etcd.py" tree/d1
    etcd_end
    fails_with 'no answer of the etcd at http://127' "$QFS_EXAMPLES/to-etcd.py" tree
}
