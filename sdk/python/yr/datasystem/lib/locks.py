"""Locks: a durable key with a time to live, whose value is its holder's random name.

One thread of the process watches the clock for all locks. It never sends a request or calls the program, so a renewal
that hangs cannot delay the notice of a loss.

While no thread of the process can run, the node keeps the keys from expiring (``agent/data/keyrenew.go``). A claim does
not rely on that. It is valid only for a time after its own last renewal, and after a stall it is in doubt until the
next one. That renewal succeeds only if the key still has the claim's name, which proves that nobody else has had it.
"""

from __future__ import annotations

import contextlib
import math
import os
import threading
import time
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple

from yr._core.services.keys import DURABLE
from yr.datasystem.errors import LockLostError, LockTimeoutError, error_of

from . import status
from .connection import Connection
from .state import LONGEST_PAUSE, NoResponse, key_name, may_pass, pauses, update
from .status import Failed

# Shares of the time to live, counted from before the last successful request was sent.
RENEW_AFTER = 1 / 3
TRUST_FOR = 0.9  # the rest is a margin for clocks that run at different rates
LONGEST_DOUBT = 5.0  # seconds that a renewal may take after a stall

# Seconds of the watcher, which looks at all locks each time. Its timer stops while the machine is suspended.
_SHORTEST_SLEEP, _LONGEST_SLEEP = 0.02, 1
_SCHEDULING_DELAY = 0.05  # a watcher that wakes later than this has been stalled
_LATE = "it was not renewed in time (see `yr health`, or raise ttl_second)"
_REPLACED = "its key has expired, or was deleted or overwritten"
_CLOCK_ID = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)  # on macOS, the latter counts suspensions


def _clock() -> float:
    """Return the seconds on a monotonic clock that goes on while the machine is suspended."""
    return time.clock_gettime(_CLOCK_ID)


class _Times(NamedTuple):
    """One moment on two clocks."""

    clock: float
    running: float  # the same without the stalls of the process


