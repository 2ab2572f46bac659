#!/usr/bin/env bash
# Installs the Python packages of Celery, Temporal and DBOS in build/venv-tasks.
set -euo pipefail

venv=$(cd "$(dirname "$0")/../.." && pwd)/build/venv-tasks
if ! "$venv/bin/python" -c 'import celery, dbos, temporalio' 2>/dev/null; then
    python3 -m venv "$venv"
    "$venv/bin/pip" install -q --disable-pip-version-check 'celery[redis]==5.7.0' hiredis dbos==3.9.0 temporalio==1.38.0 cloudpickle msgpack
fi
