#!/usr/bin/env bats
# A delivery changes permissions only as the user has asked, or else warns.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 1; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test && tree=$M1/$T/nginx && mkdir etc && install -m 640 -g 33 /dev/null etc/conf; }
teardown() { leave_token_test; }

once() { quorumfs follow --once --state state "$tree" "$@"; }

@test "--dir-mode opens the follower's directories, and without it a closed one draws a warning" {
    local way
    mkdir -m 700 "$tree/keys"
    chmod 751 etc
    for way in 'etc --plain' live; do
        eval "once $way --mode 644" 2>&1 | grep 'keys" has the mode 700.*--dir-mode'
        same 'the default' "$(stat -Lc %a "${way% *}/keys")" 700
        same 'said without a change' "$(eval "once $way --mode 644" 2>&1)" ''
        ends_with 0 'keys": its mode goes from 700 to 755' eval "once $way --mode 644 --dir-mode 755 >/dev/null"
    done
    same modes "$(stat -Lc %a etc etc/keys live/keys | xargs)" '751 755 755'
    ends_with 2 'bad value "644" for --dir-mode' once live --dir-mode 644
    ends_with 2 '--preserve needs --plain' once live --preserve
    ends_with 2 'write the whole name, --plain or --preserve' once etc --p
    once etc --pl --de 0
}

@test "rollout and --wait show a closed directory, and still succeed" {
    make_token --read "$T/nginx"
    start_stranger follow "$T/nginx" live --plain --state state --mode 644 --token-file line
    rollout_says '1 runs it'
    mkdir src && touch src/conf
    mkdir -m 700 src/keys
    quorumfs publish src "$tree" --wait 2>said
    quorumfs rollout "$tree" >>said
    same warnings "$(grep -c 'keys" has the mode 700' said)" 2
    chmod 755 src/keys
    quorumfs publish src "$tree" --wait
    same lines "$(quorumfs rollout "$tree" | wc -l)" 1
}

