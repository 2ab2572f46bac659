"""The background copies of the vLLM connector, between real tensors and a real node. No engine runs."""

import threading
import uuid
from unittest import mock

import pytest
import torch
from engine import TIMEOUT, address
from node import until
from yr.adapters._blocks import BlockCache
from yr.adapters._vllm_pages import Block, Pages
from yr.adapters._vllm_worker import Worker

LAYERS, HEADS, HEAD_BYTES = 3, 2, 1 << 17  # 21 blocks make a batch


def layers_of(count, order=(0, 1, 2)):
    """Returns random layers in one allocation, which has layers (0), blocks (1) and heads (2) in some order."""
    memory = torch.empty_permuted((LAYERS, count, HEADS, HEAD_BYTES // 8), (*order, 3), dtype=torch.int64)
    return list(memory.random_().view(torch.uint8))


def blocks(ids):
    return [Block(str(position), 0, id) for position, id in enumerate(ids)]


@pytest.fixture
def cache(node):
    return BlockCache(uuid.uuid4().hex, **address(node), req_timeout_ms=60_000)


def worker_of(cache, layers, load_timeout_s=TIMEOUT, save_buffer_mb=4096):
    return Worker(cache, "", Pages([layers]), load_timeout_s, save_buffer_mb, pinned=False)


def saved(cache, layers):
    worker = worker_of(cache, layers)
    worker.save(blocks(range(len(layers[0]))))
    worker.close()
    return torch.stack(layers)


class Pause:
    """Makes calls of a method wait until the end of a `with`."""

    def __init__(self, owner, name):
        self.reached, self._resume = threading.Event(), threading.Event()
        method = getattr(owner, name)

        def paused(*args):
            assert threading.current_thread() is not threading.main_thread()
            self.reached.set()
            assert self._resume.wait(TIMEOUT)
            return method(*args)

        self._patch = mock.patch.object(owner, name, paused)

    def __enter__(self):
        self._patch.start()
        return self

    def __exit__(self, *_):
        self._patch.stop()
        self._resume.set()


@pytest.mark.parametrize("order", [(0, 1, 2), (1, 0, 2), (0, 2, 1), (1, 2, 0)])
def test_a_row_has_the_same_bytes_in_each_layout(cache, order):
    expected = saved(cache, [layer.clone() for layer in layers_of(2)])
    target = layers_of(4, order)
    before, worker = torch.stack(target), worker_of(cache, target)
    worker.start_load("request", blocks([3, 1, 2]))
    assert until(worker.finish_loads) == {"request": {2}}
    before[:, [3, 1]] = expected
    assert torch.equal(torch.stack(target), before)


def test_a_long_load_takes_two_buffers(cache):
    expected, target = saved(cache, layers_of(100)), layers_of(100)
    worker = worker_of(cache, target)
    with mock.patch("torch.empty", wraps=torch.empty) as allocate:
        worker.start_load("request", blocks(range(100)))
        assert until(worker.finish_loads) == {"request": set()}
    assert 0 < sum(call.args[0] for call in allocate.call_args_list) <= 32 << 20
    assert torch.equal(torch.stack(target), expected)


def test_a_slow_node_fills_the_save_buffer_and_holds_no_block(cache, caplog):
    worker = worker_of(cache, layers_of(50), save_buffer_mb=32)
    with Pause(cache, "store"), mock.patch("torch.empty", wraps=torch.empty) as allocate:
        worker.save(blocks(range(50)))
        worker.before_overwrite(set(range(50)))
    worker.close()
    assert sum(call.args[0] for call in allocate.call_args_list) == 32 << 20
    assert cache.exist(list(map(str, range(50)))) == [True] * 42 + [False] * 8
    assert "does not cache 8 blocks" in caplog.text


def test_a_load_writes_nothing_after_its_timeout(cache):
    saved(cache, layers_of(1))
    target = layers_of(1)
    before, worker = torch.stack(target), worker_of(cache, target, load_timeout_s=0)
    with Pause(cache, "load") as fetch:
        worker.start_load("late", blocks([0]))
        until(fetch.reached.is_set)
        assert worker.finish_loads() == {"late": {0}}
    worker._loaders.shutdown()
    assert torch.equal(torch.stack(target), before)


def test_a_load_does_not_time_out_during_a_write(cache):
    saved(cache, layers_of(1))
    worker = worker_of(cache, layers_of(1), load_timeout_s=0)
    with Pause(Pages, "write") as write:
        worker.start_load("writing", blocks([0]))
        until(write.reached.is_set)
        assert worker.finish_loads() == {}
    assert until(worker.finish_loads) == {"writing": set()}


def test_a_load_waits_only_for_saves_of_its_own_blocks(cache):
    saved(cache, layers_of(1))
    layers = layers_of(3)
    before, worker = torch.stack(layers), worker_of(cache, layers)
    with Pause(Pages, "read"):
        worker.save([Block("freed", 0, 0)])
        worker.before_overwrite({1, 2})
        worker.start_load("same block", blocks([0]))
        for _ in range(3):
            worker.start_load("other block", blocks([1]))
            assert until(worker.finish_loads) == {"other block": set()}
    assert until(worker.finish_loads) == {"same block": set()}
    until(lambda: all(cache.exist(["freed"])))
    worker.start_load("check", [Block("freed", 0, 2)])
    until(worker.finish_loads)
    assert torch.equal(torch.stack(layers)[:, 2], before[:, 0])


def test_a_failed_copy_is_a_miss(cache, caplog):
    saved(cache, layers_of(1))
    worker = worker_of(cache, layers_of(2))
    with mock.patch.object(torch.Tensor, "copy_", side_effect=torch.OutOfMemoryError):
        worker.save([Block("failed", 0, 1)])
        worker.start_load("request", blocks([0]))
        assert until(worker.finish_loads) == {"request": {0}}
        worker.close()
    assert cache.exist(["failed"]) == [False]
    assert caplog.text.count("yr could not copy blocks") == 2