class Claim:
    """One use of a lock, from the first attempt to the release. The watcher's mutex protects what changes."""

    def __init__(
        self, connection: Connection, key: str, ttl_second: int, timeout: float, on_lost: Callable[[], object] | None
    ) -> None:
        self.fence = 0
        self.on_lost = on_lost
        self._connection, self.key, self._ttl, self.timeout = connection, key, ttl_second, timeout
        self._watcher = _watcher  # the child of a fork has another, and holds none of its parent's locks
        self._name = os.urandom(16).hex().encode()
        self._pauses: Iterator[float] | None = None  # of the wait, from the first attempt on
        self._may_own = False  # the key may have this claim's name, now or later
        self._renew_at = math.inf  # infinite during a renewal
        self._valid_until = -math.inf
        self._give_up_at = -math.inf  # the same moment by the watcher's running time, which omits stalls
        self._loss = ""  # the reason, once the lock is lost
        self._ended = False  # released or abandoned

    def successor(self) -> Claim:
        """Return a claim with the same options, for the next use of the lock."""
        return Claim(self._connection, self.key, self._ttl, self.timeout, self.on_lost)

    def take(self, since: float) -> Claim:
        """Wait for the lock, and return this claim. The timeout counts from a time on the monotonic clock."""
        self._pauses = pauses(since + self.timeout)
        try:
            while (pause := self.attempt()) is not None:
                time.sleep(pause)
        except BaseException:
            self.abandon()
            raise
        return self

    def attempt(self) -> float | None:
        """Try to take the lock. Return ``None`` if it is taken, or else the seconds until the next attempt."""
        self._pauses = self._pauses or pauses(time.monotonic() + self.timeout)
        failure = None
        try:
            with contextlib.suppress(NoResponse):
                if self._take(None):
                    return None
            if self._may_own and (self._take(self._name) or self._take(None)):
                return None
        except Failed as e:
            failure = e
        pause = next(self._pauses, None)
        if failure and (pause is None or not may_pass(failure)):
            raise error_of(failure.status)
        if pause is None:
            raise self.timed_out()
        return pause

    def timed_out(self) -> LockTimeoutError:
        """Return the error for a wait that has ended without the lock."""
        text = f"the lock {self.key!r} still has another holder after {self.timeout:g} s"
        return LockTimeoutError(f"{text}; try again, or raise the timeout")

    def held(self) -> bool:
        """Return whether the lock is taken, and neither lost nor released. In doubt, this waits for a renewal."""
        return self._is_valid_at(_clock)

    def release(self) -> None:
        """Stop the renewals and delete the key, or raise ``LockLostError``."""
        called = _clock()
        try:
            was_held = self._is_valid_at(lambda: called)
        except BaseException:
            self.abandon()
            raise
        if not self._end():
            return
        if not was_held:
            _spawn(self._discard)
            raise self._lost(self._loss or _LATE)
        try:
            if not self._delete():
                raise self._lost(_REPLACED)
        except Failed as e:
            raise RuntimeError(f"{e.status}; the lock {self.key!r} expires within {self._ttl} s") from None

    def abandon(self) -> None:
        """Release in the background whatever this claim has, or gets from an attempt that is under way."""
        if self._end() and self._may_own:
            _spawn(self._discard)

    def tick(self, now: float, running_time: float) -> float:
        """Start what is due, and return when to look again. The watcher calls it with its mutex held."""
        if now >= self._valid_until and not self._loss:
            self._give_up_at = min(self._give_up_at, running_time + LONGEST_DOUBT)
            if running_time >= self._give_up_at:
                self._lose(_LATE)
        if self._loss:
            if self.on_lost:
                _spawn(self.on_lost)
            self._watcher.claims.discard(self)
            return math.inf
        if now >= self._renew_at:
            _spawn(self._renew)
            self._renew_at = math.inf
        return now if self._renew_at == math.inf else self._renew_at  # only frequent looks notice every stall

    def _is_valid_at(self, moment: Callable[[], float]) -> bool:
        watcher = self._watcher
        if watcher is not _watcher:
            return False
        with watcher.mutex:
            while self._is_active() and moment() >= self._valid_until:
                watcher.look()  # this thread may be the watcher's own, in a destructor
                watcher.wait(_SHORTEST_SLEEP)
            return self._is_active()

    def _is_active(self) -> bool:
        return self in self._watcher.claims and not self._loss

    def _take(self, expected: bytes | None) -> bool:
        sent, may_have_owned = self._watcher.times(), self._may_own
        self._may_own = True  # unless a response says otherwise
        try:
            answer = self._write_name(expected)
        except Failed as e:
            self._may_own = may_have_owned or isinstance(e, NoResponse)
            raise
        if not answer["applied"]:
            self._may_own = may_have_owned
            return False
        if _clock() >= sent.clock + self._ttl * TRUST_FOR:
            raise NoResponse(status.DEADLINE_EXCEEDED, f"the lock {self.key!r} came too late to use; raise ttl_second")
        with self._watcher.mutex:
            if self._ended:
                _spawn(self._discard)
            else:
                self.fence = answer["version"]
                self._watcher.claims.add(self)
                self._extend(sent)
        return True

    def _extend(self, sent: _Times) -> None:
        trusted = self._ttl * TRUST_FOR
        self._renew_at = sent.clock + self._ttl * RENEW_AFTER
        self._valid_until, self._give_up_at = sent.clock + trusted, sent.running + trusted
        if keys := self._connection.keys:
            keys.renew_on_resume(self._update(self._name, self._name))
        self._watcher.wake_by(self._renew_at)

    def _renew(self) -> None:
        while self._is_active():
            sent = self._watcher.times()
            try:
                renewed = self._write_name(self._name)["applied"]
            except Failed:
                time.sleep(LONGEST_PAUSE)
                continue
            with self._watcher.mutex:
                if not self._is_active():
                    return
                if renewed:
                    self._extend(sent)
                else:
                    self._lose(_REPLACED)
            return

    def _write_name(self, expected: bytes | None) -> dict[str, Any]:
        """Take or renew the lock, which also has the node renew it."""
        try:
            return self._swap(expected, self._name)
        finally:
            if self._ended or self._loss:  # this request may have followed the one that stopped the node
                self._stop_node()

    def _lose(self, reason: str) -> None:
        self._loss = reason
        self._stop_node()
        self._watcher.wake_by(0)

    def _end(self) -> bool:
        """Stop the renewals, and return whether this call did."""
        if self._watcher is not _watcher:
            return False
        with self._watcher.mutex:
            ended, self._ended = self._ended, True
            if not self._loss:  # otherwise on_lost may still be due
                self._watcher.claims.discard(self)
            if self._may_own and not ended:
                self._stop_node()
        return not ended

    def _stop_node(self) -> None:
        if keys := self._connection.keys:  # a closed session has no renewals
            keys.stop_renewing(self.key.encode(), self._name)

    def _delete(self) -> bool:
        """Delete the key. Return false if it certainly was not this claim's any more."""
        may_be_deleted = False
        waits = pauses(time.monotonic() + self._connection.options.request_ms / 1000)
        while True:
            try:
                deleted: bool = self._swap(self._name, None)["applied"]
                may_have_expired_since = _clock() >= self._valid_until
                return deleted or may_be_deleted or may_have_expired_since
            except Failed as e:
                may_be_deleted = may_be_deleted or isinstance(e, NoResponse)
                if not may_pass(e) or (pause := next(waits, None)) is None:
                    raise
                time.sleep(pause)

    def _discard(self) -> None:
        with contextlib.suppress(Failed):  # the key expires anyway
            self._delete()

    def _swap(self, expected: bytes | None, value: bytes | None) -> dict[str, Any]:
        connection, fields = self._connection, self._update(expected, value)
        return update(connection, connection.keys or connection.ready(), fields, connection.options.request_ms)

    def _update(self, expected: bytes | None, value: bytes | None) -> dict[str, Any]:
        options = {"mode": DURABLE, "ttl_seconds": self._ttl, "node_renews": value is not None}
        return {"key": key_name(self.key), "expected": expected, "value": value, **options}

    def _lost(self, reason: str) -> LockLostError:
        return LockLostError(f"the lock {self.key!r} was lost: {reason}; check the work that it protected")


