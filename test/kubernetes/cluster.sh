#!/usr/bin/env bash
# cluster.sh WORK TOOLS LOGS COMMAND...: the first process in the namespaces that run.sh has made.
# It starts Kubernetes and runs the command. There is no kube-proxy, so Services have names but no addresses that work.
set -euo pipefail
[[ $$ == 1 ]] || { echo "cluster.sh changes mounts and networks; only run.sh may start it" >&2 && exit 1; }
work=$1 tools=$2 logs=$3 node=10.244.0.1
shift 3
export PATH=$tools/debian/usr/bin:$tools/debian/usr/sbin:$PATH:$tools/bin
export HOME=$work KUBECONFIG=$work/kubeconfig YR_KUBERNETES_LOGS=$logs
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY

isolate() {
  hostname kubernetes
  ip link set lo up
  ip link add cni0 address 02:00:00:00:00:01 type bridge # it leads nowhere
  ip address add $node/24 dev cni0
  ip link set cni0 up
  mkdir "$work/lib"
  mount -t tmpfs tmpfs /run
  mount --bind "$work/lib" /var/lib
  mount --bind "$logs" /var/log
  local mounted controllers setting file
  mounted=$(cut -d: -f2 /proc/self/cgroup | grep -Ex 'cpu|cpuacct|cpu,cpuacct|cpuset|memory|devices|freezer|blkio|pids')
  umount -R /sys
  mount -t sysfs sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for controllers in $mounted; do
    mkdir "/sys/fs/cgroup/$controllers"
    mount -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/$controllers"
  done
  # The kubelet insists on these, and would set them for the whole machine.
  for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} kernel/keys/root_max{keys=1000000,bytes=25000000}; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
  mount --make-rshared /
}

configure() {
  local token
  token=$(head -c 16 /dev/urandom | od -An -tx1 | tr -d ' \n')
  echo "$token,admin,admin,system:masters" >tokens.csv
  openssl genrsa -out accounts.key 2048 2>/dev/null
  cat >kubeconfig <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: "$token"}}]
END
  chmod 600 kubeconfig
  mkdir cni
  cat >cni/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0",
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "gateway": "$node"}}]}
END
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/yr:pause"
restrict_oom_score_adj = true
disable_apparmor = true
disable_hugetlb_controller = true
cni = {bin_dir = "$tools/debian/usr/lib/cni", conf_dir = "$work/cni"}
END
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
clusterDNS: [$node]
clusterDomain: cluster.local
evictionHard: {memory.available: 100Mi}
failCgroupV1: false
failSwapOn: false
imageGCHighThresholdPercent: 100
makeIPTablesUtilChains: false
oomScoreAdj: 0
protectKernelDefaults: true
resolvConf: ""
volumePluginDir: /var/lib/volume-plugins
END
  # The times are those that most clusters have, and that keep a pod's old address alive.
  cat >Corefile <<END
.:53 {
  bind $node
  kubernetes cluster.local {
    kubeconfig $work/kubeconfig test
    ttl 30
  }
  cache 30
}
END
}

start() { "$@" >"/var/log/$1.log" 2>&1 & }

await() {
  for _ in {1..180}; do "$@" &>/dev/null && return || sleep 1; done
  echo "cluster.sh: this did not succeed in time: $*; see $logs" >&2
  exit 1
}

isolate
pushd "$work" >/dev/null
configure
start etcd --data-dir /var/lib/etcd --unsafe-no-fsync
start containerd --config containerd.toml
start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir=pki --authorization-mode=RBAC --advertise-address=$node \
  --token-auth-file=tokens.csv --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key \
  --service-account-issuer=https://kubernetes.default --service-cluster-ip-range=10.96.0.0/24 --kubelet-preferred-address-types=InternalIP
await ctr version
tar -C oci -c . | ctr --namespace k8s.io images import --base-name localhost/yr - >/dev/null
await kubectl get --raw /readyz
start kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 --service-account-private-key-file=accounts.key \
  --root-ca-file=pki/apiserver.crt
start kube-scheduler --kubeconfig=kubeconfig --leader-elect=false --secure-port=0
start coredns -conf Corefile
start kubelet --kubeconfig=kubeconfig --config=kubelet.yaml --node-ip=$node
await kubectl wait --for=condition=Ready node/kubernetes
await kubectl get serviceaccount default
popd >/dev/null
"$@" &
wait $!
