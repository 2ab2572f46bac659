"""What a framework that schedules its own work can ask about the cluster and about this process's references.

These functions need a cluster, and are not available in local mode.
"""

from __future__ import annotations

from typing import Any, Callable

from yr._core.process.references import AWAY
from yr._core.protocol import wire
from yr._core.services.peek import peek
from yr._core.services.runtime import require
from yr._programs.options import DEFAULT_NAMESPACE
from yr.generator import ObjectRefGenerator
from yr.object_ref import ObjectRef

__all__ = [
    "awaits_method",
    "check_arguments",
    "inline_bytes",
    "instances",
    "is_away",
    "listing",
    "on_ready",
    "peek",
    "reconstructions",
]
_TIMEOUT_SECONDS = 30


def listing(kind: str, *, local: bool = False) -> list[dict[str, Any]]:
    """Return the rows of ``yr list KIND -o json``, including what this process has just submitted.

    Args:
        kind: such as ``"calls"``, ``"instances"``, ``"objects"`` or ``"workers"``.
        local: list only what this node owns, without asking other nodes.

    Raises:
        TimeoutError: the node did not answer within 30 s.
    """
    from yr._core.transport import http  # its imports are slow

    runtime = require()
    runtime.catch_up()
    return http.items(runtime.session.path, f"/yr/v1/{kind}", _TIMEOUT_SECONDS, **({"local": "1"} if local else {}))


def instances(*, ended: bool = False) -> list[dict[str, Any]]:
    """Return the rows of the tenant's instances. With ``ended``, those that have ended recently are included."""
    from yr._core.transport import http

    runtime = require()
    runtime.catch_up()
    query = {"tenant": runtime.tenant, "ended": str(int(ended))}
    rows = http.items(runtime.session.path, "/yr/v1/instances", _TIMEOUT_SECONDS, **query)
    return [{**row, "namespace": row.get("namespace", DEFAULT_NAMESPACE) if "name" in row else ""} for row in rows]


def reconstructions() -> list[dict[str, Any]]:
    """Return the rows of this process's calls that run again for lost results. A node that is restarting has none."""
    from yr._core.transport import http

    own = require()._prefix.decode()
    try:
        return [row for row in listing("calls", local=True) if row.get("reconstructs") and row["id"].startswith(own)]
    except http.DaemonSilent:
        return []


def check_arguments(method: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
    """Raise the ``TypeError`` that ``invoke`` of a handle's method would raise for these arguments."""
    method._arguments.check(args, kwargs)


def awaits_method(ref: ObjectRef | ObjectRefGenerator) -> bool:
    """Return whether this process has called a method for this first result, and the call has not ended."""
    frame = require().session.calls.get(ref._id)
    return frame is not None and wire.CALL_METHOD.unpack_from(frame)[0] > 0


def on_ready(ref: ObjectRef, callback: Callable[[ObjectRef], None]) -> None:
    """Call ``callback(ref)`` on a thread of the runtime once there is a value or an error, without unpickling it."""
    runtime = require()
    runtime.when_ready(ref._id, lambda: runtime.run_callback(lambda: callback(ref)))


def inline_bytes() -> int:
    """Return the total size of the small values, which this process keeps outside of shared memory."""
    return sum(len(value) for value in require().session.objects.values.copy().values() if type(value) is bytes)


def is_away(ref: ObjectRef) -> bool:
    """Return whether this process was last told that the value is on disk or on another node."""
    return require().session.objects.values.get(ref._id) is AWAY
