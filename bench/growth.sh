#!/usr/bin/env bash
# Measures what a long history costs. bench/growth/__main__.py has the options.
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
"$root/bench/tasks/install.sh"
exec env PYTHONPATH="$root/sdk/python:$root/bench" "$root/bench/offline.sh" "$root/.venv/bin/python" -m growth "$@"
