#!/usr/bin/env bash
# Runs bench/http in a network of its own.
set -euo pipefail
cd "$(dirname "$0")/.."
go test -c -o build/bench-http ./bench/http
export YR_BIN=$PWD/build/yr YR_TEST_PYTHON=${YR_TEST_PYTHON:-$PWD/build/tools/http/bin/python}
export PATH=$PWD/build/tools/nginx/usr/sbin:$PWD/build/tools/caddy/bin:$PATH
{ cat /etc/hosts; echo 127.0.0.1 shop.test; } >build/bench-hosts # for HTTPS, because wrk has no option for it
exec bench/offline.sh unshare --mount sh -c 'mount --bind build/bench-hosts /etc/hosts && exec "$@"' sh \
  build/bench-http -test.run '^$' -test.bench "${1:-.}" -test.benchtime 1x
