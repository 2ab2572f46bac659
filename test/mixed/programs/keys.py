"""Keys that live through the whole run. A file for each key tells the tenant's next program what it may read there."""

from __future__ import annotations

import json
import time
from typing import Callable, NamedTuple

import yr
from labels import make, size_of
from remote import ABSENT, TIMEOUT, read_key
from step import KB, MB, Step

NAMES = [f"{family}-{number}" for family in ("small", "any", "stored") for number in range(12)]


class Write(NamedTuple):
    """When and where a value was written."""

    began: float = 0
    node: str = ""
    acknowledged: float = 0  # 0 while the outcome is unknown


class Key:
    """A key with a single writer, because a tenant runs one program at a time."""

    def __init__(self, step: Step, name: str) -> None:
        self.step, self.name, self.path = step, name, step.folder / f"key-{name}"
        self.stored = name.startswith("stored")
        self.may_vanish = not self.stored  # whether its loss looks like a missing key
        # The writes that a read may return, by label. One whose outcome is unknown is a candidate until the next read.
        self.candidates = {ABSENT: Write()}
        self.seen = 0.0  # when the last successful read began
        if self.path.exists():
            self.seen, writes = json.loads(self.path.read_text())
            self.candidates = {label: Write(*write) for label, write in writes.items()}

    def write(self, label: str) -> None:
        """Set the key, or delete it if the label is ABSENT."""
        write = Write(time.time(), self.step.program.node)
        self._save({**self.candidates, label: write})
        self._begin()
        self._store(label)
        self._save({label: write._replace(acknowledged=time.time())})

    def _begin(self) -> float:
        """Tell the step what the next request uses, and return the time."""
        program = self.step.program
        self.step.begin()
        key = {"tenant": program.tenant if program.token else "", "name": self.name}
        self.step.uses.update(key=key, masters=self.stored)
        large = [write for label, write in self.candidates.items() if label != ABSENT and size_of(label) > 4 * KB]
        if large:
            self.step.uses.update(writer=large[-1].node, acknowledged=large[-1].acknowledged)
        return time.time()

    def _store(self, label: str) -> None:
        if label == ABSENT:
            yr.kv_del(self.name)
        else:
            mode = yr.WriteMode.WRITE_THROUGH_L2_CACHE if self.stored else yr.WriteMode.NONE_L2_CACHE
            yr.kv_write(self.name, make(label), write_mode=mode)

    def _load(self) -> str:
        return read_key(self.step.prefix, self.name, list(self.candidates))

    def _load_remotely(self) -> str:
        return yr.get(self.step.function(read_key).invoke(self.step.prefix, self.name, list(self.candidates)), TIMEOUT)

    def read(self) -> None:
        """Check the key in this program."""
        self._observe(self._begin(), self._load())

    def read_remotely(self) -> None:
        """Check the key in a worker."""
        self._observe(self._begin(), self._load_remotely())

    def _observe(self, asked: float, label: str) -> None:
        if label not in self.candidates:
            text = f"the key {self.name} has no value; expected one of {self.candidates}"
            outcome = "lost" if self.may_vanish else "wrong"
            self.step.report(outcome, began=min(self.candidates.values()).began, seen=self.seen, text=text)
        self.seen = asked
        write = self.candidates.get(label, Write())
        self._save({label: write._replace(acknowledged=write.acknowledged or time.time())})

    def _save(self, candidates: dict[str, Write]) -> None:
        self.candidates = candidates
        self.path.with_suffix(".new").write_text(json.dumps([self.seen, candidates]))
        self.path.with_suffix(".new").replace(self.path)  # The program may be killed at any time.


def keys(step: Step) -> None:
    """Read keys that earlier programs wrote, change some, and read them on other nodes."""
    read_and_change(step, Key)


def read_and_change(step: Step, open_key: Callable[[Step, str], Key], names: list[str] = NAMES) -> None:
    """Do the work of ``keys`` in any language, or with other keys."""
    for name in step.random.sample(names, 18):
        key = open_key(step, name)
        key.read()
        action = step.random.random()
        if action < 0.4:
            key.write(step.label(KB if name.startswith("small") else MB))
        elif action < 0.5:
            key.write(ABSENT)
        step.idle(0.2)
        if step.random.random() < 0.5:
            key.read_remotely()
