#!/usr/bin/env bash
# Java's calls beside a Unix socket echo and Ray's Java API, then its keys beside Redis. Needs JDK 17.
#
#   bench/java.sh [calls] [ray] [values] [keys]      all four by default; ray includes calls
#
# Ray's jar is that of its wheel, in the virtual environment $RAY_VENV (build/venv-ray, made on the first run).
set -euo pipefail
cd "$(dirname "$0")/.."
parts=" ${*:-calls ray values keys} "
venv=${RAY_VENV:-$PWD/build/venv-ray}
sdk=$PWD/build/java/yr-api-sdk-1.0.0.jar
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Ray's processes end with the shell that starts them.
measure_ray() {
  [[ -x $venv/bin/ray ]] || { "${PYTHON:-python3}" -m venv "$venv" && "$venv/bin/python" -m pip install --quiet ray; }
  local jar
  jar=$(echo "$venv"/lib/python*/site-packages/ray/jars/ray_dist.jar)
  javac -proc:none -cp "$jar" -d "$work/peer" bench/java/{Timing,RayCalls}.java
  PATH=$venv/bin:$PATH jar=$jar work=$work bench/offline.sh unshare --pid --kill-child --mount-proc bash -e >"$work/ray.log" 2>&1 <<'END'
ray get-auth-token --generate >/dev/null
export RAY_AUTH_MODE=token
ray start --head --node-ip-address 127.0.0.1 --include-dashboard false --disable-usage-stats \
  --object-store-memory 1000000000 --temp-dir "$work/ray" </dev/null
timeout 120 java -cp "$jar:$work/peer" -Dray.address=127.0.0.1:6379 -Dray.node-ip=127.0.0.1 \
  -Dray.job.code-search-path="$work/peer" RayCalls "$work/ray.figures"
END
}

scripts/java.sh build
[[ $parts != *" ray "* ]] || measure_ray || tail -n 20 "$work/ray.log" >&2
if [[ $parts == *" calls "* || $parts == *" ray "* ]]; then
  javac -cp "$sdk" -d "$work/ours" bench/java/{Timing,Echo,Allocations,Calls}.java
  # No node is found there, so the program starts a temporary one.
  PATH=$PWD/build:$PATH YR_MASTER_INFO_PATH=$work/none java -cp "$sdk:$work/ours" Calls "$work/ray.figures"
fi
if [[ $parts == *" values "* ]]; then
  javac -cp "$sdk" -d "$work/values" bench/java/{Timing,Values}.java
  PATH=$PWD/build:$PATH YR_MASTER_INFO_PATH=$work/none java -cp "$sdk:$work/values" Values
fi
[[ $parts != *" keys "* ]] || bench/java/keys.sh
