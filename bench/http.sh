#!/usr/bin/env bash
# Runs bench/http in a network of its own: Ray listens on every address that it finds.
set -euo pipefail
cd "$(dirname "$0")/.."
go test -c -o build/bench-http ./bench/http
export YR_BIN=$PWD/build/yr YR_TEST_PYTHON=$PWD/build/tools/http/bin/python
exec unshare --net --map-root-user sh -c 'ip link set lo up && exec build/bench-http -test.run "^$" -test.bench "${1:-.}" -test.benchtime 1x' sh "$@"
