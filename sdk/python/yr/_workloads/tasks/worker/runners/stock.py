"""Runs functions deployed by ``multinode``. Each attempt runs multinode's own worker in a new process.

The process is forked from this one, which has imported the client. It reports its start, progress and result directly
to the owner.
"""

from __future__ import annotations

import contextlib
import gc
import importlib
import os
import pathlib
import signal
import tempfile
import time
import traceback
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any, NoReturn

from yr._worker import api_port
from yr._worker.ending import leave
from yr._workloads.tasks.data import client
from yr._workloads.tasks.data.protocol import Update
from yr._workloads.tasks.steps import attempt as attempts
from yr._workloads.tasks.steps.attempt import RunningAttempt
from yr.sandbox import _guard

_POLL_INTERVAL = 0.02  # seconds
_MAX_SKEW = 30.0  # seconds by which this node's clock may be behind the owner's


class Runner:
    """Runs attempts in the project's folder and environment."""

    def __init__(self, function: dict[str, Any], code: bytes, key: str) -> None:
        self._folder = pathlib.Path.cwd()
        self._worker, self._config, self._api, imports = (
            importlib.import_module(f"multinode.{name}")
            for name in ("worker.runner", "config", "utils.api", "utils.dynamic_imports")
        )
        if "YR_CONTAINER_RUNTIME" in os.environ:
            node = api_port.listen()
        else:
            node = os.environ.get("YR_MULTINODE_ADDR") or os.environ["POSIX_LISTEN_ADDR"]
        os.environ.update(
            MULTINODE_API_URL=f"http://{node}/multinode",
            MULTINODE_API_KEY=key,
            MULTINODE_PROJECT_NAME=function["project"],
            MULTINODE_VERSION_ID=function["version"],
            MULTINODE_FUNCTION_NAME=function["name"],
            PYTHONPATH=os.pathsep.join(filter(None, [str(self._folder), os.environ.get("PYTHONPATH")])),
            PYTHONUNBUFFERED="1",
        )
        if not key:
            _check_import(imports, self._folder)
        _guard.adopt_orphans()
        gc.freeze()  # so that an exiting child does not scan these objects

    def run(self, attempt: RunningAttempt) -> Update:
        """Run an attempt until all its processes end. The returned update applies only if it reported no result."""
        with tempfile.TemporaryDirectory(prefix="yr_task_") as scratch:
            pid = os.fork()
            if not pid:
                self._run_child(attempt, scratch)
            code = _watch(pid, attempt)
            _guard.end_all()
        how = f"was ended by signal {-code}" if code < 0 else f"ended with status {code}"
        return {"outcome": "lost", "error": f"its process {how} and left no result"}

    def stop(self) -> None:
        """Do nothing, because ``run`` polls for a request to stop."""

    def _run_child(self, attempt: RunningAttempt, scratch: str) -> NoReturn:
        code = 1
        try:
            attempts.host = None
            os.environ["TMPDIR"] = tempfile.tempdir = scratch
            os.environ["MULTINODE_INVOCATION_ID"] = attempt.id
            os.environ["MULTINODE_EXECUTION_ID"] = f"exe-{attempt.number:08x}{attempt.id[12:]}"
            api = self._api.get_authenticated_client(self._config.load_config_from_env())
            self._worker.WorkerRunner(api, self._worker.WorkerContext.from_env(), self._folder).run_worker()
            code = 0
        except BaseException:
            traceback.print_exc()
        finally:
            try:
                leave(code, lambda: None)
            finally:
                os._exit(code)


def _check_import(imports: Any, folder: pathlib.Path) -> None:
    try:
        imports.import_multinode_object_from_dir(folder)
    except Exception as e:
        if type(e).__name__ != "MissingEnvironmentVariableError" and getattr(e, "status", 0) != 403:
            raise  # those two errors mean that main.py looks up a deployed function, which needs a worker's key


def _watch(pid: int, attempt: RunningAttempt) -> int:
    """Wait for a process, forward a request to stop, and return the exit code."""
    signaled = cpu_released = False
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(1) as executor:
        ended = executor.submit(os.waitid, os.P_PID, pid, os.WEXITED | os.WNOWAIT)  # WNOWAIT prevents pid reuse
        while not wait([ended], _POLL_INTERVAL).done:
            if attempt.children and not cpu_released:  # otherwise waiting parents could fill the cluster
                cpu_released = True
                stack.enter_context(client.blocking())
            # The worker tells a time-out from a cancellation by its own clock.
            early = attempt.stop == "timed_out" and 0 < attempt.work["deadline"] / 1e6 - time.time() < _MAX_SKEW
            if attempt.stop and not signaled and not early:
                signaled = True
                os.kill(pid, signal.SIGTERM)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
