#!/usr/bin/env bats
# With default settings, another user of the machine gets no secret: not from a file, and not by the port.
load ../lib/harness
load ../lib/cluster
load ../lib/commands

setup_file() {
    root_file
    allow_coming_and_going
    allow_log '2 voters tolerate'
}
teardown_file() { log_check && nothing_left; }
setup() {
    S=$QFS_ROOT/s$BATS_TEST_NUMBER port=$(next_ports) pids=()
    mkdir -m 755 "$S" && cd "$S" || return
    install -d -o 1234 -g 1234 own
    install "$QUORUMFS" program
}
teardown() {
    local mount
    cd /
    for mount in "$S"/m?; do
        ! MNT=$mount mounted || MNT=$mount daemon_stop
    done
    ((${#pids[@]} == 0)) || { kill "${pids[@]}" 2>/dev/null; wait "${pids[@]}"; } || true
    log_check "$S"
}

SECRET=the-secret-to-look-for
OTHER=(setpriv --reuid 1234 --regid 1234 --clear-groups)
start() { DIR=$S/d$1 MNT=$S/m$1 daemon_start; }
stop() { (MNT=$S/m$1 daemon_stop); } # it leaves the working directory
open_to_others() { # the files outside of mounts in which another user finds one of these texts
    "${OTHER[@]}" find . -xdev -type f -readable ! -name program ! -name '*.log' \
        -exec grep -laF "${@/#/-e}" {} + 2>/dev/null || true
}
serves() { quorumfs control revision --mount "$1" >/dev/null 2>&1; }
serve() { # serve DIR [OPTION...]: as $AS, or as root
    "${AS[@]}" ./program serve "$@" --etcd off >>"$1.log" 2>&1 3>&- &
    pids+=($!)
}

makes_all_files() { # makes_all_files UMASK
    umask "$1"
    mkdir d1 d2 d3 d4 d5 d6 d7 m4 backups # as the mount points of file systems of their own
    quorumfs init d1 --listen "127.0.0.1:$port" --closed yes
    start 1
    mkdir -m 700 m1/secrets
    mkdir -m 755 m1/secrets/app
    quorumfs put m1/secrets/app/key $SECRET --mode 644
    quorumfs member add --mount m1 -o member.token
    quorumfs member add --mount m1 --reader >reader.token
    quorumfs token create web --read secrets/app --mount m1 >old.token
    quorumfs token rotate web --mount m1 >>web.token
    quorumfs token create nightly --backup --mount m1 -o backup.token
    quorumfs join d2 member.token --listen "127.0.0.1:$((port + 1))"
    quorumfs join d3 reader.token --feeds 0
    quorumfs backup m1 file.db
    quorumfs backup backups --token-file backup.token
    quorumfs check file.db
    quorumfs restore file.db d5
    quorumfs restore d5 d6
    quorumfs follow m1/secrets/app copy --once
    quorumfs follow m1/secrets/app plain --once --plain --state plain.state
    quorumfs follow secrets/app remote --once --token-file web.token
    quorumfs follow secrets/app/key single --once --plain --state single.state --token-file web.token
    quorumfs mount d4 m4 -o create
    quorumfs put m4/key $SECRET --mode 600
    quorumfs compact --wipe --mount m4
    quorumfs stop m4
    quorumfs init d7 --id 1 --cluster "1=127.0.0.1:$((port + 2))"
    serve d7
    wait_until 30 serves d7
    quorumfs put key $SECRET --mount d7

    for place in d1 d2 d3 d4 d5 d6 d7 file.db backups copy/ plain remote/ single; do
        grep -Rqa -D skip $SECRET $place || fail "$place lacks the secret, so the search shows nothing"
    done
    echo $SECRET >planted
    mapfile -t tokens < <(cat ./*.token)
    same 'files that others read' "$(open_to_others $SECRET "${tokens[@]}")" ./planted
    same 'what others can change' "$("${OTHER[@]}" find d? ./*.token file.db copy plain remote \
        single ./*.state ! -type l -writable 2>/dev/null)" ''
}

@test "no command leaves a secret where another user can read it, with the umask 022" {
    makes_all_files 022
}

@test "no command leaves a secret where another user can read it, with the umask 000" {
    makes_all_files 000
}

@test "a start closes a data directory that an earlier release has left open, and says so" {
    quorumfs init d1
    start 1
    quorumfs put m1/key $SECRET --mode 600
    stop 1
    chmod 755 d1
    chmod 644 d1/state-*
    [ -n "$(open_to_others $SECRET)" ]
    allow_log 'were readable by all users'
    start 1
    grep 'were readable by all users, and are private now' m1.log
    same 'open files' "$(find d1 -perm /077)" ''
    same content "$(cat m1/key)" $SECRET
    stop 1
    start 1
    same 'warnings after a second start' "$(grep -c 'were readable' m1.log)" 1
}

@test "a directory that is not the daemon's keeps its mode, and a file that stays open stops the start" {
    mkdir -m 777 volume
    mkdir -m 1777 shared
    as_user init volume
    quorumfs init shared
    same modes "$(stat -c %a volume shared | xargs)" '777 1777'
    same 'open files' "$(find volume shared -mindepth 1 -perm /077)" ''
    chown root volume/state-1.db
    chmod 666 volume/state-1.db
    fails_with 'state-1.db", and its mode cannot be changed' as_user serve volume --etcd off
}

@test "another user's link in an open data directory stops the start, and its target keeps its mode" {
    mkdir -m 1777 shared
    quorumfs init shared
    install -m 644 /dev/null public
    "${OTHER[@]}" ln -s ../public shared/state-2.db
    fails_with 'state-2.db" is a symbolic link of another user' quorumfs serve shared --etcd off
    same mode "$(stat -c %a public)" 644
}

@test "a token's file keeps a group that was chosen for it, and one that cannot be closed gets no secret" {
    quorumfs init d1 --listen "127.0.0.1:$port" --closed yes
    start 1
    install -m 644 -g 1234 /dev/null file
    quorumfs token create web --read app --mount m1 >file
    same mode "$(stat -c %a file)" 640
    install -m 666 -o 1234 /dev/null foreign
    fails_with 'use -o FILE' bash -c 'setpriv --bounding-set -fowner "$@" >foreign' - \
        "$QUORUMFS" token create other --read app --mount m1
    [ ! -s foreign ]
    same tokens "$(quorumfs token list --mount m1 | grep -c other)" 0
}

@test "without TLS, another user cannot join" {
    quorumfs init d1 --listen "127.0.0.1:$port"
    start 1
    fails_with 'it runs as user 1234, and a cluster without TLS admits only root' \
        as_user join own/d "127.0.0.1:$port" --listen "127.0.0.1:$((port + 1))"
    same members "$(ls m1/.quorum/members)" 1
    quorumfs join d2 "127.0.0.1:$port" --listen "127.0.0.1:$((port + 1))"
}

@test "without TLS, another user can neither call as a member nor answer for one" {
    local list="1=127.0.0.1:$port,2=127.0.0.1:$((port + 1)),3=127.0.0.1:$((port + 2))" id
    for id in 1 2; do quorumfs init d$id --id $id --cluster "$list" "${PATIENT[@]}"; done
    as_user init own/d3 --id 3 --cluster "$list" "${PATIENT[@]}"
    AS=("${OTHER[@]}")
    serve own/d3
    DIR=$S/d1 MNT=$S/m1 daemon_launch
    start 2
    wait_until 60 quorumfs put m2/key $SECRET --mode 600
    wait_until 30 grep 'a connection from .* is refused: it runs as user 1234' m2.log
    wait_until 30 grep 'member 3 at .*: it runs as user 1234' m2.log
    same 'files that others read' "$(open_to_others $SECRET)" ''
}

@test "without TLS, an ordinary user's members work together, and with insecure = yes anybody joins" {
    AS=("${OTHER[@]}")
    as_user init own/d1 --listen "[::1]:$port"
    serve own/d1
    wait_until 30 serves own/d1
    as_user join own/d2 "[::1]:$port" --listen "127.0.0.1:$((port + 1))"
    serve own/d2
    wait_until 30 serves own/d2
    fails_with 'it runs as user 1234' quorumfs join d3 "[::1]:$port" --listen "127.0.0.1:$((port + 2))"
    quorumfs init d1 --listen "127.0.0.1:$((port + 3))" --insecure yes
    start 1
    as_user join own/d4 "127.0.0.1:$((port + 3))" --listen "127.0.0.1:$((port + 4))"
}

@test "a safety setting that would have no effect is refused, and status names it" {
    local without='would have no effect, since the cluster runs without TLS' unused='etcd-ca has no effect'
    openssl req -x509 -newkey ed25519 -nodes -subj /CN=ca -days 2 -keyout ca.key -out ca.pem 2>/dev/null
    ends_with 1 "$without" quorumfs init d1 --listen "127.0.0.1:$port" --tls-ca "$S/ca.pem"
    ends_with 1 '--key FILE' quorumfs init d1 --id 1 --cluster "1=127.0.0.1:$port" --tls-ca "$S/ca.pem"
    ends_with 1 'join token' quorumfs join d2 "127.0.0.1:$port" --tls-ca "$S/ca.pem"
    ends_with 1 "$without" quorumfs mount d1 m1 -o create --tls-ca "$S/ca.pem"
    ends_with 1 "$unused" quorumfs init d1 --etcd "http://127.0.0.1:$port" --etcd-ca "$S/ca.pem"
    ends_with 1 "$unused" quorumfs init d1 --etcd-ca "$S/ca.pem"
    ends_with 1 'it needs etcd-ca' quorumfs init d1 --etcd "https://127.0.0.1:$port" --etcd-crl "$S/ca.pem"
    absent d1
    quorumfs init d3 --closed yes --tls-ca "$S/ca.pem" --etcd "unix:$S/api,https://127.0.0.1:$port" --etcd-ca "$S/ca.pem"

    quorumfs init d1 --etcd "http://127.0.0.1:$port"
    printf '%s\n' "tls-ca = $S/ca.pem" "etcd-ca = $S/ca.pem" >>d1/quorumfs.conf
    start 1
    ends_with 2 'is a setting of the member' quorumfs config set tls-ca "$S/ca.pem" --mount m1
    wait_until 30 grep 'tls-ca and tls-cert have no effect' m1/.quorum/health
    run quorumfs status m1
    [[ $status != 0 && $output == *"$unused"* && $output == *'tls-ca and tls-cert have no effect'* ]]
}

@test "a backup without a majority is written, and fails" {
    quorumfs init d1 --listen "127.0.0.1:$port" --reads local
    start 1
    quorumfs join d2 "127.0.0.1:$port" --listen "127.0.0.1:$((port + 1))"
    start 2
    quorumfs join d3 "127.0.0.1:$port" --listen "127.0.0.1:$((port + 2))"
    start 3
    quorumfs status m1 --wait
    quorumfs backup m1 whole.db
    stop 1
    (MNT=$S/m2 daemon_kill)
    (MNT=$S/m3 daemon_kill)
    QUORUMFS_TIMEOUT=1s start 1
    run quorumfs backup m1 alone.db
    same status "$status" 1
    [[ $output == *'the backup is written, but no majority'* ]]
    quorumfs check alone.db
    run "$BATS_TEST_DIRNAME/../../examples/backup.sh" m1 nightly
    same 'status of backup.sh' "$status" 1
}
