"""Keys with the write modes CACHE, REPLICATED and DURABLE, and times to live, as docs/datasystem.md promises them."""

from __future__ import annotations

import time

import yr
from keys import Key, Write, read_and_change
from labels import make
from remote import ABSENT, LOST, TIMEOUT, read_promised_key
from step import KB, Step

MODES = ["CACHE", "REPLICATED", "DURABLE"]
# A loss may be reported for any missing key with the same prefix, so each mode has its own.
NAMES = [f"{mode}:{number}" for mode in MODES for number in range(12)]
CLOCK_AGREEMENT = 0.1  # seconds by which the nodes' readings of the cluster time may differ (pkg/clustertime)


class PromisedKey(Key):
    """A key whose name begins with its write mode."""

    def __init__(self, step: Step, name: str, ttl_second: int = 0) -> None:
        super().__init__(step, name)
        self.mode, self.ttl_second = name.partition(":")[0], ttl_second
        self.stored = self.mode == "DURABLE"
        self.may_vanish = False

    def _begin(self) -> float:
        asked = super()._begin()
        self.step.uses["replicated"] = self.mode == "REPLICATED"
        return asked

    def _store(self, label: str) -> None:
        if label == ABSENT:
            yr.kv_del(self.name)
            return
        if self.mode == "REPLICATED" and {ABSENT, LOST} & self.candidates.keys():
            self.step.uses["masters"] = True  # The first write with a prefix needs a master.
        yr.kv_write(self.name, make(label), write_mode=yr.WriteMode[self.mode], ttl_second=self.ttl_second)

    def _load(self) -> str:
        return read_promised_key(self.step.prefix, self.name, list(self.candidates))

    def _load_remotely(self) -> str:
        read = self.step.function(read_promised_key)
        return yr.get(read.invoke(self.step.prefix, self.name, list(self.candidates)), TIMEOUT)

    def _observe(self, asked: float, label: str) -> None:
        if self.mode == "CACHE" and label == ABSENT:
            return  # It may be missing at any time, and its last value may still return.
        if self.mode == "REPLICATED" and label == LOST and LOST not in self.candidates:
            may_be_missing = ABSENT in self.candidates
            text = f"the key {self.name} is reported lost; expected one of {self.candidates}"
            began = min(self.candidates.values()).began
            self.step.report("lost", began=began, seen=self.seen, missing=may_be_missing, text=text)
            self._save({ABSENT if may_be_missing else LOST: Write()})
            return
        super()._observe(asked, label)


def promises(step: Step) -> None:
    """Read keys of all modes that earlier programs wrote, change some, and read them on other nodes."""
    read_and_change(step, PromisedKey, NAMES)


class ExpiringKey(PromisedKey):
    """A new key with a time to live, which counts from some moment of its write."""

    def __init__(self, step: Step, mode: str) -> None:
        super().__init__(step, f"{mode}:{step.name}", step.random.randint(2, 8))
        label, began = step.label(128 * KB), time.monotonic()
        self.write(label)
        self.earliest_end = began + self.ttl_second - CLOCK_AGREEMENT
        self.latest_end = time.monotonic() + self.ttl_second + CLOCK_AGREEMENT

    def has_expired(self) -> bool:
        """Check the key once, and return whether its time was over before the read."""
        is_over = time.monotonic() > self.latest_end
        if is_over:
            self._save({ABSENT: Write()})
        self.read()
        return is_over

    def _observe(self, asked: float, label: str) -> None:
        if time.monotonic() > self.earliest_end:
            self.candidates.setdefault(ABSENT, Write())
        super()._observe(asked, label)


def expiry(step: Step) -> None:
    """Read a key of each mode repeatedly. It must last for its time to live, and no longer."""
    living = [ExpiringKey(step, mode) for mode in MODES]
    while living := [key for key in living if not key.has_expired()]:
        step.idle(0.3)
