"""Runs an actor's ``__ray_shutdown__`` once, whether the daemon ends the actor or the actor ends itself."""

from __future__ import annotations

import threading
from typing import Any

from yr import apis

_actors: list[Any] = []  # this process's actor, if it has a hook that has not run
_lock = threading.RLock()  # held while the hook runs, so that no other thread ends the process meanwhile
constructed = threading.Event()
exits_in_constructor = threading.Event()


def register_actor(actor: Any) -> None:
    """Note an actor whose constructor has succeeded."""
    constructed.set()
    if hasattr(type(actor), "__ray_shutdown__"):
        _actors.append(actor)


def run_exit_hook() -> None:
    """Run the hook unless it has run."""
    with _lock:
        if _actors:
            _actors.pop(0).__ray_shutdown__()
        _actors.clear()


def end_unconstructed_actor() -> None:
    """Run as the last exit handler, because the daemon kills an instance at once whose constructor still runs."""
    if exits_in_constructor.is_set():
        apis.exit()
