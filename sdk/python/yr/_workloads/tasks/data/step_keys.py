"""Keeps idempotency keys the same in all tries, although the clock moves.

A key omits arguments that are readings of the clock, since each try has other ones. A whole second or a date counts as
a reading if it is the present time, which holds for a fixed value in one try and not in the next. So the task decides
once for each such argument, and stores the decision before the key is used.
"""

from __future__ import annotations

import hashlib
import threading
from typing import Any, Callable

import msgpack

from yr._workloads.tasks.data import client, fingerprint
from yr._workloads.tasks.data.fingerprint import CoarseTime, Fingerprint
from yr._workloads.tasks.data.journal import STEP, SUCCEEDED, WAIT, Record
from yr._workloads.tasks.data.protocol import Update, Work, is_resumed

_PAGE = 256  # decisions in one stored value
_LONG_PAST = 3 * fingerprint.DAY  # an older time is not the present on any node, in any time zone


class StepKeys:
    """The decisions of a task's round, as one attempt uses them."""

    def __init__(
        self,
        work: Work,
        begun: float,
        stored: list[Record],
        enqueue: Callable[[Update], None],
        shape: fingerprint.Shape,
    ) -> None:
        self._shape = shape
        self._work, self._begun, self._stored, self._enqueue = work, begun, stored, enqueue
        self._lock = threading.Lock()
        self._is_loaded = not is_resumed(work)
        self._omitted: dict[bytes, bool] = {}  # by a digest of the argument, its call and the arguments before it
        self._pages: list[dict[bytes, bool]] = [{}]  # the same decisions as they are stored; the last page has room
        # Releases up to 0.3.0 stored no decisions, so the keys of their steps follow from the next two fields.
        self._unfinished: dict[tuple[str, bytes], Record] = {}  # by function and exact digest
        self._last: Record | None = None  # the last record of the previous attempt

    def assign(self, record: Record, given: Any) -> bool:
        """Set the digests in a new step's key. Return whether queued updates must be stored before the step runs."""
        digests, must_save = self.digests(record.function, given, self._begun)
        earlier = self._unfinished.get((record.function, record.fingerprint.exact))
        chosen = (earlier.key_parts()[0] if earlier else digests.loose, digests.data)
        if chosen != record.key_parts():
            record.key_digests = list(chosen)
        return must_save

    def digests(self, scope: str, given: Any, begun: float) -> tuple[Fingerprint, bool]:
        """Return the fingerprint for a key, and whether queued updates must be stored before that key is used.

        ``scope`` is the name of a step's function or, for a request inside of a step, the step's key.
        """
        changed: set[int] = set()
        must_save = False

        def omits(place: bytes, moment: CoarseTime, is_now: bool) -> bool:
            nonlocal must_save
            self._load()
            name = hashlib.blake2b(ascii(scope).encode() + place, digest_size=12).digest()
            if name not in self._omitted:
                omitted = is_now or self._was_now(moment, begun)
                if not omitted and moment.seconds < self._begun - _LONG_PAST:
                    return False
                changed.add(len(self._pages) - 1)
                self._add({name: omitted})
            must_save = True  # also for a known decision, which another thread may not have stored yet
            return self._omitted[name]

        with self._lock:
            digests = fingerprint.examine(given, begun, omits=omits, shape=self._shape)[0]
            for page in sorted(changed):
                self._enqueue({"step": self._name(page), "returned": msgpack.packb(self._pages[page])})
        return digests, must_save

    def _name(self, page: int) -> str:
        return f"times in keys of round {self._work.get('round', 0)} page {page}"

    def _add(self, decisions: dict[bytes, bool]) -> None:
        self._omitted.update(decisions)
        self._pages[-1].update(decisions)
        if len(self._pages[-1]) == _PAGE:
            self._pages.append({})

    def _load(self) -> None:
        if self._is_loaded:
            return
        path = f"/{self._work['id']}/step"
        while not self._pages[-1] and (page := client.get(path, name=self._name(len(self._pages) - 1))):
            self._add(msgpack.unpackb(page))
        for record in sorted(self._stored, key=Record.position):
            if record.kind == STEP and record.outcome != SUCCEEDED:
                self._unfinished[record.function, record.fingerprint.exact] = record
            if record.attempt == self._work["attempt"] - 1 and record.began and record.fingerprint.span[0]:
                self._last = record
        self._is_loaded = True

    def _was_now(self, moment: CoarseTime, begun: float) -> bool:
        """Return whether a time was the present for the call at which the previous attempt ended."""
        if not (last := self._last):
            return False
        called = (last.finished if last.outcome == SUCCEEDED or last.kind == WAIT else 0) or last.began
        from_attempt = begun == self._begun and last.kind != WAIT  # a request counts from its step's try
        return moment.is_within((last.fingerprint.span[0] if from_attempt else called, called))