class _Watcher:
    """The held locks of the process. Its thread ends when it wakes and finds none.

    Its methods other than ``times`` need the mutex.
    """

    def __init__(self) -> None:
        self.mutex = threading.RLock()
        self.claims: set[Claim] = set()
        self._changed = threading.Condition(self.mutex)
        self._has_thread = False
        self._wakes_at = math.inf
        self._stalled = 0.0  # seconds in all by which the looks were late

    def times(self) -> _Times:
        """Return the present moment."""
        with self.mutex:
            now = _clock()
            return _Times(now, now - self._stalled - max(now - self._wakes_at - _SCHEDULING_DELAY, 0))

    def wake_by(self, moment: float) -> None:
        """Have the thread look at the claims by some time."""
        if not self._has_thread:
            _spawn(self._run)
            self._has_thread = True
        if moment < self._wakes_at:
            self._wakes_at = min(self._wakes_at, max(moment, _clock()))
            self._changed.notify_all()

    def wait(self, seconds: float) -> None:
        """Release the mutex for up to some time."""
        self._changed.wait(seconds)

    def look(self) -> None:
        """Let the claims do what is due."""
        now, running_time = self.times()
        if now < self._wakes_at:
            return
        self._stalled, self._wakes_at = now - running_time, now
        due = now
        with contextlib.suppress(RuntimeError):  # no thread can be started at the moment
            due = min([claim.tick(now, running_time) for claim in tuple(self.claims)], default=math.inf)
        self._wakes_at = max(due, now + _SHORTEST_SLEEP)

    def _run(self) -> None:
        with self.mutex:
            while self._wakes_at != math.inf:
                self.wait(min(self._wakes_at - _clock(), _LONGEST_SLEEP))
                self.look()
            self._has_thread = False


def _spawn(work: Callable[[], object]) -> None:
    threading.Thread(target=work, name="yr-lock", daemon=True).start()


def _after_fork_in_child() -> None:
    global _watcher
    _watcher.claims.clear()  # under gevent, the parent's threads go on in the child, and would renew these locks
    _watcher = _Watcher()


_watcher = _Watcher()
os.register_at_fork(after_in_child=_after_fork_in_child)
