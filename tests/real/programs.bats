#!/usr/bin/env bats
# The rows of the table that share one cluster. table.bash says what a row is, and jobs.bash has
# the jobs that several rows do.
# shellcheck disable=SC2016 # a job's shell expands its text
# bats file_tags=slow

load table
load jobs

setup_file() {
    SERVERS=$("$QFS_LIB/unpacked.sh" servers)/usr
    export SERVERS
    table_file
    member_stop 3
    echo 'hard-links = copy' >>"$QFS_ROOT/d3/quorumfs.conf"
    members_start 3
}
teardown_file() { table_file_end; }
setup() { enter_row; }
teardown() { leave_row; }

# ---- Servers ------------------------------------------------------------------------------------

UWSGI='exec uwsgi --die-on-term --plugins 0:notfound --check-static "$1" --http-socket "127.0.0.1:$2"'

@test "uWSGI" { row stats_first serves "$UWSGI"; }

@test "uWSGI --offload-threads" { row stats_first serves "$UWSGI --offload-threads 1"; }

# By default it keeps a file open for a second, and serves its old content meanwhile, also on ext4.
@test "lighttpd" {
    row serves 'printf "server.%s\n" "document-root = \"$1\"" "port = $2" "bind = \"127.0.0.1\"" \
        "stat-cache-engine = \"disable\"" >conf
        exec "$SERVERS/sbin/lighttpd" -D -m "$SERVERS/lib/lighttpd" -f conf'
}

@test "webfs" { row serves 'exec "$SERVERS/bin/webfsd" -F -4 -i 127.0.0.1 -r "$1" -p "$2"'; }

@test "mini_httpd" { row stats_first serves 'exec "$SERVERS/sbin/mini_httpd" -D -h 127.0.0.1 -d "$1" -p "$2"'; }

@test "busybox httpd" { row stats_first serves 'exec busybox httpd -f -h "$1" -p "127.0.0.1:$2"'; }

@test "gunicorn" {
    row stats_first serves 'cat >app.py <<END
import os
def application(request, respond):
    file = open("$1" + request["PATH_INFO"], "rb")
    size = os.fstat(file.fileno()).st_size
    respond("200 OK", [("Content-Length", str(size))])
    return request["wsgi.file_wrapper"](file) if size else []
END
        exec gunicorn --timeout 0 --bind "127.0.0.1:$2" app'
}

@test "php -S" { row stats_first serves 'exec php -n -t "$1" -S "127.0.0.1:$2"'; }

# ---- Copiers ------------------------------------------------------------------------------------

@test "pv" { row copies 'pv -q "$1" >"$2"'; }

@test "mbuffer" { row copies 'mbuffer -q -m 1M -i "$1" -o "$2"'; }

@test "sponge" { row copies 'sponge "$2" <"$1"'; }

@test "zip and unzip" { row copies 'rm -f "$2.zip" && zip -qj "$2.zip" "$1" && unzip -p "$2.zip" >"$2"'; }

@test "rclone" { row copies 'rclone --config "" --retries 1 copyto "$1" "$2"'; }

@test "unison" { row copies 'unison -batch -silent -ignorearchives "$1" "$2"'; }

# ---- Language runtimes --------------------------------------------------------------------------

@test "libc++: std::filesystem::copy_file" {
    clang++ -std=c++20 -stdlib=libc++ -o copy_file "$BATS_TEST_DIRNAME/copy_file.cpp"
    row copies "$S/copy_file"' "$1" "$2"'
}

@test "Ruby: IO.copy_stream" { row copies 'ruby --disable-gems -e "IO.copy_stream(*ARGV)" "$1" "$2"'; }

@test "PHP: copy" { row maps copies 'php -n -r "exit(copy(\$argv[1], \$argv[2]) ? 0 : 1);" "$1" "$2"'; }

@test "PHP: readfile" { row maps reads 'php -n -r "exit(readfile(\$argv[1]) === false ? 1 : 0);" "$1"'; }

@test "Perl: File::Copy" { row copies 'perl -MFile::Copy -e "copy(shift, shift) or die \$!" "$1" "$2"'; }

@test "Tcl: file copy" { row copies 'echo "file copy $1 $2" | tclsh /dev/stdin'; }

@test "Lua: io" { row copies 'lua5.4 -e "assert(io.output([[$2]]):write(io.input([[$1]]):read([[a]])):close())"'; }

# ---- Editors ------------------------------------------------------------------------------------

@test "ed" { row edits 'ed -p "$1: " "$1"' 's/^/{/\n' 'w\n' 'q\n'; }

@test "Emacs" { row edits 'emacs -Q -nw "$1"' '{' '\x18\x13' '\x18\x03' 'Save anyway' 'yes\r'; }

@test "joe" { row edits 'joe "$1"' '{' '\x0bx' '' 'is newer' y; }

@test "mg" { row edits 'mg "$1"' '{' '\x18\x13' '\x18\x03' 'Save anyway' 'yes\r'; }

# ---- Lockers ------------------------------------------------------------------------------------

@test "setlock" { row locks 'setlock "$1" sh -c "$2"' 'setlock -n "$1" sh -c "$2"'; }

@test "Python: filelock" {
    local program='import filelock, os, sys
with filelock.FileLock(sys.argv[1], timeout=int(sys.argv[3])): sys.exit(os.system(sys.argv[2]) != 0)'
    row locks "$DEBIAN_PYTHON -c '$program' \"\$@\" -1" "$DEBIAN_PYTHON -c '$program' \"\$@\" 0"
}

