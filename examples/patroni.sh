#!/bin/bash
# One node of a PostgreSQL cluster on this machine. Patroni keeps the cluster's state in the tree.
#
#     etcdctl role add patroni
#     etcdctl role grant-permission patroni readwrite --prefix /service/
#     etcdctl user add uid=$(id -u postgres) --no-password
#     etcdctl user grant-role uid=$(id -u postgres) patroni
#     install -d -o postgres -m 700 /tmp/pg
#     runuser -u postgres -- examples/patroni.sh /tmp/pg 1 &
#     runuser -u postgres -- examples/patroni.sh /tmp/pg 2 &
#     cat /mnt/q/service/demo/leader
#
# Run these as root on a member. The first four give postgres the keys below /service/.
#
# Usage: patroni.sh DIRECTORY N [HOST:PORT,...]
#
# Node N (1 to 9) keeps its data in DIRECTORY. PostgreSQL listens at port 544N of loopback, and
# Patroni at 801N. The last argument lists members that serve etcd's API (127.0.0.1:2379).
# The script needs the packages patroni, python3-etcd and postgresql. SIGTERM stops the node.
set -euo pipefail

stop() { echo "patroni.sh: $*" >&2 && exit 2; }

[[ ($# = 2 || $# = 3) && $2 == [1-9] ]] || stop "usage: patroni.sh DIRECTORY 1..9 [HOST:PORT,...]"
[ "$EUID" != 0 ] || stop "PostgreSQL does not run as root: use runuser -u postgres"
[[ -d $1 && -w $1 ]] || stop "${1@Q} is not a directory that this user can write to"
n=$2 members=${3:-127.0.0.1:2379}
programs=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -1)
[ -x "$programs/postgres" ] || stop "there is no PostgreSQL in /usr/lib/postgresql: install it"
cd "$1"
umask 077

# All nodes have the same password. The first one makes it.
flock . sh -c '[ -s password ] || head -c 18 /dev/urandom | base64 >password'

cat >"node$n.yml" <<END
scope: demo
name: node$n

# This line is all that concerns quorumfs. It is the same as for etcd.
etcd3: {hosts: "$members"}

restapi:
  listen: 127.0.0.1:801$n
  connect_address: 127.0.0.1:801$n
  authentication: {username: postgres, password: "$(<password)"}
watchdog: {mode: "off"}
bootstrap:
  dcs: {ttl: 30, loop_wait: 2, retry_timeout: 10}
  initdb: [{auth-host: scram-sha-256}, {auth-local: peer}]
postgresql:
  listen: 127.0.0.1:544$n
  connect_address: 127.0.0.1:544$n
  bin_dir: $programs
  authentication:
    superuser: {username: $(id -un), password: "$(<password)"}
    replication: {username: replicator, password: "$(<password)"}
  parameters: {unix_socket_directories: ""}
END

export PATRONI_POSTGRESQL_DATA_DIR=$PWD/data$n PATRONI_POSTGRESQL_PGPASS=$PWD/pgpass$n
exec patroni "node$n.yml"
