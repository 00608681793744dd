#!/usr/bin/env bats
# The commands of the README and of the manual print what their pages show: see lib/manual.bash.
# lint/man checks that this file or a manual_*.bats names every section that has a transcript.
# shellcheck disable=SC2016 # the shells on the machines expand these
load ../lib/harness
load ../lib/netns
load ../lib/machines
load ../lib/manual

@test "the README makes a cluster, on which its demonstration is true" {
    types README.md#three-machines README.md#quorumfs
}

# With one member, since a busy one among several would show up as "away" in the output of --wait.
@test "files are published, followed and undone, also with a token" {
    types guide.md#create-a-cluster history.md#publish-a-directory history.md#see-who-changed-what \
        history.md#read-an-old-version history.md#undo-a-change \
        'ci$ git init -q conf && echo "listen 80;" >conf/site.conf' \
        tokens.md#create-a-token tokens.md#publish-a-git-checkout \
        follow.md#copy-the-files-once follow.md#keep-them-up-to-date \
        'host1# quorumfs rollout /mnt/q/nginx | grep "1 runs it"' \
        tokens.md#have-a-bad-change-undone tokens.md#show-drift-and-keep-a-hotfix \
        tokens.md#read-and-write-single-keys tokens.md#rotate-or-revoke-a-token
}

# bats test_tags=slow
@test "the tutorial works from its first line to its last, and leaves nothing" {
    types tutorial.md
    same "what is left" "$(at 1 find /mnt "$QFS_ROOT/home/host1/" -mindepth 1 ! -name '.*')" ''
}

# bats test_tags=slow
@test "the pages on keys and on locks" {
    three_members
    types keys.md locks.md
}

# bats test_tags=slow
@test "history is limited, and a secret is wiped" {
    one_member
    types 'host1# mkdir /mnt/q/app && echo hunter2 >/mnt/q/app/password' history.md \
        control.md#bookmarks control.md#tar control.md#snapshotdb
    run grep -rl hunter2 "$QFS_ROOT/of1"/{lib,backups}
    same "files with the secret" "$output" ''
    holds "$QFS_ROOT/of1/backups/conf/site.conf" 'listen 80;\n'
}

# bats test_tags=slow
@test "the page on followers" {
    one_member
    types 'host1# quorumfs put /mnt/q/hosts/web8/tls.key secret' \
        'host1# echo "listen 80;" | quorumfs put /mnt/q/nginx/site.conf' \
        follow.md#copy-the-files-once follow.md#keep-them-up-to-date \
        'host1# quorumfs rollout /mnt/q/nginx | grep "1 runs it"' \
        follow.md#roll-a-change-out follow.md#take-a-change-back-at-once \
        'host1# install -d -o 1500 /var/lib/other' \
        'host1# HOME=/var/lib/other setpriv --reuid 1500 quorumfs follow /mnt/q/nginx /var/lib/other/live >other.log 2>&1 &' \
        'host1# quorumfs rollout /mnt/q/nginx | grep "2 run it"' \
        follow.md#wait-for-the-followers-of-another-user 'host1# kill $! && wait' \
        follow.md#give-each-machine-its-own-files follow.md#switch-several-files-in-one-step \
        'web7$ kill -9 $! && wait' follow.md#stop-following
}

# bats test_tags=slow
@test "a member without a network gets an address, and another machine joins it" {
    types 'host1# quorumfs init /var/lib/quorumfs/q && systemctl start quorumfs@q' \
        'host1# grep . /mnt/q/.quorum/members/1/key # after a moment' \
        guide.md#give-a-single-member-an-address guide.md#add-a-member
}

# bats test_tags=slow
@test "a cluster is looked after, monitored and upgraded" {
    three_members
    at 3 ip address add 10.77.0.9/24 dev eth0
    types guide.md#see-the-state-of-the-cluster guide.md#change-a-setting guide.md#restart \
        guide.md#move-the-leader guide.md#move-a-member production.md#monitor releases.md#upgrading \
        production.md#see-who-administered-what production.md#name-the-cluster
    write_greeting moved
    reads_greeting 3 moved
}

renumber() { # renumber OLD_NET NEW_NET
    local n
    for n in 1 2 3; do
        at $n ip address add "$2.$n/24" dev eth0
        at $n ip address delete "$1.$n/24" dev eth0
        at $n ip route replace default dev eth0
    done
}

