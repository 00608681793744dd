#!/usr/bin/env bats
# The advice of a message works in the state in which the message appears. Each test causes one,
# compares it, does what it says, and checks that the problem is gone. A printed command is run as
# it was printed. The remedies that the manual shows are typed by examples/manual*.bats.

# shellcheck disable=SC2030,SC2031 # $said is set and read within one test
# shellcheck disable=SC2034,SC2153 # remedies.bash reads $FOLLOWER, and sets $LINE
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/commands
load remedies

# ---- Starting and stopping ----

@test "a missing data directory: init, or the option create" {
    mkdir -p "$M1"
    says 1 'make a cluster with quorumfs init, or mount with option create' \
        quorumfs mount "$D1" "$M1" -o nocreate
    starts 1 -o create
    quorumfs init "$D2"
    starts 2 -o nocreate
}

@test "a directory that has a cluster: mount it, or move it away" {
    quorumfs init "$D1"
    says 1 'has a cluster already: mount it, or move it away first' quorumfs init "$D1"
    mv "$D1" "$D2"
    starts 2
    one_member
}

@test "a setting of the cluster as an option, or in quorumfs.conf: config set" {
    allow_log 'quota = 3G is not used'
    quorumfs init "$D1"
    echo 'quota = 3G' >>"$D1/quorumfs.conf"
    says 1 'remove that line, and give it to init, or run quorumfs config set quota VALUE' \
        quorumfs mount "$D1" "$M1"
    sed -i '/^quota/d' "$D1/quorumfs.conf"
    starts 1 --quota 3G
    said=$(cat "$M1.log")
    take_advice 'is not used; (quorumfs config set quota) VALUE changes it' 3G --mount "$M1"
    same quota "$(quorumfs config get quota --mount "$M1")" 3G
}

@test "config set for a setting of the member: quorumfs.conf and a restart" {
    one_member
    says 2 'change it in quorumfs.conf in the data directory, and restart the member' \
        quorumfs config set hard-links copy --mount "$M1"
    echo 'hard-links = copy' >>"$D1/quorumfs.conf"
    member_stop 1
    starts 1
    same hard-links "$(quorumfs config get hard-links --mount "$M1")" copy
}

@test "quorumfs.conf in UTF-16: UTF-8" {
    quorumfs init "$D1"
    echo 'hard-links = copy' | iconv -t UTF-16 >"$D1/quorumfs.conf"
    says 1 'save it as UTF-8' quorumfs check --settings "$D1"
    iconv -f UTF-16 -t UTF-8 "$D1/quorumfs.conf" >conf
    cp conf "$D1/quorumfs.conf"
    quorumfs check --settings "$D1"
}

@test "a file in the mount point: unmount, chattr -i if it is protected, and move it away" {
    allow_log 'is not empty: it holds "stray"'
    mkdir -p "$M1"
    touch "$M1/stray"
    starts 1
    grep -F 'nothing was mounted: unmount, and move it away' "$M1.log"
    member_stop 1
    starts 1 -o protect
    grep -F 'unmount, run chattr -i on the mount point, and move it away' "$M1.log"
    member_stop 1
    fails_with 'not permitted' mv "$M1/stray" "$S"
    chattr -i "$M1"
    mv "$M1/stray" "$S"
    starts 1
    same warnings "$(grep -c 'is not empty' "$M1.log")" 2
}

@test "stop: the setting linger for --keep-mount, and umount for a member that has ended" {
    one_member
    says 1 '--keep-mount needs a member that was started with the setting linger' \
        quorumfs stop "$M1" --keep-mount
    kill -9 "$(on 1 daemon_pid)"
    on 1 daemon_gone 137
    says 0 'umount removes its mount' quorumfs stop "$M1"
    umount "$M1"
    starts 1 --linger 60s
    exec 8<"$M1"
    quorumfs stop "$M1" --keep-mount
    quorumfs mount "$D1" "$M1" 8<&-
    touch /proc/self/fd/8/through-the-old-mount
    exec 8<&-
    quorumfs stop "$M1"
}

@test "a member of quorumfs serve: its data directory, also in a printed command" {
    quorumfs init "$D1" --listen "$A1"
    DIR=$D1 MNT=$M1 serve_start
    wait_until 30 says 1 'or turn TLS on first' quorumfs member add --mount "$D1"
    wait_until 30 take_advice 'turn TLS on first, with (.*)'
    quorumfs member add --mount "$D1"
    DIR=$D1 MNT=$M1 serve_stop
    starts 1
    says 1 'name a mounted member by its mount point' quorumfs member list --mount "$D1"
    quorumfs member list --mount "$M1"
}

