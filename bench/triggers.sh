#!/usr/bin/env bash
# Measures the way from Kafka to a finished task of one step, beside DBOS's Kafka consumer and Restate's Kafka ingress.
#
#   bench/triggers.sh [--rounds N] [--only yr]
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
for tool in kafka broker-clients restate postgres; do "$root/scripts/setup.sh" "$tool"; done
"$root/bench/tasks/install.sh"
PATH=$(printf '%s:' /usr/lib/postgresql/*/bin)$PATH
export PYTHONPATH=$root/sdk/python:$root/test/harness:$root/test/brokers:$root/bench/tasks:$root/build/tools/broker-clients
exec "$root/bench/offline.sh" "$root/build/tools/restate/bin/python" "$root/bench/tasks/from_kafka.py" "$@"
