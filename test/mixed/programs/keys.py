"""Keys that live through the whole run. A file for each key tells the tenant's next program what it may read there."""

from __future__ import annotations

import json
import time

import yr
from labels import make, size_of
from remote import ABSENT, TIMEOUT, read_key
from step import KB, MB, Step

NAMES = [f"{family}-{number}" for family in ("small", "any", "stored") for number in range(12)]


class Key:
    """A key with a single writer, because a tenant runs one program at a time."""

    def __init__(self, step: Step, name: str) -> None:
        self.step, self.name, self.path = step, name, step.folder / f"key-{name}"
        self.stored = name.startswith("stored")
        # The time and the node of each write that a read may return, by label. A write whose outcome is unknown
        # is a candidate until the next read.
        self.candidates: dict[str, tuple[float, str]] = {ABSENT: (0, "")}
        self.seen = 0.0  # when the last successful read began
        if self.path.exists():
            self.seen, self.candidates = json.loads(self.path.read_text())

    def write(self, label: str) -> None:
        """Set the key, or delete it if the label is ABSENT."""
        write = {label: (time.time(), self.step.program.node)}
        self._save({**self.candidates, **write})
        self._store(label)
        self._save(write)

    def _store(self, label: str) -> None:
        if label == ABSENT:
            yr.kv_del(self.name)
        else:
            mode = yr.WriteMode.WRITE_THROUGH_L2_CACHE if self.stored else yr.WriteMode.NONE_L2_CACHE
            yr.kv_write(self.name, make(label), write_mode=mode)

    def _load(self) -> str:
        return read_key(self.name, list(self.candidates))

    def read(self) -> None:
        """Check the key in this program."""
        self._observe(time.time(), self._load())

    def read_remotely(self) -> None:
        """Check the key in a worker."""
        reader = self.step.function(read_key)
        self._observe(time.time(), yr.get(reader.invoke(self.name, list(self.candidates)), TIMEOUT))

    def _observe(self, asked: float, label: str) -> None:
        if label not in self.candidates:
            largest = max(self.candidates, key=size_of)
            written, node = self.candidates[largest]
            holder = node if size_of(largest) >= 4 * KB else ""
            text = f"the key {self.name} has no value; expected one of {self.candidates}"
            outcome = "wrong" if self.stored else "lost"
            self.step.report(outcome, began=written, seen=self.seen, holder=holder, text=text)
        self.seen = asked
        self._save({label: self.candidates.get(label, (0, ""))})

    def _save(self, candidates: dict[str, tuple[float, str]]) -> None:
        self.candidates = candidates
        self.path.with_suffix(".new").write_text(json.dumps([self.seen, candidates]))
        self.path.with_suffix(".new").replace(self.path)  # The program may be killed at any time.


def keys(step: Step) -> None:
    """Read keys that earlier programs wrote, change some, and read them on other nodes."""
    for name in step.random.sample(NAMES, 18):
        key = Key(step, name)
        key.read()
        action = step.random.random()
        if action < 0.4:
            key.write(step.label(KB if name.startswith("small") else MB))
        elif action < 0.5:
            key.write(ABSENT)
        step.idle(0.2)
        if step.random.random() < 0.5:
            key.read_remotely()
