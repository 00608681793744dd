# What tests/examples/manual*.bats share. transcript.py types the manual's commands on the machines of
# lib/machines.bash, each of which has its own /etc, /mnt, /var/lib and /var/backups.
# Loaded behind lib/harness.bash, lib/netns.bash and lib/machines.bash.
# shellcheck disable=SC2016 # the shells on the machines expand these

setup_file() {
    local id
    machines_file 4 || return 1
    cp -r "$QFS_EXAMPLES" "$QFS_ROOT/examples"
    cp "$QUORUMFS" "$QFS_ROOT/bin/quorumfs"
    write_stand_ins
    for id in 1 2 3 4; do
        mkdir -p "$QFS_ROOT/of$id"/{mnt,lib,backups}
        at "$id" sh -ec 'cp -a /etc "$0" && echo 10.77.0.4 etcd1 >>"$0/etc/hosts"
            mount --bind "$0/etc" /etc; mount --bind "$0/mnt" /mnt
            mount --bind "$0/lib" /var/lib; mount --bind "$0/backups" /var/backups' "$QFS_ROOT/of$id"
    done
}

teardown_file() { machines_file_end; }

setup() {
    mkdir -p "$QFS_ROOT"/home/{host{1,2,3,4},ci,web7,web8}
    chown 54321 "$QFS_ROOT"/home/{ci,web7,web8}
}

teardown() { clear_machines; }

clear_machines() {
    local id tree
    for id in 1 2 3 4; do
        for tree in $(at "$id" findmnt -rno TARGET -t fuse.quorumfs); do unmount "$tree" at "$id"; done
    done
    find "$QFS_ROOT"/{of?/lib,home} -name lock -exec flock -w 60 {} true \;
    for tree in "$QFS_ROOT"/of?/mnt/q; do [ ! -e "$tree" ] || chattr -i "$tree"; done
    rm -rf "$QFS_ROOT"/of?/{mnt/*,lib/*,backups/*,etc/quorumfs} "${QFS_ROOT:?}/home"
    ! grep . "$QFS_ROOT"/sanitizer.* 2>/dev/null || fail "a sanitizer has reported that"
}

write_stand_ins() {
    mkdir "$QFS_ROOT/path"
    # By its full name, so that what a killed test leaves is found.
    printf '#!/bin/sh\nexec "%s/bin/quorumfs" "$@"\n' "$QFS_ROOT" >"$QFS_ROOT/path/quorumfs"
    cat >"$QFS_ROOT/path/scp" <<'END'
#!/bin/sh
home=$HOME/../${2%:}
cp -p "$1" "$home" && chown --reference="$home" "$home/$1"
END
    # The real fuser, with a /proc that has only this machine's processes. It looks at each open file,
    # so it would send requests to the mounts of other tests, and wait for those that hang.
    mkdir "$QFS_ROOT/proc"
    cat >"$QFS_ROOT/path/fuser" <<'END'
#!/usr/bin/env -S unshare --mount bash -e
all=$QFS_ROOT/proc
mount --rbind /proc "$all"
mount -t tmpfs none /proc
ln -s "$all"/[a-z]* /proc
for process in "$all"/[0-9]*; do
    [[ ! $process/ns/net -ef $all/self/ns/net ]] || ln -s "$process" /proc
done
PATH=/usr/bin:/bin exec fuser "$@"
END
    # It runs what the units quorumfs@NAME and quorumfs-join@NAME say.
    cat >"$QFS_ROOT/path/systemctl" <<'END'
#!/bin/bash
unit=${!#} name=${unit#*@}
# The units of earlier releases lack this variable.
[ "$(quorumfs --version)" != "$("$QFS_ROOT/bin/quorumfs" --version)" ] || export QUORUMFS_UNIT=yes
start() { $(sed -n "s|%i|$name|g; s| -f | |; s|^ExecStart=/usr/bin/||p" "$QFS_ROOT/examples/systemd/$1@.service") >/dev/null 2>&1; }
stop() { kill "-$1" "$(cat "/var/lib/quorumfs/$name/lock")" && flock -w 60 "/var/lib/quorumfs/$name/lock" true; }
if [[ $* = *quorumfs-join@* ]]; then
    start quorumfs-join || exit
    [[ $unit = quorumfs@* ]] || exit 0
fi
case $1 in
    stop | disable) stop TERM ;;
    restart) stop HUP && start quorumfs ;;
    *) mkdir "/mnt/$name" 2>/dev/null; start quorumfs ;;
esac
END
    chmod +x "$QFS_ROOT/path"/*
}

# types STEP...: see transcript.py.
types() {
    env -u QUORUMFS PATH="$QFS_ROOT/path:$QFS_ROOT/examples:$PATH" LC_ALL=C TZ=UTC \
        python3 -B "$BATS_TEST_DIRNAME/transcript.py" "$QFS_ROOT" $((PATIENCE * STRETCH)) "$@" 3>&-
}

one_member() { types guide.md#create-a-cluster; }
three_members() { types README.md#three-machines; }
write_greeting() { at 1 sh -c 'echo "$0" >/mnt/q/greeting && sync /mnt/q/greeting' "$1"; }
reads_greeting() { becomes "the greeting on host$1" "$2" at "$1" cat /mnt/q/greeting; }
kill_daemon() { kill -9 "$(cat "$QFS_ROOT/of$1/lib/quorumfs/q/lock")"; }

# discard_member N: its daemon is killed, and its mount and its data are gone.
discard_member() {
    kill_daemon "$1"
    at "$1" umount -l /mnt/q
    flock -w 60 "$QFS_ROOT/of$1/lib/quorumfs/q/lock" rm -r "$QFS_ROOT/of$1/lib/quorumfs/q"
}
