"""``ray.util.state``, for actors only. ``yr list`` shows the rest of a cluster."""

from __future__ import annotations

import functools
from dataclasses import dataclass

from yr.ray._private.state import actors
from yr.ray._unsupported import placeholder
from yr.ray.util.state import exception as exception

__getattr__ = functools.partial(placeholder, __name__)


@dataclass(frozen=True)
class ActorState:
    """An actor that has not ended."""

    actor_id: str
    class_name: str
    name: str
    state: str
    node_id: str
    pid: int


def get_actor(id: str, timeout: float | None = None) -> ActorState | None:
    """Describe an actor, or return None if it has ended."""
    if not (row := actors(id)):
        return None
    return ActorState(id, row["ActorClassName"], row["Name"], row["State"], row["Address"]["NodeID"], row["Pid"])
