"""Real vLLM engines on two nodes. An engine without a connector gives the right answers."""

import json
import os
import shutil
import signal
from types import SimpleNamespace
from unittest import mock

import pytest
import torch
from engine import BLOCK, MODEL, Engine, assert_same, connector, generate, prompt
from node import Node, until
from safetensors.torch import save_file
from yr.adapters._identity import weights_id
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


def write_adapter(folder, seed):
    torch.manual_seed(seed)
    name = "base_model.model.model.layers.0.self_attn.v_proj.lora_{}.weight"
    weights = {name.format("A"): torch.randn(8, 576) / 8, name.format("B"): torch.randn(192, 8) / 8}
    save_file(weights, folder / "adapter_model.safetensors")
    (folder / "adapter_config.json").write_text(json.dumps({"r": 8, "lora_alpha": 8, "target_modules": ["v_proj"]}))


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


def test_each_parallel_rank_has_its_own_blocks(node, tmp_path):
    from transformers import LlamaConfig, LlamaForCausalLM

    torch.manual_seed(0)  # the real model's 9 heads cannot be split in two
    sizes = {"hidden_size": 256, "intermediate_size": 256, "num_hidden_layers": 2, "num_attention_heads": 4}
    LlamaForCausalLM(LlamaConfig(vocab_size=49152, initializer_range=0.1, **sizes)).save_pretrained(tmp_path)
    text = prompt(8, BLOCK + 1)
    with Engine(connector(node), model=str(tmp_path), tokenizer=MODEL, tensor_parallel_size=2) as engine:
        computed, keys = fill(engine, node, text, count=2)
        assert_same(engine.ask(text), computed, BLOCK)
        for key in keys:
            evict(node, [key])
            assert fill(engine, node, text, count=1)[1] == [key]
        client_of(node).set(keys[0], b"too short", WriteMode.NONE_L2_CACHE_EVICT)
        assert_right(engine.ask(text), computed)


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


def refusal(_, transfer, groups=1, non_causal=False, **parallel):
    from vllm.distributed.kv_transfer.kv_connector.v1 import KVConnectorRole
    from vllm.v1.kv_cache_interface import FullAttentionSpec, KVCacheConfig, KVCacheGroupSpec
    from yr.adapters.vllm import YrConnector

    config = config_of(transfer)
    vars(config.parallel_config).update(parallel)
    spec = FullAttentionSpec(block_size=BLOCK, num_kv_heads=3, head_size=64, dtype=torch.float, non_causal=non_causal)
    with pytest.raises((ValueError, TypeError)) as raised:
        YrConnector(config, KVConnectorRole.SCHEDULER, KVCacheConfig(1, [], [KVCacheGroupSpec([], spec)] * groups))
    return str(raised.value)


def test_refusals(node, plain):
    assert "recompute" in plain.call(refusal, connector(node) | {"kv_load_failure_policy": "fail"})
    assert "prot" in plain.call(refusal, connector(node, prot=1))
    assert "of the kinds" in plain.call(refusal, connector(node), groups=2)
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