@test "--preserve keeps owner, mode and ACL, also if a removal is undone" {
    # user::rw- user:1:r-- group::--- mask::r-- other::---
    local acl=0x0200000001000600ffffffff020004000100000004000000ffffffff10000400ffffffff20000000ffffffff
    echo 1 | tee etc/conf >"$tree/new"
    chown 7 etc/conf
    setfattr -n system.posix_acl_access -v $acl etc/conf || skip "this file system has no ACLs"
    printf '%s\n' PLAIN=yes PRESERVE=yes FILE_MODE=604 >unit.conf
    once etc --file unit.conf
    echo 2 >"$tree/conf"
    once etc --file unit.conf
    mv "$tree"/{conf,moved}
    fails_with 'the reload failed' once etc --file unit.conf --reload 'test -e conf'
    same files "$(cat etc/conf) $(stat -c '%u:%g %a' etc/{conf,new} | xargs)" '2 7:33 640 0:0 604'
    getfattr -e hex -n system.posix_acl_access etc/conf | grep "=$acl"
    absent state/*/removed
}

@test "--preserve gives a deleted file the permissions of its original, or warns" {
    echo 1 >"$tree/new"
    once etc --plain --preserve
    rm etc/{conf,new}
    once etc --plain --preserve 2>said
    same file "$(cat etc/conf) $(stat -c '%g %a' etc/conf)" '1 33 640'
    grep 'new" was deleted, so its permissions cannot be preserved' said
}

preserving() { once etc --plain --preserve "$@"; }
permissions() { (cd etc && stat -c '%g:%a' "$@" | xargs); }

@test "--preserve keeps local permissions over a removal and a rollback" {
    mkdir empty
    echo 1 | tee etc/conf "$tree"/{replaced,delivered,untouched}
    echo original >etc/replaced
    preserving
    chmod 600 etc/{replaced,delivered}
    for _ in 1 2; do
        quorumfs publish empty --max-delete 9 "$tree"
        preserving
        same 'what is left' "$(ls etc)" ''
        quorumfs rollback "$tree"
        preserving
        same permissions "$(permissions conf replaced delivered untouched)" '33:640 0:600 0:600 0:644'
    done
}

# remember_open_key: a local `key` with the mode 644 has vanished with the tree's.
remember_open_key() {
    echo placeholder | tee etc/key >"$tree/key"
    preserving
    rm "$tree/key"
    preserving
    absent etc/key
}

@test "a remembered mode never opens a secret, also not in a repair or on the way back" {
    remember_open_key
    quorumfs put "$tree/key" secret --mode 600
    preserving 2>&1 | grep 'key" gets the mode 600: its earlier local mode 644'
    same delivered "$(permissions key)" 0:600
    rm etc/key
    preserving
    same repaired "$(permissions key)" 0:600
    rm "$tree/key"
    fails_with 'the reload failed' preserving --reload 'test -e key'
    same 'put back' "$(permissions key)" 0:600
    quorumfs put "$tree/key" public --mode 644
    preserving --mode 640
    same 'with --mode' "$(permissions key)" 0:640
    preserving
    same 'when the tree allows it again' "$(permissions key)" 0:644
}

@test "a rollback that narrows the mode of a restored original says so, once" {
    echo original >etc/conf
    local before
    rm "$tree/conf" && before=$(<"$M1/.quorum/revision")
    quorumfs put "$tree/conf" 1 --mode 600
    preserving
    quorumfs rollback "$tree" "$before"
    preserving
    holds etc/conf 'original\n'
    quorumfs rollback "$tree"
    preserving 2>&1 | grep 'conf" gets the mode 600: its earlier local mode 640'
    echo 2 >"$tree/conf"
    same 'the next warning' "$(preserving 2>&1 >/dev/null)" ''
}

@test "a failed reload puts back a local mode that is wider than the tree's" {
    echo 1 >etc/conf
    chmod 600 "$tree/conf"
    preserving
    mv "$tree"/{conf,moved}
    fails_with 'the reload failed' preserving --reload 'test -e conf'
    same permissions "$(permissions conf)" 33:640
}

@test "a present file that gives a secret more readers is named in the log and by rollout" {
    preserving --mode 600 2>&1 | grep 'conf" keeps its local mode 640.*stricter mode 600'
    echo placeholder >etc/key
    quorumfs put "$tree/key" secret --mode 600
    preserving 2>&1 | grep 'key" keeps its local mode 644.*stricter mode 600'
    "$QUORUMFS" follow "$tree" etc --plain --preserve --state state &>>"$S/out" 3>&- &
    jobs+=("$!")
    rollout_says 'lets more users read "key"'
    chmod 600 etc/key
    echo next >"$tree/key"
    becomes 'lines of rollout' 1 eval "quorumfs rollout '$tree' | grep -c 'runs it\|preserve'"
}

@test "--preserve freezes no mode that the follower gave" {
    install -m 600 /dev/null "$tree/copied"
    echo placeholder >"$tree/key"
    preserving
    chmod 644 "$tree/copied"
    quorumfs put "$tree/key" secret --mode 600
    fails_with 'the reload failed' preserving --reload 'grep placeholder key'
    same 'after a failed reload' "$(permissions copied key)" '0:600 0:644'
    preserving
    same 'after a good one' "$(permissions copied key)" '0:644 0:600'
    chmod 600 etc/copied
    preserving --mode 664 --owner 0:5
    same 'with new options' "$(permissions conf copied key)" '33:640 0:600 5:664'
}

@test "a local mode stays local when the tree has had the same, and a stricter tree draws a warning" {
    chgrp 0 etc/conf
    chmod 640 "$tree/conf"
    preserving
    chmod 644 "$tree/conf"
    preserving
    same permissions "$(permissions conf)" 0:640
    chmod 600 "$tree/conf"
    preserving 2>&1 | grep 'keeps its local mode 640.*stricter mode 600'
}

@test "--preserve that comes or goes takes effect without a change in the tree" {
    preserving --mode 600
    once etc --plain --mode 600
    same 'without it' "$(permissions conf)" 0:600
    preserving --mode 600
    same 'said the second time' "$(preserving --mode 600 2>&1)" ''
    preserving
    same 'without --mode' "$(permissions conf)" 0:644
}

@test "a --mode that equals the tree's is undone if its reload fails" {
    chmod 700 "$tree"
    once etc --plain
    fails_with 'the reload failed' once etc --plain --mode 644 --reload false
    same permissions "$(permissions conf)" 0:600
}

@test "publish warns when it opens a directory" {
    mkdir -p src/private && touch src/conf
    mkdir -m 700 "$tree/private"
    quorumfs publish src "$tree" 2>&1 | grep 'more users can read the files in .*private": .* 700 to 755'
}

@test "a replaced file keeps its SELinux label, and so does an original that comes back" {
    setfattr -n security.selinux -v system_u:object_r:net_conf_t:s0 etc/conf || skip "there are no labels here"
    mv "$tree"/{conf,moved} && quorumfs put "$tree/conf" 1
    once etc --plain
    getfattr -n security.selinux etc/conf | grep net_conf_t
    quorumfs rollback "$tree" "$(($(<"$M1/.quorum/revision") - 1))"
    once etc --plain
    getfattr -n security.selinux etc/conf | grep net_conf_t
}

@test "follow and publish warn when more users can read a file" {
    local way
    once etc --plain 2>&1 | grep 'more users can read .*conf": its mode goes from 640 to 644.*--preserve'
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1"
    mkdir src
    install -m 644 /dev/null src/conf
    for way in "$tree" "$tree --owner keep" "$T/nginx --token-file token"; do
        chmod 600 "$tree/conf"
        same 'said of a narrower mode' "$(once live 2>&1 >/dev/null)" ''
        eval "quorumfs publish src $way" 2>&1 | grep 'more users can read .* from 600 to 644'
        once live 2>&1 | grep 'more users can read'
    done
}

@test "a local directory that lets in another group than the tree's gets narrower files" {
    chmod 750 "$tree"
    install -d -m 750 own
    install -d -m 750 -g 33 other meant
    once other --plain 2>&1 | grep 'other" allows more access'
    same mode "$(stat -c %a other/conf)" 640
    same warnings "$({ once other --plain && once own --plain && once meant --plain --owner 0:33; } 2>&1 >/dev/null)" ''
}

@test "a FILE_MODE that comes with SIGHUP never gives private files the tree's mode" {
    local mode
    chmod 700 "$tree"
    chmod 755 etc
    : >unit.conf
    "$QUORUMFS" follow "$tree" etc --plain --state state --file unit.conf \
        --reload 'stat -c %a conf | tee -a ../loaded | grep -qv 400' &>>"$S/out" 3>&- &
    jobs+=("$!")
    wait_until 60 grep 'is in use' "$S/out"
    for mode in 400 640 660; do
        echo FILE_MODE=$mode >unit.conf
        kill -HUP "${jobs[-1]}"
        wait_until 60 grep $mode loaded
    done
    same 'modes that were loaded' "$(xargs <loaded)" '600 400 600 640 660'
}

@test "a restart with other options whose reload fails puts the old permissions back" {
    refused() { # refused PERMISSIONS OPTION...
        fails_with 'the reload failed' once etc --plain --reload false "${@:2}"
        same "after ${*:2}" "$(stat -c '%u:%g %a' etc/conf)" "$1"
    }
    chmod 700 "$tree"
    chmod 755 etc
    once etc --plain
    refused '0:0 600' --mode 640
    rm state/*/options # as release 0.6.0 leaves it
    refused '0:0 600' --mode 640
    once etc --plain --mode 640
    refused '0:0 640'
    chmod 755 "$tree"
    chgrp 33 etc/conf
    once etc --plain --preserve
    refused '0:33 640' --mode 600
    refused '0:33 640'
}

