#!/usr/bin/env bats
# The remedies of releases.md help. Where an earlier release causes the trouble, that release runs first.
# bats file_tags=long
# shellcheck disable=SC2016 # the shells on the machines expand these
load ../lib/harness
load ../lib/netns
load ../lib/machines
load ../lib/manual

declare -gA COMMITS=([0.4.1]=ff248f68 [0.5.0]=c1222c0e [0.11.0]='')

# installs RELEASE N...: from now on, `quorumfs` on these machines is that release, or "this" one.
installs() {
    local id built program=$QFS_ROOT/bin/quorumfs
    if [ "$1" != this ]; then
        built=$("$QFS_LIB/release.sh" "${COMMITS[$1]}")
        program=$QFS_ROOT/bin/$1/quorumfs
        [ -e "$program" ] || install -D "$built" "$program"
    fi
    for id in "${@:2}"; do ln -sfn "$program" "$QFS_ROOT/of$id/lib/program"; done
    printf '#!/bin/sh\nexec "$(readlink /var/lib/program || echo "%s")" "$@"\n' \
        "$QFS_ROOT/bin/quorumfs" >"$QFS_ROOT/path/quorumfs"
}

restart() { types "host$1# systemctl restart quorumfs@q && quorumfs status /mnt/q --wait"; }
upgrade() { installs this "$1" && restart "$1"; }
runs() { same "the release on host$1" "$(at "$1" sed -n 's/^version: //p' /mnt/q/.quorum/status)" "$2"; }

# cluster_of RELEASE SIZE [OPTION]...: typed as that release wants it. The options are for `init`.
cluster_of() {
    local id
    installs "$1" 1 2 3 4
    types "host1# quorumfs init /var/lib/quorumfs/q --listen host1 ${*:3} && systemctl start quorumfs@q"
    for ((id = 2; id <= $2; id++)); do
        types "host1# quorumfs invite /mnt/q >join.token && scp join.token host$id:" \
            "host$id# quorumfs init /var/lib/quorumfs/q --join \"\$(cat join.token)\"" \
            "host$id# systemctl start quorumfs@q && quorumfs status /mnt/q --wait"
    done
}

write_app() { types "host1# mkdir -p /mnt/q/app/run && echo 'listen $1;' >/mnt/q/app/site.conf"; }

@test "members and a reader of 0.11.0 are upgraded, a member goes back, and the level is raised" {
    local id
    needs_failpoints # for the level 7
    installs 0.11.0 1 2 3 4
    types 'host1# QUORUMFS_TEST_FIRST_LEVEL=7 "$QFS_ROOT/bin/quorumfs" init /var/lib/quorumfs/q --listen host1' \
        'host1# systemctl start quorumfs@q'
    for id in 2 3; do
        types "host1# quorumfs member add --mount /mnt/q -o join.token && scp join.token host$id:" \
            "host$id# quorumfs join /var/lib/quorumfs/q join.token" \
            "host$id# systemctl start quorumfs@q && quorumfs status /mnt/q --wait"
    done
    types 'host1# quorumfs member add --mount /mnt/q --reader -o join.token && scp join.token host4:' \
        'host4# quorumfs join /var/lib/quorumfs/q join.token && systemctl start quorumfs@q'
    write_greeting hello
    for id in 2 3 1; do upgrade $id; done
    types 'host1# quorumfs status /mnt/q --readers | grep -F 0.11.0'
    upgrade 4
    types 'host1# quorumfs status /mnt/q --readers >readers && grep -q host4 readers && ! grep -F 0.11.0 readers'
    installs 0.11.0 1
    types releases.md#go-back-to-the-older-release
    runs 1 0.11.0
    reads_greeting 1 hello
    installs this 1
    types releases.md#upgrading 'host1# quorumfs config get level | grep -x 9'
}

