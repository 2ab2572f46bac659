#!/usr/bin/env bash
# Runs a benchmark with a node and a Redis of its own: bench/beside_redis.sh COMMAND...
# The command finds them by $YR_SERVER_ADDRESS, $DATASYSTEM_HOST and $DATASYSTEM_PORT, and $REDIS_SOCKET.
# $REDIS_SERVER names another server than redis-server.
set -euo pipefail
yr=${YR_BIN:-$(dirname "$0")/../build/yr}
redis=${REDIS_SERVER:-redis-server}
command -v "$redis" >/dev/null || { echo "there is no $redis; apt-get install redis-server" >&2 && exit 1; }
work=$(mktemp -d)
export REDIS_SOCKET=$work/redis.sock

"$redis" --version | cut -d' ' -f1-3
"$redis" --port 0 --unixsocket "$REDIS_SOCKET" --save '' --dir "$work" >/dev/null &
trap 'kill $!; "$yr" stop --log-dir-prefix "$work/yr" >/dev/null; rm -rf "$work"' EXIT
address=$("$yr" start --master --temporary --owner-pid $$ -o json --log-dir-prefix "$work/yr" -s values.shared_memory_num=1024 |
  python3 -c 'import json, sys; print(json.load(sys.stdin)["server_address"])')
for _ in {1..100}; do [[ -S $REDIS_SOCKET ]] || sleep 0.1; done
YR_SERVER_ADDRESS=$address DATASYSTEM_HOST=${address%:*} DATASYSTEM_PORT=${address##*:} "$@"
