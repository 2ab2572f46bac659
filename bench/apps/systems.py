"""Ray, and yr under Ray's names, so that one program text runs on both."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any, Callable

CORES = len(os.sched_getaffinity(0))


@contextlib.contextmanager
def on_ray(store_mib: int, folder: str) -> Iterator[Any]:
    """Starts Ray on this machine, and gives its module."""
    os.environ["RAY_ENABLE_ZERO_COPY_TORCH_TENSORS"] = "1"  # or it copies every tensor twice more
    os.environ["RAY_worker_niceness"] = "0"  # noqa: SIM112 (or its workers yield to whatever else the machine runs)
    import ray

    ray.init(
        num_cpus=CORES,
        object_store_memory=store_mib << 20,
        include_dashboard=False,
        log_to_driver=False,
        logging_level="ERROR",
        _node_ip_address="127.0.0.1",
        _temp_dir=folder,
    )
    try:
        yield ray
    finally:
        ray.shutdown()


@contextlib.contextmanager
def on_yr(store_mib: int, folder: str) -> Iterator[Any]:
    """Starts a node as a child of this process, and gives what programs use of Ray's module."""
    import yr
    from yr._bench.target import LOOPBACK

    settings = [LOOPBACK, f'values.data_dir="{folder}/data"', f"values.cpu_num={CORES * 1000}"]
    settings += [f"values.shared_memory_num={store_mib}"]
    command = [os.environ["YR_BINARY"], "start", "--master", "--block", "true", "-o", "json"]
    command += ["--log-dir-prefix", folder, *(f"-s={setting}" for setting in settings)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=dict(os.environ, YR_PYTHON=sys.executable)) as node:
        try:
            if not node.stdout.readline():
                raise RuntimeError(f"yr start ended with {node.wait()}")
            os.environ["YR_MASTER_INFO_PATH"] = f"{folder}/yr_current_master_info"
            yr.init()
            yield SimpleNamespace(__name__="yr", remote=_remote, put=yr.put, get=lambda refs: yr.get(refs, -1))
        finally:
            yr.finalize()
            node.terminate()


def _remote(num_cpus: int = 1, num_returns: int = 1) -> Callable[[Any], Any]:
    import yr

    def wrap(code: Any) -> Any:
        options = yr.InvokeOptions(cpu=num_cpus * 1000, schedule_timeout_ms=-1)
        if not isinstance(code, type):
            return SimpleNamespace(remote=yr.invoke(invoke_options=options, return_nums=num_returns)(code).invoke)
        create = yr.instance(invoke_options=options)(code).invoke
        return SimpleNamespace(remote=lambda *arguments: _Actor(create(*arguments)))

    return wrap


class _Actor:
    def __init__(self, instance: Any) -> None:
        self._instance = instance

    def __getattr__(self, method: str) -> Any:
        return SimpleNamespace(remote=getattr(self._instance, method).invoke)


def joblib_backend(system: Any) -> str:
    """Registers the system's own back end of joblib, and returns its name."""
    if system.__name__ == "ray":
        from ray.util.joblib import register_ray

        register_ray()
    else:
        import yr.joblib  # noqa: F401
    return system.__name__


SYSTEMS = {"yr": on_yr, "ray": on_ray}