@test "a data directory that was deleted: the files can be copied out" {
    allow_log 'is deleted'
    one_member
    published
    rm -r "$D1"
    wait_until 30 grep 'is deleted: writes are refused; copy the files out of the mount now' \
        "$M1/.quorum/health"
    cp -a "$M1/." saved
    diff -r conf saved/conf
}

# ---- Members ----

@test "no join token without an address or without TLS: listen, and the printed config set" {
    one_member "${PATIENT[@]}"
    says 1 'start one with the setting listen' invitation
    member_stop 1
    starts 1 --listen "$A1"
    wait_until 30 says 1 'machines join it with quorumfs join DIR HOST:PORT, where a member' invitation
    quorumfs join "$D2" "$A1" --listen "$A2"
    starts 2
    has_voters 2
    says 1 'or turn TLS on first' invitation
    take_advice 'turn TLS on first, with (.*)'
    joins 3 "$A3"
    has_voters 3
}

@test "an access token without TLS: the printed config set" {
    one_member --listen "$A1"
    says 1 'an access token needs TLS' quorumfs token create t --read conf --mount "$M1"
    wait_until 30 grep . "$M1/.quorum/members/1/key"
    take_advice 'turn it on first, with (.*)'
    published
    quorumfs token create t --read conf -o token --mount "$M1"
    same "the file" "$(quorumfs get conf/a --token-file token)" one
}

@test "a join by an address, or with a used token: a join token from quorumfs member add" {
    local token
    one_with_tls
    says 1 'on a member, and give it in place of the address' \
        quorumfs join "$D2" "$A1" --listen "0.0.0.0:${A2#*:}"
    token=$(take_advice 'get a join token with "([^"]*)"' "$M1")
    quorumfs join "$D2" "$token" --listen "0.0.0.0:${A2#*:}" --advertise "$A2"
    starts 2
    has_voters 2
    says 1 'get a new join token' quorumfs join "$D3" "$token" --listen "$A3"
    token=$(take_advice 'get a new join token with "([^"]*)"' "$M1")
    quorumfs join "$D3" "$token" --listen "$A3"
}

@test "a join on a port that is taken: --listen" {
    local token
    one_with_tls
    token=$(invitation)
    says 1 'end it, or choose another port with --listen HOST:PORT' \
        quorumfs join "$D2" "$token" --listen "$A1" --timeout 100ms
    quorumfs join "$D2" "$token" --listen "$A2"
}

@test "a list of members without its key file, or with a cut one: a copy from the first member" {
    local list=1=$A1,2=$A2,3=$A3 first
    says 1 'copy it from there' quorumfs init "$D2" --id 2 --cluster "$list" --key key2
    first=$(quorumfs init "$D1" --id 1 --cluster "$list" --key key1 | grep '^cluster ')
    head -c -4 key1 >key2
    says 1 'copy the file again from the first member of the list' \
        quorumfs init "$D2" --id 2 --cluster "$list" --key key2
    cp key1 key2
    says 0 "$first" quorumfs init "$D2" --id 2 --cluster "$list" --key key2
}

@test "two voters: one more; a standby that is to lead: member promote" {
    two_members
    says 0 'add one more, since an odd number is better' quorumfs status "$M1"
    joins 3 "$A3"
    has_voters 3
    says 0 healthy is_healthy "$M1"
    [[ $said != *note:* ]]
    quorumfs member demote 3 --mount "$M1"
    says 1 'does not vote, so it cannot lead' quorumfs move-leader 3 --mount "$M1"
    take_advice 'see (quorumfs member promote)' 3 --mount "$M1"
    wait_until 30 quorumfs move-leader 3 --mount "$M1"
}

@test "a removal while another member is down: that one is started, or removed first" {
    three_members
    member_kill 3
    wait_until 30 says 1 'does not answer; start or remove that one first' \
        quorumfs member remove 2 -n --mount "$M1"
    starts 3
    is_healthy "$M1"
    quorumfs member remove 2 -n --mount "$M1"
    member_kill 3
    quorumfs member remove 3 --mount "$M1"
    allow_log 'was removed from the cluster'
    wait_until 30 quorumfs member remove 2 --mount "$M1"
    has_voters 1
}

