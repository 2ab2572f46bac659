#!/usr/bin/env bash
# Compares yr with Ray on whole programs. `scripts/setup.sh apps` installs what they need.
#
#   bench/apps.sh [--scale N] [--rounds N] [--only yr|ray] [PROGRAM ...]
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
apps=$root/build/tools/apps

export PYTHONPATH=$root/sdk/python
export YR_BINARY=${YR_BINARY:-$root/build/yr}
export YR_BENCH_MODEL=$apps/model
# One thread in every process of both sides, so that sums are rounded alike.
export OMP_NUM_THREADS=1 TOKENIZERS_PARALLELISM=false
export HF_HUB_DISABLE_PROGRESS_BARS=1 HF_HUB_OFFLINE=1 DO_NOT_TRACK=1 PYTHONWARNINGS=ignore
unset PYTHONDONTWRITEBYTECODE # or every worker compiles torch anew

# OpenMP leaves a file in /dev/shm for every process that is killed, so the run has one of its own.
exec "$root/bench/offline.sh" unshare --mount sh -c 'mount -t tmpfs tmpfs /dev/shm && exec "$@"' sh \
  "$apps/bin/python" "$root/bench/apps/compare.py" "$@"
