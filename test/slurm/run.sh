#!/usr/bin/env bash
# test/slurm/run.sh COMMAND...: runs the command beside a Slurm whose two compute nodes claim to have eight cores each.
# Slurm has namespaces of its own, reaches no network, and ends with the command. Logs stay in build/test/slurm.
set -euo pipefail
cd "$(dirname "$0")/../.."
[[ $EUID == 0 ]] || { echo "run.sh: these tests need root; type: sudo make test-slurm" >&2 && exit 1; }
if [[ ${1:-} != --inside ]]; then
  exec unshare --net --mount --uts --ipc --pid --fork --mount-proc --kill-child bash test/slurm/run.sh --inside "$@"
fi
[[ $$ == 1 ]] || { echo "run.sh: --inside changes mounts; leave it out" >&2 && exit 1; }
shift
trap 'exit 1' INT TERM # the first process of a namespace ignores them otherwise

logs=$PWD/build/test/slurm
rm -rf "$logs"
mkdir -p "$logs"
hostname localhost
ip link set lo up
ip address add 192.0.2.1/32 dev lo # Slurm resolves no name on a machine that has only 127.0.0.1
mount -t tmpfs -o mode=755 tmpfs /run
mount -t overlay -o "lowerdir=$(realpath build/tools/slurm/usr):/usr" overlay /usr # Slurm has its paths compiled in
mkdir -p /run/{munge,state,spool}
for own in /tmp/yr_sessions /var/lib/yr; do # jobs with default settings must not use the node or the data of this machine
  mount --mkdir -t tmpfs -o mode=755 tmpfs $own
done
export SLURM_CONF=/run/slurm.conf YR_SLURM_LOGS=$logs PATH=$PATH:/usr/sbin
cat >$SLURM_CONF <<END
ClusterName=test
SlurmctldHost=localhost
SlurmUser=root
StateSaveLocation=/run/state
SlurmdSpoolDir=/run/spool/%n
SlurmdPidFile=/run/%n.pid
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
MpiDefault=none
MailProg=/bin/true
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
SchedulerParameters=batch_sched_delay=0
SlurmdParameters=config_overrides
ReturnToService=2
NodeName=n[1-2] NodeHostname=localhost Port=[17001-17002] CPUs=8 RealMemory=32000
PartitionName=main Nodes=ALL Default=YES State=UP
END

await() {
  while ((SECONDS < 60)); do "$@" &>/dev/null && return || sleep 0.2; done
  echo "run.sh: this did not succeed in time: $*; see $logs" >&2
  exit 1
}
is_idle() { [[ $(sinfo --noheader --format=%T) == idle ]]; }

mungekey --keyfile=/run/munge/key
munged --foreground --key-file=/run/munge/key --seed-file=/run/munge/seed &>"$logs/munged.log" &
await munge --no-input
slurmctld -D &>"$logs/slurmctld.log" &
for node in n1 n2; do slurmd -D -N $node &>"$logs/slurmd-$node.log" & done
await is_idle
"$@" &
wait $!
