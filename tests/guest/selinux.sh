#!/bin/bash
# selinux.sh BUILD: in a guest that enforces selinux.cil, a confined nginx serves a site from the
# mount and reloads it, but only if the mount has a label.
set -euo pipefail
trap 'echo "selinux.sh: line $LINENO has failed: $BASH_COMMAND" >&2' ERR
here=$(dirname "$0")
if [ -z "${QFS_GUEST:-}" ]; then
    tmp=$(mktemp -d)
    trap 'rm -r "$tmp"' EXIT
    secilc -c 33 -o "$tmp/policy" -f /dev/null "$here/selinux.cil"
    "$here/run.sh" --build "$1" --boot security=selinux --copy "$tmp/policy" --timeout 300 "$0"
    exit
fi

start_daemon() { # start_daemon OPTION...
    quorumfs mount data mnt -f --linger 2m "$@" 2>log &
    daemon=$!
    timeout 60 sh -c 'until cat mnt/.quorum/revision; do sleep 0.2; done' &>/dev/null
}

restart_daemon() {
    kill -HUP "$daemon"
    wait "$daemon"
    start_daemon "$@"
}

confined_nginx() { runcon system_u:object_r:httpd_t:s0 nginx -e stderr -c /tmp/nginx.conf "$@"; }
write_site() { echo "server { listen 127.0.0.1:80; root /tmp/mnt/$1; }" >mnt/site.conf; }
serves() { timeout 60 sh -c "until curl -s 127.0.0.1 | grep -x $1; do sleep 0.2; done"; }

mkdir -p /etc/selinux /var/lib/nginx
touch /etc/selinux/config
mount -t selinuxfs none /sys/fs/selinux
dd if=/job/files/policy of=/sys/fs/selinux/load bs=1M status=none
echo 1 >/sys/fs/selinux/enforce
echo 'user root; pid /tmp/nginx.pid; events {}
    http { access_log off; sendfile on; include /tmp/mnt/*.conf; }' >nginx.conf

start_daemon
grep 'SELinux is enforcing' log
for site in one two; do mkdir mnt/$site && echo $site >mnt/$site/index.html; done
write_site one
settings=$(confined_nginx -T)
[[ $settings != *listen* ]]

label=system_u:object_r:etc_t:s0:c0,c2
restart_daemon -o "context=\"$label\""
[ "$(stat -c %C mnt/site.conf)" = $label ]
[[ $(<log) != *SELinux* ]]
confined_nginx
serves one

# The same label keeps the mount, and so its open files.
exec 9<mnt/one/index.html
echo "context = $label" >>data/quorumfs.conf
restart_daemon 9<&-
grep -x one <&9
write_site two
confined_nginx -s reload
serves two
