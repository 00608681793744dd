#!/usr/bin/env bats
# "Move a directory into the tree", typed on two machines that run Debian's nginx.
# bats file_tags=slow
# shellcheck disable=SC2016 # the shells on the machines expand these
load ../lib/harness
load ../lib/netns
load ../lib/machines
load ../lib/manual

# The stand-in of systemctl learns the two units. It runs what the page has written.
teach_systemctl() {
    mv "$QFS_ROOT/path/systemctl" "$QFS_ROOT/path/systemctl-of-quorumfs"
    install /dev/stdin "$QFS_ROOT/path/systemctl" <<'END'
#!/bin/bash
case $* in
    daemon-reload) ;;
    'reload nginx') nginx -s reload ;;
    'start nginx-reload')
        command=$(sed -n "s|^ExecStart=|exec |p" /etc/systemd/system/nginx-reload.service)
        setsid sh -c "$command" >/run/reload.log 2>&1 &
        echo $! >/run/reload.pid
        ;;
    'stop nginx-reload') kill -- "-$(cat /run/reload.pid)" && rm /run/reload.pid ;;
    *) exec systemctl-of-quorumfs "$@" ;;
esac
END
}

start_nginx() { # start_nginx MACHINE
    at "$1" sh -ec 'mount -t tmpfs none /run; mount -t tmpfs none /var/log
        mkdir /var/log/nginx /var/lib/nginx
        groupadd -g 2000 web
        nginx >/dev/null 2>&1'
}

teardown() {
    local id
    for id in 1 2; do
        at $id sh -c 'mountpoint -q /var/log || exit 0
            [ ! -e /run/reload.pid ] || kill -- "-$(cat /run/reload.pid)"
            [ ! -e /run/nginx.pid ] || kill "$(cat /run/nginx.pid)"'
    done
    clear_machines
}

# edits MACHINE UID COMMAND: as a member of the group.
edits() { at "$1" timeout 60 setpriv --reuid "$2" --regid "$2" --groups 2000 sh -c "umask 002; $3"; }
site() { echo "echo 'server { listen 8080; return 200 $1; }' >/etc/nginx/conf.d/site.conf"; }

all_serve() {
    local id
    for id in 1 2; do becomes "the site on host$id" "$1" at $id curl -s --noproxy '*' 127.0.0.1:8080; done
}

@test "/etc/nginx moves in, a group edits it, both machines reload, a mistake is undone, and it moves out" {
    command -v nginx >/dev/null || skip "nginx is not installed"
    teach_systemctl
    three_members
    start_nginx 1
    start_nginx 2
    at 1 sh -ec 'cd /etc/nginx; mkdir -m 750 private; touch private/key shared.key own.key /etc/outside
        chmod 640 shared.key; chmod 600 own.key; chmod 644 private/key /etc/outside; ln -s /etc/outside link'
    at 2 cp -a "$QFS_ROOT"/of1/etc/nginx/{private,shared.key,own.key,link} /etc/nginx
    at 2 touch /etc/outside
    types directory.md#copy-it-in directory.md#link-to-it directory.md#link-to-it@host2 \
        directory.md#share-it-in-a-group directory.md#reload-on-each-change-and-wait-at-boot \
        directory.md#reload-on-each-change-and-wait-at-boot@host2
    same "what is not shared" "$(at 1 stat -L -c %a:%g /etc/nginx/{private,private/key,shared.key,own.key,link} | xargs)" \
        '750:0 644:0 640:0 600:0 644:0'
    edits 1 1001 "$(site first)"
    all_serve first
    edits 2 1002 "$(site second)"
    all_serve second

    types directory.md#undo-a-mistake
    at 1 diff {/etc/nginx.before,/etc/nginx}/sites-available/default
    edits 1 1001 "$(site 'too many words')"
    wait_until 30 at 2 grep 'invalid number of arguments' /run/reload.log
    all_serve second
    edits 2 1002 "$(site third)"
    all_serve third

    types directory.md#move-it-out-again directory.md#move-it-out-again@host2 'host1# rm -r /mnt/q/nginx'
    at 2 sh -c "$(site alone) && nginx -s reload"
    becomes "the site on host2" alone at 2 curl -s --noproxy '*' 127.0.0.1:8080
}