@test "two members of one host, and find -delete on a member: its number, and rmdir" {
    allow_log 'a write was refused|was removed from the cluster'
    three_members
    says 1 'give its number' quorumfs member demote "$HOSTNAME" --mount "$M1"
    quorumfs member demote 3 --mount "$M1"
    fails_with '' find "$M1/.quorum/members/3" -delete
    grep -F 'cannot remove a member from the cluster: use rmdir' "$M1/.quorum/why"
    rmdir "$M1/.quorum/members/3"
    absent "$M1/.quorum/members/3"
}

@test "a reader with other settings or rights than its new join token: quorumfs.conf, or remove" {
    local token
    one_with_tls
    quorumfs join "$D2" "$(invitation --reader --leaf)"
    token=$(invitation --reader --leaf --reads local)
    says 0 'to change it, write "reads = local" into' quorumfs join "$D2" "$token" --replace
    advised 'write "([^"]*)"' >>"$(advised ' into ([^ ]*) and restart')"
    is_quiet quorumfs join "$D2" "$token" --replace

    token=$(invitation --reader --leaf --read-only)
    says 0 'on a member, and repeat this command' quorumfs join "$D2" "$token" --replace
    take_advice 'to change it, run "([^"]*)"' --mount "$M1"
    says 0 'joined the cluster as reader' quorumfs join "$D2" "$token" --replace
    starts 2
    fails_with 'Read-only' touch "$M2/f"
}

@test "a reader whose port is taken: another listen, or feeds = 0" {
    local line
    allow_log 'this reader relays changes to no others'
    one_with_tls
    quorumfs join "$D2" "$(invitation --reader)" --listen "$A2"
    for line in "listen = $A2" "listen = $A1"$'\nfeeds = 0'; do
        echo "listen = $A1" >"$D2/quorumfs.conf"
        starts 2
        wait_until 30 grep 'Correct listen (.*), or set feeds = 0' "$M2/.quorum/health"
        member_stop 2
        echo "$line" >"$D2/quorumfs.conf"
        starts 2
        is_healthy "$M2"
        member_stop 2
    done
}

@test "more leaves than the members can feed: a higher feeds" {
    one_with_tls
    says 0 'raise the setting feeds on the members, or invite some readers without --leaf' \
        invitation --reader --leaf --uses 200
    is_quiet invitation --reader --uses 200
    member_stop 1
    starts 1 --feeds 200
    is_quiet invitation --reader --leaf --uses 200
}

# ---- Backups ----

@test "backup: another FILE, or remove what is there" {
    one_member
    echo notes >file
    says 2 'name a FILE outside of it' quorumfs backup "$M1/b.db" --mount "$M1"
    says 1 'remove it, or name another FILE' quorumfs backup file --mount "$M1"
    rm file
    quorumfs backup file --mount "$M1"
}

@test "a restore of a running member's database: snapshot.db, or stop the member" {
    one_member
    published
    says 1 'copy .quorum/snapshot.db, or stop the member first' \
        quorumfs restore "$D1"/state-*.db "$D2"
    cp "$M1/.quorum/snapshot.db" .
    quorumfs restore snapshot.db "$D2"
    member_stop 1
    quorumfs restore "$D1"/state-*.db "$D3"
    starts 2
    starts 3
    diff -r "$S/conf" "$M2/conf"
    diff -r "$S/conf" "$M3/conf"
}

@test "a check without space for its copy: TMPDIR" {
    one_member
    quorumfs backup b.db --mount "$M1"
    mkdir small
    mount -t tmpfs -o size=16K none small
    TMPDIR=$S/small says 1 'set TMPDIR to another directory' quorumfs check b.db
    umount small
    TMPDIR=$S quorumfs check b.db
}

# ---- Files ----

@test "a .git that was published: rm -r and compact --wipe" {
    one_member
    mkdir -p conf/.git
    echo credentials-of-git >conf/.git/config
    cp -r conf "$M1"
    says 0 'since the tree has it' quorumfs publish conf "$M1/conf"
    take_advice 'remove that with (quorumfs rm -r)' "$M1/conf/.git"
    take_advice "from the history with ($LINE)" --mount "$M1"
    is_quiet quorumfs publish conf "$M1/conf" --exclude .git
    absent "$M1/conf/.git"
    is_healthy "$M1"
    fails_with '' grep -r credentials-of-git "$D1"
}

