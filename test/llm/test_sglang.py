"""The back end under SGLang's own factory, settings and pools of host memory. No engine runs."""

import dataclasses
import inspect
from unittest import mock

import pytest
import torch
from engine import address, documented
from sglang.srt.lora.lora_registry import LoRARef
from sglang.srt.managers.scheduler_components.weight_updater import SchedulerWeightUpdaterManager
from sglang.srt.mem_cache.device_pool_info import KVBufferLayout, KVBuffers, MHABufferInfo
from sglang.srt.mem_cache.hicache_storage import HiCacheStorageConfig, PoolHitPolicy, PoolName, PoolTransfer
from sglang.srt.mem_cache.pool_host.mha import MHATokenToKVPoolHost
from sglang.srt.mem_cache.storage import StorageBackendFactory
from sglang.srt.runtime_context import get_context
from yr.adapters import _sglang_model
from yr.adapters._sglang_fields import FIELDS

from conftest import blocks_of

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


def test_every_field_of_the_installed_engine_has_one_kind():
    assert {name: sorted(" ".join(fields).split()) for name, fields in FIELDS.items()} == {
        "ServerArgs": sorted(get_context().resolved_server_args_dict()),
        "HiCacheStorageConfig": sorted(field.name for field in dataclasses.fields(HiCacheStorageConfig)),
    }


def with_a_page(node, **options):
    pool = pool_of()
    backend = backend_of(node, pool, **options)
    assert backend.set("a", pages_of(pool)[0]) and backend.exists("a")
    return backend


def test_only_harmless_settings_and_variables_may_differ(node, settings, monkeypatch):
    with_a_page(node)
    monkeypatch.setenv("SGLANG_PORT", "9000")
    with settings(port=9001, random_seed=5, base_gpu_id=2, mem_fraction_static=0.5):
        assert backend_of(node, pool_of(), dp_rank=1).exists("a")
    for arguments in [{"training_free_loop": '{"start": 0, "end": 1}'}, {"mm_process_config": {"video": {"fps": 1}}}]:
        with settings(**arguments):
            assert not backend_of(node, pool_of()).exists("a"), arguments
    monkeypatch.setenv("SGLANG_PP_LAYER_PARTITION", "1,3")
    assert not backend_of(node, pool_of()).exists("a")


def test_scales_and_adapters_count_by_their_contents_also_with_named_weights(node, settings, tmp_path):
    file, named = tmp_path / "file", {"yr": {"weights_id": "one"}}
    for arguments in [{"quantization_param_path": str(file)}, {"lora_paths": [LoRARef("id", "name", str(file))]}]:
        with settings(**arguments):
            file.write_text("0.5")
            with_a_page(node, extra=named)
            assert backend_of(node, pool_of(), named).exists("a")
            file.write_text("0.7")
            assert not backend_of(node, pool_of(), named).exists("a")


@pytest.mark.parametrize(
    "reason", ["server_args.port", "forward_hooks", "remote_instance", "attached", "changed while"]
)
def test_an_engine_that_cannot_be_identified_warns_and_keeps_its_pages(node, monkeypatch, caplog, reason):
    known, override = FIELDS["ServerArgs"], get_context().override
    older = known._replace(harmless=" ".join(set(known.harmless.split()) - {"port"}))
    {
        "server_args.port": lambda: monkeypatch.setitem(FIELDS, "ServerArgs", older),
        "forward_hooks": lambda: override("test", forward_hooks=[{"name": "steer"}]),
        "remote_instance": lambda: override("test", load_format="remote_instance"),
        "attached": lambda: override("scheduler.attach_hicache", hicache_storage_backend="dynamic"),
        "changed while": lambda: monkeypatch.setenv("SGLANG_RUN_ID", "sglang-run-86400.5-17"),
    }[reason]()
    with_a_page(node)
    assert not backend_of(node, pool_of()).exists("a")
    assert reason in caplog.text


def test_runs_that_give_their_updates_one_version_share_nothing(node):
    first, second = with_a_page(node), with_a_page(node)
    get_context().override("scheduler.weight_version", weight_version="1")
    assert not first.exists("a")
    assert first.set("a", pages_of(pool_of())[0])
    assert not second.exists("a")


def test_an_update_without_a_version_is_noticed(node, monkeypatch):
    monkeypatch.setattr(_sglang_model._weight_updates(), "count", 0)  # restored for the other tests
    backend = with_a_page(node)
    methods = vars(SchedulerWeightUpdaterManager)
    for name in ["plugin_weight_update", *(name for name in methods if name.startswith("update_weights"))]:
        assert "with self._observe_weight_load(" in inspect.getsource(methods[name])
    with SchedulerWeightUpdaterManager._observe_weight_load(mock.Mock(), "tensor"):
        assert not backend.exists("a")
    assert not backend_of(node, pool_of()).exists("a")


def test_ranks_with_mla_share_the_pages_of_the_main_pool_only(node):
    pool, before = pool_of(), blocks_of(node)
    for rank in (0, 1):
        backend = backend_of(node, pool, is_mla_model=True, tp_rank=rank)
        assert backend.batch_set(KEYS[: 3 + rank], pages_of(pool)[: 3 + rank])
        backend.register_mem_host_pool_v2(pool_of(), PoolName.DRAFT)
        backend.batch_set_v2([PoolTransfer(PoolName.DRAFT, torch.arange(PAGE), keys=["a"])])
    assert len(blocks_of(node) - before) == len(KEYS) + 2
    loaded = backend.batch_get(KEYS, [pool.get_dummy_flat_data_page() for _ in KEYS])
    torch.testing.assert_close(loaded, pages_of(pool), rtol=0, atol=0)
    for fields in [{"rank_replicated": False}, {"kv_sharded_store": True}]:
        with_a_page(node, is_mla_model=True, **fields)
        assert not backend_of(node, pool, is_mla_model=True, tp_rank=1, **fields).exists("a")


@pytest.mark.parametrize("batch", [1, 8])
def test_the_second_pool_of_a_hybrid_model(node, monkeypatch, batch):
    monkeypatch.setattr("yr.adapters.sglang._BATCH_PAGES", batch)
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
