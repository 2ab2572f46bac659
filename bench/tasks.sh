#!/usr/bin/env bash
# Measures durable tasks, and the same work on Celery, Temporal and DBOS, one after the other on this machine.
#
#   bench/tasks.sh [yr] [yr-singly] [celery] [celery-synced] [temporal] [dbos]
#                  [yr-steps] [yr-shared-map] [yr-shared] [temporal-steps] [dbos-steps]
#                  [callers] [waiting] [sleepers] [chat] [backlog] [multinode]
#
# redis-server, temporal and postgres must be in PATH (conda-forge has redis-server, temporalio-cli and postgresql); a part
# that lacks its program is left out. All of them listen on loopback. The Python packages live in build/venv-tasks, made on the first run.
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
venv=$root/build/venv-tasks
"$root/bench/tasks/install.sh"
"$root/scripts/setup.sh" multinode
exec env PYTHONPATH="$root/sdk/python:$root/test/harness:$root/bench/tasks" "$root/bench/offline.sh" "$venv/bin/python" "$root/bench/tasks/compare.py" "$@"
