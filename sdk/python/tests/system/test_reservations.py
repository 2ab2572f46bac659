"""What a worker finds of what it has reserved: threads, cards, and nothing at all."""

from __future__ import annotations

import os
import sys
import threading
import time

import pytest
import yr
from node import TEMPORARY, Node


def sees(*names, **options):
    """Return what an instance with these options has in these variables, and the instance."""

    @yr.instance
    class Worker:
        def variables(self, names):
            return [os.environ.get(name) for name in names]

    worker = Worker.options(yr.InvokeOptions(**options)).invoke()
    return yr.get(worker.variables.invoke(names), 20), worker


@pytest.mark.usefixtures("connected")
@pytest.mark.skipif("OMP_NUM_THREADS" in os.environ, reason="the node has inherited a number of threads")
@pytest.mark.parametrize("cpu, threads", [(0, 1), (1900, 1), (2000, 2), (15_000, 15)])
def test_threads_follow_the_cores(cpu, threads):
    cores = len(os.sched_getaffinity(0))
    assert sees("OMP_NUM_THREADS", cpu=cpu)[0] == [str(min(threads, cores))]


@pytest.mark.usefixtures("connected")
@pytest.mark.skipif("OMP_NUM_THREADS" in os.environ or len(os.sched_getaffinity(0)) < 2, reason="needs two threads")
def test_so_does_a_numpy_that_the_template_has_loaded():
    pytest.importorskip("numpy")

    @yr.instance
    class Worker:
        def threads(self):
            preloaded = "numpy" in sys.modules
            import numpy

            numpy.ones((400, 400)) @ numpy.ones((400, 400))
            return preloaded, len(os.listdir("/proc/self/task")) - threading.active_count()

    def native_threads(cpu):
        end = time.monotonic() + 30
        while time.monotonic() < end:
            worker = Worker.options(yr.InvokeOptions(cpu=cpu)).invoke()
            preloaded, count = yr.get(worker.threads.invoke(), 20)
            worker.terminate()
            if preloaded:
                return count
        raise AssertionError("the template does not load numpy")

    assert native_threads(2000) > native_threads(1000) == 0


@pytest.mark.usefixtures("connected")
def test_a_number_of_threads_that_was_set_stays():
    assert sees("OMP_NUM_THREADS", cpu=2000, env_vars={"OMP_NUM_THREADS": "3"})[0] == ["3"]


@pytest.mark.usefixtures("connected")
def test_calls_may_reserve_little_or_nothing():
    before = yr.resources()[0]["capacity"]
    for cpu in (0, 100):
        assert yr.get(yr.invoke(lambda: 7).options(yr.InvokeOptions(cpu=cpu, memory=0)).invoke(), 20) == 7
    assert yr.resources()[0]["allocatable"]["Memory"] == before["Memory"]


@pytest.mark.usefixtures("connected")
def test_who_asks_for_a_gpu_is_told_how_nodes_find_theirs():
    with pytest.raises(yr.YRError, match="gpu_collection_enable=true"):
        sees(custom_resources={"GPU/.+/count": 1})


def test_cards_are_shared_and_named_as_cuda_names_them(tmp_path):
    tool = tmp_path / "nvidia-smi"
    tool.write_text("#!/bin/sh\nprintf 'T4, 0, GPU-a\\nA100, 1, GPU-b\\nA100, 2, GPU-c\\n'")
    tool.chmod(0o755)
    node = Node(tmp_path, PATH=f"{tmp_path}:{os.environ['PATH']}", CUDA_VISIBLE_DEVICES="GPU-c,GPU-b")
    node.start(*TEMPORARY, "-s", "function_agent.args.gpu_collection_enable=true")
    try:
        yr.init(yr.Config(server_address=node.server_address, num_cpus=0))
        names = ("CUDA_VISIBLE_DEVICES", "GPU-DEVICE-IDS", "CUDA_DEVICE_ORDER")
        halves = [sees(*names, cpu=0, memory=0, custom_resources={"GPU/.+/count": 0.5}) for _ in range(3)]
        assert [seen for seen, _ in halves] == [[card, card, "PCI_BUS_ID"] for card in "112"]
        yr.create_resource_group([{"GPU/.+/count": 0.5}], "half").wait(10)
        inside = {"resource_group_options": yr.ResourceGroupOptions("half", 0), "cpu": 0, "memory": 0}
        assert sees(names[0], custom_resources={"GPU/.+/count": 0.5}, **inside)[0] == ["2"]
    finally:
        yr.finalize()
        node.stop()
