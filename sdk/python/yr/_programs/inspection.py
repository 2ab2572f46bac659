"""What a program can ask about its objects and instances."""

from __future__ import annotations

import math
import time
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

from yr._core.protocol import control, wire
from yr._programs import named as _named, options as _options
from yr.exception import YRRuntimeError
from yr.object_ref import ObjectRef
from yr.runtime_holder import global_runtime

if TYPE_CHECKING:
    from yr.decorator.instance_proxy import InstanceProxy

_OBJECTS_PER_REQUEST = 10_000  # keeps the response far below the size limit of a frame


class ObjectInfo(NamedTuple):
    """The size and location of an object.

    Attributes:
        size: bytes of the serialized value; None if the object is not ready, is lost, or its call has failed.
        nodes: the node that stores the object, followed by the caller's node if that has a copy.
    """

    size: int | None
    nodes: list[str]


class InstanceInfo(NamedTuple):
    """An instance, as ``yr list instances`` shows it.

    Attributes:
        name, namespace: empty if it has no name.
        class_name: with its module.
        state: such as ``"scheduling"``, ``"creating"``, ``"running"`` or ``"exiting"``.
        node, pid: of its process. Without a process, they are the node that created it and 0.
        resources: CPU in millicores, memory in MB.
    """

    id: str
    name: str
    namespace: str
    class_name: str
    state: str
    node: str
    job: str
    pid: int
    restarts: int
    detached: bool
    resources: dict[str, float]


def object_info(refs: Iterable[ObjectRef], timeout: float | None = None) -> list[ObjectInfo]:
    """Return the size and the nodes of each object, without fetching any.

    Args:
        refs: references.
        timeout: seconds to wait for objects that are not ready; 0 does not wait, and None has no limit.

    Raises:
        TypeError: ``refs`` is not a list of references.
        ValueError: the timeout is negative.

    Example:
        total = sum(info.size for info in yr.object_info(blocks))
    """
    held = list(refs) if isinstance(refs, Iterable) else None
    if held is None or not all(isinstance(ref, ObjectRef) for ref in held):
        raise TypeError(f"invalid type for 'refs', actual: {refs!r:.80}, expect: a list of ObjectRef")
    if timeout is not None and not timeout >= 0:
        raise ValueError(f"invalid timeout: {timeout}, expect: None or seconds >= 0")
    runtime, prefix = global_runtime.get_runtime(), "failed to locate objects"
    _options.require_new_node("yr.object_info", prefix)
    deadline = math.inf if timeout is None else time.monotonic() + timeout
    found = []
    for start in range(0, len(held), _OBJECTS_PER_REQUEST):
        request = {
            "ids": b"".join(ref._id for ref in held[start : start + _OBJECTS_PER_REQUEST]),
            "timeout_ms": -1 if deadline == math.inf else max(0, math.ceil(1000 * (deadline - time.monotonic()))),
        }
        response = runtime._ask(wire.LOCATE, control.encode(control.LOCATE, request), math.inf, prefix)
        found += control.decode(control.LOCATED, response)["objects"]
    return [ObjectInfo(one["size"] if one["nodes"] else None, one["nodes"]) for one in found]


def list_instances() -> list[InstanceInfo]:
    """Return the tenant's instances that have not ended, of all jobs and nodes.

    Raises:
        YRRuntimeError: not initialized, or the cluster could not be asked.
    """
    global_runtime.get_runtime().catch_up()  # so that the list has the instances that this process has just created
    found = _named.listing("failed to list instances")
    return [
        InstanceInfo(
            id=one["id"],
            name=one.get("name", ""),
            namespace=(one.get("namespace") or _options.DEFAULT_NAMESPACE) if one.get("name") else "",
            class_name=one.get("class", ""),
            state=one["state"],
            node=one["node"],
            job=one["job"],
            pid=one.get("pid", 0),
            restarts=one["restarts"],
            detached=one.get("detached", False),
            resources=one["resources"] or {},
        )
        for one in found
    ]


def current_instance() -> InstanceProxy:
    """Return a handle of the instance that this code runs in, also in its constructor.

    With ``end_with_handles`` this handle counts like any other, so an instance that stores it keeps itself alive.

    Raises:
        YRRuntimeError: this code does not run in an instance.

    Example:
        self.worker = Worker.invoke(yr.current_instance())
    """
    from yr.decorator.instance_proxy import handle_of

    assignment = _own_assignment()
    options = assignment["options"]
    found = {
        **options,
        "instance_id": assignment["instance_id"].decode(),
        "descriptor": control.decode(control.CREATE, assignment["create"])["descriptor"],
        "key": _named.key(options["name"], options["namespace"]) if options["name"] else None,
    }
    return handle_of(found)


def current_instance_restarts() -> int:
    """Return how many processes the instance that this code runs in has had before this one.

    Raises:
        YRRuntimeError: this code does not run in an instance.
    """
    return int(_own_assignment()["restarts"])


def _own_assignment() -> dict[str, Any]:
    assignment = global_runtime.get_runtime().assignment
    if not assignment or not assignment["instance_id"]:
        raise YRRuntimeError(code=1001, message="there is no current instance; call this in a method or a constructor")
    return assignment
