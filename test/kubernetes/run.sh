#!/usr/bin/env bash
# test/kubernetes/run.sh COMMAND...: runs the command beside a Kubernetes of one node that has this checkout's image.
# The cluster has namespaces and cgroups of its own, reaches no network, and ends with the command.
# Logs stay in build/test/kubernetes. YR_IMAGE names an OCI archive to use instead of building one.
set -euo pipefail
cd "$(dirname "$0")/../.."
die() { echo "run.sh: $*" >&2 && exit 1; }
[[ $EUID == 0 ]] || die "these tests need root; type: sudo make test-kubernetes"
grep -q '^[0-9]*:memory:' /proc/self/cgroup || die "these tests need a machine with cgroup v1"

tools=${YR_KUBERNETES_TOOLS:-$PWD/build/tools/kubernetes}
work=$(mktemp -d)
groups=()
finish() {
  for group in "${groups[@]}"; do
    for _ in {1..50}; do # the last processes may still be on their way out
      find "$group" -depth -type d -exec rmdir {} + 2>/dev/null && break || sleep 0.2
    done
  done
  rm -rf "$work"
}
trap finish EXIT

if [[ -z ${YR_IMAGE:-} ]]; then
  YR_SDKS=no YR_BIN=build/yr scripts/packages.sh "$work/packages" deb image
  YR_IMAGE=$(echo "$work"/packages/*.oci.tar)
fi
# A second tag of the image holds the namespaces of each pod, since there is no registry to pull one from.
mkdir "$work/oci"
tar -xf "$YR_IMAGE" -C "$work/oci"
umoci tag --image "$work/oci:$(<VERSION)" test
umoci config --image "$work/oci:test" --tag pause --config.entrypoint={tini,--} --config.cmd={sleep,infinity}

# The kubelet is to see only cgroups below these.
while IFS=: read -r _ controllers path; do
  [[ $controllers =~ ^(cpu|cpuacct|cpu,cpuacct|cpuset|memory|devices|freezer|blkio|pids)$ ]] || continue
  parent=/sys/fs/cgroup/$controllers$path
  mkdir "$parent/yr-kubernetes-$$"
  groups+=("$parent/yr-kubernetes-$$")
  [[ $controllers != cpuset ]] || cp "$parent"/cpuset.{cpus,mems} "${groups[-1]}"
  # On a busy machine the whole cluster would otherwise get the CPU time of one process.
  [[ ! -f ${groups[-1]}/cpu.shares ]] || echo 4096 >"${groups[-1]}/cpu.shares"
done </proc/self/cgroup

rm -rf build/test/kubernetes
mkdir -p build/test/kubernetes
(
  for group in "${groups[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
  exec unshare --net --mount --cgroup --uts --ipc --pid --fork --mount-proc --kill-child \
    bash test/kubernetes/cluster.sh "$work" "$tools" "$PWD/build/test/kubernetes" "$@"
)