@test "PHP: flock" {
    local program='$f = fopen($argv[1], "c"); flock($f, constant($argv[3]) | LOCK_EX) or exit(1);
        system($argv[2], $status); exit($status);'
    row locks "php -n -r '$program' \"\$@\" LOCK_EX" "php -n -r '$program' \"\$@\" LOCK_NB"
}

# gives_up HELD FREE: its exit statuses for a held lock on ext4, and for a free one on quorumfs.
gives_up() {
    differs "a free lock: status 0
a lock that another member holds: status $1
no update is lost
exit status 0" "a free lock: status $2
exit status 1" "it locks by a hard link, which quorumfs does not have"
}

@test "dotlockfile" {
    gives_up 4 4
    row locks 'dotlockfile -r 99 -i 1 "$1" sh -c "$2"' 'dotlockfile -r 0 "$1" sh -c "$2"'
}

@test "lockfile-create" {
    gives_up 4 4
    row locks 'until lockfile-create -q --retry 0 "$1"; do sleep 0.1; done; sh -c "$2" && lockfile-remove "$1"' \
        'lockfile-create --retry 0 "$1" && sh -c "$2" && lockfile-remove "$1"'
}

@test "procmail's lockfile" {
    gives_up 73 69
    row locks 'lockfile -1 "$1" && sh -c "$2" && rm -f "$1"' 'lockfile -r 0 "$1" && sh -c "$2" && rm -f "$1"'
}

# ---- Watchers, and tools of administrators ------------------------------------------------------

# entr misses a change that comes just as its command ends, so the write is repeated.
is_seen() { cmp "$2" seen || { "write_$1" "$2" && false; }; } # is_seen WAY VERSION

entr_job() {
    local way
    make_versions 8 5000 300000
    write_in_place v0
    spawn sh -c 'echo "$0" | entr -n cp "$0" seen' "$A/f"
    wait_until 20 cmp v0 seen
    for way in in_place:v1 by_rename:v2 in_place:v0; do
        wait_until 20 is_seen "${way%:*}" "${way#*:}"
        echo "it runs its command after a write ${way%:*}"
    done
}

@test "entr" { row entr_job; }

fs_watch_job() {
    spawn node -e 'fs.watch(process.argv[1], (event, name) => fs.appendFileSync("events", `${event} ${name}\n`))
        fs.writeFileSync("events", "")' "$A"
    wait_until 20 test -e events
    echo 1 >"$B/f"
    wait_until 20 grep 'change f' events
    mv "$B/f" "$B/g"
    wait_until 20 grep 'rename g' events
    sort -u events
}

@test "Node.js: fs.watch" { row fs_watch_job; }

logrotate_job() {
    local line
    printf '%s\n' "$A/log {" copytruncate 'rotate 2' compress delaycompress '}' >conf
    for line in 1 2 3; do
        echo "line $line" >>"$B/log"
        logrotate --force --state state conf
    done
    echo 'line 4' >>"$B/log"
    names_in "$B"
    zcat -f "$B"/log{.2.gz,.1,} | paste -sd ,
}

@test "logrotate" { row logrotate_job; }

node_exporter_job() {
    "$QFS_LIB/../../examples/metrics-textfile.sh" "$M1" "$B/quorumfs.prom"
    start_server 'exec "$SERVERS/bin/prometheus-node-exporter" --web.listen-address "127.0.0.1:$2" \
        --collector.disable-defaults --collector.textfile --collector.textfile.directory "$1"'
    $CURL "http://127.0.0.1:$PORT/metrics" >metrics
    grep -x 'node_textfile_scrape_error 0' metrics
    same "values" "$(grep -c ^quorumfs_ metrics)" "$(grep -c ^quorumfs_ "$B/quorumfs.prom")"
}

@test "node_exporter, with metrics-textfile.sh" { row node_exporter_job; }

# with_hard_links JOB: member 3 takes the place of member 1.
with_hard_links() {
    on_peer || A=$M3/$T
    "$@"
}

ssh_keygen_job() {
    ssh-keygen -q -t ed25519 -N '' -f key
    printf "%s $(<key.pub)\\n" old new >"$B/known_hosts"
    ssh-keygen -f "$A/known_hosts" -R old >&2
    echo "hosts: $(cut -d ' ' -f 1 "$B/known_hosts"), files: $(names_in "$B")"
}

@test "ssh-keygen -R, with hard-links = copy" { row with_hard_links ssh_keygen_job; }

dpkg_job() {
    local version
    mkdir -p package/DEBIAN admin
    echo /conf >package/DEBIAN/conffiles
    for version in 1 2; do
        printf '%s\n' 'Package: demo' "Version: $version" 'Architecture: all' 'Maintainer: nobody' \
            'Description: demo' >package/DEBIAN/control
        echo "version $version" | tee package/conf >package/data
        dpkg-deb -Z none --build package demo.deb >&2
        dpkg --log log --admindir admin --instdir "$A" --force-confnew --install demo.deb >&2
        echo edited >>"$B/conf"
    done
    env -C "$B" grep . conf conf.dpkg-old data
}

@test "dpkg, with hard-links = copy" { row with_hard_links dpkg_job; }

# ---- Clients of etcd ----------------------------------------------------------------------------

etcdctl_job() {
    ctl put /app/workers 4
    ETCD=$E2 ctl get --prefix /app/
    printf '%s\n' 'value("/app/workers") = "4"' '' 'put /app/workers 8' '' '' | ctl txn
    ETCD=$E3 ctl lock /app/lock -- echo locked
    status_of "a put with an unknown lease" ctl put --lease 1234 /app/lost 1
    ETCD=$E2 ctl del --prev-kv /app/workers
}

@test "etcdctl" { etcd_row etcdctl_job; }
