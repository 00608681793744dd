#!/bin/bash
# node.sh WORLD N: process 1 of a node, in namespaces of its own. It runs containerd and kubelet.
# The node shares this machine's programs. It cannot change the machine's settings or see its disks.
set -eu
world=$1 n=$2 own=$1/node$2

mount_private() {
    local place setting
    mount -t proc proc /proc
    mount --bind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    mount -o remount,bind,ro /proc/sys
    umount -l /sys
    mount -t sysfs -o ro sysfs /sys
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mount -t tmpfs -o mode=755 tmpfs /run
    mkdir /run/dev
    mount -t tmpfs -o mode=755 tmpfs /run/dev
    mkdir /run/dev/{pts,shm}
    cp -a /dev/{null,zero,full,random,urandom,tty,fuse,fd} /run/dev
    cp -a /dev/null /run/dev/kmsg
    ln -s pts/ptmx /run/dev/ptmx
    mount --move /run/dev /dev
    mount -t devpts -o newinstance,ptmxmode=666 devpts /dev/pts
    for place in /var/lib /var/log /mnt; do
        mkdir -p "$own$place"
        mount --bind "$own$place" "$place"
    done
    # kubelet insists on these values, so it reads them from files of its own.
    for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
        echo "${setting#*=}" >"/run/${setting//[\/=]/.}"
        mount --bind "/run/${setting//[\/=]/.}" "/proc/sys/${setting%=*}"
    done
    mount --make-rshared /
}

# The pods of node N have the addresses 10.88.N.0/24.
join_network() {
    hostname "node$n"
    ip link set lo up
    until ip link set eth0 up 2>/dev/null; do sleep 0.05; done
    ip addr add "10.77.0.$n/24" dev eth0
    ip route add 10.88.0.0/16 via 10.77.0.254
    ip route add 10.96.0.1 via 10.77.0.254
    echo 1 >/proc/sys/net/ipv4/ip_forward
    mkdir -p /run/cni
    cat >/run/cni/pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp",
 "ipam": {"type": "host-local", "subnet": "10.88.$n.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
}

configure() {
    cat >/run/containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
cni.bin_dir = "/usr/lib/cni"
cni.conf_dir = "/run/cni"
restrict_oom_score_adj = true
disable_apparmor = true
disable_cgroup = true
disable_hugetlb_controller = true
END
    cat >/run/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: []
protectKernelDefaults: true
makeIPTablesUtilChains: false
localStorageCapacityIsolation: false
failSwapOn: false
oomScoreAdj: 0
maxOpenFiles: 10000
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 0%, imagefs.available: 0%}
volumePluginDir: /run/volume-plugins
clusterDNS: [10.77.0.254]
clusterDomain: cluster.local
resolvConf: /dev/null
syncFrequency: 10s
END
}

mount_private
join_network
configure
containerd --config /run/containerd.toml &
for image in "$world"/images/*.tar; do
    until ctr -n k8s.io images import "$image"; do sleep 0.2; done
done
while :; do
    kubelet --config /run/kubelet.yaml --kubeconfig "$world/kubeconfig" --node-ip "10.77.0.$n" || sleep 1
done
