#!/usr/bin/env bash
# Durable counters and locks from Python, beside etcd, in a network that has only loopback.
#
#   bench/counters.sh [WORKLOAD...] [--only yr] [--clients 1 32] [--seconds N] [--rounds N]
#
# ETCD names another etcd than the one on PATH. TMPDIR chooses the disk.
set -euo pipefail
cd "$(dirname "$0")/.."

python=build/venv-etcd/bin/python
if ! "$python" -c 'import pyetcd' 2>/dev/null; then
  python3 -m venv --clear build/venv-etcd
  "$python" -m pip install --quiet --disable-pip-version-check etcd-sdk-python==0.0.7 protobuf cloudpickle msgpack
fi
export YR_BINARY=${YR_BINARY:-$PWD/build/yr} PYTHONPATH=$PWD/sdk/python
exec bench/offline.sh "$python" bench/peers/counters.py "$@"
