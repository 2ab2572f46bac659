"""Ray, and yr through ``yr.ray``, so that one program text runs on both."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

CORES = len(os.sched_getaffinity(0))


@contextlib.contextmanager
def on_ray(store_mib: int, nodes: int, folder: str) -> Iterator[Any]:
    """Starts Ray on this machine, and gives its module."""
    os.environ["RAY_ENABLE_ZERO_COPY_TORCH_TENSORS"] = "1"  # or it copies every tensor twice more
    os.environ["RAY_worker_niceness"] = "0"  # noqa: SIM112 (or its workers yield to whatever else the machine runs)
    os.environ["RAY_TMPDIR"] = folder
    import ray
    from ray.cluster_utils import Cluster

    node = {"num_cpus": max(1, CORES // nodes), "object_store_memory": store_mib << 20, "include_dashboard": False}
    driver = {"log_to_driver": False, "logging_level": "ERROR", "_node_ip_address": "127.0.0.1"}
    with contextlib.ExitStack() as stack:
        if nodes == 1:
            ray.init(**node, **driver)
        else:
            cluster = Cluster()
            stack.callback(cluster.shutdown)
            for _ in range(nodes):
                cluster.add_node(**node, node_ip_address="127.0.0.1")
            ray.init(cluster.address, **driver)
        stack.callback(ray.shutdown)
        yield ray


@contextlib.contextmanager
def on_yr(store_mib: int, nodes: int, folder: str) -> Iterator[Any]:
    """Starts nodes as children of this process, and gives the module that then serves ``import ray``."""
    from yr import ray

    ray.install()
    os.environ["RAY_TMPDIR"] = folder
    settings = [f"-s=values.cpu_num={max(1, CORES // nodes) * 1000}", f"-s=values.shared_memory_num={store_mib}"]
    with contextlib.ExitStack() as stack:
        for number in range(nodes):
            role = ["--join", "127.0.0.1", "--token-file", f"{folder}/0/data/token"] if number else ["--master"]
            stack.enter_context(_yr_node(f"{folder}/{number}", *role, "--host", f"127.0.0.{number + 1}", *settings))
        os.environ["YR_MASTER_INFO_PATH"] = f"{folder}/0/yr_current_master_info"
        ray.init("auto", log_to_driver=False)
        stack.callback(ray.shutdown)
        yield ray


@contextlib.contextmanager
def _yr_node(folder: str, *options: str) -> Iterator[None]:
    command = [os.environ["YR_BINARY"], "start", "--block", "true", "-o", "json", *options]
    command += ["--log-dir-prefix", folder, "--data-dir", f"{folder}/data"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=dict(os.environ, YR_PYTHON=sys.executable)) as node:
        try:
            if not node.stdout.readline():
                raise RuntimeError(f"yr start ended with {node.wait()}")
            yield
        finally:
            node.terminate()


def joblib_backend(system: Any) -> str:
    """Registers the system's own back end of joblib, and returns its name."""
    if system.__name__ == "ray":
        from ray.util.joblib import register_ray

        register_ray()
        return "ray"
    import yr.joblib  # noqa: F401

    return "yr"


SYSTEMS = {"yr": on_yr, "ray": on_ray}
