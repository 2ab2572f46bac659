"""LoRA adapters for the tests of both connectors."""

import json
from pathlib import Path
from unittest import mock

import torch
from engine import Engine, generate, prompt, small_model
from node import until
from safetensors.torch import save_file


def write_adapter(folder, seed, inputs=576, outputs=192):
    torch.manual_seed(seed)
    name = "base_model.model.model.layers.0.self_attn.v_proj.lora_{}.weight"
    weights = {name.format("A"): torch.randn(8, inputs) / 8, name.format("B"): torch.randn(outputs, 8) / 8}
    save_file(weights, folder / "adapter_model.safetensors")
    (folder / "adapter_config.json").write_text(json.dumps({"r": 8, "lora_alpha": 8, "target_modules": ["v_proj"]}))


def replace_after_the_load(llm, text, lora):
    from vllm.lora.request import LoRARequest

    assert llm.llm_engine.add_lora(LoRARequest(*lora))
    write_adapter(Path(lora[2]), 2, 256, 256)
    generate(llm, [text], lora=lora)


def replace_just_before_the_load(llm, text, lora):
    from vllm.lora.worker_manager import WorkerLoRAManager

    load = WorkerLoRAManager._load_adapter

    def replace_and_load(*arguments):
        write_adapter(Path(lora[2]), 2, 256, 256)
        return load(*arguments)

    with mock.patch.object(WorkerLoRAManager, "_load_adapter", replace_and_load):
        generate(llm, [text], lora=lora)
    write_adapter(Path(lora[2]), 1, 256, 256)


def check_replaced_adapters(transfer, folder, block):
    """The first engine computes two of three adapters' blocks with other files than the second engine finds."""
    text, model = prompt(9, block + 1), small_model(folder / "model", 0)
    options = {"dtype": "bfloat16", "enable_lora": True, "max_num_batched_tokens": block, **model}
    kept, early, late = adapters = [(f"lora{n}", n, str(folder / f"lora{n}")) for n in (1, 2, 3)]
    for name, number, _ in adapters:
        (folder / name).mkdir()
        write_adapter(folder / name, 1, 256, 256)
        (folder / name / "README").write_text(str(number))  # so that their hashes differ
    with Engine(transfer, **options) as first:
        first.call(replace_after_the_load, text, early)
        first.call(replace_just_before_the_load, text, late)
        until(lambda: first.ask(text, lora=kept).cached)
    with Engine(transfer, **options) as second:
        assert [second.ask(text, lora=each).cached for each in adapters] == [block, 0, 0]
