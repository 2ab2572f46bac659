#!/usr/bin/env bash
# scripts/coverage.sh COMMAND...: runs tests with a binary that counts the statements that its daemons reach, and prints
# the percentage of each package, also into $TEST_STEP_REPORT. A daemon that is killed reports nothing.
set -euo pipefail
cd "$(dirname "$0")/.."
export CGO_ENABLED=0 GOGC=400 YR_BIN=$PWD/build/cover/yr GOCOVERDIR=$PWD/build/cover/counters
packages=$(go list -deps ./daemon | grep '^yr/' | paste -sd,)
# Only a counted main package writes the counters.
go build -trimpath -cover -coverpkg "yr,$packages" -ldflags "-X main.version=$(cat VERSION)" -o "$YR_BIN" .
rm -rf "$GOCOVERDIR" && mkdir -p "$GOCOVERDIR"
status=0
env -u GOGC "$@" || status=$?
go tool covdata textfmt -i "$GOCOVERDIR" -pkg "$packages" -o build/cover/profile
# A line of the profile has a block of a file, its number of statements, and whether it was reached.
awk 'NR > 1 { sub(/\/[^\/]*$/, "", $1); sub(/^yr\//, "", $1); add($1); add("ALL") }
     function add(name) { all[name] += $2; if ($3) reached[name] += $2 }
     END { for (name in all) if (all[name]) printf "%3d%% %s\n", 100 * reached[name] / all[name], name }' build/cover/profile |
  LC_ALL=C sort -k2 | pr -t -3 -w 120 -l 1000 | expand | tee "${TEST_STEP_REPORT:-/dev/null}"
exit $status
