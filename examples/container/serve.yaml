# Three members that serve etcd's API, without FUSE and without privileges. In this directory:
#     podman-compose -f serve.yaml up --build -d
#     ./cluster.sh --podman found
#     etcdctl --endpoints 127.0.0.1:23791,127.0.0.1:23792,127.0.0.1:23793 put a b
#     ./cluster.sh --podman status
# As with a new etcd, each client that reaches a port is root. Before others can reach them, enable
# authentication and set QUORUMFS_ETCD_CERT.
x-member: &member
  build: {context: ../.., dockerfile: examples/container/Containerfile}
  image: localhost/quorumfs
  labels: {quorumfs: member} # cluster.sh finds the containers by this
  restart: on-failure
x-etcd-api: &etcd-api
  ROLE: server
  QUORUMFS_ETCD: "http://0.0.0.0:2379"
  QUORUMFS_ETCD_INSECURE: "yes"
  QUORUMFS_ETCD_USER: root
services:
  a:
    <<: *member
    hostname: a
    environment:
      <<: *etcd-api
      QUORUMFS_LISTEN: "a:7400"
      QUORUMFS_ETCD_ADVERTISE: "http://127.0.0.1:23791"
    ports: ["127.0.0.1:23791:2379"]
    volumes: [data-a:/var/lib/quorumfs]
  b:
    <<: *member
    hostname: b
    environment:
      <<: *etcd-api
      QUORUMFS_LISTEN: "b:7400"
      QUORUMFS_ETCD_ADVERTISE: "http://127.0.0.1:23792"
    ports: ["127.0.0.1:23792:2379"]
    volumes: [data-b:/var/lib/quorumfs]
  c:
    <<: *member
    hostname: c
    environment:
      <<: *etcd-api
      QUORUMFS_LISTEN: "c:7400"
      QUORUMFS_ETCD_ADVERTISE: "http://127.0.0.1:23793"
    ports: ["127.0.0.1:23793:2379"]
    volumes: [data-c:/var/lib/quorumfs]
volumes: {data-a: {}, data-b: {}, data-c: {}}
