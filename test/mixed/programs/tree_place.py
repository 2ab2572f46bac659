"""A place in a generated tree, and the journal of the run. ../tree/ has the Go side of both."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import json
import os
import re
import time
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

# The clients of the data system name these codes in their messages.
CLIENT_CODES = {"[RPC unavailable]": 421002, "[RPC deadline exceeded]": 9010, "[Out of memory]": 4202}


class Fields(dict):  # type: ignore[type-arg]
    """A struct of program.go. The JSON leaves out fields that are zero."""

    def __getattr__(self, name: str) -> Any:
        return self.get(name, 0)


@functools.cache
def _run_in(folder: str) -> Fields:
    run: Fields = json.loads(Path(folder, "run.json").read_text(), object_hook=Fields)
    return run


def code_of(error: BaseException) -> int:
    """Return the code of an error, or 0 if it has none."""
    if code := getattr(error, "code", 0):
        return int(code)
    if found := re.search(r"(?:code:?|\([A-Z_]+,) (\d+)", str(error)):
        return int(found[1])
    return next((code for name, code in CLIENT_CODES.items() if name in str(error)), 0)


class Place(NamedTuple):
    """It travels with all work, so it consists of strings."""

    folder: str  # of the run; every process can write to it
    tenant: str
    path: str  # a Path of program.go

    @property
    def run(self) -> Fields:
        """The program, and how to reach its cluster."""
        return _run_in(self.folder)

    @property
    def work(self) -> Fields:
        """The work that has this path."""
        work: Fields = self.run.program
        for part in self.path.split("/")[1:]:
            work = work.steps[int(part.partition(".")[0])].start
        return work

    @property
    def name(self) -> str:
        """A name for a key, a stream, an actor or a job of this place."""
        return "p" + hashlib.sha256(self.path.encode()).hexdigest()[:16]

    @property
    def token(self) -> str:
        """The token of the tenant."""
        return str(self.run.tokens[self.tenant])

    def then(self, suffix: str) -> Place:
        """Return the place with a longer path."""
        return self._replace(path=self.path + suffix)

    def file(self, purpose: str) -> Path:
        """Return the path of a file by which processes signal to each other."""
        return Path(self.folder, f"{self.name}.{purpose}")

    def count_start(self) -> int:
        """Record that the work starts, which is its effect, and return the number of earlier starts."""
        self.record("started")
        earlier = 0
        while True:
            try:
                self.file(f"start-{earlier}").touch(exist_ok=False)
                return earlier
            except FileExistsError:
                earlier += 1

    def record(self, event: str, **fields: Any) -> None:
        """Append an Entry of journal.go with one write."""
        journal = os.open(f"{self.folder}/journal", os.O_WRONLY | os.O_APPEND)
        try:
            os.write(journal, json.dumps({"event": event, "path": self.path, **fields}).encode() + b"\n")
        finally:
            os.close(journal)

    @contextlib.contextmanager
    def recording_errors(self, operation: str, began: float = 0) -> Iterator[None]:
        """Record an exception instead of raising it. The test ends the run unless the error is allowed."""
        began = began or time.time()
        try:
            yield
        except Exception as error:
            text = traceback.format_exc()[-3000:]
            self.record("error", operation=operation, code=code_of(error), text=text, began=began, ended=time.time())
