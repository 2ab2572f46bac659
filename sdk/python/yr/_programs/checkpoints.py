"""Implements checkpoints. ``yr.checkpoint`` is the public API; instance handles import this module instead."""

from __future__ import annotations

import hashlib
import pickle
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Callable, NamedTuple, TypeVar

from yr._core.encoding.code import Code
from yr._core.protocol import control
from yr._core.services.durable import Unsaved
from yr._programs import code as _code
from yr.decorator._descriptor import ClassDescriptor
from yr.err_type import ErrorInfo
from yr.exception import YRError, YRRuntimeError, remote_error
from yr.runtime_holder import global_runtime

if TYPE_CHECKING:
    from yr._core.services.runtime import Runtime

Handle = TypeVar("Handle")

SNAPSHOT, WHERE = b"__yr_snapshot__", b"__yr_where__"  # methods that every instance has for its handles
PREFIX = "checkpoint/"
MAX_TTL = 0x7FFFFFFF


@dataclass
class SnapstartInfo:
    """Where a restored instance runs and how to reach it.

    Attributes:
        route_address: where its calls go.
        port_mappings: of the ports that it forwards.
        function_proxy_id: the daemon that it belongs to.
        node_id: the node that it runs on.
        namespace: of its name.
    """

    route_address: str = ""
    port_mappings: str = ""
    function_proxy_id: str = ""
    node_id: str = ""
    namespace: str = ""


@dataclass
class SnapstartResponse:
    """The result of a restore.

    Attributes:
        instance_id: the new instance.
        snapstart_info: where it runs.
    """

    instance_id: str = ""
    snapstart_info: SnapstartInfo = field(default_factory=SnapstartInfo)


class Note(NamedTuple):
    """The metadata of a checkpoint, which can be read without loading its state."""

    made: float  # seconds since the epoch
    function_type: str  # "module.Class"
    namespace: str
    options: bytes  # the instance's options, encoded
    descriptor: bytes  # of its class


def take(handle: Any, ttl: int, leave_running: bool) -> str:
    """Have an instance write a checkpoint, after the calls that this program has sent it; return the id."""
    runtime = global_runtime.get_runtime()
    prefix = "failed to snapshot instance"
    if not isinstance(ttl, int):
        raise TypeError(f"invalid type for 'ttl', actual: {type(ttl)}, expect: {int}")
    if not -1 <= ttl <= MAX_TTL:
        text = f"invalid ttl: {ttl}, please set it to seconds, or to -1 for a checkpoint that stays"
        raise remote_error(1001, text.encode(), False, prefix)
    if not handle.is_activate():
        raise RuntimeError(f"Instance {handle.instance_id} is not active")
    try:
        target = runtime.bind(handle.instance_id)
        id: str = runtime.get([runtime.invoke(target, (ttl,), {}, 1, SNAPSHOT)], None)[0]
    except YRError as e:
        cause = getattr(e, "cause", None) or e
        info = ErrorInfo(e.code, e.module_code, f"{type(cause).__name__}: {cause}")
        raise YRRuntimeError.from_error_info(info, prefix, e) from e
    if not leave_running:
        type(handle).terminate(handle, is_sync=True)  # the class of the instance may have a terminate
    return id


def restore(checkpoint_id: str, handles: Callable[..., Handle]) -> Handle:
    """Create an instance from a checkpoint. Return its handle, which ``handles`` constructs."""
    runtime = global_runtime.get_runtime()
    note = note_of(runtime, checkpoint_id)
    options = {**control.decode(control.OPTIONS, note.options), "name": ""}
    target, id = create(runtime, checkpoint_id, note, options)
    handle: Any = handles(ClassDescriptor.from_bytes(note.descriptor), id, options["ordered"], None, runtime, target)
    handle._checkpoint_id = checkpoint_id
    where = runtime.get([runtime.invoke(target, (), {}, 1, WHERE)], None)[0]
    handle._snapstart_info = SnapstartInfo(**where, namespace=note.namespace)
    return handle  # type: ignore[no-any-return]


def create(runtime: Runtime, checkpoint_id: str, note: Note, options: dict[str, Any]) -> tuple[int, str]:
    """Start making an instance from a checkpoint; return its number and its id."""
    blob = _code.import_of("yr._worker.state", "restore")
    code = Code(hashlib.sha256(blob + note.function_type.encode()).digest()[:20], note.function_type, blob)
    number, id = runtime.create(code, (checkpoint_id,), {}, options, note.descriptor)
    return number, id


def delete(checkpoint_id: str) -> None:
    """Delete a checkpoint."""
    runtime = global_runtime.get_runtime()
    _check_id(checkpoint_id)
    prefix = "failed to delete checkpoint"
    try:
        found = runtime.durable.delete(PREFIX + checkpoint_id)
    except Unsaved as e:
        raise remote_error(e.code, str(e).encode(), False, prefix) from None
    if not found:
        raise _missing(checkpoint_id, prefix)


def names(function_type: str, namespace: str) -> list[str]:
    """Return the ids of the tenant's checkpoints of a class, oldest first; empty is any."""
    runtime = global_runtime.get_runtime()
    try:
        found = [(Note(*pickle.loads(note)), name) for name, note in runtime.durable.notes(PREFIX)]
    except Unsaved as e:
        raise remote_error(e.code, str(e).encode(), False, "failed to list checkpoints") from None
    return [
        name[len(PREFIX) :]
        for note, name in sorted(found, key=lambda one: one[0].made)
        if function_type in ("", note.function_type) and namespace in ("", note.namespace)
    ]


def note_of(runtime: Runtime, checkpoint_id: str) -> Note:
    """Return a checkpoint's metadata. Raises if there is no such checkpoint."""
    _check_id(checkpoint_id)
    prefix = "failed to restore instance"
    try:
        note = runtime.durable.note(PREFIX + checkpoint_id)
    except Unsaved as e:
        raise remote_error(e.code, str(e).encode(), False, prefix) from None
    if note is None:
        raise _missing(checkpoint_id, prefix)
    return Note(*pickle.loads(note))


def _check_id(checkpoint_id: Any) -> None:
    if not isinstance(checkpoint_id, str):
        raise TypeError(f"invalid type for 'checkpoint_id', actual: {type(checkpoint_id)}, expect: {str}")


def _missing(checkpoint_id: str, prefix: str) -> Exception:
    text = f"there is no checkpoint {checkpoint_id!r}, or its time is over; yr.list_checkpoints() shows what there is"
    return remote_error(1003, text.encode(), False, prefix)