@test "a new --owner is undone if its reload fails" {
    once etc --plain --owner 5:6
    fails_with 'the reload failed' once etc --plain --owner 7:8 --reload 'stat -c %u conf | grep 5'
    same owner "$(stat -c %u:%g etc/conf)" 5:6
}

@test "a file that replaces a local link is compared with the link's target" {
    mkdir -m 700 closed
    mkdir other
    install -m 600 -o 7 /dev/null key
    install -m 644 /dev/null closed/key
    echo 1 >"$tree/second"
    ln -sf ../key etc/conf
    ln -s "$PWD/closed/key" etc/second
    once etc --plain --preserve
    same files "$(stat -c '%u %a' etc/{conf,second} | xargs)" '7 600 0 600'
    rm etc/conf
    once etc --plain --preserve
    same 'after a deletion' "$(stat -c '%u %a' etc/conf)" '7 600'
    ln -s ../key other/conf
    once other --plain 2>&1 | grep 'more users can read .*conf": its mode goes from 600 to 644'
    same 'the targets' "$(cat key closed/key)" ''
}

@test "new parents let in those whom --dir-mode lets in, despite the umask" {
    (
        umask 077
        once a/live --dir-mode 755 --reload "umask >$PWD/mask"
        once b/live --dir-mode 750 --plain
        once c/live --plain
    )
    same modes "$(stat -c %a a a/live b b/live c | xargs) $(<mask)" '755 755 751 750 700 0077'
}

@test "a mistyped variable draws a warning, and one that a command uses is only passed on" {
    printf '%s\n' FILEMODE=600 FILE_MOD=600 FILE_OWNR=nobody DIRMODE=700 PLAIN=yes PRESERVE=logs \
        "RELOAD='test \$PRESERVE = logs'" >unit.conf
    once etc --file unit.conf 2>said
    same meant "$(grep -oP 'is not known: write \K.*' said | xargs)" 'FILE_MODE FILE_MODE FILE_OWNER DIR_MODE'
}

@test "a follower's own variables draw no warning" {
    printf '%s\n' DB_MODE=ro RESERVE=5 >unit.conf
    same warnings "$(once live --file unit.conf 2>&1 >/dev/null)" ''
}
