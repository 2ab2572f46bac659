"""Values that identify themselves. A label such as ``shop/17/calls/3:5000`` ends with a size and defines every byte."""

from __future__ import annotations

import os
import time
from typing import Any

BLOCK = 4096
WRONG = "WRONG RESULT"  # This text survives every way in which an exception can be wrapped.


def _wrong(text: str) -> AssertionError:
    """Return the exception for a wrong result. The test also gets the text in a file, because a retry would hide it."""
    if path := os.environ.get("TEST_WRONG_RESULTS"):  # A contained worker lacks the variable, and has no retries.
        with open(path, "a") as file:
            file.write(f"{time.strftime('%X')} on node {os.environ.get('NODE_ID', 'of the program')}: {text}\n")
    return AssertionError(f"{WRONG}: {text}")


def expect(got: Any, wanted: Any) -> None:
    """Fail the step with a wrong result, which no fault explains, unless the two are equal."""
    if got != wanted:
        raise _wrong(f"got {got!r:.1000}, expected {wanted!r:.1000}")


def expect_among(label: str, candidates: list[str]) -> str:
    """Fail the step with a wrong result unless the label is one of the candidates, and return the label."""
    if label not in candidates:
        raise _wrong(f"got {label!r}, expected one of {candidates}")
    return label


def used_nodes_file(label: str) -> str:
    """Return the path of the file that names the nodes on which the label's step has run."""
    return os.path.join(os.environ["TEST_USED_NODES"], "-".join(label.split("/")[:3]))


def record_node(label: str) -> None:
    """Tell the label's step that it uses this worker's node. A program or a contained worker records nothing."""
    if "NODE_ID" in os.environ and "TEST_USED_NODES" in os.environ:
        with open(used_nodes_file(label), "a") as file:
            file.write(os.environ["NODE_ID"] + "\n")


def size_of(label: str) -> int:
    """Return the length of a label's value."""
    return int(label.rpartition(":")[2])


def make(label: str) -> bytes:
    """Return the value of a label. Each block repeats the label and its offset, so stray bytes show their origin."""
    record_node(label)
    size = size_of(label)
    marks = (f"{label}@{offset} ".encode() for offset in range(0, size, BLOCK))
    return b"".join((mark * (BLOCK // len(mark) + 1))[:BLOCK] for mark in marks)[:size]


def check(label: str, value: Any) -> str:
    """Compare every byte of a value with its label, and return the label."""
    got, wanted = bytes(value), make(label)
    if got != wanted:
        at = next(at for at in range(0, len(got) + 64, 64) if got[at : at + 64] != wanted[at : at + 64])
        raise _wrong(f"{label} has {len(got)} bytes, and at offset {at} {got[at : at + 128]!r}")
    return label


def identify(value: Any, candidates: list[str]) -> str:
    """Check that a value is one of the candidates, and return its label."""
    label = bytes(value[:128]).partition(b"@")[0].decode(errors="replace")
    return check(expect_among(label, candidates), value)
