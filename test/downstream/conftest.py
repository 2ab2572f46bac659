"""A worker of the data system, and as little of Ray, vLLM and Ascend's torch as their back ends need to be imported.

The back ends themselves are those that run.sh has installed. What they take for a card is the host's memory.
"""

import logging
import os
import subprocess
import sys
import types
from pathlib import Path

import pytest
from node import check_session

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = ROOT / "build" / "downstream"
YR = os.environ.get("YR_BIN") or str(ROOT / "build" / "yr")
HOST, PORT = "127.0.0.1", 31501


def stand_in(name, **names):
    parent, _, last = name.rpartition(".")
    if parent and parent not in sys.modules:
        stand_in(parent)
    module = sys.modules[name] = types.ModuleType(name)
    vars(module).update(names, __path__=[])
    if parent:
        setattr(sys.modules[parent], last, module)
    return module


def hollow(name):
    """Makes the modules of a package importable without the `__init__` of it and its parents, which import the rest."""
    parts = name.split(".")
    for count in range(1, len(parts) + 1):
        if ".".join(parts[:count]) not in sys.modules:
            stand_in(".".join(parts[:count])).__path__ = [str(PACKAGES.joinpath(*parts[:count]))]


@pytest.fixture(scope="session")
def worker(tmp_path_factory):
    """Started as transferqueue and ray-ascend do."""
    home, address = tmp_path_factory.mktemp("ds"), f"{HOST}:{PORT}"
    flags = ["--metastore_address", f"{HOST}:2379", "--start_metastore_service", "true", "--arena_per_tenant", "1"]
    flags += ["--enable_worker_worker_batch_get", "true", "--shared_memory_size_mb", "512"]
    said = subprocess.check_output([YR, "ds", "start", "-w", "--worker_address", address, *flags], cwd=home, text=True)
    try:
        assert "[  OK  ]" in said
        os.environ.update(YR_DEVICE="host", DS_WORKER_ADDR=address, DATASYSTEM_HOST=HOST, DATASYSTEM_PORT=str(PORT))
        yield HOST, PORT
        check_session(next(home.rglob("session.json")).parent)
    finally:
        subprocess.run([YR, "ds", "stop", "--worker_address", address], cwd=home, check=True)


@pytest.fixture(scope="session")
def surroundings():
    import torch

    def split(address):
        host, port = address.split(":")
        return host, int(port)

    stand_in("ray")
    stand_in("torch_npu")
    stand_in("vllm.config", ParallelConfig=object)
    stand_in("vllm.logger", logger=logging.getLogger("vllm"), init_logger=logging.getLogger)
    stand_in("vllm.outputs", CompletionOutput=type("C", (), {}), RequestOutput=type("R", (), {}))
    stand_in("vllm.distributed.parallel_state", get_world_group=lambda: types.SimpleNamespace(local_rank=0))
    stand_in("vllm.utils.network_utils", split_host_port=split)
    for package in (
        "transfer_queue.storage.clients",
        "transfer_queue.utils",
        "ray_ascend.direct_transport",
        "ray_ascend.utils",
        "vllm_ascend.distributed.kv_transfer.kv_pool.ascend_store.backend",
        "vllm_omni.distributed.omni_connectors.connectors",
        "vllm_omni.distributed.omni_connectors.utils",
        "vllm_omni.platforms.npu.omni_connectors",
    ):
        hollow(package)
    stand_in("vllm_ascend.utils", AscendDeviceType=types.SimpleNamespace(A2=2), get_ascend_device_type=lambda: 3)

    class Card(types.ModuleType):
        """torch, for a module to which the host is an NPU."""

        npu = types.SimpleNamespace(
            current_device=lambda: 0, set_device=lambda _: None, is_available=lambda: True, synchronize=lambda *_: None
        )

        def __getattr__(self, name):
            return getattr(torch, name)

        def device(self, name):
            return torch.device("cpu")

        def empty(self, *size, device=None, **how):
            return torch.empty(*size, **how)

    return Card("torch")
