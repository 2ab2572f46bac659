"""The writer and the reader of torch.distributed.checkpoint."""

import os
import pickle
import signal
import subprocess
import sys
import threading
from unittest import mock

import pytest
import torch
import torch.distributed.checkpoint as dcp
from engine import address
from node import ROOT
from torch.distributed.tensor import Replicate, Shard, distribute_tensor, init_device_mesh
from yr.adapters.fsspec import YrFileSystem
from yr.adapters.torch_checkpoint import CheckpointReader, CheckpointWriter, release_staging_memory

from conftest import client_of, programs_of, variables_of

pytestmark = pytest.mark.filterwarnings("ignore:torch.distributed is disabled")


def state_of(seed):
    torch.manual_seed(seed)
    return {
        "several parts": torch.randn(2100, 2100),
        "transposed": torch.randn(5, 7).T,
        "one strided element": torch.randn(1, 4)[:, 2],
        "conjugate": torch.randn(3, dtype=torch.complex64).conj(),
        "nested": {"half": torch.randn(3).bfloat16(), "mask": torch.randn(33) > 0, "rates": [seed, 0.5]},
        "scalar": torch.tensor(seed),
        "empty": torch.zeros(0, 3),
        "step": seed,
    }


def save(node, path, state, **options):
    dcp.save(state, storage_writer=CheckpointWriter(path, **options, **address(node)))


def check(node, path, seed):
    state = state_of(999)
    dcp.load(state, storage_reader=CheckpointReader(**address(node)), checkpoint_id=f"yr://{path}")
    torch.testing.assert_close(state, state_of(seed), rtol=0, atol=0)


def uploads(node, path):
    return len({key.split(":")[1] for key in client_of(node).list_keys("yr.part:") if key.endswith(f":{path}")})


def test_the_guide(node):
    [program] = programs_of("llm-cache.md", "Checkpoints of torch")
    assert [node.run(sys.executable, "-c", program, env=variables_of(node)) for _ in range(2)] == ["3\n", "6\n"]


def test_replacing_and_removing_free_the_parts(node):
    save(node, "same", state_of(1))
    save(node, "same", state_of(2))
    with pytest.raises(dcp.CheckpointException, match="FileExistsError"):
        save(node, "same", state_of(3), overwrite=False)
    with pytest.raises(dcp.CheckpointException, match="sparse or quantized"):
        save(node, "same", {**state_of(3), "sparse": torch.eye(2).to_sparse()})
    with pytest.raises(ValueError, match="use_collectives"):
        dcp.save(state_of(3), storage_writer=CheckpointWriter("same", **address(node)), use_collectives=False)
    check(node, "same", 2)
    assert uploads(node, "same") == 1
    fs = YrFileSystem(**address(node))
    with pytest.raises(OSError, match="use CheckpointReader"):
        fs.mv("same", "other")
    fs.rm("same")
    assert uploads(node, "same") == 0
    with pytest.raises(dcp.CheckpointException, match="no save of a CheckpointWriter has finished"):
        check(node, "same", 2)


def test_an_asynchronous_save_has_the_state_of_its_call(node):
    proceed = threading.Event()

    class Delayed(CheckpointWriter):
        def write_data(self, *args):
            assert proceed.wait(300)
            return super().write_data(*args)

    def train(seed):  # in place, as an optimizer does
        new = state_of(seed)
        state["nested"]["rates"][0] = seed
        state.update(new, **{"several parts": state["several parts"].copy_(new["several parts"])})

    state = state_of(1)
    dcp.async_save(state, storage_writer=CheckpointWriter("async1", **address(node))).result()
    saves = []
    for seed in (2, 3):  # the first reuses the buffers, and the second must not
        train(seed)
        writer = Delayed(f"async{seed}", **address(node))
        saves.append(dcp.async_save(state, storage_writer=writer))
    assert len(pickle.dumps(CheckpointWriter.__getstate__(writer))) < 1000  # another process gets no buffers
    train(4)
    release_staging_memory()
    visible = CheckpointReader("async2", **address(node)).exists()
    proceed.set()
    assert all(each.result() for each in saves) and not visible
    for seed in (1, 2, 3):
        check(node, f"async{seed}", seed)
    with pytest.raises(RuntimeError, match="make a new one"):
        dcp.async_save(state, storage_writer=writer)


