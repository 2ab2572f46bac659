"""Real vLLM engines on two nodes. An engine without a connector gives the right answers."""

import dataclasses
import importlib
import os
import pkgutil
import shutil
import signal
import threading
import time
from pathlib import Path
from types import SimpleNamespace
from unittest import TestCase, mock

import pytest
import torch
from engine import BLOCK, MODEL, TIMEOUT, Engine, assert_same, connector, generate, prompt, small_model, update_during
from lora import check_replaced_adapters, write_adapter
from node import Node, until
from yr.adapters._identity import changed_since, weights_id
from yr.adapters._vllm_fields import FIELDS
from yr.datasystem import WriteMode

from conftest import blocks_of, client_of


@pytest.fixture(scope="module")
def plain():
    with Engine() as engine:
        yield engine


@pytest.fixture(scope="module")
def engine(node):
    with Engine(connector(node)) as engine:
        yield engine


def fill(engine, node, text, count=2, cached=0, **options):
    """Asks, waits for `count` new blocks, and returns the answer and their keys."""
    before = blocks_of(node)
    answer = engine.ask(text, **options)
    assert answer.cached == cached
    until(lambda: len(blocks_of(node) - before) == count)
    return answer, list(blocks_of(node) - before)


def generate_with_fault(llm, text, fault, *args):
    """Calls `fault` between the lookup, which must hit, and the load."""
    from yr.adapters._vllm_worker import Worker

    start_load = Worker.start_load

    def after_the_fault(*arguments):
        fault(*args)
        start_load(*arguments)

    with mock.patch.object(Worker, "start_load", autospec=True, side_effect=after_the_fault) as patched:
        [answer] = generate(llm, [text])
    assert patched.call_count == 1
    return answer


def evict(node, keys):
    assert client_of(node).delete(keys) == []


def reset(llm, connector):
    assert llm.reset_prefix_cache(reset_connector=connector)


def assert_right(answer, expected):
    """For failed loads, whose tokens vLLM may still count as cached."""
    assert_same(answer, expected, answer.cached)


def test_a_batch_of_prompts_with_prefixes_of_each_length(node, engine, plain):
    fill(engine, node, prompt(1))
    cached = {prompt(1, 9): 0, prompt(1, 2 * BLOCK): BLOCK, prompt(1, BLOCK) + " and": BLOCK, prompt(1): 2 * BLOCK}
    for text, answer in zip(cached, engine.call(generate, list(cached))):
        assert_same(answer, plain.ask(text), cached[text])
    fill(engine, node, prompt(1), salt="another user")


def test_evicted_and_unreadable_blocks_are_computed(node, engine, plain):
    text = prompt(2)
    expected = plain.ask(text)
    _, first = fill(engine, node, prompt(2, BLOCK + 1), count=1)
    _, second = fill(engine, node, text, count=1, cached=BLOCK)
    for keys, cached in [(second, BLOCK), (first, 0)]:
        assert_right(engine.call(generate_with_fault, text, evict, node, keys), expected)
        assert fill(engine, node, text, count=1, cached=cached)[1] == keys
        assert_same(engine.ask(text), expected, 2 * BLOCK)
    client_of(node).set(first[0], b"too short", WriteMode.NONE_L2_CACHE_EVICT)
    assert_right(engine.ask(text), expected)


def test_engines_share_a_prefix_and_outlive_a_killed_node(start, plain):
    near = start()
    far = start(join=near)
    with Engine(connector(far)) as writer, Engine(connector(near), enable_prefix_caching=True) as reader:
        for seed in (3, 4, 5):
            assert_same(fill(writer, far, prompt(seed))[0], plain.ask(prompt(seed)), 0)
        assert reader.ask(prompt(3, BLOCK + 1)).cached == BLOCK
        assert_same(reader.ask(prompt(3)), plain.ask(prompt(3)), 2 * BLOCK)  # one block of its own, and one loaded

        far.running = False
        assert_right(reader.call(generate_with_fault, prompt(4), Node.power_off, far), plain.ask(prompt(4)))
        expected = plain.ask(prompt(5))
        assert_same(writer.ask(prompt(5)), expected, 0)

        def cached_again():
            reader.call(reset, False)
            answer = reader.ask(prompt(5))
            assert_right(answer, expected)
            return answer.cached == 2 * BLOCK

        until(cached_again)


