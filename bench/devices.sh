#!/usr/bin/env bash
# Device objects on the host's memory beside memcpy, a TCP stream, Mooncake's transfer engine and NIXL, in a network
# that has only loopback.
#
#   bench/devices.sh [--rounds N] [--without mooncake nixl] [--peers]
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh nixl
scripts/setup.sh mooncake
export PYTHONPATH=$PWD/sdk/python:$PWD/build/tools/nixl:$PWD/build/tools/mooncake YR_DEVICE=host
exec bench/offline.sh .venv/bin/python bench/devices.py "$@"
