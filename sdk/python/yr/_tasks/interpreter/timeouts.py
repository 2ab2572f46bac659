"""Ends one try of a step when its time is over."""

from __future__ import annotations

import asyncio
import ctypes
import signal
import threading
from collections.abc import Awaitable
from typing import Any, Callable

from .. import errors

_SIGNAL = signal.SIGRTMIN + 6  # a signal that programs do not use


class _Expired(BaseException):
    """Passes through the step's own ``except Exception``."""


def _timed_out(name: str, seconds: float) -> errors.StepTimedOut:
    return errors.StepTimedOut(9010, message=f"step {name} took longer than its timeout of {seconds:g} s")


def call_within(function: Callable[[], Any], name: str, seconds: float) -> Any:
    """Call with a timeout, in this thread. A blocking system call is interrupted only in the main thread."""
    thread, lock, armed = threading.get_ident(), threading.Lock(), True
    in_main = threading.current_thread() is threading.main_thread()

    def on_signal(*_: object) -> None:
        if armed:
            raise _Expired

    def expire() -> None:
        with lock:
            if armed and in_main:
                signal.pthread_kill(thread, _SIGNAL)
            elif armed:
                ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(_Expired))

    if in_main:
        signal.signal(_SIGNAL, on_signal)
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
    except _Expired:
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
