"""The others, on loopback, with their data on the same disk as yr's."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import gc
import os
import runpy
import socket
import subprocess
import sys
import uuid
from datetime import timedelta
from pathlib import Path

from dbos import DBOS
from node import until
from ours import CORES
from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.worker import UnsandboxedWorkflowRunner, Worker


@contextlib.contextmanager
def running(folder: Path, *argv: str):
    with subprocess.Popen(argv, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


@contextlib.contextmanager
def server(folder: Path, command: str, option: str = "--port"):
    with socket.create_server(("127.0.0.1", 0)) as free:
        host, port = free.getsockname()

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((host, port)) == 0

    with running(folder, *command.split(), option, str(port)):
        until(listens)
        yield f"{host}:{port}"


@contextlib.contextmanager
def celery(persistence: str, folder: Path):
    with server(folder, f"redis-server --bind 127.0.0.1 {persistence}") as address:
        os.environ["BENCH_REDIS"] = f"redis://{address}"
        echo = runpy.run_module("celery_app")["echo"]
        worker = f"-m celery -A celery_app worker -c {CORES} --without-mingle --without-gossip"
        with running(folder, sys.executable, *worker.split()):
            yield lambda count: [result.get(60) for result in [echo.delay(n) for n in range(count)]]
            gc.collect()  # results speak to Redis when they go


celery_unsynced = functools.partial(celery, "--appendonly no")
celery_synced = functools.partial(celery, "--appendonly yes --appendfsync always")


@activity.defn
async def echo(n: int) -> int:
    return n


@workflow.defn
class Echo:
    """A local activity is the cheapest way for a workflow to run ordinary code."""

    @workflow.run
    async def run(self, n: int, steps: int) -> int:
        for _ in range(steps):
            n = await workflow.execute_local_activity(echo, n, start_to_close_timeout=timedelta(minutes=1))
        return n


@contextlib.contextmanager
def temporal(folder: Path, steps: int = 1):
    async def begin(address: str):
        for _ in range(100):  # it listens before it is ready
            try:
                client = await Client.connect(address)
                break
            except RuntimeError:
                await asyncio.sleep(0.1)
        else:
            client = await Client.connect(address)
        runner = UnsandboxedWorkflowRunner()
        worker = Worker(client, task_queue="q", workflows=[Echo], activities=[echo], workflow_runner=runner)
        return client, await worker.__aenter__()

    async def run(count: int):
        start = functools.partial(client.execute_workflow, Echo.run, task_queue="q")
        return await asyncio.gather(*(start(args=[n, steps], id=uuid.uuid4().hex) for n in range(count)))

    command = "temporal server start-dev --headless --ip 127.0.0.1 --db-filename db"
    with server(folder, f"{command} --dynamic-config-value frontend.enableServerVersionCheck=false") as address:
        wait = asyncio.new_event_loop().run_until_complete
        client, worker = wait(begin(address))
        yield lambda count: wait(run(count))
        wait(worker.shutdown())


@DBOS.step()
def same(n: int) -> int:
    return n


@DBOS.workflow()
def flow(n: int, steps: int) -> int:
    for _ in range(steps):
        n = same(n)
    return n


@contextlib.contextmanager
def postgres(folder: Path):
    """Yields the URL of a server with default settings, with which it syncs."""
    user = "unshare --map-user=65534 --map-group=65534" if os.geteuid() == 0 else ""  # it refuses to be root
    subprocess.run([*user.split(), "initdb", "-U", "bench", "-D", folder / "db"], check=True, capture_output=True)
    with server(folder, f"{user} postgres -D db -h 127.0.0.1 --unix_socket_directories=", "-p") as address:
        until(lambda: subprocess.run(["pg_isready", "-q", "-d", f"postgresql://{address}"]).returncode == 0)
        yield f"postgresql://bench@{address}/bench"


@contextlib.contextmanager
def dbos(folder: Path, steps: int = 0):
    """Workflows run in the program that starts them, which is quicker than by a queue."""
    with postgres(folder) as url:
        DBOS(config={"name": "bench", "system_database_url": url, "log_level": "ERROR"})
        DBOS.launch()
        try:
            yield lambda count: [
                run.get_result() for run in [DBOS.start_workflow(flow, n, steps) for n in range(count)]
            ]
        finally:
            DBOS.destroy()
