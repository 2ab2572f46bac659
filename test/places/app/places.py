"""The places from which a host runs the behaviors. Each returns the outcomes of its copies."""

from __future__ import annotations

import asyncio
import atexit
import functools
import json
import multiprocessing
import os
import queue
import signal
import socket
import subprocess
import sys
import threading
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
from pathlib import Path
from typing import Any, Callable

import behaviors
import yr
from behaviors import TIMEOUT, run, run_async

COPIES = 2
Outcomes = list[dict[str, Any]]

_shared_pool = ThreadPoolExecutor(COPIES)
_on_signal: list[Callable[[], None]] = []
if threading.current_thread() is threading.main_thread():  # Python refuses a handler from another thread
    signal.signal(signal.SIGUSR1, lambda *_: _on_signal.pop()())


def directly(name: str) -> Outcomes:
    return [run(name)]


def in_threads(name: str) -> Outcomes:
    outcomes: Outcomes = []
    threads = [threading.Thread(target=lambda: outcomes.append(run(name))) for _ in range(COPIES)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return outcomes


def in_shared_pool(name: str) -> Outcomes:
    """The pool's threads outlive the host's call, and serve the next one."""
    return list(_shared_pool.map(run, [name] * COPIES))


def in_thread_pool(name: str) -> Outcomes:
    with ThreadPool(COPIES) as pool:
        return pool.map(run, [name] * COPIES, chunksize=1)


async def gather(name: str) -> Outcomes:
    return list(await asyncio.gather(*(run_async(name) for _ in range(COPIES))))


def in_asyncio(name: str) -> Outcomes:
    return asyncio.run(gather(name))


def in_uvloop(name: str) -> Outcomes:
    import uvloop

    return uvloop.run(gather(name))  # type: ignore[no-any-return]


def _in_child(place: Callable[[str], Outcomes], connects: bool, name: str, results: Any) -> None:
    if connects:
        yr.init()
    results.send(place(name))


def in_children(method: str, place: Callable[[str], Outcomes], connects: bool, name: str) -> Outcomes:
    """The parent has used everything before, so that a forked child inherits its connections, pools and threads."""
    if method == "fork":
        place(f"{name}-parent")
    context: Any = multiprocessing.get_context(method)
    pipes = [context.Pipe(duplex=False) for _ in range(COPIES)]
    children = [context.Process(target=_in_child, args=(place, connects, name, sender)) for _, sender in pipes]
    try:
        for child, (_, sender) in zip(children, pipes):
            child.start()
            sender.close()
        outcomes = [each for receiver, _ in pipes if receiver.poll(TIMEOUT) for each in receiver.recv()]
        for child in children:
            child.join(TIMEOUT)
        assert [child.exitcode for child in children] == [0] * COPIES, children
        return outcomes
    finally:
        for child in children:
            child.kill()


def in_process_pool(name: str) -> Outcomes:
    with ProcessPoolExecutor(COPIES, initializer=yr.init) as pool:
        return list(pool.map(run, [name] * COPIES))


def _signal_process() -> Callable[[], object]:
    return subprocess.Popen(f"kill -USR1 {os.getpid()}", shell=True).wait


def _signal_thread() -> Callable[[], object]:
    """The kernel may give a signal to any thread. Nothing then wakes the main thread, which runs the handler."""
    thread = threading.Thread(target=signal.raise_signal, args=(signal.SIGUSR1,))
    thread.start()
    return thread.join


def in_signal_handler(send: Callable[[], Callable[[], object]], name: str) -> Outcomes:
    """The signal arrives while the host waits in the SDK, and the handler ends that wait."""
    outcomes: queue.SimpleQueue[dict[str, Any]] = queue.SimpleQueue()

    def handle() -> None:
        outcomes.put(run(name))
        behaviors.client().set(f"{name}-handled", "yes")

    behaviors.client()
    _on_signal.append(handle)
    await_sender = send()
    behaviors.client().get([f"{name}-handled"], sub_timeout_ms=1000 * TIMEOUT)
    await_sender()
    return [outcomes.get_nowait()]


def in_exit_handler(name: str) -> Outcomes:
    """Return the process, which the test ends. It then sends its outcomes to the port in OUTCOMES."""

    def handle() -> None:
        with socket.create_connection(("127.0.0.1", int(os.environ["OUTCOMES"]))) as test:
            test.sendall(json.dumps([run(name)]).encode())

    atexit.register(handle)
    return [{"pid": os.getpid(), "instance": os.environ.get("INSTANCE_ID")}]


def in_program(script: str, *arguments: str) -> Outcomes:
    """Run a script of this folder, which prints its outcomes last."""
    argv = [sys.executable, str(Path(__file__).with_name(script)), *arguments]
    output = subprocess.run(argv, stdout=subprocess.PIPE, check=True, timeout=2 * TIMEOUT).stdout
    return json.loads(output.splitlines()[-1])  # type: ignore[no-any-return]


PLACES: dict[str, Callable[[str], Outcomes]] = {
    "directly": directly,
    "threads": in_threads,
    "shared-pool": in_shared_pool,
    "thread-pool": in_thread_pool,
    "asyncio": in_asyncio,
    "uvloop": in_uvloop,
    **{
        method + suffix: functools.partial(in_children, method, place, connects)
        for method, suffix, place, connects in [
            ("fork", "", directly, True),
            ("fork", "-asyncio", in_asyncio, True),
            ("fork", "-unconnected", directly, False),
            ("spawn", "", directly, True),
            ("spawn", "-unconnected", directly, False),
            ("forkserver", "", directly, True),
        ]
    },
    "process-pool": in_process_pool,
    "signal-handler": functools.partial(in_signal_handler, _signal_process),
    "signal-to-thread": functools.partial(in_signal_handler, _signal_thread),
    "exit-handler": in_exit_handler,
    **{way: functools.partial(in_program, "greenlets.py", way) for way in ("gevent", "gevent-late", "gevent-fork")},
    "notebook": functools.partial(in_program, "notebook.py"),
}
