#!/usr/bin/env bash
# Keys from C++ beside hiredis on Redis's Unix socket, then a stream. Needs libhiredis-dev and redis-server.
set -euo pipefail
cd "$(dirname "$0")/../.."
sdk=$PWD/build/cpp/sdk
program=build/bench-cpp/keys

scripts/cpp.sh build datasystem
mkdir -p "${program%/*}"
c++ -std=c++17 -O2 -pthread -I"$sdk/include" bench/cpp/keys.cpp -L"$sdk/lib" -Wl,-rpath,"$sdk/lib" -ldatasystem -lhiredis -o "$program"
bench/offline.sh bench/beside_redis.sh "$program"