def test_a_large_tensor_is_loaded_through_a_small_buffer(node):
    saved = torch.arange(17_000_000, dtype=torch.int32).view(-1, 1000)
    save(node, "large", {"x": saved})
    state = {"x": torch.zeros_like(saved)}
    with mock.patch("torch.empty", wraps=torch.empty) as allocate:
        dcp.load(state, storage_reader=CheckpointReader("large", **address(node)))
    assert [call.args[0] for call in allocate.call_args_list] == [((64 << 20) // 4000, 1000)]
    assert torch.equal(state["x"], saved)


def test_a_program_that_ends_finishes_its_save(node):
    program = "from test_checkpoints import *; dcp.async_save(state_of(1), storage_writer=CheckpointWriter('exit'))"
    node.run(sys.executable, "-c", program, env=variables_of(node), cwd=os.path.dirname(__file__))
    check(node, "exit", 1)


def test_a_load_fails_if_its_checkpoint_is_replaced(node):
    class Overtaken(CheckpointReader):
        def read_data(self, *args):
            save(node, "replaced", {"x": torch.ones(3)})
            return super().read_data(*args)

    save(node, "replaced", {"x": torch.zeros(3)})
    with pytest.raises(dcp.CheckpointException, match="replaced or removed during the read"):
        dcp.load({"x": torch.zeros(3)}, storage_reader=Overtaken("replaced", **address(node)))


class KilledOnRankOne(CheckpointWriter):
    def write_data(self, *args):
        written = super().write_data(*args)
        if torch.distributed.get_rank() == 1:
            os.kill(os.getpid(), signal.SIGKILL)
        return written


def sharded(rank, count, folder, placements):
    """Joins a process group, and returns a function that gives a sharded state for a seed."""
    torch.distributed.init_process_group("gloo", f"file://{folder}/group{count}", world_size=count, rank=rank)
    mesh = init_device_mesh("cpu", (count,))

    def state(seed):
        torch.manual_seed(seed)
        tensors = [torch.randn(shape) for shape in [(2201, 2003), (7, 5, 3), (1, 4), (6, 2)]]
        return {str(n): distribute_tensor(tensors[n], mesh, [placement]) for n, placement in enumerate(placements)}

    return state


def save_with_cached_plans(rank, folder, connection):
    state = sharded(rank, 2, folder, [Shard(0), Shard(1), Replicate()])

    def state_at(step):  # the fourth step changes the plan of one rank
        return {**state(step), **({"added": torch.tensor(step)} if step >= 3 else {})}

    paths = ["cached/a", "cached/b", "cached/b", "cached/c", "cached/d"]
    for step, path in enumerate(paths):
        planner = dcp.DefaultSavePlanner(enable_plan_caching=True)
        dcp.save(state_at(step), storage_writer=CheckpointWriter(path, **connection), planner=planner)
    with pytest.raises(dcp.CheckpointException, match="another writer"):  # rank 1 finds an earlier announcement
        dcp.save(state_at(9), storage_writer=CheckpointWriter(paths[rank], **connection), planner=planner)
    for step in (0, 2, 3, 4):
        loaded = {name: torch.zeros_like(tensor) for name, tensor in state_at(step).items()}
        dcp.load(loaded, storage_reader=CheckpointReader(paths[step], **connection))
        assert all(torch.equal(loaded[name], tensor) for name, tensor in state_at(step).items()), step
    torch.distributed.destroy_process_group()


def test_saves_with_cached_plans_change_no_earlier_checkpoint(node, tmp_path):
    torch.multiprocessing.spawn(save_with_cached_plans, (tmp_path, address(node)), 2)


def test_this_sdk_and_that_of_0_4_read_each_others_checkpoints(node, tmp_path):
    archive = subprocess.check_output(["git", "archive", "6a98b5f3", "sdk/python/yr", "VERSION"], cwd=ROOT)
    subprocess.run(["tar", "-xC", tmp_path], input=archive, check=True)
    program = f"""if True:
        import sys
        sys.path.insert(0, "{tmp_path}/sdk/python")
        from test_checkpoints import *
        assert sys.modules[CheckpointWriter.__module__].__file__.startswith(sys.path[0])
        state = state_of(999)
        dcp.load(state, storage_reader=CheckpointReader("new"))
        dcp.save(state, storage_writer=CheckpointWriter("old"))
        YrFileSystem().rm("new")"""
    save(node, "new", state_of(1))
    node.run(sys.executable, "-c", program, env=variables_of(node), cwd=os.path.dirname(__file__))
    check(node, "old", 1)
    assert uploads(node, "new") == 0


def save_twice_and_die(rank, folder, addresses):
    state = sharded(rank, 2, folder, [Shard(0), Shard(1), Shard(0), Replicate()])
    writer = CheckpointWriter("sharded", **addresses[rank])
    dcp.async_save(state(1), storage_writer=writer).result()
    with pytest.raises(RuntimeError):
        dcp.save(state(2), storage_writer=KilledOnRankOne("sharded", **addresses[rank]))


def load_the_first(rank, folder, connection):
    state = sharded(rank, 3, folder, [Shard(0), Shard(2), Replicate(), Shard(1)])
    loaded = state(999)
    dcp.load(loaded, storage_reader=CheckpointReader("sharded", **connection))
    for name, expected in state(1).items():
        assert torch.equal(loaded[name].to_local(), expected.to_local()), name
    torch.distributed.destroy_process_group()


def test_three_ranks_load_the_last_whole_save_of_two_after_a_power_failure(start, tmp_path):
    first = start()
    second = start(join=first)
    with pytest.raises(torch.multiprocessing.ProcessExitedException, match="SIGKILL"):
        torch.multiprocessing.spawn(save_twice_and_die, (tmp_path, [address(first), address(second)]), 2)
    save(first, "next", {"step": 1})
    assert uploads(first, "sharded") == 2
    with mock.patch.multiple("yr.adapters._files", LEASE_SECONDS=0, COLLECT_SECONDS=0):
        save(first, "next", {"step": 2})
    assert uploads(first, "sharded") == 1
    second.stop("--no-handover")
    first.power_off()
    torch.multiprocessing.spawn(load_the_first, (tmp_path, address(first.start())), 3)
