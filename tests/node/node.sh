#!/usr/bin/env bash
# The inside of the node: first process of its namespaces, called by start.sh. Network, containerd, images, kubelet.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
folder=$1 name=$2 plimsoll=$3
address=10.99.0.1

# What these programs write to fixed places stays in this mount namespace.
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/log
mount -t tmpfs tmpfs /var/lib/kubelet
mkdir -p /run/containerd /run/netns "$folder"/{containerd,kubelet,cni,image,pods}

# The kubelet refuses a loopback address as the node's.
ip link set lo up
# Where Pods are told that the API server is: the first address of the Services.
ip addr add 10.96.0.1/32 dev lo
ip link add node0 type veth peer name node1
ip addr add "$address/24" dev node0
ip link set node0 up
ip link set node1 up
ip route add default dev node0

snapshotter=overlayfs
mkdir -p "$folder"/image/{lower,upper,work,merged}
if mount -t overlay overlay "$folder/image/merged" \
    -o "lowerdir=$folder/image/lower,upperdir=$folder/image/upper,workdir=$folder/image/work" 2>/dev/null; then
    umount "$folder/image/merged"
else
    snapshotter=native
fi

# A node that is given CoreDNS and kube-proxy has working Services.
has_services() { [ -e "$folder/bin/coredns" ]; }
tuning=
# A connection to a Pod that is gone then fails in seconds, and a Sentinel looks its name up again.
if has_services; then tuning=', {"type": "tuning", "sysctl": {"net.ipv4.tcp_syn_retries": "1"}}'; fi

cat >"$folder/cni/10-tests.conflist" <<JSON
{"cniVersion": "0.4.0", "name": "tests", "plugins": [
  {"type": "bridge", "bridge": "pods0", "isGateway": true, "hairpinMode": true, "ipMasq": false,
   "ipam": {"type": "host-local", "dataDir": "/run/cni", "ranges": [[{"subnet": "10.244.0.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}}$tuning]}
JSON
cat >"$folder/containerd.toml" <<TOML
version = 2
root = "$folder/containerd"
state = "/run/containerd/state"
[grpc]
address = "/run/containerd/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:tests"
restrict_oom_score_adj = true
disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".containerd]
snapshotter = "$snapshotter"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "$folder/cni"
TOML
cat >"$folder/kubelet.yaml" <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
cgroupRoot: /$name
failCgroupV1: false
failSwapOn: false
enforceNodeAllocatable: []
makeIPTablesUtilChains: false
evictionHard: {memory.available: 1Mi, nodefs.available: 0%, nodefs.inodesFree: 0%, imagefs.available: 0%}
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
resolvConf: ""
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
podLogsDir: $folder/pods
syncFrequency: 5s
configMapAndSecretChangeDetectionStrategy: Watch
YAML
if has_services; then
    # Its many Pods change no mounted file, and need no periodic sync.
    sed -i '/^syncFrequency/d' "$folder/kubelet.yaml"
    printf 'clusterDNS: [%s]\nclusterDomain: cluster.local\n' "$address" >>"$folder/kubelet.yaml"
    cat >"$folder/Corefile" <<COREFILE
cluster.local in-addr.arpa {
    bind $address
    kubernetes {
        kubeconfig $folder/kubeconfig tests
    }
}
. {
    bind $address
    template ANY ANY {
        rcode NXDOMAIN
    }
}
COREFILE
fi

containerd --config "$folder/containerd.toml" >"$folder/containerd.log" 2>&1 &
NODE_NAME=$name "$here/image.sh" "$folder/image" "$plimsoll" "$folder/bin/redis_exporter" >"$folder/image.log" 2>&1
until ctr --address /run/containerd/containerd.sock version >/dev/null 2>&1; do sleep 0.1; done
# PLIMSOLL_RELEASED_IMAGE may name the archives of earlier releases, with colons between them, for the tests of an upgrade.
IFS=: read -ra released <<<"${PLIMSOLL_RELEASED_IMAGE:-}"
for tar in "$folder"/image/*.image.tar "${released[@]}"; do
    ctr --address /run/containerd/containerd.sock -n k8s.io images import \
        --snapshotter "$snapshotter" "$tar" >>"$folder/image.log" 2>&1
done

# The kubelet gives up on a start while the API server is away.
until [ -f "$folder/kubeconfig" ]; do sleep 0.1; done
"$folder/bin/kubelet" --kubeconfig "$folder/kubeconfig" --config "$folder/kubelet.yaml" \
    --root-dir "$folder/kubelet" --hostname-override=node --node-ip="$address" >"$folder/kubelet.log" 2>&1 &
if has_services; then
    "$folder/bin/coredns" -conf "$folder/Corefile" >"$folder/coredns.log" 2>&1 &
    # The limits of connection tracking belong to the whole machine, so kube-proxy leaves them alone.
    "$folder/bin/kube-proxy" --kubeconfig "$folder/kubeconfig" --hostname-override=node --cluster-cidr=10.244.0.0/24 \
        --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0 \
        --oom-score-adj=0 >"$folder/kube-proxy.log" 2>&1 &
fi
# Ends when any of them ends: a node without one of them is no node.
wait -n
