#!/usr/bin/env bash
# test/llm/run.sh ARGUMENT...: runs the Python of `scripts/setup.sh llm` with the engines, and with no network but loopback.
set -euo pipefail
cd "$(dirname "$0")/../.."
tools=$PWD/build/tools/llm
export PYTHONPATH=$PWD/sdk/python:$PWD/test/harness:$PWD/test/llm:$tools/engines
export HF_HUB_OFFLINE=1 DO_NOT_TRACK=1 VLLM_NO_USAGE_STATS=1 LMCACHE_TRACK_USAGE=false
export VLLM_HOST_IP=127.0.0.1 GLOO_SOCKET_IFNAME=lo
unset PYTHONDONTWRITEBYTECODE
exec bench/offline.sh "$tools/bin/python" "$@"
