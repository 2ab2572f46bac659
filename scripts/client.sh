#!/bin/sh
# scripts/client.sh: checks that the client builds for macOS, and builds it for Linux as build/client/yr for test/client.
set -eu
cd "$(dirname "$0")/.."
export CGO_ENABLED=0 GOGC=400
# This binary never runs, so it is built without optimization, which is faster.
GOOS=darwin GOARCH=arm64 go build -trimpath -gcflags 'all=-N -l -dwarf=false' -ldflags '-s -w' -o build/client/yr-darwin .
go build -trimpath -tags client -ldflags "-s -w -X main.version=$(cat VERSION)" -o build/client/yr .
