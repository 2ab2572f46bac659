"""How long a checkpoint blocks training, beside a memcpy, and how soon it is durable, beside synced files.

test/llm/run.sh bench/cache_checkpoint.py [ROUNDS]
"""

import os
import shutil
import statistics
import sys
import tempfile
import time
import warnings
from collections import defaultdict
from pathlib import Path

import torch
import torch.distributed.checkpoint as dcp
from engine import MODEL, address
from node import Node
from safetensors.torch import load_file
from yr.adapters.fsspec import YrFileSystem
from yr.adapters.torch_checkpoint import CheckpointReader, CheckpointWriter


def main(folder: Path, rounds: int) -> None:
    state = {name: tensor.float() for name, tensor in load_file(f"{MODEL}/model.safetensors").items()}
    size = sum(tensor.nbytes for tensor in state.values())
    source, target = memoryview(bytearray(b"1") * size), memoryview(bytearray(b"2") * size)
    seconds = defaultdict(list)

    def copy_each():
        offset = 0
        for tensor in state.values():
            target[offset : offset + tensor.nbytes] = source[offset : offset + tensor.nbytes]
            offset += tensor.nbytes

    def measure(name, call, *args, **options):
        os.sync()
        began = time.perf_counter()
        result = call(*args, **options)
        seconds[name].append(time.perf_counter() - began)
        return result

    for name in ("a", "b", "level"):
        (folder / name).mkdir()
    with (
        Node(folder / "a").start() as records,
        Node(folder / "b").start(f'-sds_worker.args.sfs_path="{folder}/level"') as directory,
    ):
        for _ in range(1 + rounds):
            measure("memcpy", target.__setitem__, slice(None), source)
            measure("memcpy of each tensor", copy_each)
            for threads in (1, 2):  # torchrun gives a rank one thread by default
                torch.set_num_threads(threads)
                writer = CheckpointWriter("bench", **address(directory))
                measure(f"blocked, threads={threads}", dcp.async_save, {"model": state}, storage_writer=writer).result()
            writer = dcp.FileSystemWriter(folder / "files", sync_files=True)
            measure("synced files", dcp.save, state, storage_writer=writer)
            shutil.rmtree(folder / "files")
            for name, node in (("durable in a directory", directory), ("durable in the records", records)):
                YrFileSystem(**address(node)).rm("", recursive=True)
                measure(name, dcp.save, state, storage_writer=CheckpointWriter("bench", **address(node)))
        for node in (records, directory):
            loaded = {name: torch.zeros_like(tensor) for name, tensor in state.items()}
            dcp.load(loaded, storage_reader=CheckpointReader("bench", **address(node)))
            assert all(torch.equal(loaded[name], state[name]) for name in state)

    print(f"A checkpoint of {size / 1e6:.0f} MB in {len(state)} tensors; medians of {rounds} rounds after the first")
    for name, (first, *later) in seconds.items():
        median = statistics.median(later)
        line = f"{name:24}{median:6.3f} s ({min(later):.3f} to {max(later):.3f}; first {first:.3f})"
        if name.startswith(("blocked", "durable")):
            floor, goal = ("memcpy", 2) if name.startswith("blocked") else ("synced files", 1.3)
            line += f"  {median / statistics.median(seconds[floor][1:]):.2f} times {floor} (goal: {goal})"
        print(line)


if __name__ == "__main__":
    warnings.filterwarnings("ignore", "torch.distributed is disabled")
    with tempfile.TemporaryDirectory(dir="/var/tmp") as temporary:  # /tmp may be in memory
        main(Path(temporary), int(sys.argv[1]) if sys.argv[1:] else 5)
