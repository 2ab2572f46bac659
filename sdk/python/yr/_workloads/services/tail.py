"""Captures the end of a request's output, for a caller that asks for it."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

TAIL = 2048  # bytes of standard output, and of standard error


@contextmanager
def tail(report: dict[str, Any]) -> Iterator[None]:
    """Add to the report the end of what is printed meanwhile."""
    before = {fd: os.fstat(fd).st_size for fd in (1, 2)}
    yield
    report["log"] = ""
    for fd, size in before.items():
        with suppress(OSError), open(f"/proc/self/fd/{fd}", "rb") as file:
            file.seek(max(size, os.fstat(fd).st_size - TAIL))
            report["log"] += file.read(TAIL).decode(errors="replace")
