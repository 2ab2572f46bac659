"""The back end under SGLang's own factory, settings and pools of host memory. No engine runs."""

import pytest
import torch
from engine import address, documented
from sglang.srt.mem_cache.device_pool_info import KVBufferLayout, KVBuffers, MHABufferInfo
from sglang.srt.mem_cache.hicache_storage import HiCacheStorageConfig, PoolHitPolicy, PoolName, PoolTransfer
from sglang.srt.mem_cache.pool_host.mha import MHATokenToKVPoolHost
from sglang.srt.mem_cache.storage import StorageBackendFactory
from sglang.srt.runtime_context import get_context

PAGE = 16  # tokens
KEYS = ["a", "b", "c", "d"]


@pytest.fixture(autouse=True)
def settings(tmp_path):
    """Gives each test its own weights. Returns a function that changes the server's arguments for a `with`."""
    (tmp_path / "weights").write_text(str(tmp_path))

    def settings(**arguments):
        return get_context().override_server_args(model_path=str(tmp_path), **arguments)

    with settings():
        yield settings


def pool_of(layout="page_first", dtype=torch.bfloat16):
    """Returns a pool with random contents."""
    layers = tuple(torch.zeros(4 * PAGE, 2, 64, dtype=dtype) for _ in range(2))
    pointers = torch.tensor([layer.data_ptr() for layer in layers], dtype=torch.uint64)
    buffers = KVBuffers(k=layers, v=layers, k_data_ptrs=pointers, v_data_ptrs=pointers, layout=KVBufferLayout.NHD)
    sizes = {"page_size": PAGE, "head_num": 2, "head_dim": 64, "v_head_dim": 64}
    info = MHABufferInfo(buffers=buffers, dtype=dtype, device=torch.device("cpu"), **sizes)
    extent = {"device_capacity_tokens": 4 * PAGE, "start_layer": 0, "end_layer": 2}
    pool = MHATokenToKVPoolHost(info, 2, 0, PAGE, layout, pin_memory=False, **extent)
    pool.kv_buffer.normal_()
    return pool


def backend_of(node, pool, extra=(), **fields):
    extra = documented("yr.adapters.sglang") | dict(extra)
    extra["yr"] |= address(node)
    defaults = {"tp_rank": 0, "tp_size": 2, "pp_rank": 0, "pp_size": 2, "attn_cp_rank": 0, "attn_cp_size": 2}
    defaults |= {"is_mla_model": False, "enable_storage_metrics": False, "model_name": "team/model"}
    defaults |= {"is_page_first_layout": pool.layout == "page_first", "extra_config": extra}
    backend = StorageBackendFactory.create_backend("dynamic", HiCacheStorageConfig(**defaults | fields), pool)
    backend.register_mem_pool_host(pool)
    return backend


def pages_of(pool):
    return [pool.get_data_page(number * PAGE) for number in range(len(KEYS))]


def test_pages_reach_another_node_and_a_lost_node_is_a_miss(start):
    near = start()
    far = start(join=near)
    for layout in ("layer_first", "page_first"):
        source, target = pool_of(layout), pool_of(layout)
        writer, reader = backend_of(far, source), backend_of(near, target)
        assert writer.batch_set(KEYS, pages_of(source))
        assert reader.batch_exists([*KEYS[:2], "missing", *KEYS[2:]]) == 2
        loaded = reader.batch_get(KEYS, [target.get_dummy_flat_data_page() for _ in KEYS])
        torch.testing.assert_close(loaded, pages_of(source), rtol=0, atol=0)
    assert writer.set("unread", loaded[0])
    far.power_off()
    assert reader.get("unread", loaded[0]) is None
    assert not writer.exists("a")


def test_other_models_ranks_and_types_share_nothing(node, settings, tmp_path):
    pool = pool_of()
    backend = backend_of(node, pool)
    assert backend.set("a", pages_of(pool)[0])
    for fields in [{"tp_rank": 1}, {"tp_size": 4}, {"pp_rank": 1}, {"attn_cp_rank": 1}, {"model_name": "other"}]:
        assert not backend_of(node, pool, **fields).exists("a"), fields
    for arguments in [{"quantization": "fp8"}, {"weight_version": "2"}]:
        with settings(**arguments):
            assert not backend_of(node, pool).exists("a"), arguments
    assert not backend_of(node, pool_of(dtype=torch.float16)).exists("a")
    backend.clear()
    assert not backend.exists("a")
    assert backend_of(node, pool).exists("a")
    (tmp_path / "weights").write_text("revised")
    assert not backend_of(node, pool).exists("a")
    with pytest.raises(ValueError, match="interface_v1"):
        backend_of(node, pool, {"interface_v1": 1})


def test_the_second_pool_of_a_hybrid_model(node):
    main, source, target = pool_of(), pool_of(), pool_of()
    writer, reader = backend_of(node, main), backend_of(node, main)
    writer.register_mem_host_pool_v2(source, PoolName.SWA)
    reader.register_mem_host_pool_v2(target, PoolName.SWA)
    assert writer.batch_set(KEYS, pages_of(main))
    saved = PoolTransfer(PoolName.SWA, torch.arange(2 * PAGE), keys=["a", "c"])
    assert writer.batch_set_v2([saved]) == {PoolName.SWA: [True, True]}
    for policy, lengths in [(PoolHitPolicy.ALL_PAGES, [1]), (PoolHitPolicy.TRAILING_PAGES, [1, 3])]:
        found = reader.batch_exists_v2(KEYS, [PoolTransfer(PoolName.SWA, keys=["d"], hit_policy=policy)])
        assert (found.kv_hit_pages, found.restorable_prefix_pages) == (lengths[-1], lengths)
    wanted = PoolTransfer(PoolName.SWA, torch.arange(2 * PAGE), keys=["c", "d"])
    assert reader.batch_get_v2([wanted]) == {PoolName.SWA: [True, False]}
    assert torch.equal(pages_of(target)[0], pages_of(source)[1])
