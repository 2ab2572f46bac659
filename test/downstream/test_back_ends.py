"""The back ends of transferqueue, ray-ascend, vllm-ascend and vllm-omni, as PyPI has them."""

import pytest
import torch

pytestmark = pytest.mark.usefixtures("worker", "surroundings")


def tensors():
    torch.manual_seed(0)
    return [torch.randn(3, 5), torch.randn(1 << 20).to(torch.bfloat16), torch.randint(9, (7,))]


def same(got, expected):
    return len(got) == len(expected) and all(map(torch.equal, got, expected))


def test_transferqueue_with_keys(worker):
    from transfer_queue.storage.clients.yuanrong_client import YuanrongStorageClient

    client = YuanrongStorageClient({"worker_port": worker[1], "enable_yr_npu_transport": False})
    keys = [f"{i}@field" for i in range(4)]
    tags = client.put(keys, [*tensors(), {"text": "plain"}])
    *got, plain = client.get(keys, shapes=[None] * 4, dtypes=[None] * 4, custom_backend_meta=tags)
    assert same(got, tensors()) and plain == {"text": "plain"}
    client.clear(keys[:1], tags[:1])
    assert client.get(keys[:2], shapes=[None] * 2, dtypes=[None] * 2, custom_backend_meta=tags[:2])[0] is None


def test_transferqueue_with_device_memory(worker, surroundings, monkeypatch):
    from transfer_queue.storage.clients import yuanrong_client

    monkeypatch.setattr(yuanrong_client, "torch", surroundings)
    adapter, keys = yuanrong_client.NPUTensorKVClientAdapter.init({"worker_port": worker[1]}), ["0@n", "1@n", "2@n"]
    adapter.put(keys, [torch.zeros(1)] * 3)
    adapter.put(keys, tensors())
    assert same(adapter.get(keys, shapes=[t.shape for t in tensors()], dtypes=[t.dtype for t in tensors()]), tensors())
    adapter.clear(keys)


@pytest.mark.parametrize("kind", ["CPUClientAdapter", "NPUClientAdapter"])
def test_ray_ascend(worker, kind):
    from ray_ascend.direct_transport import yr_tensor_transport_util

    sender, receiver = (getattr(yr_tensor_transport_util, kind)(*worker) for _ in range(2))
    sender.init()
    receiver.init()
    keys, sent, got = ["r0", "r1", "r2"], tensors(), [torch.zeros_like(t) for t in tensors()]
    sender.put(keys, sent)
    receiver._get_batch(keys, got)  # its `get` passes a slice of the list, in which the CPU's adapter loses the results
    assert same(got, sent)
    sender.delete(keys)


def test_vllm_ascend(surroundings, monkeypatch):
    from vllm_ascend.distributed.kv_transfer.kv_pool.ascend_store.backend import yuanrong_backend

    monkeypatch.setattr(yuanrong_backend, "torch", surroundings)
    monkeypatch.setenv("DS_ENABLE_REMOTE_H2D", "1")
    backend = yuanrong_backend.YuanrongBackend(None)
    cache = torch.randn(61, 4, 72 << 8)  # layers, blocks, elements
    backend.register_buffer([cache.data_ptr()], [cache.nbytes])

    def blocks(*numbers):
        return [[layer[n].data_ptr() for layer in cache] for n in numbers], [[72 << 10] * 61] * len(numbers)

    backend.put(["model/a@0"], *blocks(0))
    assert backend.exists(["model/a@0", "absent"]) == [1, 0]
    assert backend.get(["model/a@0", "absent"], *blocks(2, 3)) == [0, 1]
    assert torch.equal(cache[:, 2], cache[:, 0])


def test_vllm_omni_with_keys(worker):
    from vllm_omni.distributed.omni_connectors.connectors.yuanrong_connector import YuanrongConnector

    sender, receiver = (YuanrongConnector({"host": worker[0], "port": worker[1]}) for _ in range(2))
    assert sender.put("0", "1", "request", {"hidden": tensors()})[0]
    assert same(receiver.get("0", "1", "request")[0]["hidden"], tensors())


def test_vllm_omni_with_the_transfer_engine(surroundings, monkeypatch):
    from vllm_omni.platforms.npu.omni_connectors import yuanrong_transfer_engine_connector as module

    monkeypatch.setattr(module, "torch", surroundings)
    config = {"host": "127.0.0.1", "zmq_port": "auto", "rpc_port": "auto", "memory_pool_size": 32 << 20}
    sender, receiver = (
        module.YuanrongTransferEngineConnector({**config, "role": role}) for role in ("sender", "receiver")
    )
    try:
        done, _, metadata = sender.put("0", "1", "request", {"hidden": tensors()})
        assert done
        assert same(receiver.get("0", "1", "request", metadata)[0]["hidden"], tensors())
    finally:
        receiver.close()
        sender.close()