def test_a_paused_node_and_a_full_save_buffer(start, plain):
    node, text = start(), prompt(6)
    expected, daemon = plain.ask(text), node.daemon()
    # Only the connector's own timeouts can end the waits.
    config = connector(node, lookup_timeout_s=5, load_timeout_s=1, req_timeout_ms=3_600_000, save_buffer_mb=6)
    with Engine(config, max_num_batched_tokens=1024) as engine:
        fill(engine, node, text, count=1)
        try:
            assert_right(engine.call(generate_with_fault, text, os.kill, daemon, signal.SIGSTOP), expected)
            assert_same(engine.ask(text), expected, 0)
        finally:
            os.kill(daemon, signal.SIGCONT)


def test_data_types_adapters_and_updated_weights_share_nothing(node, engine, tmp_path):
    text = prompt(7, BLOCK + 1)
    fill(engine, node, text, count=1)
    with Engine(connector(node), dtype="bfloat16", enable_lora=True, max_num_batched_tokens=BLOCK) as other:
        logprobs = {fill(other, node, text, count=1)[0].logprob}
        for version in (1, 2):  # under one name and path
            write_adapter(tmp_path, version)
            lora = ("adapter", version, str(tmp_path))
            computed, _ = fill(other, node, text, count=1, lora=lora)
            assert_same(other.ask(text, lora=lora), computed, BLOCK)
            logprobs.add(computed.logprob)
        assert len(logprobs) == 3
        other.call(reset, True)
        fill(other, node, text, count=1)


def test_an_adapter_is_shared_unless_it_was_replaced(node, tmp_path):
    check_replaced_adapters(connector(node), tmp_path, BLOCK)


def test_an_update_without_a_reset_spoils_no_engine(node, tmp_path):
    old, new = small_model(tmp_path / "old", 1), small_model(tmp_path / "new", 2)
    with Engine(connector(node), **old) as updated, Engine(connector(node), **old) as other:
        computed, _ = fill(updated, node, prompt(10))
        updated.call(update_during, prompt(11, 5 * BLOCK), new["model"])
        assert updated.ask(prompt(10)).cached == 0
        until(lambda: updated.ask(prompt(10)).cached)  # so all earlier saves are over
        assert updated.ask(prompt(10)).text != computed.text
        assert_same(other.ask(prompt(10)), computed, 2 * BLOCK)
        assert other.ask(prompt(11, 5 * BLOCK)).cached <= BLOCK  # what one step computed before the update


def test_each_parallel_rank_has_its_own_blocks(node, tmp_path):
    text = prompt(8, BLOCK + 1)
    with Engine(connector(node), **small_model(tmp_path, 0), tensor_parallel_size=2) as engine:
        computed, keys = fill(engine, node, text, count=2)
        assert_same(engine.ask(text), computed, BLOCK)
        for key in keys:
            evict(node, [key])
            assert fill(engine, node, text, count=1)[1] == [key]
        client_of(node).set(keys[0], b"too short", WriteMode.NONE_L2_CACHE_EVICT)
        assert_right(engine.ask(text), computed)


