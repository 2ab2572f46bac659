#!/usr/bin/env bash
# Compares streams with NATS, in turns, on this machine: 128-byte elements from one Go client to another.
#
#   bench/streams.sh [ROUNDS [ELEMENTS]]
#
# With YR_BENCH_REPLICATED=1 each system has three servers, which sync every write before they confirm it.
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
nodes=(1)
[ -z "${YR_BENCH_REPLICATED:-}" ] || nodes=(1 2 3)
servers=()
finish() {
    for server in "${servers[@]}"; do kill "$server"; wait "$server" || true; done
    for n in "${nodes[@]}"; do "$yr" stop --no-handover "--log-dir-prefix=$work/yr$n" >/dev/null || true; done
    rm -rf "$work"
}
trap finish EXIT

# The network is the benchmark's own, so fixed addresses and ports are free.
(umask 077 && od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >"$work/token")
join=()
for n in "${nodes[@]}"; do
    "$yr" start --master "${join[@]}" --token-file "$work/token" "--log-dir-prefix=$work/yr$n" \
        -s "values.host_ip=\"127.0.0.$n\"" -s values.shared_memory_num=2048 >/dev/null
    join=(--join 127.0.0.1)
    cat >"$work/nats$n.conf" <<END
server_name: n$n
listen: "127.0.0.$n:4222"
jetstream { store_dir: "$work/nats$n", max_memory_store: 4G, sync_interval: always }
END
    [ -z "${YR_BENCH_REPLICATED:-}" ] || cat >>"$work/nats$n.conf" <<END
cluster { name: bench, listen: "127.0.0.$n:6222", routes: ["nats://127.0.0.1:6222", "nats://127.0.0.2:6222", "nats://127.0.0.3:6222"] }
END
    "$tools/nats-server" -c "$work/nats$n.conf" >"$work/nats$n.log" 2>&1 &
    servers+=($!)
    until grep -qs 'Server is ready' "$work/nats$n.log"; do kill -0 $! && sleep 0.05 || exit 1; done
done
"$yr" masters list "--log-dir-prefix=$work/yr1" >&2
socket=$(sed -n 's/.*"socket": *"\([^"]*\)".*/\1/p' "$work/yr1/latest/session.json")

"$tools/bench" "$socket" nats://127.0.0.1:4222 "$@"
