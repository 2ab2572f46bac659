"""Ends one try of a step when its time is over."""

from __future__ import annotations

import asyncio
import ctypes
import signal
import threading
from collections.abc import Awaitable
from typing import Any, Callable

from yr._base.system import STEP_TIMEOUT_SIGNAL
from yr._workloads.tasks.data import errors


class _Expired(BaseException):
    """Passes through the step's own ``except Exception``."""


class _PerThread(threading.local):
    def __init__(self) -> None:
        self.lock = threading.RLock()  # held while a timeout is sent to the thread, and while none may be


_thread = _PerThread()


def defer_timeout() -> threading.RLock:
    """hot: return a block that no timeout interrupts, for storing the records of a nested step."""
    return _thread.lock


def _timed_out(name: str, seconds: float) -> errors.StepTimedOut:
    return errors.StepTimedOut(9010, message=f"step {name} took longer than its timeout of {seconds:g} s")


def call_within(function: Callable[[], Any], name: str, seconds: float) -> Any:
    """Call with a timeout, in this thread. A blocking system call is interrupted only in the main thread."""
    thread, lock, armed, due = threading.get_ident(), _thread.lock, True, False
    expired: Any = type("_Expired", (_Expired,), {})  # a nested step must not catch it
    in_main = threading.current_thread() is threading.main_thread()

    def on_signal(*_: object) -> None:
        nonlocal due
        if callable(outer_handler):
            outer_handler()
        if armed and due:
            due = False
            raise expired

    def expire() -> None:
        nonlocal due
        with lock:
            due = True
            if armed and in_main:
                signal.pthread_kill(thread, STEP_TIMEOUT_SIGNAL)
            elif armed:
                ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(expired))

    outer_handler: Any = signal.getsignal(STEP_TIMEOUT_SIGNAL)
    if in_main:
        signal.signal(STEP_TIMEOUT_SIGNAL, on_signal)
    timer = threading.Timer(seconds, expire)
    timer.daemon = True
    try:
        try:
            timer.start()
            return function()
        finally:
            with lock:
                armed = False
            timer.cancel()
            if in_main:
                signal.signal(STEP_TIMEOUT_SIGNAL, outer_handler or signal.SIG_IGN)
    except expired:
        raise _timed_out(name, seconds) from None


async def await_within(awaitable: Awaitable[Any], name: str, seconds: float) -> Any:
    """Await, and cancel when the time is over."""
    running = asyncio.ensure_future(awaitable)
    try:
        return await asyncio.wait_for(running, seconds)
    except asyncio.TimeoutError:
        if not running.cancelled():  # the step has raised this itself
            raise
        raise _timed_out(name, seconds) from None
