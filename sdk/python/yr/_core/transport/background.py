"""The background thread of a session: it reads when nobody waits and writes what lingers.

It must not cost the threads that work. While they read and write themselves it only looks in now and
then; it listens on the socket once a whole tick has passed without a read, or when somebody waits
without a thread of their own (``await ref``). In a worker it parks as soon as nothing has run for a while.
"""

from __future__ import annotations

import os
import select
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from typing import Any, Callable, Protocol

    class Served(Protocol):
        """What the background thread needs of its session, which explains each member."""

        out: list[Any]
        dropped: Any
        closed: bool
        dead: str | None
        is_worker: bool
        leave: Callable[[], None] | None
        gather: Callable[[], None]
        housekeeping: Callable[[], bool]
        busy: Callable[[], Any]
        _line: list[Any]
        _down: bool
        _armed: bool
        _parked: bool
        _reads: int
        _sends: int
        _callbacks: int
        _wake_r: int

        def fileno(self) -> int:
            """Return the descriptor of the connection, or -1."""

        def reading(self) -> bool:
            """Return whether a thread reads."""

        def poll(self) -> None:
            """Read what has arrived."""

        def flush(self) -> None:
            """Write what is queued."""

        def resume(self) -> None:
            """Connect again."""


STRAGGLER_MS = 1  # how long a frame may linger when nobody flushes
ARMED_ROUNDS = 20  # milliseconds without a straggler before it stops looking for them
TICK_MS = 50
WORKER_TICK_MS = 5
IDLE_MS = 200
PARK_AFTER = 40  # idle ticks of a worker


def run(session: Served) -> None:
    """Serve ``session`` until it is closed."""
    wake = session._wake_r
    poller = select.poll()
    poller.register(wake, select.POLLIN)
    quiet = idle = 0
    reads = sends = -1
    busy = None
    is_new = True  # this thread has had nothing to do yet
    while not session.closed and not session.dead:
        if session.leave is not None:
            return session.leave()
        if session._down:
            session.resume()
            continue
        session.gather()
        if session.out or session._line or session.dropped:
            if session._sends == sends or not session._armed:
                session.flush()
            quiet = 0
        sends = session._sends
        again = session.housekeeping()
        is_new = is_new and not (again or session._armed)
        if session._armed:
            quiet += 1
            if quiet <= ARMED_ROUNDS:
                _sleep(session, poller, wake, STRAGGLER_MS)
                continue
            session._armed = False
            session.gather()
            if session.out:  # queued before the flag fell
                session._armed = True
                continue
        now_busy = session.busy()
        nobody_reads = session._reads == reads and not session.reading()
        slow_task = now_busy is not None and now_busy == busy
        reads, busy = session._reads, now_busy
        if (session._callbacks or nobody_reads or slow_task) and not session.reading():
            idle += 1
            _listen(session, poller, wake, 0 if again else IDLE_MS)
        elif session.is_worker and now_busy is None:
            idle += 1
            if idle > PARK_AFTER and not session.dropped:
                _park(session, poller, wake, None)
                idle = 0
            elif is_new and idle > 1 and not session.dropped:
                # The ticks of many new workers would slow the start of the others, so one sleep replaces them.
                is_new = False
                idle = 0 if _park(session, poller, wake, PARK_AFTER * TICK_MS) else PARK_AFTER
            else:
                _sleep(session, poller, wake, TICK_MS)
        else:
            idle = 0
            _sleep(session, poller, wake, WORKER_TICK_MS if session.is_worker else TICK_MS)
        quiet = 0
    return None


def _listen(session: Served, poller: select.poll, wake: int, timeout: int) -> None:
    """Wait for the socket as well, and read unless another thread came to do it."""
    fd = session.fileno()
    if fd < 0:
        return
    poller.register(fd, select.POLLIN)
    try:
        events = dict(poller.poll(timeout))
    finally:
        poller.unregister(fd)
    if wake in events:
        _drain(session, wake)
    if fd in events:
        if session.reading():
            _sleep(session, poller, wake, STRAGGLER_MS)  # a foreground thread reads; do not compete
        else:
            session.poll()


def _park(session: Served, poller: select.poll, wake: int, timeout: int | None) -> bool:
    """Sleep until the worker's next task starts. Return false if the timeout came first."""
    session._parked = True
    is_starting = not session.reading() or session.busy() is not None  # that task has not seen the flag
    is_woken = is_starting or _sleep(session, poller, wake, timeout)
    session._parked = False
    return is_woken


def _sleep(session: Served, poller: select.poll, wake: int, timeout: int | None) -> bool:
    """Return whether another thread has ended the sleep."""
    is_woken = bool(poller.poll(timeout))
    if is_woken:
        _drain(session, wake)
    return is_woken


def _drain(session: Served, wake: int) -> None:
    if session.closed:  # under gevent this thread survives a fork, and the child may have reused the descriptor
        return
    try:
        os.read(wake, 4096)
    except OSError:
        time.sleep(0)
