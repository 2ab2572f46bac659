#!/usr/bin/env bash
# Compares streams with NATS and Kafka, in turns, on this machine: 128-byte elements from one Go client to another.
#
#   bench/streams.sh [ROUNDS [ELEMENTS]]
#
# With YR_BENCH_REPLICATED=1 each system has three servers, which sync every write before they confirm it.
# YR_BENCH_PEERS chooses among jetstream, nats and, with three servers, kafka. If it is empty, only yr runs.
# nats-server is built as a Go module into build/nats; delete the folder to be rid of it.
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
yr=${YR_BINARY:-$root/build/yr}
tools=$root/build/nats
nodes=(1) peers=${YR_BENCH_PEERS-jetstream nats}
[ -z "${YR_BENCH_REPLICATED:-}" ] || nodes=(1 2 3) peers=${YR_BENCH_PEERS-kafka}
if [ -z "${YR_BENCH_OFFLINE:-}" ]; then # building needs the network, and the measurement gets none
    [ -x "$tools/nats-server" ] || GOBIN=$tools go install github.com/nats-io/nats-server/v2@v2.15.3
    [[ $peers != *kafka* ]] || "$root/scripts/setup.sh" kafka
    cp "$root/go.mod" "$root/go.sum" "$tools/" # with the peers' clients, which yr does not need
    go get -C "$root" -modfile="$tools/go.mod" github.com/nats-io/nats.go@v1.56.0 \
        github.com/twmb/franz-go/pkg/{kgo@v1.22.3,kadm@v1.20.0} 2>&1 | { grep -Ev '^go: (added|upgraded)' || true; }
    go build -C "$root" -modfile="$tools/go.mod" -o "$tools/bench" bench/nats/{main,kafka}.go
    YR_BENCH_OFFLINE=1 exec "$root/bench/offline.sh" "$0" "$@"
fi

work=$(mktemp -d -t yr-bench-XXXXXX)
servers=()
finish() {
    for server in "${servers[@]}"; do kill -KILL "$server"; wait "$server" 2>/dev/null || true; done
    for n in "${nodes[@]}"; do "$yr" stop --no-handover "--log-dir-prefix=$work/yr$n" >/dev/null || true; done
    rm -rf "$work"
}
trap finish EXIT

# The network is the benchmark's own, so fixed addresses and ports are free.
start_nats() {
    cat >"$work/nats$1.conf" <<END
server_name: n$1
listen: "127.0.0.$1:4222"
jetstream { store_dir: "$work/nats$1", max_memory_store: 4G, sync_interval: always }
END
    [ -z "${YR_BENCH_REPLICATED:-}" ] || cat >>"$work/nats$1.conf" <<END
cluster { name: bench, listen: "127.0.0.$1:6222", routes: ["nats://127.0.0.1:6222", "nats://127.0.0.2:6222", "nats://127.0.0.3:6222"] }
END
    "$tools/nats-server" -c "$work/nats$1.conf" >"$work/nats$1.log" 2>&1 &
    servers+=($!)
    until grep -qs 'Server is ready' "$work/nats$1.log"; do kill -0 $! && sleep 0.05 || exit 1; done
}

# Each server is a broker and a controller, with the heap and the collector of Kafka's own start script.
start_kafka() {
    local java=(java -cp "$root/build/tools/kafka/*") config=$work/kafka$1.properties
    cat >"$config" <<END
node.id=$1
process.roles=broker,controller
listeners=PLAINTEXT://127.0.0.$1:9092,CONTROLLER://127.0.0.$1:9093
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.2:9093,3@127.0.0.3:9093
log.dirs=$work/kafka$1
offsets.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
END
    "${java[@]}" -XX:TieredStopAtLevel=1 kafka.tools.StorageTool format -c "$config" -t yr-benchmark-of-kafkaA \
        >"$work/kafka$1.log" 2>&1 || { cat "$work/kafka$1.log" >&2; exit 1; }
    "${java[@]}" -Xms1G -Xmx1G -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 \
        kafka.Kafka "$config" >>"$work/kafka$1.log" 2>&1 &
    servers+=($!)
}

(umask 077 && od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >"$work/token")
join=()
for n in "${nodes[@]}"; do
    "$yr" start --master "${join[@]}" --token-file "$work/token" "--log-dir-prefix=$work/yr$n" \
        -s "values.host_ip=\"127.0.0.$n\"" -s values.shared_memory_num=2048 >/dev/null
    join=(--join 127.0.0.1)
    [[ ! $peers =~ jetstream|nats ]] || start_nats "$n"
    [[ $peers != *kafka* ]] || start_kafka "$n"
done
"$yr" masters list "--log-dir-prefix=$work/yr1" >&2
socket=$(sed -n 's/.*"socket": *"\([^"]*\)".*/\1/p' "$work/yr1/latest/session.json")

"$tools/bench" "$socket" "$peers" "$@"
