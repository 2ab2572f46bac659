"""Stored messages that have used up their attempts."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from . import _node
from ._calls import address

_PATH = "/yr/v1/actors/dead-letters"


@dataclass(frozen=True)
class DeadLetter:
    """A call of ``action`` for the actor ``system/name``, or that actor's start of ``task``.

    Attributes:
        payload: the arguments of the call, as plain data.
        time: of the last attempt, like ``code`` and ``error``.
    """

    system: str
    name: str
    id: str
    action: str
    task: str
    payload: Any
    attempts: int
    time: datetime
    code: int
    error: str

    def retry(self) -> None:
        """Queue the message again, behind the waiting messages, with a new budget of attempts."""
        _node.request("POST", f"{_PATH}/retry", None, system=self.system, name=self.name, id=self.id)

    def discard(self) -> None:
        """Delete the message."""
        _node.request("DELETE", _PATH, None, system=self.system, name=self.name, id=self.id)


def dead_letters(of: object = None) -> list[DeadLetter]:
    """List the dead letters of an actor, a class or the cluster, ordered by actor and then by time of sending."""
    system, name = (
        ("", "") if of is None else (_node.qualified(of.__name__), "") if isinstance(of, type) else address(of)
    )
    return [
        DeadLetter(
            **{field: found.get(field, "") for field in ("system", "name", "id", "action", "task", "error")},
            payload=found.get("payload"),
            attempts=found["attempts"],
            time=_node.time_of(found["time"]),
            code=found["code"],
        )
        for found in _listed(system, name)
    ]


def _listed(system: str, name: str) -> Iterator[dict[str, Any]]:
    page: dict[str, Any] = {"more": True, "next": ""}
    while page["more"]:
        page = _node.request("GET", _PATH, None, system=system, name=name, after=page["next"])
        yield from page["items"]
