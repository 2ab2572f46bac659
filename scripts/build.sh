#!/bin/sh
# scripts/build.sh: builds build/yr, one static binary. `make build` and the wheel call it.
# With a YR_PLATFORM such as linux-arm64 or darwin-amd64, it cross-builds build/PLATFORM/yr.
set -eu
cd "$(dirname "$0")/.."
[ -z "${YR_PLATFORM:-}" ] || export GOOS="${YR_PLATFORM%-*}" GOARCH="${YR_PLATFORM#*-}"
# GOGC lets the compiler use more memory and less time.
export CGO_ENABLED=0 GOGC=400
exec go build -trimpath -ldflags "-s -w -X main.version=$(cat VERSION)" -o "build/${YR_PLATFORM:-.}/yr" .