# bats test_tags=slow
@test "all members get new addresses at once, and keep their cluster" {
    local n on_others=()
    three_members
    write_greeting before
    renumber 10.77.0 10.88.0
    for n in 2 3; do
        mapfile -t -O ${#on_others[@]} on_others < <(sed -n "/^### Give all members new/,/^####/ {
            s/= 10.88.0.1/= 10.88.0.$n/; s/^host1#/host$n#/p }" "$BATS_TEST_DIRNAME/../../fs/manual/guide.md")
    done
    QUORUMFS_TIMEOUT=5s types guide.md#give-all-members-new-addresses "${on_others[@]}" \
        guide.md#remove-the-redirection \
        host{2,3}'# quorumfs status --wait && iptables -t nat -F OUTPUT' \
        host{1,2,3}'# systemctl restart quorumfs@q && quorumfs status --wait'
    for n in 1 2 3; do reads_greeting $n before; done
    write_greeting after
    reads_greeting 3 after
    renumber 10.88.0 10.77.0
}

# bats test_tags=slow
@test "a dead member is replaced by a machine of the same name" {
    three_members
    write_greeting hello
    discard_member 3
    types guide.md#remove-a-member 'host1# quorumfs member add -o join.token && scp join.token host3:' \
        'host3# quorumfs join /var/lib/quorumfs/q join.token' \
        'host3# systemctl start quorumfs@q && quorumfs status --wait'
    reads_greeting 3 hello
    same members "$(at 1 ls /mnt/q/.quorum/members | xargs)" '1 2 4'
}

# bats test_tags=slow
@test "a cluster comes back from a survivor" {
    three_members
    write_greeting hello
    discard_member 2
    discard_member 3
    types guide.md#recover-from-a-lost-majority guide.md#add-a-member
    reads_greeting 2 hello
}

# bats test_tags=slow
@test "a backup is restored, and a reader and an access token come to the new cluster" {
    one_member
    write_greeting hello
    types 'host1# quorumfs put /mnt/q/nginx/site.conf v' tokens.md#create-a-token \
        readers.md#add-readers guide.md#back-up 'host1# echo later >/mnt/q/greeting' \
        'host4# grep later /mnt/q/greeting # after a moment' \
        guide.md#restore-a-backup readers.md#bring-readers-to-a-restored-cluster \
        'host4# flock -w 60 /var/lib/quorumfs/q/lock true && systemctl start quorumfs@q' \
        tokens.md#use-a-token-after-a-restore
    reads_greeting 4 hello
}

# bats test_tags=slow
@test "a file whose history is compacted comes back from a backup" {
    one_member
    types 'host1# quorumfs put /mnt/q/nginx/site.conf v && quorumfs backup backup.db' \
        'host1# rm -r /mnt/q/nginx && echo later >/mnt/q/other && quorumfs compact head' \
        guide.md#get-single-files-from-a-backup
    same "the file" "$(at 1 cat /mnt/q/nginx/site.conf)" v
    same "the newer file" "$(at 1 cat /mnt/q/other)" later
}

# bats test_tags=slow
@test "a reader is listed and removed" {
    one_member
    types readers.md#add-readers readers.md#see-and-remove-readers
    same readers "$(at 1 cat /mnt/q/.quorum/readers)" ''
}

# bats test_tags=slow
@test "a cluster on loopback gets TLS, and is uninstalled" {
    types 'host1# quorumfs init /var/lib/quorumfs/q --listen 127.0.0.1 && systemctl start quorumfs@q' \
        'host1# grep . /mnt/q/.quorum/members/1/key # after a moment' \
        production.md#turn-on-tls 'host1# quorumfs member add' guide.md#uninstall
    same "what is left" "$(at 1 find /mnt /var/lib/quorumfs -mindepth 1)" ''
}

# bats test_tags=slow
@test "each error is provoked, and its remedy helps" {
    three_members
    types 'host1# echo 10.0.0.7:80 >/mnt/q/web1' troubleshooting.md#find-the-cause \
        troubleshooting.md#file-too-large \
        'host1# quorumfs config set quota 2M' troubleshooting.md#no-space-left-on-device \
        troubleshooting.md#what-i-wrote-is-not-there \
        troubleshooting.md#the-mount-point-is-busy-or-another-process-has-the-data-directory \
        troubleshooting.md#umount-target-is-busy \
        'host1# quorumfs mount /var/lib/quorumfs/q /mnt/q --timeout 2s' \
        'host2# systemctl stop quorumfs@q' 'host3# systemctl stop quorumfs@q' \
        'host1# ! quorumfs get /mnt/q/web1 # after a moment' troubleshooting.md#connection-timed-out \
        'host1# kill -9 $(cat /var/lib/quorumfs/q/lock) && flock /var/lib/quorumfs/q/lock true' \
        'host1# [[ $(ls /mnt/q/web1 2>&1) = *"not connected" ]] # after a moment' \
        troubleshooting.md#transport-endpoint-is-not-connected
}

# bats test_tags=slow
@test "etcd's API is served to this machine and to another" {
    one_member
    types etcd.md#turn-it-on etcd-api.md#json etcd.md#confine-a-client-to-its-prefix \
        etcd.md#patroni etcd.md#serve-other-machines
    same "the key's file" "$(at 1 cat /mnt/q/app/conf)" v2
}

# bats test_tags=slow
@test "an etcd is moved into a cluster and back, and its keys are imported" {
    local url=http://10.77.0.4:2379
    types "host4# etcd --data-dir ~/etcd --listen-client-urls $url --advertise-client-urls $url 2>etcd.log &" \
        "host4# etcdctl --endpoints $url put /app/conf v # after a moment" \
        etcd.md#move-a-live-etcd 'host1# grep -x v /mnt/q/app/conf && printf w >/mnt/q/app/conf' \
        etcd.md#the-way-back 'host1# rm -r /mnt/q/app' etcd.md#import-keys-as-plain-files
    same "the key's file" "$(at 1 cat /mnt/q/app/conf)" w
}

# bats test_tags=slow
@test "what the quick start and three-members.sh say to try can be typed" {
    local program lines
    for program in quickstart three-members; do
        types "host1# $program.sh >said"
        # The commands follow a line like: Try, with M='/its/mount':
        mapfile -t lines < <(sed -n '/^Try/,/^$/s/^    /host1# /p; s/^Try, with \(.*\):$/host1# \1/p' "$QFS_ROOT/home/host1/said")
        ((${#lines[@]} >= 6))
        types "${lines[@]}"
        types "host1# $program.sh stop"
    done
}
