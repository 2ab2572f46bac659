#!/usr/bin/env bash
# Java's calls beside a Unix socket echo and Ray's Java API, then its keys beside Redis. Needs JDK 17.
#
#   bench/java.sh [calls] [ray] [keys]      all three by default; ray includes calls
#
# Ray's jar is that of its wheel, in the virtual environment $RAY_VENV (build/venv-ray, made on the first run).
set -euo pipefail
cd "$(dirname "$0")/.."
parts=" ${*:-calls ray keys} "
venv=${RAY_VENV:-$PWD/build/venv-ray}
sdk=$PWD/build/java/yr-api-sdk-1.0.0.jar
work=$(mktemp -d)
head=

stop_ray() {
  [[ -z $head ]] || { kill "$head" && wait "$head"; } || true
  head=
}
trap 'stop_ray; rm -rf "$work"' EXIT

measure_ray() {
  [[ -x $venv/bin/ray ]] || { "${PYTHON:-python3}" -m venv "$venv" && "$venv/bin/python" -m pip install --quiet ray; }
  local jar port
  jar=$(echo "$venv"/lib/python*/site-packages/ray/jars/ray_dist.jar)
  port=$("$venv/bin/python" -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
  javac -proc:none -cp "$jar" -d "$work/peer" bench/java/{Timing,RayCalls}.java
  export RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER=0 RAY_USAGE_STATS_ENABLED=0 # the first keeps it on loopback
  "$venv/bin/ray" start --head --block --node-ip-address 127.0.0.1 --port "$port" --include-dashboard false \
    --disable-usage-stats --temp-dir "$work/ray" >"$work/ray.log" 2>&1 &
  head=$!
  for _ in {1..600}; do [[ -f $work/ray/ray_current_cluster ]] || sleep 0.1; done
  java -cp "$jar:$work/peer" -Dray.address="127.0.0.1:$port" -Dray.node-ip=127.0.0.1 -Dray.job.code-search-path="$work/peer" \
    RayCalls "$work/ray.figures" >>"$work/ray.log" 2>&1 || tail -n 20 "$work/ray.log" >&2
  stop_ray
}

scripts/java.sh build
[[ $parts != *" ray "* ]] || measure_ray
if [[ $parts == *" calls "* || $parts == *" ray "* ]]; then
  javac -cp "$sdk" -d "$work/ours" bench/java/{Timing,Echo,Allocations,Calls}.java
  # No node is found there, so the program starts a temporary one.
  PATH=$PWD/build:$PATH YR_MASTER_INFO_PATH=$work/none java -cp "$sdk:$work/ours" Calls "$work/ray.figures"
fi
[[ $parts != *" keys "* ]] || bench/java/keys.sh
