#!/bin/bash
# The API server of Kubernetes on this machine. It keeps its objects in the tree, below registry/.
#
#     examples/kube-apiserver.sh /tmp/kube &
#     kubectl --kubeconfig /tmp/kube/config create configmap colors --from-literal sky=blue
#     ls /mnt/q/registry/configmaps/default
#
# Usage: kube-apiserver.sh DIRECTORY [URL,...] [OPTION of kube-apiserver]...
#
# DIRECTORY gets the keys, the certificate, and the file `config` for kubectl. The URLs are those
# of members that serve etcd's API (http://127.0.0.1:2379). The server listens at port 6443 of
# loopback. There are no nodes, so no pod runs. The script needs kube-apiserver and openssl.
set -euo pipefail

stop() { echo "kube-apiserver.sh: $*" >&2 && exit 2; }

[[ $# -gt 0 && $1 != -* ]] || stop "usage: kube-apiserver.sh DIRECTORY [URL,...] [OPTION]..."
program=$(command -v kube-apiserver) || stop "kube-apiserver is not in the PATH"
program=$(realpath "$program")
umask 077
mkdir -p "$1"
cd "$1"
shift
members=http://127.0.0.1:2379
[[ $# = 0 || $1 == -* ]] || { members=$1 && shift; }

[ -s accounts.key ] || openssl genrsa -out accounts.key 2048
[ -s tokens ] || echo "$(openssl rand -hex 16),admin,admin,system:masters" >tokens

cat >config <<END
apiVersion: v1
kind: Config
current-context: demo
contexts: [{name: demo, context: {cluster: demo, user: admin}}]
users: [{name: admin, user: {token: "$(cut -d, -f1 tokens)"}}]
clusters:
  - name: demo
    cluster: {server: "https://127.0.0.1:6443", certificate-authority: apiserver.crt}
END

# The first option is all that concerns quorumfs. It is the same as for etcd.
exec "$program" --etcd-servers="$members" \
    --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none \
    --cert-dir=. --token-auth-file=tokens --authorization-mode=RBAC \
    --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key \
    --service-account-issuer=https://127.0.0.1:6443 --service-cluster-ip-range=10.0.0.0/24 "$@"
