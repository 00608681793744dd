# Three members with mounts on one machine, to try it. As root, in this directory:
#     podman-compose --podman-run-args=--pid=host -f compose.yaml up --build -d
#     ./cluster.sh --podman found
#     echo v > /mnt/quorumfs/a/q/f; cat /mnt/quorumfs/b/q/f
# The option is for Debian 12's podman-compose, which ignores `pid: host`.
x-member: &member
  build: {context: ../.., dockerfile: examples/container/Containerfile}
  image: localhost/quorumfs
  labels: {quorumfs: member} # cluster.sh finds the containers by this
  devices: [/dev/fuse]
  cap_add: [SYS_ADMIN, SYS_PTRACE, LINUX_IMMUTABLE]
  pid: host # the daemon looks up in /proc who writes and closes, also outside of this container
  security_opt: ["apparmor:unconfined", "label=disable"] # AppArmor and SELinux forbid containers to mount
  restart: on-failure
services:
  a:
    <<: *member
    hostname: a
    environment: {ROLE: member, QUORUMFS_LISTEN: "a:7400"}
    volumes: [data-a:/var/lib/quorumfs, {type: bind, source: /mnt/quorumfs/a, target: /mnt, bind: {propagation: rshared, create_host_path: true}}]
  b:
    <<: *member
    hostname: b
    environment: {ROLE: member, QUORUMFS_LISTEN: "b:7400"}
    volumes: [data-b:/var/lib/quorumfs, {type: bind, source: /mnt/quorumfs/b, target: /mnt, bind: {propagation: rshared, create_host_path: true}}]
  c:
    <<: *member
    hostname: c
    environment: {ROLE: member, QUORUMFS_LISTEN: "c:7400"}
    volumes: [data-c:/var/lib/quorumfs, {type: bind, source: /mnt/quorumfs/c, target: /mnt, bind: {propagation: rshared, create_host_path: true}}]
volumes: {data-a: {}, data-b: {}, data-c: {}}