@test "publish onto the root, of a file onto a directory, and of a directory onto a file" {
    one_member
    published
    says 1 'name the file in DEST' quorumfs publish conf/a "$M1/conf"
    quorumfs publish conf/a "$M1/conf/c"
    says 1 'is a directory and' quorumfs publish conf "$M1/conf/c"
    quorumfs rm "$M1/conf/c"
    quorumfs publish conf "$M1/conf/c"
    says 2 'this would replace the whole tree' quorumfs publish conf "$M1"
    quorumfs publish conf "$(advised 'or write (.*) if you mean that')"
    same names "$(cd "$M1" && echo *)" 'a b'
}

@test "publish: --max-delete, --owner keep and --leased" {
    one_member
    published
    rm conf/b
    says 1 'this would remove 1 of the files, such as "conf/b", and --max-delete allows 0' \
        quorumfs publish conf "$M1/conf" --max-delete 0
    quorumfs publish conf "$M1/conf" --max-delete 1

    chown 1234 "$M1/conf/a"
    says 0 '--owner keep prevents that' quorumfs publish conf "$M1/conf" -n
    is_quiet quorumfs publish conf "$M1/conf" --owner keep
    same owner "$(stat -c %u "$M1/conf/a")" 1234

    quorumfs put "$M1/conf/leased" v --ttl 1h
    says 0 '--leased includes such files' quorumfs publish conf "$M1/conf"
    quorumfs publish conf "$M1/conf" --leased
    absent "$M1/conf/leased"
}

@test "a published file that keeps its lease: put" {
    one_member
    published
    quorumfs put "$M1/conf/a" v --ttl 1h
    says 0 'quorumfs put makes a file permanent' quorumfs publish conf/a "$M1/conf/a" --leased
    quorumfs put "$M1/conf/a" <conf/a
    same leases "$(ls "$M1/.quorum/leases")" ''
    cmp conf/a "$M1/conf/a"
}

@test "a private file onto another user's open one: remove it first" {
    one_member
    install -d -m 777 "$M1/shared"
    install -m 666 /dev/null "$M1/shared/key"
    echo secret | install -o 1234 -m 600 /dev/stdin key
    says 1 'remove it first, or give the source that group and mode' \
        as_user publish key "$M1/shared/key"
    as_user rm "$M1/shared/key"
    as_user publish key "$M1/shared/key"
    same mode "$(stat -c %a "$M1/shared/key")" 600
}

@test "a compressed archive: zcat" {
    local txn=$M1/.quorum/txn/t
    allow_log 'not a tar archive'
    one_member
    mkdir conf "$txn"
    seq 10000 >conf/a
    tar czf conf.tgz conf
    fails_with '' dd if=conf.tgz of="$txn/tree.tar" conv=fsync
    grep -F 'as in: zcat conf.tgz > tree.tar' "$M1/.quorum/why"
    rmdir "$txn" && mkdir "$txn"
    zcat conf.tgz >"$txn/tree.tar"
    echo >"$txn/commit"
    diff -r conf "$M1/conf"
}

@test "rollback to a revision that changes nothing, or at which the path was missing" {
    local before
    one_member
    published
    before=$(on 1 rev)
    echo typo >"$M1/conf/a"
    says 0 'the revision before its last change is' quorumfs rollback "$M1/conf" head
    quorumfs rollback "$M1/conf" "$(advised 'before its last change is ([0-9]+)')"
    diff -r conf "$M1/conf"
    echo new >"$M1/new"
    says 1 'rm removes it' quorumfs rollback "$M1/new" "$before"
    quorumfs rm "$M1/new"
}

@test "a rollback that would show a private content: root does it" {
    local before
    one_member
    install -d -m 777 "$M1/shared"
    echo secret | install -o 1234 -m 600 /dev/stdin "$M1/shared/key"
    before=$(on 1 rev)
    rm "$M1/shared/key"
    install -m 666 /dev/null "$M1/shared/key"
    says 1 'let root roll it back' as_user rollback "$M1/shared/key" "$before"
    quorumfs rollback "$M1/shared/key" "$before"
    same "owner and mode" "$(stat -c '%u %a' "$M1/shared/key")" '1234 600'
}

@test "get and rm of a directory: ls, and -r" {
    one_member
    published
    says 1 'is a directory' quorumfs get "$M1/conf"
    same names "$(take_advice ': (quorumfs ls) lists it' "$M1/conf" | xargs)" 'conf/a conf/b'
    says 1 '-r removes it with all that is in it' quorumfs rm "$M1/conf"
    quorumfs rm -r "$M1/conf"
    absent "$M1/conf"
}

