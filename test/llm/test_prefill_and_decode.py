"""A vLLM on one node computes prompts, and a vLLM on another node continues them."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import TestCase, mock

import pytest
import requests
from engine import BLOCK, MODEL, TIMEOUT, Engine, assert_same, connector, generate, prompt, small_model
from node import until

from conftest import blocks_of, programs_of


def with_role(role, node, **options):
    return connector(node, **options) | {"kv_role": role}


def kill(process):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


@contextlib.contextmanager
def server(port, transfer):
    """Yields the process of `vllm serve`. The tests have a network of their own, so all ports are free."""
    options = f"""--host 127.0.0.1 --port {port} --dtype float32 --enforce-eager --max-model-len 1024
        --kv-cache-memory-bytes {128 << 20} --gpu-memory-utilization 0.1"""
    # The command `vllm` itself fails in this build, whose distribution has another name.
    command = [sys.executable, "-m", "vllm.entrypoints.openai.api_server", "--model", MODEL, *options.split()]
    variables = {"VLLM_CPU_OMP_THREADS_BIND": "nobind", "TORCHDYNAMO_DISABLE": "1", "OMP_NUM_THREADS": "1"}
    command += ["--kv-transfer-config", json.dumps(transfer)]
    process = subprocess.Popen(command, env=os.environ | variables, start_new_session=True)
    try:
        yield process
    finally:
        kill(process)


def listens(process, port):
    assert process.poll() is None
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def test_the_guide_with_killed_servers(start):
    near = start()
    far = start(join=near)
    [program], guide = programs_of("llm-cache.md", "Separate prefill and decode"), {}
    exec(program, guide)

    def complete(**options):
        answer = guide["complete"]({"prompt": prompt(1), "max_tokens": 12, "temperature": 0, **options})
        return answer["choices"][0]["text"]

    def loaded_tokens():
        lines = requests.get(guide["DECODE"] + "/metrics", timeout=TIMEOUT).text.splitlines()
        return sum(
            float(line.split()[-1]) for line in lines if line.startswith("vllm:external_prefix_cache_hits_total")
        )

    with (
        server(8100, with_role("kv_producer", far)) as prefill,
        server(8200, with_role("kv_consumer", near, prefill_timeout_s=TIMEOUT)) as decode,
    ):
        until(lambda: listens(prefill, 8100) and listens(decode, 8200), TIMEOUT)
        text = complete()
        assert text and until(loaded_tokens) == 2 * BLOCK
        kill(prefill)
        assert complete(cache_salt="computed by one engine") == text
        assert loaded_tokens() == 2 * BLOCK
        kill(decode)
        with pytest.raises(requests.ConnectionError):
            complete()


permits = threading.Semaphore(0)  # in the prefill engine's process: how many more batches it may store


def prefilled(engine, text):
    transfer = engine.ask(text, tokens=1, transfer={"do_remote_decode": True}).transfer
    del transfer["remote_prefill_cached_tokens"]  # the decode engine would report it instead of its own hits
    return transfer


def hold_saves(_):
    from yr.adapters._blocks import BlockCache

    store = BlockCache.store
    BlockCache.store = lambda *args: permits.acquire(timeout=TIMEOUT) and store(*args)


def allow_saves(_, count):
    permits.release(count)


def generate_and_report_lookup(llm, text, transfer, file):
    from yr.adapters._blocks import BlockCache

    exist = BlockCache.exist
    with mock.patch.object(BlockCache, "exist", lambda *args: (exist(*args), file.touch())[0]):
        return generate(llm, [text], transfer=transfer)[0]


def generate_with_warning(llm, text, transfer, warning):
    with TestCase().assertLogs("yr.adapters", "WARNING") as logs:
        [answer] = generate(llm, [text], transfer=transfer)
    assert warning in logs.output[0]
    return answer


def die(*_):
    os.kill(os.getpid(), signal.SIGKILL)


def die_in_a_load(llm, text, transfer):
    with mock.patch("yr.adapters._vllm_pages.Pages.write", die):
        generate(llm, [text], transfer=transfer)


def test_late_blocks_and_engines_that_are_killed_during_a_transfer(start, tmp_path):
    near, model = start(), small_model(tmp_path / "model", 0)
    far = start(join=near)
    with (
        Engine(with_role("kv_producer", far), **model) as prefill,
        Engine(with_role("kv_consumer", near, prefill_timeout_s=TIMEOUT), **model) as decode,
        Engine(with_role("kv_consumer", near, prefill_timeout_s=0.1), **model) as spare,
        ThreadPoolExecutor() as pool,
    ):
        whole, half, other = prompt(1), prompt(2), prompt(3)
        expected = {text: spare.ask(text) for text in (whole, half, other)}
        assert not blocks_of(near)
        prefill.call(hold_saves)

        transfer = prefilled(prefill, whole)
        waiting = pool.submit(decode.call, generate_and_report_lookup, whole, transfer, tmp_path / "missed")
        until((tmp_path / "missed").exists, TIMEOUT)
        prefill.call(allow_saves, 2)
        assert_same(waiting.result(), expected[whole], 2 * BLOCK)

        foreign = transfer | {"yr_identity": "of another model"}
        assert_same(decode.call(generate_with_warning, other, foreign, "other weights"), expected[other], 0)

        unfinished = prefilled(prefill, half)
        prefill.call(allow_saves, 1)
        until(lambda: len(blocks_of(near)) == 3)
        with pytest.raises(EOFError):
            prefill.call(die)
        assert_same(spare.call(generate_with_warning, half, unfinished, "prefill_timeout_s"), expected[half], BLOCK)

        with pytest.raises(EOFError):
            decode.call(die_in_a_load, whole, transfer)
        assert_same(spare.ask(whole, transfer=transfer), expected[whole], 2 * BLOCK)
