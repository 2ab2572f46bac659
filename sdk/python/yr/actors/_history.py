"""The revisions of an actor's state."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Any

from . import _node
from ._calls import address


@dataclass(frozen=True)
class Revision:
    """One saved state, as plain data."""

    revision: int
    time: datetime
    state: Any
    restored_from: int | None


def history(actor: object, limit: int = 20) -> list[Revision]:
    """The last revisions of an actor, the newest first."""
    found: list[Revision] = []
    while True:
        before = found[-1].revision if found else ""
        page = _node.actor_request(
            "GET", (*address(actor), "history"), limit=min(limit - len(found), 1000), before=before
        )
        for r in page["items"]:
            found.append(Revision(r["revision"], _node.time_of(r["time"]), r["state"], r.get("restored_from")))
        if len(found) == limit or not page["more"]:
            return found


def restore(actor: object, *, revision: int | None = None, at: datetime | None = None) -> int:
    """Go back to a revision, or to the last one that was saved by a time. Returns the new revision."""
    if (revision is None) == (at is None):
        raise TypeError("restore needs either revision or at")
    query = {"revision": str(revision)} if at is None else {"at": at.astimezone(timezone.utc).isoformat()}
    return int(_node.actor_request("PUT", (*address(actor), "state"), None, **query)["revision"])


def delete(actor: object) -> None:
    """Remove an actor with its history, timers and stored messages. The next call begins a new one."""
    _node.actor_request("DELETE", address(actor))
