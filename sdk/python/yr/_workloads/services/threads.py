"""The threads of a WSGI application. They wait for sockets themselves, so a request wakes only the thread that runs it.

The module takes ``epoll`` when it is imported, because gevent removes it later.
"""

from __future__ import annotations

import logging
import os
import select
import threading
from collections import deque
from concurrent.futures import Executor, Future
from contextlib import suppress
from select import epoll
from typing import Any, Callable

_READABLE = select.EPOLLIN
_READABLE_ONCE = select.EPOLLIN | select.EPOLLONESHOT


class Threads(Executor):
    """Runs the callbacks of descriptors, and submitted calls, in at most ``limit`` threads that start on demand.

    They are no daemon threads, so the exit of the process waits for their work and for the threads that it starts.
    """

    def __init__(self, limit: int) -> None:
        self._poll = epoll()
        self._callbacks: dict[int, Callable[[], None]] = {}  # by descriptor
        self._calls: deque[tuple[Future[Any], Callable[[], Any]]] = deque()
        self._calls_reader, self._calls_writer = os.pipe()  # holds one byte for each of _calls
        self._exit_reader, self._exit_writer = os.pipe()  # stays readable once the process exits
        self._pid = os.getpid()
        self._lock = threading.Lock()  # protects the next three
        self._limit, self._started, self._idle = limit, 0, 0
        self._poll.register(self._exit_reader, _READABLE)
        self.watch(self._calls_reader, self._run_call)
        threading._register_atexit(self._exit)  # type: ignore[attr-defined]
        self._start_thread()

    def watch(self, descriptor: int, callback: Callable[[], None]) -> None:
        """Have one thread call ``callback`` when the descriptor is readable. ``watch_again`` allows the next call."""
        self._callbacks[descriptor] = callback
        self._poll.register(descriptor, _READABLE_ONCE)

    def watch_again(self, descriptor: int) -> None:
        """Pass a descriptor from its callback to the next thread."""
        self._poll.modify(descriptor, _READABLE_ONCE)

    def forget(self, descriptor: int) -> None:
        """End a watch. Only the callback may call this, before it closes the descriptor."""
        self._poll.unregister(descriptor)
        del self._callbacks[descriptor]

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Run a function in one of the threads."""
        future: Future[Any] = Future()
        self._calls.append((future, lambda: function(*args, **kwargs)))
        os.write(self._calls_writer, b"\0")
        return future

    def _start_thread(self) -> None:
        threading.Thread(target=self._work, name=f"WSGI_{self._started}", daemon=False).start()
        self._started += 1
        self._idle += 1

    def _work(self) -> None:
        """hot: run callbacks, and keep another thread waiting meanwhile."""
        while (descriptor := self._poll.poll(-1, 1)[0][0]) != self._exit_reader:
            with self._lock:
                self._idle -= 1
                if not self._idle and self._started < self._limit:
                    with suppress(RuntimeError):  # the system allows no more threads, so requests wait for this one
                        self._start_thread()
            try:
                self._callbacks[descriptor]()
            except BaseException:
                logging.getLogger("uvicorn.error").exception("Exception in a thread of the WSGI server")
            with self._lock:
                self._idle += 1

    def _run_call(self) -> None:
        os.read(self._calls_reader, 1)
        future, call = self._calls.popleft()
        self.watch_again(self._calls_reader)
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(call())
            except BaseException as e:
                future.set_exception(e)

    def _exit(self) -> None:
        if os.getpid() == self._pid:  # a child of multiprocessing shares the pipe, and also calls this
            os.write(self._exit_writer, b"\0")
