# Three members that serve etcd's API, without FUSE and without privileges:
#     openssl rand -hex 32 > examples/container/quorumfs.key
#     podman-compose -f examples/container/serve.yaml up --build
#     etcdctl --endpoints 127.0.0.1:23791,127.0.0.1:23792,127.0.0.1:23793 put a b
#     podman-compose -f examples/container/serve.yaml exec a quorumfs status /var/lib/quorumfs/data
# As with a new etcd, each client that reaches a port is root. Before others can reach them, enable
# authentication and set QUORUMFS_ETCD_CERT.
x-member: &member
  build: {context: ../.., dockerfile: examples/container/Containerfile}
  command: [serve]
  restart: on-failure
  secrets: [quorumfs.key]
x-door: &door
  QUORUMFS_ETCD: "http://0.0.0.0:2379"
  QUORUMFS_ETCD_INSECURE: "yes"
  QUORUMFS_ETCD_USER: root
services:
  a:
    <<: *member
    hostname: a
    environment:
      <<: *door
      INIT: "--id 1 --cluster 1=a:7400,2=b:7400,3=c:7400 --key /run/secrets/quorumfs.key"
      QUORUMFS_ETCD_ADVERTISE: "http://127.0.0.1:23791"
    ports: ["127.0.0.1:23791:2379"]
    volumes: [data-a:/var/lib/quorumfs]
  b:
    <<: *member
    hostname: b
    environment:
      <<: *door
      INIT: "--id 2 --cluster 1=a:7400,2=b:7400,3=c:7400 --key /run/secrets/quorumfs.key"
      QUORUMFS_ETCD_ADVERTISE: "http://127.0.0.1:23792"
    ports: ["127.0.0.1:23792:2379"]
    volumes: [data-b:/var/lib/quorumfs]
  c:
    <<: *member
    hostname: c
    environment:
      <<: *door
      INIT: "--id 3 --cluster 1=a:7400,2=b:7400,3=c:7400 --key /run/secrets/quorumfs.key"
      QUORUMFS_ETCD_ADVERTISE: "http://127.0.0.1:23793"
    ports: ["127.0.0.1:23793:2379"]
    volumes: [data-c:/var/lib/quorumfs]
volumes: {data-a: {}, data-b: {}, data-c: {}}
secrets: {quorumfs.key: {file: ./quorumfs.key}} # without ./, podman-compose makes a volume of that name
