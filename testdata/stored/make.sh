#!/usr/bin/env bash
# testdata/stored/make.sh COMMIT: builds a released version and lets it store what test/stored_test.go reads back:
# COMMIT/data.tar.gz (the data directory of a node, and the directory of its large keys) and COMMIT/backup.gz.
# A version that has tasks and actors also gets COMMIT/python, the version of Python that pickled their code.
# A version that spreads tasks over its masters also gets COMMIT/running.gz, a backup of three masters at work,
# and COMMIT/interrupted.tar.gz, the directories of starts that did not finish.
# A version that has sandboxes also gets COMMIT/sandboxes.gz, a backup with a paused sandbox and a snapshot.
# A version that has applications also gets two data directories: COMMIT/sandboxes.tar.gz with the disks of sandboxes,
# and COMMIT/applications.tar.gz with an application, its secrets, and a machine of a pool.
# A version that has adapters (0.4.0) also gets the data directories COMMIT/journals.tar.gz and COMMIT/depot.tar.gz, which
# journals.py and depot.py describe. The first also has a backup, in which the test looks for the new kinds of records.
# A version that has a keyring (0.5.0) also gets COMMIT/market.tar.gz, a data directory of edition 0.5 that market.py
# describes, and COMMIT/lasting.tar.gz with its backups: a file, a folder, and a restore that has not been started.
# Run it on an idle machine: running.gz must be taken within 5 s, and the test fails if its records are incomplete.
set -euo pipefail
cd "$(dirname "$0")"
here=$PWD
root=$(git rev-parse --show-toplevel)
commit=$(git rev-parse --short="${#1}" "$1^{commit}")

