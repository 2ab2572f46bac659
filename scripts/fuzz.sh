#!/usr/bin/env bash
# Runs every Go fuzz target of the module for a bounded time each: scripts/fuzz.sh [20s]
set -euo pipefail
cd "$(dirname "$0")/.."

time=${1:-20s}
mkdir -p build
log=build/fuzz.log

# fuzz PACKAGE TARGET: now and then the fuzzer reports that its own time is over as a failure. A real one names its input.
fuzz() {
  echo "== $1 $2 ($time)"
  CGO_ENABLED=0 go test "$1" -trimpath -vet=off -run '^$' -fuzz "^$2\$" -fuzztime "$time" 2>&1 | tee "$log" && return
  grep -q 'context deadline exceeded' "$log" && ! grep -qE 'Failing input|panic:' "$log"
}

status=0
while IFS=: read -r file function; do
  fuzz "./$(dirname "$file")" "${function#func }" </dev/null || status=1
done < <(git grep -oE '^func Fuzz\w+' -- '*_test.go' | sort -u)
exit $status
