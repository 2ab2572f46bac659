#!/usr/bin/env bash
# Keys as a cache over memory and disk, beside openYuanrong's data system and Mooncake's store, in a network that has only
# loopback.
#
#   bench/cache.sh [traces] [disk] [--without openyuanrong] [--without mooncake] [--seconds N]
#
# The peers need Debian's etcd-server and libibverbs1. Their packages are installed under build/ on the first run.
# TMPDIR chooses the disk.
set -euo pipefail
cd "$(dirname "$0")/.."

install() { # the peer, one of its programs, its package
  if [[ ! -x build/venv-$1/bin/$2 && " ${arguments[*]} " != *" --without $1 "* ]]; then
    python3 -m venv "build/venv-$1"
    "build/venv-$1/bin/python" -m pip install --quiet --disable-pip-version-check "$3"
  fi
}
arguments=("$@")
install openyuanrong dscli openyuanrong-datasystem
install mooncake mooncake_master mooncake-transfer-engine-non-cuda

export YR_BINARY=${YR_BINARY:-$PWD/build/yr} PYTHONPATH=$PWD/sdk/python
exec bench/offline.sh "${PYTHON:-.venv/bin/python}" bench/peers/cache.py "$@"