@test "an unknown name: the command that lists them" {
    one_with_tls
    quorumfs put "$M1/f" v --ttl 1h
    quorumfs token create web --read f -o token --mount "$M1"
    says 1 'there is no token' quorumfs token revoke none --mount "$M1"
    take_advice ': (quorumfs .*) shows all' --mount "$M1" | grep web
    says 1 'there is no lease' quorumfs lease revoke none --mount "$M1"
    take_advice ': (quorumfs .*) shows all' --mount "$M1" | grep -F "$(ls "$M1/.quorum/leases")"
    says 1 'there is no member' quorumfs move-leader 9 --mount "$M1"
    take_advice ': (quorumfs .*) shows all' --mount "$M1" | grep "$A1"
    says 1 'no such reader' quorumfs member remove 9 --mount "$M1"
    take_advice ': (quorumfs .*) lists them' --mount "$M1"
    says 2 'there is no setting' quorumfs config get none --mount "$M1"
    take_advice ': (quorumfs config) lists them' --mount "$M1" | grep quota
}

# ---- Access tokens ----

tokens() { quorumfs token "$@" --mount "$M1"; }

@test "a token that exists, lacks a right, or has a new path: update, and --since" {
    local first
    allow_log 'there is a token "t" already'
    one_with_tls
    published
    first=$(on 1 rev)
    echo later >"$M1/conf/a"
    tokens create t --history other -o token
    says 1 'quorumfs token update changes its rights' tokens create t --history conf
    says 0 'give --since REV' tokens update t --history conf
    fails_with 'older than the token may see' quorumfs get conf/a --at "$first" --token-file token
    tokens update t --history conf --since "$first"
    same "the old content" "$(quorumfs get conf/a --at "$first" --token-file token)" one
    says 1 'lacks the right --publish' quorumfs put conf/a v --token-file token
    tokens update t "$(advised 'lacks the right (--[a-z]+)')" conf
    quorumfs put conf/a v --token-file token
}

@test "a rotated token that still expires, or has expired: --for" {
    allow_log 'the token "t" is refused'
    one_with_tls
    published
    tokens create t --read conf --for 1h -o token
    says 0 '--for changes that' tokens rotate t -o token
    is_quiet tokens rotate t --for forever -o token
    tokens update t --for 1s
    wait_until 30 fails_with '' quorumfs ls conf --token-file token
    wait_until 30 says 2 'has expired: give --for too' tokens rotate t -o token
    tokens rotate t --for 1h -o token
    quorumfs ls conf --token-file token
}

@test "a secret that goes to an open file closes it, as -o does" {
    one_with_tls
    mkdir "$M1/conf"
    install -m 644 /dev/null token
    tokens create t --read conf >token
    same mode "$(stat -c %a token)" 600
    quorumfs ls conf --token-file token
    is_quiet tokens rotate t -o other
    same mode "$(stat -c %a other)" 600
}

@test "a token's file that others may write: chmod go-w" {
    allow_log 'chmod go-w fixes that|the token "t" is refused' # until the member has read the file again
    one_with_tls
    published
    tokens create t --read conf -o token
    chmod 666 "$M1/.quorum-parts/t"
    says 0 'others may write to it' tokens list
    take_advice '; (chmod go-w) fixes that' "$M1/.quorum-parts/t"
    wait_until 30 quorumfs ls conf --token-file token
}

# ---- Followers ----

@test "follow of a file, and without a place for its state: --plain, and --state" {
    one_member
    published
    says 1 'give --plain. If the destination is meant as a file name, first rmdir' \
        follows conf/a a
    rmdir a
    follows conf/a a --plain
    cmp conf/a a
    XDG_STATE_HOME='' HOME='' says 2 'give --state DIR' follows conf live --plain
    XDG_STATE_HOME=$S/conf says 1 'choose another place with --state' follows conf live --plain
    XDG_STATE_HOME='' HOME='' follows conf live --plain --state mine
    diff -r conf live
}

