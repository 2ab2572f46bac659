#!/usr/bin/env bash
# Compares streams with NATS, in turns, on this machine: 128-byte elements from one Go client to another.
#
#   bench/streams.sh [ROUNDS [ELEMENTS]]
#
# nats-server is built as a Go module into build/nats; delete the folder to be rid of it.
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
yr=${YR_BINARY:-$root/build/yr}
tools=$root/build/nats
if [ -z "${YR_BENCH_OFFLINE:-}" ]; then # building needs the network, and the measurement gets none
    [ -x "$tools/nats-server" ] || GOBIN=$tools go install github.com/nats-io/nats-server/v2@v2.15.3
    cp "$root/go.mod" "$root/go.sum" "$tools/" # with NATS's client, which yr does not need
    (cd "$root" && go get -modfile="$tools/go.mod" github.com/nats-io/nats.go@v1.56.0 && go build -modfile="$tools/go.mod" -o "$tools/bench" bench/nats/main.go)
    YR_BENCH_OFFLINE=1 exec "$root/bench/offline.sh" "$0" "$@"
fi

work=$(mktemp -d -t yr-bench-XXXXXX)
server=
finish() {
    if [ -n "$server" ]; then kill "$server"; wait "$server" || true; fi
    "$yr" stop "--log-dir-prefix=$work/yr" >/dev/null || true
    rm -rf "$work"
}
trap finish EXIT

"$yr" start --master "--log-dir-prefix=$work/yr" -s 'values.host_ip="127.0.0.1"' -s values.shared_memory_num=2048 >/dev/null
printf 'listen: "127.0.0.1:-1"\nports_file_dir: "%s"\njetstream { store_dir: "%s", max_memory_store: 4G }\n' "$work" "$work" >"$work/nats.conf"
"$tools/nats-server" -c "$work/nats.conf" >"$work/nats.log" 2>&1 &
server=$!
until ports=$(cat "$work"/nats-server_*.ports 2>/dev/null) && [ -n "$ports" ]; do sleep 0.05; done
url=$(sed -n 's/.*"nats": *\["\([^"]*\)".*/\1/p' <<<"$(tr -d '\n ' <<<"$ports")")
socket=$(sed -n 's/.*"socket": *"\([^"]*\)".*/\1/p' "$work/yr/latest/session.json")

"$tools/bench" "$socket" "$url" "$@"
