"""The option ``max_pending_calls``, which limits the unfinished calls of each process to one actor."""

from __future__ import annotations

import threading
from typing import Any, Callable

import yr
from yr import apis, introspection
from yr.generator import ObjectRefGenerator
from yr.ray.exceptions import PendingCallsLimitExceeded

MARK = "__ray_max_pending__"  # An actor with a limit has this method, and one whose name continues with the number.

_unfinished: dict[str, set[Any]] = {}  # a reference of each call, by instance ID
_lock = threading.RLock()


def declaring_names(limit: int) -> list[str]:
    """Return method names that carry the limit to handles, which know nothing but names."""
    return [MARK, f"{MARK}{limit}"] if limit > 0 else []


def limited(instance: yr.InstanceProxy, invoke: Callable[..., Any]) -> Callable[..., Any]:
    """Return ``invoke`` with the limit of an actor that has the method ``MARK``."""
    limit = max(int(name.removeprefix(MARK) or 0) for name in dir(instance) if name.startswith(MARK))
    actor = instance.instance_id

    def forget(ref: Any) -> None:
        with _lock:
            _unfinished[actor].discard(ref)
            if not _unfinished[actor]:
                del _unfinished[actor]

    def call(*args: Any, **kwargs: Any) -> Any:
        with _lock:
            refs = _unfinished.get(actor, ())
            # The program may have read a result before its callback has run.
            if len(refs) >= limit and len(apis.wait(list(refs), len(refs), 0)[1]) >= limit:
                raise PendingCallsLimitExceeded(
                    f"this process has {limit} unfinished calls to the actor {actor}, which is its max_pending_calls; "
                    "wait for a result before the next call"
                )
            result = invoke(*args, **kwargs)
            if (ref := _end_of(result)) is not None:
                _unfinished.setdefault(actor, set()).add(ref)
                introspection.on_ready(ref, forget)
            return result

    return call


def _end_of(result: Any) -> Any:
    """Return a reference that is ready when the call has ended, or None for a call without results."""
    if isinstance(result, ObjectRefGenerator):
        return result.completed(keep_window=True)
    return result[0] if isinstance(result, list) else result
