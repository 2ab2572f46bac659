#!/usr/bin/env bash
# Measures tasks of three steps and saved calls of actors beside Restate. `bench/restate.sh --help` lists the options.
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
"$root/scripts/setup.sh" restate
exec env PYTHONPATH="$root/sdk/python:$root/test/harness:$root/bench/tasks" \
  "$root/bench/offline.sh" "$root/build/tools/restate/bin/python" "$root/bench/tasks/beside_restate.py" "$@"
