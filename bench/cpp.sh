#!/usr/bin/env bash
# Calls, instances and objects from C++, beside the machine's floors and Ray's C++ API; then the scripts in bench/cpp.
#
#   bench/cpp.sh [build] [yr] [ray] [report] [vectors] [profile] [more]      all of them by default; YR_ROUNDS=3
#
# Ray is installed in build/venv-ray on the first run. The whole needs 5 GiB of memory.
set -euo pipefail
cd "$(dirname "$0")/.."
out=$PWD/build/bench-cpp
sdk=$PWD/build/cpp/sdk
venv=$PWD/build/venv-ray
yr=${YR_BIN:-$PWD/build/yr}
rounds=$(seq "${YR_ROUNDS:-3}")

# both NAME INCLUDE LIBRARY FLAG...: the driver, and the library that its workers load.
both() {
  mkdir -p "$out/$1"
  c++ -std=c++17 -O2 -fPIC -isystem "$2" "${@:4}" -c "bench/cpp/on_$1.cpp" -o "$out/$1.o"
  c++ -pthread "$out/$1.o" "$3" -Wl,-rpath,"${3%/*}" -o "$out/on_$1"
  c++ -shared "$out/$1.o" "$3" -Wl,-rpath,"${3%/*}" -o "$out/$1/libbench.so"
}

build() {
  scripts/cpp.sh build
  both yr "$sdk/include" "$sdk/lib/libyr-api.so"
  c++ -std=c++17 -O2 bench/cpp/floor.cpp -o "$out/floor"
  rm -f "$out"/*.tsv
  if ! compgen -G "$venv/lib/*/site-packages/ray/cpp/lib" >/dev/null; then
    "${PYTHON:-python3}" -m venv "$venv"
    "$venv/bin/pip" install --quiet "ray[cpp]==$(sed -n 's/^ray=//p' scripts/setup.sh)"
  fi
  local ray=("$venv"/lib/*/site-packages/ray/cpp)
  both ray "${ray[0]}/include" "${ray[0]}/lib/libray_api.so" -D_GLIBCXX_USE_CXX11_ABI=0
}

# with_node FUNCTION
with_node() (
  export YR_LOG_PATH=$scratch YR_MASTER_INFO_PATH=$scratch/yr/yr_current_master_info
  unset YR_SERVER_ADDRESS YR_MASTER_INFO
  "$yr" start --master --log-dir-prefix "$scratch/yr" -s 'values.host_ip="127.0.0.1"' -s values.shared_memory_num=4096 >/dev/null
  trap '"$yr" stop --log-dir-prefix "$scratch/yr" >/dev/null' EXIT
  "$1"
)

on_yr() {
  for _ in $rounds; do
    "$out/floor" >&3
    "$out/on_yr" --codePath="$out/yr"
  done 3>"$out/floor.tsv" >"$out/yr.tsv"
}

vectors() {
  both vectors "$sdk/include" "$sdk/lib/libyr-api.so"
  "$out/on_vectors" --codePath="$out/vectors"
}

# Where the node's time goes while one driver calls as fast as it can.
profile() {
  "$out/on_yr" --codePath="$out/yr" flood &
  sleep 1
  curl -sf --unix-socket "$scratch/yr/latest/run/api.sock" 'http://yr/debug/pprof/profile?seconds=5' -o "$out/node.pprof"
  wait $!
  go tool pprof -top -cum -nodecount=25 "$out/node.pprof"
}

# All of Ray's processes end with the first of their namespace.
on_ray() {
  RAY_AUTH_MODE=token PATH=$venv/bin:$PATH out=$out rounds=$rounds \
    bench/offline.sh unshare --pid --kill-child --mount-proc bash -e >"$out/ray.tsv" <<'END'
ray get-auth-token --generate >/dev/null
ray start --head --node-ip-address 127.0.0.1 --include-dashboard false --disable-usage-stats \
  --object-store-memory 1000000000 --temp-dir "$HOME/ray" </dev/null >&2
for _ in $rounds; do
  "$out/on_ray" --ray_address=127.0.0.1:6379 --ray_node_ip_address=127.0.0.1 --ray_code_search_path="$out/ray"
done
END
}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
shopt -s nullglob
(($#)) || set -- build yr ray report vectors profile more
for step; do
  case $step in
  build) build ;;
  yr) with_node on_yr ;;
  vectors) with_node vectors ;;
  profile) with_node profile ;;
  ray) on_ray 2>"$out/ray.log" || echo "Ray did not run to its end; see $out/ray.log" >&2 ;;
  report) python3 bench/cpp/report.py "$out" ;;
  more) for script in bench/cpp/*.sh; do "$script"; done ;;
  *) sed -n '4s/^# *//p' "$0" >&2 && exit 2 ;;
  esac
done