def test_ranks_with_mla_store_each_block_once(node, tmp_path):
    latent = {"kv_lora_rank": 512, "q_lora_rank": None, "num_key_value_heads": 4, "first_k_dense_replace": 2}
    model, text = small_model(tmp_path, 0, "deepseek_v3", **latent), prompt(12, 2 * BLOCK + 1)
    options = {"attention_backend": "CPU_MLA", "block_size": 16, "max_num_batched_tokens": 1024}
    # With MLA, vLLM's rotary kernel for CPUs gives other tokens than transformers does, also without a cache.
    options["compilation_config"] = {"custom_ops": ["all", "-rotary_embedding"]}
    before = blocks_of(node)
    with Engine(connector(node), **model, **options, tensor_parallel_size=2) as engine:
        computed, keys = fill(engine, node, text, count=2 * BLOCK // 16)
        engine.ask(prompt(13, 15), tokens=2 * BLOCK)  # overwrites the freed blocks, and saves none
        assert_same(engine.ask(text), computed, 2 * BLOCK)
    assert blocks_of(node) - before == set(keys)


def test_layers_with_a_sliding_window_load_only_that_window(node, tmp_path):
    layers = ["sliding_attention", "full_attention"] * 2 + ["sliding_attention"]  # groups of 2, 2 and 1 layers
    hybrid = {"layer_types": layers, "num_hidden_layers": 5, "sliding_window": 100, "head_dim": 64}
    model = small_model(tmp_path, 0, "gemma3_text", tie_word_embeddings=False, **hybrid)
    short, long = prompt(14, BLOCK + 9), prompt(14, 4 * BLOCK + 9)
    with Engine(connector(node), **model, enable_prefix_caching=True) as engine:
        expected, _ = fill(engine, node, long, count=12, salt="computed at once")
        _, first = fill(engine, node, short, count=3)
        _, later = fill(engine, node, long, count=9, cached=BLOCK)
        engine.call(reset, False)
        assert engine.ask(short).cached == BLOCK
        assert_same(engine.ask(long), expected, 4 * BLOCK)  # after a block of its own

        needed = 0
        for key in first:
            [value] = client_of(node).get([key])
            evict(node, [key])
            engine.call(reset, False)
            answer = engine.ask(long)
            assert_right(answer, expected)
            needed += answer.cached < 4 * BLOCK
            client_of(node).set(key, value, WriteMode.NONE_L2_CACHE_EVICT)
        assert needed == 1  # the block of the layers with full attention

        engine.call(reset, False)
        assert_right(engine.call(generate_with_fault, long, evict, node, later), expected)


def test_pipeline_stages_with_layers_of_different_groups(node, tmp_path):
    hybrid = {"layer_types": ["sliding_attention", "full_attention"], "sliding_window": 100, "head_dim": 64}
    model = small_model(tmp_path, 0, "gemma3_text", tie_word_embeddings=False, **hybrid)
    with Engine(connector(node), **model, pipeline_parallel_size=2) as engine:
        computed, _ = fill(engine, node, prompt(15), count=4)
        fill(engine, node, prompt(16), count=4)  # overwrites the freed blocks
        assert_same(engine.ask(prompt(15)), computed, 2 * BLOCK)


def check_groups_with_different_block_sizes(_):
    from vllm.v1 import kv_cache_interface as specs
    from vllm.v1.core.kv_cache_manager import KVCacheManager
    from yr.adapters._vllm_prompt import PromptBlocks

    page = {"num_kv_heads": 1, "head_size": 64, "dtype": torch.float}
    full = specs.FullAttentionSpec(block_size=32, **page)
    window = specs.SlidingWindowSpec(block_size=16, sliding_window=17, **page)
    config = specs.KVCacheConfig(20, [], [specs.KVCacheGroupSpec(["layer"], spec) for spec in (full, window)])
    manager = KVCacheManager(config, max_model_len=128, scheduler_block_size=32, hash_block_size=16)
    request = SimpleNamespace(num_prompt_tokens=90, block_hashes=[bytes([number]) for number in range(5)])
    blocks, ids = PromptBlocks(request, "m", manager), ([1, 2, 3], [0, 5, 6, 7, 8, 9])
    assert [block.id for block in blocks.take_unsaved(50, ids)] == [1, 5, 6]
    assert blocks.cached_prefix(0, 89) == 32
    assert [block.id for block in blocks.take_unsaved(90, ids)] == [2, 7]
    assert blocks.cached_prefix(0, 89) == 64
    assert blocks.to_load(0, 64, ids) == [("m010", 0, 1), ("m030", 0, 2), ("m031", 1, 7)]


def test_groups_with_different_block_sizes(plain):
    plain.call(check_groups_with_different_block_sizes)


def generate_with_late_copies(llm, texts, tokens):
    """No block is copied until the model's thread waits for it. Returns the answers, and the number of preemptions."""
    from vllm.v1.core.sched.scheduler import Scheduler
    from yr.adapters import _vllm_worker
    from yr.adapters._vllm_pages import Pages

    awaited, read, wait = threading.Event(), Pages.read, _vllm_worker.wait

    def wait_for(copies):
        while not all(copy.done() for copy in copies):
            awaited.set()
            wait(copies, timeout=0.01)
            awaited.clear()

    with (
        mock.patch.object(Pages, "read", lambda *args: awaited.wait(TIMEOUT) and read(*args)),
        mock.patch.object(_vllm_worker, "wait", wait_for),
        mock.patch.object(
            Scheduler, "_preempt_request", autospec=True, side_effect=Scheduler._preempt_request
        ) as calls,
    ):
        answers = generate(llm, texts, tokens)
        llm.sleep(level=0)  # the pause before the deeper levels free the KV cache
        llm.wake_up(["scheduling"])
    return answers, calls.call_count


def test_blocks_of_finished_and_preempted_requests_are_copied_before_their_reuse(node, tmp_path):
    texts, before = [prompt(seed, 2 * BLOCK - 5) for seed in range(20, 25)], blocks_of(node)
    with Engine(connector(node), **small_model(tmp_path, 0), num_gpu_blocks_override=5, max_model_len=384) as engine:
        computed, preemptions = engine.call(generate_with_late_copies, texts, 12)
        assert preemptions
        until(lambda: len(blocks_of(node) - before) == len(texts))
        for text, answer in zip(texts, computed):
            assert_same(engine.ask(text, tokens=12), answer, BLOCK)


def config_of(transfer, **arguments):
    from vllm import EngineArgs
    from vllm.config import KVTransferConfig

    defaults = {"model": MODEL, "enforce_eager": True, "kv_transfer_config": KVTransferConfig(**transfer)}
    return EngineArgs(**defaults | arguments).create_engine_config()


def identities(_, transfer, variants):
    from yr.adapters._vllm_model import ModelIdentity

    return [ModelIdentity(config_of(transfer, **each)).of(SimpleNamespace(lora_request=None)) for each in variants]


def test_the_identity_has_the_weights_and_settings_but_not_the_path(node, plain, tmp_path):
    for name in ("copy", "revised"):
        shutil.copytree(MODEL, tmp_path / name)
    with (tmp_path / "revised/model.safetensors").open("r+b") as file:
        file.seek(100_000_000)
        file.write(b"tuned")
    variants = [{"model": str(tmp_path / "copy")}, {}, {"model": str(tmp_path / "revised")}, {"dtype": "float16"}]
    variants += [{"hf_overrides": {"rms_norm_eps": 0.1}}, {"max_model_len": 512}]
    copy, *others = plain.call(identities, connector(node), variants)
    assert copy == others[0]
    assert len(set(others)) == len(others)


def declared_fields(_):
    import vllm.config

    found = {}
    for module in pkgutil.iter_modules(vllm.config.__path__, "vllm.config."):
        for name, value in vars(importlib.import_module(module.name)).items():
            if dataclasses.is_dataclass(value) and value.__module__ == module.name:
                found[name] = sorted(field.name for field in dataclasses.fields(value))
    return found


def test_every_field_of_the_installed_engine_has_one_kind(plain):
    never_read = {"ModelArchitectureConfig", "Range", "SpeechToTextConfig", "SpeechToTextParams"}  # in no field
    never_read |= {f"{kind}DummyOptions" for kind in ("Base", "Audio", "Image", "Video")}  # only for profiling
    never_read |= {"WeightTransferConfig"}  # prevents sharing as a whole
    declared = {name: fields for name, fields in plain.call(declared_fields).items() if name not in never_read}
    assert {name: sorted(" ".join(fields).split()) for name, fields in FIELDS.items()} == declared


def touch_after(file, moment):
    """The clock of files lags by up to a tick of the kernel."""
    until(lambda: file.touch() or file.stat().st_ctime > moment)


def check_which_settings_share(_, transfer, model):
    from vllm.config import KVEventsConfig, MultiModalConfig, WeightTransferConfig
    from yr.adapters._vllm_model import ModelIdentity

    def identity(config=None, images=(), environment=(), **arguments):
        with mock.patch.dict(os.environ, environment):
            request = SimpleNamespace(lora_request=None, mm_features=images, resumable=False)
            return ModelIdentity(config or config_of(transfer, **model, **arguments)).of(request)

    usual = identity()
    assert usual == identity(seed=7, max_num_seqs=3, served_model_name="chat", kv_events_config=KVEventsConfig())
    assert usual == identity(environment={"VLLM_PORT": "9000", "VLLM_SERVICE_HOST": "127.0.0.2"})
    variants = [
        {"tensor_parallel_size": 2},
        {"pipeline_parallel_size": 2},
        {"model_impl": "vllm"},
        {"enable_lora": True},
        {"kv_cache_dtype_skip_layers": ["0"]},
        {"additional_config": {"plugin": {"bits": 4}}},
        {"speculative_config": {"method": "ngram", "num_speculative_tokens": 2}},
        {"environment": {"VLLM_PP_LAYER_PARTITION": "2"}},
        {"environment": {"VLLM_OF_A_PLUGIN": "1"}},
    ]
    found = [identity(**each) for each in variants]
    assert len({usual, *found}) == 1 + len(variants)
    assert found == [identity(**each) for each in variants]

    newer = config_of(transfer, **model)
    passes = type(newer.compilation_config.pass_config)
    newer.compilation_config.pass_config = dataclasses.make_dataclass("Newer", [("novel", int, 0)], bases=(passes,))()
    replaced = config_of(transfer, **model)
    touch_after(Path(model["model"], "model.safetensors"), time.time())
    for arguments, reason in [
        ({"config": newer}, "config.compilation_config.pass_config.novel"),
        ({"config": replaced}, "changed while the engine started"),
        ({"weight_transfer_config": WeightTransferConfig()}, "weight_transfer_config"),
        ({"load_format": "modelexpress"}, "the loader modelexpress"),
        ({"additional_config": {"hook": print}}, "cannot compare"),
    ]:
        with TestCase().assertLogs("yr.adapters", "WARNING") as logs:
            assert identity(**arguments) != identity(**arguments), reason
        assert reason in logs.output[0]

    for prefix_caching, gigabytes, hashed in [(False, 0, False), (True, 0, True), (False, 1, True)]:
        config = config_of(transfer, **model, enable_prefix_caching=prefix_caching)
        config.model_config.multimodal_config = MultiModalConfig(mm_processor_cache_gb=gigabytes)
        assert identity(config) is not None
        assert identity(config, images=["one"]) == (identity(config) if hashed else None)


def test_which_settings_share(node, plain, tmp_path):
    plain.call(check_which_settings_share, connector(node), small_model(tmp_path, 0))


@pytest.mark.parametrize("change", ["none", "copy", "link", "rename"])
def test_files_that_were_replaced_with_older_ones_have_changed(tmp_path, change):
    for version in ("v1", "v2"):
        (tmp_path / version / "adapter").mkdir(parents=True)
        (tmp_path / version / "adapter/weights").write_text(version)
    (tmp_path / "stable").symlink_to("v1")
    (tmp_path / "current").symlink_to("stable")
    started = time.time()
    touch_after(tmp_path / "unrelated", started)
    if change == "copy":
        shutil.copy2(tmp_path / "v2/adapter/weights", tmp_path / "v1/adapter")
    elif change == "link":
        (tmp_path / "stable").unlink()
        (tmp_path / "stable").symlink_to("v2")
    elif change == "rename":
        shutil.rmtree(tmp_path / "v1")
        (tmp_path / "v2").rename(tmp_path / "v1")
    assert changed_since(tmp_path / "current/adapter", started) == (change != "none")


def refusal(_, transfer, other=None, non_causal=False, **parallel):
    from vllm.distributed.kv_transfer.kv_connector.v1 import KVConnectorRole
    from vllm.v1.kv_cache_interface import FullAttentionSpec, KVCacheConfig, KVCacheGroupSpec, MambaSpec
    from yr.adapters.vllm import YrConnector

    config = config_of(transfer)
    vars(config.parallel_config).update(parallel)
    spec = FullAttentionSpec(block_size=BLOCK, num_kv_heads=3, head_size=64, dtype=torch.float, non_causal=non_causal)
    others = {
        "mamba": MambaSpec(block_size=BLOCK, shapes=((1,),), dtypes=(torch.float,)),
        "half": dataclasses.replace(spec, dtype=torch.half),
    }
    groups = [KVCacheGroupSpec([], each) for each in (spec, others.get(other)) if each]
    with pytest.raises((ValueError, TypeError)) as raised:
        YrConnector(config, KVConnectorRole.SCHEDULER, KVCacheConfig(1, [], groups))
    return str(raised.value)


def test_refusals(node, plain):
    assert "recompute" in plain.call(refusal, connector(node) | {"kv_load_failure_policy": "fail"})
    assert "prot" in plain.call(refusal, connector(node, prot=1))
    assert "of the kinds" in plain.call(refusal, connector(node), other="mamba")
    assert "several data types" in plain.call(refusal, connector(node), other="half")
    assert "cannot reuse" in plain.call(refusal, connector(node), non_causal=True)
    assert "context parallelism" in plain.call(refusal, connector(node), decode_context_parallel_size=2)
    assert "launcher" in plain.call(refusal, connector(node), distributed_executor_backend="external_launcher")


def test_a_model_of_the_hub_is_identified_by_its_commit(tmp_path, monkeypatch):
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    repository = tmp_path / "models--team--model"
    (repository / "refs").mkdir(parents=True)
    for commit in ("a" * 40, "b" * 40):
        (repository / "snapshots" / commit).mkdir(parents=True)
        (repository / "snapshots" / commit / "config.json").touch()
        (repository / "refs/main").write_text(commit)
        assert weights_id("team/model") == f"team/model@{commit}"
        assert weights_id("team/model", "a" * 40) == f"team/model@{'a' * 40}"
    with pytest.raises(ValueError, match='set the option "weights_id"'):
        weights_id("s3://bucket/model")
