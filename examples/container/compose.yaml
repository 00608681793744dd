# Three members on one machine, to try it. As root:
#     openssl rand -hex 32 > examples/container/quorumfs.key
#     podman-compose --podman-run-args=--pid=host -f examples/container/compose.yaml up --build
#     echo v > /mnt/quorumfs/a/q/f; cat /mnt/quorumfs/b/q/f
# The option is for Debian 12's podman-compose, which ignores `pid: host`.
# The members share the secret in quorumfs.key until each has made a key of its own.
# On three machines run one service each, with real host names in INIT and port 7400 published.
x-member: &member
  build: {context: ../.., dockerfile: examples/container/Containerfile}
  devices: [/dev/fuse]
  cap_add: [SYS_ADMIN, SYS_PTRACE]
  pid: host # who writes and closes is looked up in /proc, also for programs outside of this container
  security_opt: ["apparmor:unconfined", "label=disable"] # AppArmor and SELinux forbid containers to mount
  restart: on-failure
  secrets: [quorumfs.key]
services:
  a:
    <<: *member
    hostname: a
    environment: {INIT: "--id 1 --cluster 1=a:7400,2=b:7400,3=c:7400 --key /run/secrets/quorumfs.key"}
    volumes: [data-a:/var/lib/quorumfs, {type: bind, source: /mnt/quorumfs/a, target: /mnt, bind: {propagation: rshared, create_host_path: true}}]
  b:
    <<: *member
    hostname: b
    environment: {INIT: "--id 2 --cluster 1=a:7400,2=b:7400,3=c:7400 --key /run/secrets/quorumfs.key"}
    volumes: [data-b:/var/lib/quorumfs, {type: bind, source: /mnt/quorumfs/b, target: /mnt, bind: {propagation: rshared, create_host_path: true}}]
  c:
    <<: *member
    hostname: c
    environment: {INIT: "--id 3 --cluster 1=a:7400,2=b:7400,3=c:7400 --key /run/secrets/quorumfs.key"}
    volumes: [data-c:/var/lib/quorumfs, {type: bind, source: /mnt/quorumfs/c, target: /mnt, bind: {propagation: rshared, create_host_path: true}}]
volumes: {data-a: {}, data-b: {}, data-c: {}}
secrets: {quorumfs.key: {file: ./quorumfs.key}} # without ./, podman-compose makes a volume of that name