@test "a release is skipped, the level is raised, and the backup leads back" {
    local id
    cluster_of 0.4.1 3
    write_greeting hello
    types 'host1# cp /mnt/q/.quorum/snapshot.db /var/backups/before-upgrade.db' \
        'host1# quorumfs status /mnt/q --wait' host{1,2,3}'# systemctl stop quorumfs@q'
    installs this 1 2 3
    types 'host2# systemctl start quorumfs@q &' 'host3# systemctl start quorumfs@q &' \
        'host1# systemctl start quorumfs@q' host{2,3}'# wait $!' \
        'host1# quorumfs config get level --mount /mnt/q | grep -x 7'
    for id in 1 2 3; do wait_until 60 at "$id" grep -qx 'checksums: yes' /mnt/q/.quorum/status; done
    write_greeting later
    types host{2,3}'# systemctl stop quorumfs@q'
    installs 0.4.1 1
    types upgrades.md#go-back-with-the-backup
    runs 1 0.4.1
    reads_greeting 1 hello
}

@test "a script notices its killed writer" {
    one_member
    types upgrades.md#check-a-writers-exit-status
}

@test "a service gets its access to a follower's copy back" {
    cluster_of 0.5.0 1
    types 'host1# mkdir -p /mnt/q/apps/web && chmod 700 /mnt/q/apps && echo v >/mnt/q/apps/web/conf' \
        'host1# quorumfs invite /mnt/q --name web7 --only apps/web >web7.token && scp web7.token web7:' \
        'web7$ quorumfs follow . live --once --line web7.token && stat -Lc %a live/apps | grep 755'
    upgrade 1
    installs this 4
    types upgrades.md#keep-a-services-access
}

@test "a reload and a check of 0.5.0 get along with what the reload has built" {
    local follow='quorumfs follow /mnt/q/app live --once' port
    local builds="--reload 'ln -sfn ../site.conf run/link && echo built >run/table'"
    cluster_of 0.5.0 1
    for port in 80 81; do
        write_app $port
        types "host1# $follow --reload 'mkdir run/cache'"
    done
    upgrade 1
    write_app 82
    types "host1# $follow --reload 'mkdir run/cache'"
    write_app 83
    types upgrades.md#let-a-reload-replace-its-files
    for port in 84 85; do
        write_app $port
        types "host1# $follow $builds"
    done
    holds "$QFS_ROOT/home/host1/live/run/table" 'built\n'
    write_app 86
    types "host1# ! $follow $builds --check '! grep -rv listen .'" \
        "host1# $follow $builds --check '! grep -rv --exclude table listen .' && grep 86 live/run/link"
}

@test "a check of 0.5.0 runs beside the copy again" {
    cluster_of 0.5.0 1
    write_app 80
    types 'host1# mkdir /var/lib/app && touch /var/lib/app/ca.pem' \
        "host1# quorumfs follow /mnt/q/app /var/lib/app/live --once --check 'cat ../../ca.pem'"
    upgrade 1
    write_app 81
    types upgrades.md#run-a-check-beside-the-copy
}

@test "variables in a follower's file are renamed" {
    local name follow='quorumfs follow --file app.conf --once'
    cluster_of 0.5.0 1
    write_app 80
    types 'host1# echo "echo \$FILE_MODE >$HOME/passed" >reload.sh' \
        'host1# printf "%s\n" FROM=/mnt/q/app TO=$HOME/live FILE_MODE=600 "RELOAD=\"sh $HOME/reload.sh\"" >app.conf' \
        "host1# $follow && stat -Lc %a live/site.conf | grep 644 && rm passed"
    upgrade 1
    types upgrades.md#rename-a-followers-variable
    holds "$QFS_ROOT/home/host1/passed" '600\n'
    for name in LINE RELAY; do
        types "host1# echo $name=mine >>app.conf && ! $follow" "host1# sed -i s/^$name/MY_OWN_$name/ app.conf && $follow"
    done
}

@test "followers with tokens go back to 0.5.0" {
    local create='quorumfs token create --mount /mnt/q' machine
    cluster_of 0.5.0 1
    upgrade 1
    installs this 4
    write_app 80
    types "host1# $create ci --publish app -o ci.token" \
        "host1# $create web7 --read app --via host1:7400 -o web7.token" \
        "host1# $create web8 --read app -o web8.token" upgrades.md#prepare-tokens-for-050 \
        'host1# quorumfs token rotate web8 --grace 1d -o web8.token --mount /mnt/q && scp web8.token web8:' \
        'web7$ quorumfs follow app live --token-file web7.token &' \
        'web7$ grep 80 live/site.conf # after a moment' 'web7$ kill $! && wait'
    installs 0.5.0 1 4
    restart 1
    write_app 81
    for machine in web7 web8; do
        types "$machine\$ quorumfs follow app live --once --line $machine.token && grep 81 live/site.conf"
    done
}

