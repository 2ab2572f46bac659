#!/usr/bin/env bash
# Runs bench/http in a network of its own.
set -euo pipefail
cd "$(dirname "$0")/.."
go test -c -o build/bench-http ./bench/http
export YR_BIN=$PWD/build/yr YR_TEST_PYTHON=${YR_TEST_PYTHON:-$PWD/build/tools/http/bin/python}
export PATH=$PWD/build/tools/nginx/usr/sbin:$PATH
exec bench/offline.sh build/bench-http -test.run '^$' -test.bench "${1:-.}" -test.benchtime 1x
