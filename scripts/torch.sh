#!/usr/bin/env bash
# scripts/torch.sh [PIP ARGUMENT...]: installs into build/venv-torch, an environment with PyTorch for what is too large
# for .venv. PyPI's torch takes gigabytes: TORCH_PYTHON may name a Python that has one already.
set -euo pipefail
cd "$(dirname "$0")/.."
venv=build/venv-torch
pip() { $venv/bin/python -m pip install --quiet --disable-pip-version-check "$@"; }

if [[ ! -f $venv/made ]]; then
  "${TORCH_PYTHON:-python3}" -m venv ${TORCH_PYTHON:+--system-site-packages} $venv
  pip torch numpy cloudpickle msgpack pytest
  touch $venv/made
fi
grep -qxF -e "$*" $venv/made || { pip "$@" && echo "$*" >>$venv/made; }
