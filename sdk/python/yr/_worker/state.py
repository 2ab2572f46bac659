"""What an instance is, as bytes: saved by ``yr.save_state``, at a hand-over to another worker, and in checkpoints.

The object is pickled without its class, which comes with the instance's code; so an instance that is restored is
an object of the class that everybody else refers to.
"""

from __future__ import annotations

import inspect
import io
import pickle
import threading
import time
import uuid
from typing import TYPE_CHECKING, Any, Callable

import cloudpickle

from yr._core.encoding.code import Code
from yr._core.encoding.serialization import reducer_override, stored
from yr._core.process.references import nested
from yr._core.protocol import control
from yr._core.services.durable import Unsaved
from yr._core.services.runtime import Runtime
from yr._programs import code as _code
from yr.object_ref import ObjectRef

from .code import LoadError

if TYPE_CHECKING:
    from typing import Protocol

    class Owner(Protocol):
        """What the state needs of the worker's tasks."""

        instance: Any


TTL = 30 * 24 * 3600  # seconds; the agent renews it as long as the instance lives
RECOVERY_SECONDS = 60  # that reading the state of an instance may take which is restarted


class State:
    """The saved state of the instance of this worker."""

    def __init__(self, runtime: Runtime, tasks: Owner, assignment: dict) -> None:
        self._runtime = runtime
        self._tasks = tasks
        self._assignment = assignment
        self._id = assignment["instance_id"].decode()
        self.methods = {b"__yr_snapshot__": self.checkpoint, b"__yr_where__": self.where}  # for yr.checkpoint
        self.methods[b"__yr_save__"] = self.save_to_move  # for the agent

    def save(self, timeout: float) -> None:
        """Save the instance as it is now."""
        self._runtime.durable.write(f"state/{self._id}", _dumps(self._tasks.instance), ttl=TTL, timeout=timeout)

    def save_to_move(self) -> list:
        """Save the instance before it moves; return the references in it, which the agent keeps meanwhile."""
        references: list = []
        try:
            data = _dumps(self._tasks.instance, references)
            self._runtime.durable.write(f"state/{self._id}", data, ttl=TTL, timeout=RECOVERY_SECONDS)
        except Exception as e:  # as a text, which the agent can show
            raise LoadError(f"its state cannot be saved: {type(e).__name__}: {e}") from None
        return references

    def load(self, timeout: float) -> None:
        """Put the saved object in the place of the instance."""
        data = self._runtime.durable.read(f"state/{self._id}", timeout)
        if data is None:
            raise Unsaved(1003, f"instance {self._id} has saved none; call yr.save_state in one of its methods first")
        self._tasks.instance = _loads(data, type(self._tasks.instance))

    def recovered(self, code: Any, construct: Callable[[], Any]) -> Any:
        """Return the instance for a new worker: as the last one saved it, else as it is constructed."""
        data = None
        if self._assignment["restarts"]:
            data = self._runtime.durable.read(f"state/{self._id}", RECOVERY_SECONDS)
        if data is None:
            return construct()
        return _loads(data, code if inspect.isclass(code) else type(construct()))  # the latter: from a checkpoint

    def checkpoint(self, ttl: int) -> str:
        """Write a checkpoint of the instance; return its id."""
        instance = self._tasks.instance
        before = getattr(instance, "__yr_before_snapshot__", None)
        if before is not None:
            before()
        with stored():
            code = _code.encode(type(instance))
        create = control.decode(control.CREATE, self._assignment["create"])
        id = f"{self._id}-{code.code_id.hex()[:16]}-{uuid.uuid4()}"
        # These options describe where and how this worker was started, and do not apply to a restored instance.
        of_worker = dict(code_paths=[], language="", handler="", placement="", overcommit=False, further=False)
        of_worker.update(serves_others=False, ignores_cordon=False, handle_object=b"", end_with_handles=False)
        options = control.encode(control.OPTIONS, {**self._assignment["options"], **of_worker})
        data = pickle.dumps((code[:4], _dumps(instance)), protocol=5)
        namespace = self._assignment["options"]["namespace"] or self._assignment["namespace"]
        note = pickle.dumps((time.time(), code.name, namespace, options, create["descriptor"]))
        self._runtime.durable.write(f"checkpoint/{id}", data, note=note, ttl=max(0, ttl))
        return id

    def where(self) -> dict:
        """Say where the instance runs."""
        node = self._runtime.node
        return {"route_address": self._runtime.node_ip, "function_proxy_id": node, "node_id": node}


def restore(id: str) -> Any:
    """Make an instance from a checkpoint: what a restored instance has for a constructor."""
    from yr._core.services import runtime as core

    data = core.require().durable.read(f"checkpoint/{id}")
    if data is None:
        raise Unsaved(1003, f"there is no checkpoint {id}; yr.list_checkpoints() shows what there is")
    (code_id, name, blob, captured), state = pickle.loads(data)
    cls = pickle.loads(blob)
    _code.adopt(cls, Code(code_id, name, blob, captured))
    instance = _loads(state, cls)
    after = getattr(instance, "__yr_after_snapstart__", None)
    if after is not None:
        after()
    return instance


class _Pickler(cloudpickle.Pickler):
    """cloudpickle's, which leaves out the class of the instance."""

    own: type
    references: list

    def reducer_override(self, obj: Any) -> Any:
        if obj is self.own:
            return _own_class, ()
        if isinstance(obj, ObjectRef):
            self.references.append(obj)
        return reducer_override(self, obj)


def _dumps(instance: Any, references: list | None = None) -> bytes:
    file = io.BytesIO()
    pickler = _Pickler(file, protocol=5)
    pickler.own = type(instance)
    pickler.references = [] if references is None else references
    outer, nested.ids = nested.ids, None
    try:
        pickler.dump(instance)
    finally:
        nested.ids = outer
    return file.getvalue()


_loading = threading.local()


def _own_class() -> type:
    return _loading.own


def _loads(data: bytes | bytearray, own: type) -> Any:
    _loading.own = own
    return pickle.loads(data)
