"""LMCache's real server between vLLM and yr, configured as the guide says."""

import contextlib
import json
import socket
import subprocess
import sys

import torch
from engine import Engine, address, assert_same, documented, prompt, small_model, update_during
from lora import check_replaced_adapters
from node import until

from conftest import blocks_of

CHUNK = 256  # tokens; LMCache's default


@contextlib.contextmanager
def server(node, port):
    """Yields vLLM's configuration for a new server. The tests have a network of their own, so all ports are free."""
    adapter = documented("yr.adapters.lmcache")
    adapter["adapter_params"] |= address(node)
    options = f"--l1-size-gb 0.2 --eviction-policy LRU --host 127.0.0.1 --port {port} --http-port {port + 1}"
    options += " --supported-transfer-mode engine_driven"  # for CPUs
    command = [sys.executable, "-m", "lmcache.cli.main", "server", *options.split()]

    def listens():
        assert process.poll() is None
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port + 1)) == 0

    with subprocess.Popen([*command, "--l2-adapter", json.dumps(adapter)]) as process:
        try:
            until(listens)
            config = documented("yr.adapters.lmcache_vllm")
            config["kv_connector_extra_config"]["lmcache.mp.port"] = port
            yield config
        finally:
            process.terminate()


def test_servers_share_a_prefix_of_the_same_weights_and_outlive_a_killed_node(start):
    near = start()
    far = start(join=near)
    with server(far, 5550) as config, Engine(config) as writer:
        computed = [writer.ask(prompt(seed)) for seed in (0, 1)]
        assert [answer.cached for answer in computed] == [0, 0]
        until(lambda: len(blocks_of(far)) == 2)
    with server(near, 5560) as config:
        with Engine(config) as reader:
            assert_same(reader.ask(prompt(0)), computed[0], CHUNK)
            far.power_off()
            assert_same(reader.ask(prompt(1)), computed[1], 0)
        config["kv_connector_extra_config"]["weights_id"] = "another revision"
        with Engine(config) as revised:
            assert_same(revised.ask(prompt(0)), computed[0], 0)


def test_embeddings_and_updated_weights_have_their_own_blocks(start, tmp_path):
    node, old, new = start(), small_model(tmp_path / "old", 1), small_model(tmp_path / "new", 2)
    first, second = torch.randn(CHUNK + 1, 256), torch.randn(CHUNK + 1, 256)
    with server(node, 5570) as config:
        with Engine(config, enable_prompt_embeds=True, **old) as updated:
            computed = updated.ask(first)
            until(lambda: blocks_of(node))
            assert updated.ask(second).cached == 0
            updated.call(update_during, prompt(2), new["model"])
            assert updated.ask(first).cached == 0
            until(lambda: len(blocks_of(node)) == 4)
        with Engine(config, enable_prompt_embeds=True, **old) as other:
            assert_same(other.ask(first), computed, CHUNK)
            assert other.ask(prompt(2)).cached == 0


def test_an_adapter_is_shared_unless_it_was_replaced(node, tmp_path):
    with server(node, 5590) as config:
        check_replaced_adapters(config, tmp_path, CHUNK)


def test_two_tensor_ranks_share_with_two_others_but_not_with_two_stages(start, tmp_path):
    node, model = start(), small_model(tmp_path, 0)
    with server(node, 5580) as config:
        with Engine(config, tensor_parallel_size=2, **model) as writer:
            computed = writer.ask(prompt(3))
            until(lambda: len(blocks_of(node)) == 2)
        for option, cached in [("tensor_parallel_size", CHUNK), ("pipeline_parallel_size", 0)]:
            with Engine(config, **{option: 2}, **model) as reader:
                assert_same(reader.ask(prompt(3)), computed, cached)
