#!/usr/bin/env bash
# make test-downstream: others' clients from PyPI, unmodified, in a network that has only loopback.
set -euo pipefail
cd "$(dirname "$0")/../.."
scripts/torch.sh tensordict pyzmq msgspec omegaconf psutil prometheus_client netifaces-plus pillow regex
# Without what they require: Ray, vLLM and Ascend's toolkit. Of the last two only the headers are read.
# vllm-ascend has no wheel for newer Pythons, and the tests load none of its compiled modules.
scripts/torch.sh --no-deps --only-binary :all: --python-version 3.12 --target build/downstream \
  transferqueue==0.1.11 ray-ascend==0.1.1 \
  vllm-ascend==0.23.0 vllm-omni==0.30.0 torch-npu==2.14.0 nvidia-cuda-runtime-cu12==12.9.79
exec bench/offline.sh build/venv-torch/bin/python -m pytest -q test/downstream "$@"