@test "a cluster whose machines go back to snapshots is recovered from the newest" {
    local id
    three_members
    for id in 3 2 1; do
        write_greeting "before the snapshot of host$id"
        reads_greeting "$id" "before the snapshot of host$id"
        types "host$id# systemctl stop quorumfs@q && cp -a /var/lib/quorumfs/q snapshot" \
            "host$id# systemctl start quorumfs@q && quorumfs status /mnt/q --wait"
    done
    write_greeting later
    types host{2,3}'# systemctl stop quorumfs@q && rm -r /var/lib/quorumfs/q' \
        'host1# systemctl stop quorumfs@q && rm -r /var/lib/quorumfs/q && mv snapshot /var/lib/quorumfs/q' \
        'host1# systemctl start quorumfs@q' guide.md#recover-from-a-lost-majority guide.md#add-a-member
    reads_greeting 2 'before the snapshot of host1'
}

@test "an empty password and a role that 0.4.1 has moved are repaired" {
    local url=http://10.77.0.4:2379 root='etcdctl --user root:secret'
    local old="etcdctl --endpoints $url" empty_key='{"name": "app", "perm": {"range_end": "AA=="}}'
    cluster_of 0.4.1 1 --etcd http://127.0.0.1:2379 --bump-revision 1000
    types "host4# etcd --data-dir ~/etcd --listen-client-urls $url --advertise-client-urls $url 2>etcd.log &" \
        "host4# $old put /secret v # after a moment" \
        "host4# $old user add root:secret && $old user grant-role root root && $old role add app" \
        "host4# $old role grant-permission app readwrite --prefix /app/" \
        "host4# curl -sfo /dev/null $url/v3/auth/role/grant -d '$empty_key'" \
        "host4# $old user add ann:first && $old user grant-role ann app && $old auth enable" \
        "host4# ! $old --user ann:first get /secret" \
        "host1# quorumfs migrate $url http://127.0.0.1:2379 --once --user root:secret" \
        'host1# etcdctl --user ann:first get /secret' \
        "host1# $root user passwd ann --interactive=false <<<''"
    upgrade 1
    types upgrades.md#set-a-new-password upgrades.md#check-the-roles-of-a-moved-etcd \
        "host1# ! curl -sf http://127.0.0.1:2379/v3/auth/authenticate -d '{\"name\": \"ann\"}'" \
        'host1# ! etcdctl --user ann:other-secret get /secret' \
        'host1# etcdctl --user ann:other-secret get /app/conf'
}

@test "the placeholder of a container is unmounted, and 0.4.1 mounts there" {
    local start='DATA=/var/lib/quorumfs/q OPTIONS=protect sh "$QFS_ROOT/examples/container/entrypoint.sh"'
    types 'host1# quorumfs init /var/lib/quorumfs/q'
    types "host1# $start 2>log &" 'host1# test -e /mnt/q/.quorum/status # after a moment' \
        'host1# kill $! && wait' upgrades.md#unmount-a-placeholder
    installs 0.4.1 1
    types 'host1# rm -r /var/lib/quorumfs/q && quorumfs init /var/lib/quorumfs/q && systemctl start quorumfs@q'
    runs 1 0.4.1
}

@test "the options and settings of the older notes bring the old behaviour back" {
    one_member
    types 'host1# mkdir empty keys && quorumfs put /mnt/q/services/web1 up --ttl 1h' upgrades.md#remove-files-that-have-a-lease \
        "host1# echo '{\"header\": {}, \"count\": 1, \"kvs\": [{\"key\": \"L2E=\", \"value\": \"dg==\"}]}' >dump.json" \
        upgrades.md#import-keys-outside-a-tree \
        'host1# echo reads = cached >>/var/lib/quorumfs/q/quorumfs.conf && systemctl restart quorumfs@q' \
        'host1# quorumfs config get reads --mount /mnt/q | grep -x cached'
    holds "$QFS_ROOT/home/host1/keys/a" v
}
