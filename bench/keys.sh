#!/usr/bin/env bash
# Compares the data system with Redis and with openYuanrong's own, in turns, on this machine.
#
#   bench/keys.sh [--quick] [--rounds N] [--json FILE] [--without redis] [--without openyuanrong]
#
# Redis and etcd must be installed (apt-get install redis-server etcd-server). The Python packages live in environments of
# their own, build/venv-redis and build/venv-openyuanrong, made on the first run; delete the folders to be rid of them.
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
python=${PYTHON:-python3}

environment() { # folder, module that it must have, packages
    local venv=$root/build/$1 module=$2
    shift 2
    if ! "$venv/bin/python" -c "import $module" 2>/dev/null; then
        "$python" -m venv "$venv"
        "$venv/bin/python" -m pip install --quiet --disable-pip-version-check "$@"
    fi
}

environment venv-redis redis,hiredis,cloudpickle 'redis[hiredis]' cloudpickle
environment venv-openyuanrong yr.datasystem openyuanrong-datasystem ||
    echo "openyuanrong-datasystem cannot be installed here (it needs glibc 2.34 and Python 3.9 to 3.11); going on without it" >&2

export YR_BINARY=${YR_BINARY:-$root/build/yr}
exec env PYTHONPATH="$root/sdk/python" "$root/bench/offline.sh" "$root/build/venv-redis/bin/python" "$root/bench/peers/keys.py" \
    --openyuanrong "$root/build/venv-openyuanrong" "$@"
