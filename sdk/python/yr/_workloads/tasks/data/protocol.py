"""The messages between a worker and the owner of its tasks. workloads/tasks/controller explains each field."""

from __future__ import annotations

from typing import Any, TypedDict


class Work(TypedDict, total=False):
    """An attempt to run. Only ``id``, ``attempt`` and ``input`` are always present."""

    id: str
    attempt: int
    input: bytes
    wakes: int
    stop: str
    deadline: int
    term: int
    span: bytes
    round: int
    strict: bool
    warnings: list[str]
    moved: bool
    undo: bool
    undo_interrupted: bool
    dry_run: bool  # set by the worker


class Update(TypedDict, total=False):
    """A report about an attempt. The last one has ``back``, ``outcome``, ``sleep`` or ``restart``."""

    id: str
    back: bool  # the attempt has not started
    outcome: str
    output: bytes
    result: str
    error: str
    log: bytes
    log_end: int
    step: str
    returned: bytes
    undo: bool
    described: dict[str, Any]  # from Record.pack
    item: dict[str, Any]
    sleep: dict[str, Any]
    restart: dict[str, Any]
    remains: bool  # code of the attempt may still run, so the worker must end
    warning: str
    final: bool
    halted: bool
    not_undone: str


class Exchange(TypedDict, total=False):
    """A request to a shared worker."""

    term: int
    stored: bool  # the last response is on disk
    rejoin: bool
    work: list[Work]
    stops: dict[str, str]  # reasons, by task ID


def is_resumed(work: Work) -> bool:
    """Return whether an attempt may have a journal."""
    return "wakes" in work or work["attempt"] > 1


def identity(work: Work) -> tuple[Any, ...]:
    """Return what distinguishes one run of an attempt from all others."""
    return work["id"], work["attempt"], work.get("wakes")
