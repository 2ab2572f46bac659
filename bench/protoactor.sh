#!/usr/bin/env bash
# Measures Proto.Actor, which is built as a Go module into build/protoactor; delete the folder to be rid of it.
set -euo pipefail
cd "$(dirname "$0")/.."

tools=build/protoactor
if [ bench/protoactor/main.go -nt "$tools/bench" ]; then
    mkdir -p "$tools"
    cp go.mod go.sum "$tools/"
    go get -modfile="$tools/go.mod" github.com/asynkron/protoactor-go/remote@v0.0.0-20240822202345-3c0e61ca19c9
    go build -modfile="$tools/go.mod" -o "$tools/bench" bench/protoactor/main.go
fi
bench/offline.sh "$tools/bench"
