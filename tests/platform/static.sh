#!/bin/bash
# static.sh PROGRAM: the static program publishes and follows in an empty root, and knows the users
# that only getent knows. It needs root and etcdctl.
set -euo pipefail
trap 'echo "static.sh: line $LINENO has failed: $BASH_COMMAND" >&2' ERR
if [ $$ != 1 ]; then # mounts, ports and processes end with these namespaces
    exec unshare --mount --net --pid --fork --mount-proc --kill-child -- \
        "$(dirname "$0")/../lib/apart.sh" "$0" "$@"
fi
exec 9<"$1"
ip link set lo up
mount -t tmpfs tmpfs /tmp
cd /tmp
install -D /dev/fd/9 root/quorumfs
export PATH=/tmp/root:$PATH QUORUMFS_TIMEOUT=60s TMPDIR=/tmp

# The real getent with files of its own stands in for LDAP.
cp /usr/bin/getent real-getent
echo 'alice:x:5001:5001::/:' >passwd
printf '%s\n' team:x:6001:alice others:x:6002: >group
printf '%s: files ldap\n' passwd group >nsswitch.conf
install /dev/stdin getent <<'END'
#!/bin/sh
exec unshare --mount sh -ec 'mount --bind /tmp/passwd /etc/passwd
    mount --bind /tmp/group /etc/group
    exec /tmp/real-getent -s files "$@"' sh "$@"
END
mount --bind nsswitch.conf /etc/nsswitch.conf
mount --bind getent /usr/bin/getent

quorumfs init data --listen 127.0.0.1:7400 --closed yes --etcd http://127.0.0.1:2379 --etcd-user alice
quorumfs mount data mnt
mkdir mnt/conf root/conf
echo 'port 80' >root/conf/site
(cd mnt && quorumfs token create ci --publish conf -o ../root/token)
chroot root /quorumfs publish /conf conf --token-file /token
chroot root /quorumfs follow conf /live --once --token-file /token
cmp root/conf/site root/live/site

mkdir root/etc # as in a distroless image
printf '%s: compat\n' passwd group >root/etc/nsswitch.conf
echo 'nonroot:x:65532:65532::/:' >root/etc/passwd
echo 'nonroot:x:65532:' >root/etc/group
chroot root /quorumfs follow conf /owned --once --token-file /token --owner nonroot:nonroot
[ "$(stat -Lc %u:%g root/owned/site)" = 65532:65532 ]

quorumfs publish root/conf mnt/owned --owner alice:team
[ "$(stat -c %u:%g mnt/owned/site)" = 5001:6001 ]
get() { etcdctl --endpoints 127.0.0.1:2379 --command-timeout 60s get --print-value-only "$1"; }
install -m 640 -g 6001 root/conf/site mnt/team
install -m 640 -g 6002 root/conf/site mnt/others
[ "$(get /team)" = 'port 80' ]
[ -z "$(get /others 2>/dev/null || true)" ]

mount --bind /bin/false /usr/bin/getent
if said=$(quorumfs publish root/conf mnt/refused --owner alice:team 2>&1); then exit 1; fi
grep 'needs /usr/bin/getent' <<<"$said"
quorumfs stop mnt
if said=$(quorumfs mount data mnt 2>&1); then exit 1; fi
grep 'cannot look up the user "alice"' <<<"$said"

# Without its groups, a client would count among the others, whom this mode allows more.
quorumfs init data2 --listen 127.0.0.1:7400 --etcd http://127.0.0.1:2379
quorumfs mount data2 mnt -o allow_other
install -m 604 -g 6001 root/conf/site mnt/not-team
[ "$(get /not-team)" = 'port 80' ]
if said=$(setpriv --reuid 5001 --regid 5001 --clear-groups etcdctl get /not-team 2>&1); then exit 1; fi
grep 'cannot look up the groups of your user' <<<"$said"
quorumfs stop mnt
echo '== the static program works'
