"""Keys through a client of the data system, which also works on nodes that run no user code."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import yr
from keys import Key
from labels import identify, make
from remote import ABSENT
from step import KB, Step
from yr.datasystem import KVClient

KEYS = 100  # enough for every pair of nodes to hold some
# A client's errors have only the names of its own codes.
CODES = {"code: [RPC unavailable]": 421002, "code: [RPC deadline exceeded]": 9010, "code: [No space available]": 4204}


@contextlib.contextmanager
def coded_errors() -> Iterator[None]:
    """Give the errors of a client the codes that the judge knows."""
    try:
        yield
    except RuntimeError as error:
        for name, code in CODES.items():
            if name in str(error):
                raise yr.YRRuntimeError(code=code, message=str(error)) from error
        raise


class ClientKey(Key):
    """A key in memory that a KVClient reads and writes."""

    def __init__(self, step: Step, client: KVClient, name: str) -> None:
        super().__init__(step, name)
        self.client = client

    @coded_errors()
    def _store(self, label: str) -> None:
        if label == ABSENT:
            assert not self.client.delete([self.name])
        else:
            self.client.set(self.name, make(label))

    @coded_errors()
    def _load(self) -> str:
        try:
            return identify(self.client.get([self.name])[0], list(self.candidates))
        except RuntimeError as error:
            if "code: [Key not found]" not in str(error):
                raise
            return ABSENT


def names(step: Step) -> list[str]:
    """Return the names of the tenant's keys."""
    return [f"{step.program.tenant}-{number}" for number in range(KEYS)]


@coded_errors()
def _connect(step: Step) -> list[Key]:
    client = KVClient(step.program.frontend.partition(":")[0], 31501)
    client.init()
    return [ClientKey(step, client, name) for name in names(step)]


def _check_and_change(step: Step, keys: list[Key]) -> None:
    for key in keys:
        step.retry(key.read)
    for number, key in enumerate(keys):
        if ABSENT in key.candidates or step.random.random() < 0.1:
            key.write(step.label(KB if number % 10 else 128 * KB))


def audit(step: Step) -> None:
    """Read every key, and write the missing ones and a tenth of the others."""
    _check_and_change(step, _connect(step))


def work(step: Step) -> None:
    """Do the same repeatedly with one client, so that faults meet its requests."""
    keep_checking(step, _connect(step))


def keep_checking(step: Step, keys: list[Key]) -> None:
    """Do the same as ``work`` in any language."""
    for _ in range(20):
        _check_and_change(step, keys)
        step.idle(1)


def clean(step: Step) -> None:
    """Check all keys once more, and delete them."""
    for key in _connect(step):
        key.read()
        key.write(ABSENT)
