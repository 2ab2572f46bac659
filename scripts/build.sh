#!/bin/sh
# scripts/build.sh: builds build/yr, one static binary. `make build` and the wheel call it.
set -eu
cd "$(dirname "$0")/.."
# GOGC lets the compiler use more memory and less time.
CGO_ENABLED=0 GOGC=400 exec go build -trimpath -ldflags "-s -w -X main.version=$(cat VERSION)" -o build/yr .
