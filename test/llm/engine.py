"""A real vLLM in a child process, for the tests and the benchmark. It is configured as the guide says."""

from __future__ import annotations

import json
import multiprocessing
import os
import random
import re
import time
from typing import NamedTuple

from node import ROOT

MODEL = str(ROOT / "build/tools/llm/model")
BLOCK = 128  # tokens; vLLM's default on CPUs
TIMEOUT = 600  # seconds; it only ends a wait that hangs
WORDS = ["river", "house", "green", "seven", "music", "stone", "light", "paper", "horse", "cloud"]  # one token each


class Answer(NamedTuple):
    text: str
    logprob: float  # of the text; it shows wrong blocks that leave the likeliest tokens the same
    cached: int  # tokens of the prompt that were not computed
    seconds: float
    transfer: dict | None  # vLLM's kv_transfer_params


def address(node):
    host, port = node.server_address.split(":")
    return {"host": host, "port": int(port)}


def documented(module):
    """Returns the guide's configuration that names a module."""
    configs = re.findall(r"'(\{.*?\})'", (ROOT / "docs/llm-cache.md").read_text(), re.DOTALL)
    [config] = [each for each in configs if f'"{module}"' in each]
    return json.loads(config)


def assert_same(answer, expected, cached):
    assert (answer.text, answer.cached) == (expected.text, cached), (answer, expected)
    assert abs(answer.logprob - expected.logprob) < 1e-3, (answer, expected)


def connector(node, **options):
    config = documented("yr.adapters.vllm")
    config["kv_connector_extra_config"] |= {"lookup_timeout_s": 60, "load_timeout_s": 60, **address(node), **options}
    return config


def prompt(seed, tokens=2 * BLOCK + 9):
    return "".join(" " + word for word in random.Random(seed).choices(WORDS, k=tokens))


def small_model(folder, seed, kind="llama", **settings):
    """Writes a random model and returns its arguments. Unlike the real model's 9 heads, its 4 can be split in two."""
    import torch
    from transformers import AutoConfig, AutoModelForCausalLM

    torch.manual_seed(seed)
    sizes = {"hidden_size": 256, "intermediate_size": 256, "num_hidden_layers": 2, "num_attention_heads": 4}
    config = AutoConfig.for_model(kind, vocab_size=49152, initializer_range=0.1, **sizes | settings)
    AutoModelForCausalLM.from_config(config).save_pretrained(folder)
    return {"model": str(folder), "tokenizer": MODEL}


class Engine:
    """The arguments are those of `vllm.LLM`. vLLM's own prefix cache is off by default, so hits come from yr."""

    def __init__(self, transfer=None, **arguments):
        context = multiprocessing.get_context("spawn")
        self._pipe, theirs = context.Pipe()
        self._process = context.Process(target=_serve, args=(theirs, transfer, arguments))
        self._process.start()
        theirs.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._pipe.close()
        self._process.join(60)
        self._process.kill()

    def call(self, function, *args, **options):
        """Returns `function(llm, ...)`, run in the engine's process."""
        self._pipe.send((function, args, options))
        assert self._pipe.poll(TIMEOUT), "the engine hangs"
        return self._pipe.recv()

    def ask(self, text, **options):
        return self.call(generate, [text], **options)[0]


def generate(llm, texts, tokens=6, salt=None, lora=None, transfer=None):
    from vllm import SamplingParams
    from vllm.lora.request import LoRARequest

    sampling = SamplingParams(temperature=0, max_tokens=tokens, ignore_eos=True, logprobs=0)
    sampling.extra_args = transfer and {"kv_transfer_params": transfer}
    prompts = [{"prompt" if isinstance(text, str) else "prompt_embeds": text} for text in texts]
    prompts = [each | {"cache_salt": salt} if salt else each for each in prompts]
    began = time.perf_counter()
    results = llm.generate(prompts, sampling, lora_request=lora and LoRARequest(*lora), use_tqdm=False)
    seconds = time.perf_counter() - began
    assert [each.outputs[0].finish_reason for each in results] == ["length"] * len(texts)
    return [
        Answer(r.outputs[0].text, r.outputs[0].cumulative_logprob, r.num_cached_tokens, seconds, r.kv_transfer_params)
        for r in results
    ]


def update_during(llm, text, model):
    """Loads other weights after the first step of a request, and resets no cache."""
    from vllm import SamplingParams

    llm.llm_engine.add_request("running", text, SamplingParams(max_tokens=1))
    llm.llm_engine.step()
    llm.collective_rpc("reload_weights", kwargs={"weights_path": model})
    while llm.llm_engine.has_unfinished_requests():
        llm.llm_engine.step()


def _serve(pipe, transfer, arguments):
    os.environ.update(VLLM_ENABLE_V1_MULTIPROCESSING="0", VLLM_CPU_OMP_THREADS_BIND="nobind", TORCHDYNAMO_DISABLE="1")
    os.environ.setdefault("OMP_NUM_THREADS", "1")
    os.environ.setdefault("VLLM_LOGGING_LEVEL", "WARNING")
    from vllm import LLM
    from vllm.config import KVTransferConfig
    from vllm.triton_utils import dispatcher

    if transfer and "LMCache" in transfer["kv_connector"]:
        # On CPUs vLLM scans all modules, and fails on an object that LMCache imports, whose `vars` is no mapping.
        dispatcher.vars = lambda value: vars(value) if hasattr(vars(value), "get") else {}

    defaults = {
        "model": MODEL,
        "dtype": "float32",
        "enforce_eager": True,
        "enable_prefix_caching": False,
        "max_model_len": 1024,
        "max_num_batched_tokens": 200,  # so that prompts take several steps, which end inside blocks
        "max_num_seqs": 4,
        "kv_cache_memory_bytes": 128 << 20,
        "gpu_memory_utilization": 0.1,
        "kv_transfer_config": transfer and KVTransferConfig(**transfer),
    }
    llm = LLM(**defaults | arguments)
    if "pipeline_parallel_size" in arguments:  # on CPUs vLLM skips the warm-up that allocates the stages' buffers
        llm.llm_engine.engine_core.execute_dummy_batch()
    try:
        while True:
            function, args, options = pipe.recv()
            pipe.send(function(llm, *args, **options))
    except EOFError:
        llm.llm_engine.engine_core.shutdown()
