#!/usr/bin/env bash
# Device objects on the host's memory beside memcpy, a TCP stream, Mooncake's transfer engine and NIXL, in a network
# that has only loopback.
#
#   bench/devices.sh [--rounds N] [--without mooncake nixl]
#
# The peers are installed with scripts/torch.sh. Mooncake also needs Debian's libibverbs1.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/torch.sh --no-deps mooncake-transfer-engine-non-cuda nixl-cu12
PYTHONPATH=$PWD/sdk/python YR_DEVICE=host exec bench/offline.sh build/venv-torch/bin/python bench/devices.py "$@"