@test "follow --plain into a directory with links, or after DIR has moved: remove what is named" {
    one_member
    published
    follows conf live
    says 1 'was filled without --plain: remove it first' follows conf live --plain
    rm -r live
    follows conf live --plain --state mine
    diff -r conf live
    mv live moved
    ln -s moved live
    says 1 'if that is right, remove' follows conf live --plain --state mine
    rm -r "$(advised 'if that is right, remove "([^"]*)"')"
    echo changed | tee conf/a >"$M1/conf/a"
    follows conf live --plain --state mine
    diff -r conf moved
}

@test "files of a retired follower, or a damaged manifest: remove the manifest" {
    one_member
    published
    cp -a "$M1/conf" "$M1/next"
    echo next >"$M1/next/a"
    follows conf live --plain
    says 1 'belongs to another follower; if that one is retired' follows next live --plain
    rm "$(advised 'retired, remove "([^"]*)"')"
    follows next live --plain
    diff -r "$M1/next" live
    echo damaged >"$(find state -name manifest)"
    says 1 'remove that file, which deletes none of the copied files' follows next live --plain
    rm "$(advised 'cannot read "([^"]*)"')"
    follows next live --plain
    diff -r "$M1/next" live
}

@test "a name that is in the way of a follower's link: remove it" {
    one_member
    published
    follows conf live
    mkdir live/c
    echo three >"$M1/conf/c"
    says 1 'was made by somebody else, and is in the way: remove it' follows conf live
    rmdir "$(advised '"([^"]*)" was made by')"
    follows conf live
    holds live/c 'three\n'
}

@test "old copies beside DIR, and another user's link to DIR: --state, and the real path" {
    one_member
    published
    install -d -o 1234 parent mine other
    mount -t tmpfs -o uid=1234 none other
    says 0 'give --state on the same file system, or use --plain' \
        follows conf parent/live --state other/state
    umount other
    is_quiet follows conf parent/live --state mine
    same "names beside DIR" "$(ls -A parent)" live

    mkdir real
    setpriv --reuid 1234 ln -s real link
    says 1 'to put the files there, give that path' \
        quorumfs follow "$M1/conf" link --plain --once --state roots
    quorumfs follow "$M1/conf" "$(advised 'does not own "([^"]*)"')" --plain --once --state roots
    diff -r conf real
}

@test "a copy that is more open than the tree: --mode" {
    one_member
    install -d -m 700 -o 1234 "$M1/private"
    install -d -o 1234 "$M1/private/keys" live
    install -m 644 /dev/null "$M1/private/keys/key"
    is_quiet follows private/keys keys
    same 'mode of the copy' "$(stat -Lc %a keys/..data)" 700
    follows private/keys keys --mode 600
    same mode "$(stat -Lc %a keys/key)" 600

    install -m 644 /dev/null "$M1/private/top"
    says 0 '--mode overrides that' follows private live --plain
    says 0 'its mode goes from 600 to 644' follows private live --plain --mode 644
    [[ $said != *'--mode overrides that'* ]]
    is_quiet follows private live --plain --mode 644
    same mode "$(stat -c %a live/top)" 644
}

@test "a follower of another user: the printed --trust" {
    one_member
    published
    install "$QUORUMFS" "$S/program"
    setpriv --reuid 1234 "$S/program" follow "$M1/conf" live --plain 3>&- &
    FOLLOWER=$!
    wait_until 30 says 0 '1 runs it' quorumfs rollout "$M1/conf"
    echo second >conf/a
    says 1 'to count that user' quorumfs publish conf "$M1/conf" --wait
    # shellcheck disable=SC2046 # an option and its value
    quorumfs publish conf "$M1/conf" --wait $(advised 'add (--trust [0-9]+)')
    cmp conf/a live/a
}

# ---- etcd's API ----

@test "etcd's keys are off: the printed config set" {
    allow_log "etcd's keys are off"
    one_member --etcd "http://$ETCD"
    wait_until 30 ctl put /k v
    quorumfs config set etcd-keys off --mount "$M1"
    says 1 "etcd's keys are off" ctl get /k
    take_advice 'are off: run (quorumfs config set etcd-keys on)' --mount "$M1"
    same "the key" "$(ctl get /k --print-value-only)" v
}

@test "etcd's API on a member without the setting: the line that migrate prints" {
    one_member
    says 2 'into quorumfs.conf and restart the member' quorumfs migrate "http://$ETCD" "$M1"
    advised 'to turn it on, put (.*) into' | sed "s/127.0.0.1:2379/$ETCD/" >>"$D1/quorumfs.conf"
    member_stop 1
    starts 1
    wait_until 30 ctl put /k v
}
