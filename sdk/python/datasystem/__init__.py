"""The name that ``yr.datasystem`` had at first, and by which vllm-omni imports it. The modules are the same objects."""

import importlib
import sys

import yr.datasystem

for _module in (
    "ds_client",
    "ds_tensor_client",
    "hetero_client",
    "kv_client",
    "object_client",
    "stream_client",
    "util",
):
    sys.modules[f"{__name__}.{_module}"] = importlib.import_module(f"yr.datasystem.{_module}")
sys.modules[__name__] = yr.datasystem
