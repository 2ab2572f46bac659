#!/usr/bin/env bash
# testdata/stored/make.sh COMMIT: builds a released version and lets it store what test/stored_test.go reads back:
# COMMIT/data.tar.gz (the data directory of a node, and the directory of its large keys) and COMMIT/backup.gz.
# A version that has tasks and actors also gets COMMIT/python, the version of Python that pickled their code.
set -euo pipefail
cd "$(dirname "$0")"
here=$PWD
root=$(git rev-parse --show-toplevel)
commit=$(git rev-parse --short "$1^{commit}")

# A network, and file names, that say nothing of this machine.
if [ -z "${YR_STORED:-}" ]; then
  YR_STORED=$(mktemp -d)
  export YR_STORED
  trap 'git worktree remove --force "$YR_STORED/source"; rm -rf "$YR_STORED"' EXIT
  git worktree add -q --detach "$YR_STORED/source" "$commit"
  (cd "$YR_STORED/source" && CGO_ENABLED=0 go build -trimpath -o "$YR_STORED/bin/yr" .)
  "$root/scripts/setup.sh" multinode
  unshare -n -u -m "$here/make.sh" "$commit"
  exit
fi
ip link set lo up
hostname shop
mount -t tmpfs none /srv
mkdir /srv/share /srv/shop /srv/home
cp ./*.py services.yaml /srv/shop
cp -r "$YR_STORED/source/sdk/python" /srv/sdk
/usr/bin/python3 -m venv --without-pip /srv/python
cp -rn "$root"/build/tools/multinode/{bin,lib} /srv/python
python=/srv/python/bin/python
export PATH=$YR_STORED/bin:$PATH PYTHONPATH=/srv/sdk:/srv/shop YR_MASTER_INFO_PATH=/srv/sessions/yr_current_master_info
export HOME=/srv/home YR_PYTHON=$python PIP_NO_INDEX=1
mkdir -p "$here/$commit"
cd /srv

# start DATA [ARGUMENT...]: a node on that data directory.
start() {
  yr start --master --log-dir-prefix /srv/sessions -s 'values.host_ip="127.0.0.1"' -s 'values.cpu_num=4000' -s 'values.memory_num=2048' \
    -s "values.data_dir=\"$1\"" -s 'ds_worker.args.sfs_path="/srv/share"' "${@:2}" >&2
}
stop() { yr stop --log-dir-prefix /srv/sessions >&2; }

if [ -d /srv/sdk/yr/actors ]; then
  "$python" -c 'import sys; print(*sys.version_info[:2], sep=".")' >"$here/$commit/python"
  start /srv/first
  "$python" shop/workloads.py write
  stop
  SPAWN_STATESTORE_KEY=$(head -c 32 /dev/zero | base64)
  export SPAWN_STATESTORE_KEY
  start /srv/first
  "$python" shop/workloads.py encrypt
  stop
fi
start /srv/first -p /srv/shop/services.yaml
"$python" shop/write.py records
yr backup /srv/backup --log-dir-prefix /srv/sessions >&2
stop
# The data directory is one that has begun from the backup, so it has files of snapshots beside those of logs.
yr restore /srv/backup --log-dir-prefix /srv/sessions -s 'values.data_dir="/srv/data"' >&2
cp /srv/first/token /srv/data/
start /srv/data
"$python" shop/write.py later
stop

rm -rf /srv/data/sdk
# Logs are allocated ahead: -S leaves the empty part out.
tar -cSf - --sort=name --owner=0 --group=0 --numeric-owner data share | gzip -9n >"$here/$commit/data.tar.gz"
gzip -9nc /srv/backup >"$here/$commit/backup.gz"
ls -l "$here/$commit"