# A network, and file names, that say nothing of this machine.
if [ -z "${YR_STORED:-}" ]; then
  YR_STORED=$(mktemp -d)
  export YR_STORED
  trap 'rm -rf "$YR_STORED"' EXIT
  git -C "$root" archive --prefix=source/ "$commit" | tar -xC "$YR_STORED"
  (cd "$YR_STORED/source" && CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=$(cat VERSION)" -o "$YR_STORED/bin/yr" .)
  for part in stored containers pebble llm; do "$root/scripts/setup.sh" $part; done
  if [ -d "$YR_STORED/source/pkg/keyring" ]; then
    cp -r stall "$YR_STORED/source/testdata/stored"
    (cd "$YR_STORED/source" && CGO_ENABLED=0 go build -trimpath -o "$YR_STORED/bin/stall" ./testdata/stored/stall &&
      scripts/setup.sh java && scripts/java.sh build)
  fi
  unshare -n -u -m -p --kill-child --mount-proc "$here/make.sh" "$commit"
  exit
fi
ip link set lo up
hostname shop
mount -t tmpfs none /srv
mkdir /srv/share /srv/shop /srv/home
cp ./*.py ./*.toml services.yaml /srv/shop
cp -r "$YR_STORED/bin" /srv/bin
cp -r "$YR_STORED/source/sdk/python" /srv/sdk
/usr/bin/python3 -m venv --without-pip /srv/python
cp -rn "$root"/build/tools/stored/lib/python3.11/site-packages /srv/python/lib/python3.11
cp "$root"/build/tools/stored/bin/multinode /srv/python/bin
python=/srv/python/bin/python
spreads=$(find "$YR_STORED/source/workloads" -path '*/tasks/home/shares.go' -o -path '*/tasks/controller/shards.go' 2>/dev/null || true)
sandboxes=$(find "$YR_STORED/source/workloads" -name sandboxes 2>/dev/null || true)
applications=$(find "$YR_STORED/source/workloads" -name applications 2>/dev/null || true)
adapters=$(find /srv/sdk/yr -name adapters)
export -n $(compgen -e) # jobs and tasks store the variables of their program
export PATH=/srv/bin:/usr/sbin:/usr/bin:/sbin:/bin PYTHONPATH=/srv/sdk:/srv/shop YR_MASTER_INFO_PATH=/srv/sessions/yr_current_master_info
export HOME=/srv/home YR_PYTHON=$python PIP_NO_INDEX=1
mkdir -p "$here/$commit"
cd /srv

# start DATA [ARGUMENT...]: a node on that data directory.
start() {
  yr start --master --log-dir-prefix /srv/sessions -s 'values.host_ip="127.0.0.1"' -s 'values.cpu_num=4000' -s 'values.memory_num=2048' \
    -s "values.data_dir=\"$1\"" -s 'ds_worker.args.sfs_path="/srv/share"' "${@:2}" >&2
}
stop() { yr stop --log-dir-prefix /srv/sessions >&2; }

# pack FILE DIRECTORY...: logs are allocated ahead, and -S leaves the empty part out.
pack() {
  tar -cSf - --hole-detection=raw --format=posix --exclude=sdk --sort=name --owner=0 --group=0 --numeric-owner "${@:2}" | gzip -9n >"$here/$commit/$1"
}

if [ -d /srv/sdk/yr/actors ]; then
  "$python" -c 'import sys; print(*sys.version_info[:2], sep=".")' >"$here/$commit/python"
  start /srv/first
  "$python" shop/workloads.py write
  [ -z "$sandboxes" ] || "$python" shop/repairs.py write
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
[ -z "$spreads" ] || "$python" shop/workloads.py write_file
stop
pack data.tar.gz data share
gzip -9nc /srv/backup >"$here/$commit/backup.gz"
[ -n "$spreads" ] || exit 0

# master NAME NUMBER [ARGUMENT...]: one of three, at 127.0.0.NUMBER.
master() {
  yr start --master --log-dir-prefix "/srv/$1" --token the-token-of-the-shop -s "values.node_id=\"$1\"" -s "values.host_ip=\"127.0.0.$2\"" \
    -s 'values.cpu_num=8000' -s 'values.memory_num=4096' "${@:3}" >&2
}
echo '{"quotas": {"shop": {"max_instances": 5}}}' >quotas.json
master a 1 --quota_config_file /srv/quotas.json -s 'function_agent.args.custom_resources="{\"front\": 100, \"till\": 1}"'
master b 2 --join 127.0.0.1:22770
master c 3 --join 127.0.0.1:22770
daemon=$(pgrep -P "$("$python" -c 'import json; print(json.load(open("c/latest/session.json"))["cluster_info"]["daemon"]["pid"])')")
YR_MASTER_INFO_PATH=/srv/a/yr_current_master_info "$python" shop/running.py write 127.0.0.1:22773 "$daemon" /srv/running
gzip -9nc /srv/running >"$here/$commit/running.gz"
for name in c b a; do yr stop --log-dir-prefix "/srv/$name" >&2; done

# interrupt NAME CALL:FAULT PATH: a start that ends at a system call. It would have moved node/sessions/data to node/state.
interrupt() {
  strace -f -o /dev/null -P "$3" -e inject="$2" \
    yr start --master --log-dir-prefix /srv/node/sessions --state-dir /srv/node/state -s 'values.host_ip="127.0.0.1"' >&2 || true
  find node/sessions -mindepth 1 -maxdepth 1 ! -name data -exec rm -r {} +
  mv node "$1"
}
yr start --master --log-dir-prefix /srv/small -s 'values.host_ip="127.0.0.1"' >&2
yr ds set moved whole --mode WRITE_THROUGH_L2_CACHE --log-dir-prefix /srv/small
yr backup /srv/small.backup --log-dir-prefix /srv/small >&2
yr stop --log-dir-prefix /srv/small >&2
rm -r small/data/sdk
mkdir -p node/sessions && cp -a small/data node/sessions && interrupt copying mkdirat:signal=KILL /srv/node/state/records
mkdir -p node/sessions && cp -a small/data node/sessions && interrupt copied renameat:signal=KILL /srv/node/sessions/data.moved
mkdir -p node/sessions && interrupt founding unlinkat:error=EIO /srv/node/state/etcd/founding
rm founding/sessions/data # the link to node/state
[ -z "$sandboxes" ] || {
  yr restore /srv/small.backup --log-dir-prefix /srv/node/sessions -s 'values.data_dir="/srv/node/state"' >&2
  cp small/data/token node/state/ && mv node restored
}
pack interrupted.tar.gz copying copied founding ${sandboxes:+restored}
[ -n "$sandboxes" ] || exit 0

start /srv/boxes --token the-token-of-the-test-cluster -s 'values.node_id="shop"'
token=$(yr token create --tenant default --role developer --log-dir-prefix /srv/sessions)
for part in write ${applications:+write_disks} ${adapters:+write_copies}; do
  YR_SERVER_ADDRESS=127.0.0.1:8888 YR_TLS=0 YR_TOKEN=$token PYTHONPATH=$root/test/containers:$root/build/sandbox-client \
    "$root/.venv/bin/python" shop/sandboxes.py "$part"
done
yr backup /srv/sandboxes --log-dir-prefix /srv/sessions >&2
stop
gzip -9nc /srv/sandboxes >"$here/$commit/sandboxes.gz"
[ -n "$applications" ] || exit 0
pack sandboxes.tar.gz --hole-detection=seek --exclude=ballast boxes # a disk has gigabytes of holes

touch machines
MACHINES=/srv/machines start /srv/bakery -c shop/pools.toml
"$python" shop/applications.py write
stop
pack applications.tar.gz bakery machines
[ -n "$adapters" ] || exit 0

unset SPAWN_STATESTORE_KEY # the test searches the actors' records
start /srv/inn -s 'values.node_id="inn"'
"$python" shop/journals.py write
yr backup /srv/inn.backup --log-dir-prefix /srv/sessions >&2
stop
pack journals.tar.gz inn inn.backup

# Pebble issues certificates for 100 years without a challenge. Its second port makes the node's default port busy.
yr cert init >&2
yr cert issue --host 127.0.0.1 pebble >&2
cat >pebble.json <<END
{"pebble": {"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:22773",
  "certificate": "certs/pebble/module.crt", "privateKey": "certs/pebble/module.key",
  "profiles": {"default": {"validityPeriod": 3153600000}}}}
END
PEBBLE_VA_ALWAYS_VALID=1 PEBBLE_VA_NOSLEEP=1 "$root/build/tools/bin/pebble" -config pebble.json >&2 &
pebble=$!
curl -fsS -o /dev/null --retry 8 --retry-connrefused --cacert certs/ca.crt https://127.0.0.1:22773/roots/0
rm -rf share/* # the areas of the earlier clusters
cp "$YR_STORED/source/examples/pools/local.sh" .
cp -r "$root"/.venv/lib/python*/site-packages/fsspec shop
start /srv/depot --tls -c shop/depot.toml -s 'values.acme.ca_file="/srv/certs/ca.crt"'
yr start --join 127.0.0.1:22770 --token-file depot/token --log-dir-prefix /srv/annex --host 127.0.0.2 \
  -s 'values.node_id="annex"' -s values.node_dead_timeout_s=700 >&2
"$python" shop/depot.py write
"$root/build/tools/llm/bin/python" shop/depot.py write_checkpoint
stop
pack depot.tar.gz depot share
kill "$pebble"
[ -d "$YR_STORED/source/pkg/keyring" ] || exit 0

cp -r "$root"/.venv/lib/python*/site-packages/{django,asgiref,sqlparse} shop
mount -t tmpfs none /etc/ssl/certs # a tenant's list of lent paths would name this machine's certificates
mkdir java classes wheels backups
cp "$YR_STORED"/source/build/java/yr-*-1.0.0.jar java
javac --release 8 -cp java/yr-runtime-1.0.0.jar -d classes "$here/stall/Scales.java"
export PIP_FIND_LINKS=/srv/wheels YR_JAVA_RUNTIME=/srv/java/yr-runtime-1.0.0.jar
yr start --master --edition 0.5 --tls --log-dir-prefix /srv/sessions -c shop/market.toml -s 'values.data_dir="/srv/market"' \
  -s values.cpu_num=8000 -s values.memory_num=8192 >&2
yr start --join 127.0.0.1:22770 --token-file market/token --log-dir-prefix /srv/annex --host 127.0.0.2 \
  -s 'values.node_id="annex"' -s 'values.data_dir="/srv/annex-of-market"' >&2
YR_EDITION=0.5 "$python" shop/market.py write
"$root/build/tools/llm/bin/python" shop/depot.py write_checkpoint
yr backup /srv/market.backup --log-dir-prefix /srv/sessions >&2
yr backup /srv/backups/ --log-dir-prefix /srv/sessions >&2
stop
yr restore /srv/market.backup --log-dir-prefix /srv/sessions -s 'values.data_dir="/srv/unstarted"' >&2
pack market.tar.gz --exclude=market/{code,java,tenants/farm/cache} market wheels # without temporary data
pack lasting.tar.gz market.backup backups unstarted
