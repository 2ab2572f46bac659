"""``ray._private.worker``: what Daft and Ray's libraries ask about their own process."""

from __future__ import annotations

import copyreg
import functools
import os
import tempfile
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Callable, NoReturn

import yr
from yr import apis, introspection, worker
from yr.ray import _session
from yr.ray._ids import ActorID
from yr.ray._objects import ObjectRef
from yr.ray._session import LOCAL_MODE as LOCAL_MODE, SCRIPT_MODE, WORKER_MODE, actor_id
from yr.ray._unsupported import message, placeholder
from yr.ray.util import register_serializer
from yr.serialization import Serialization

_post_init_hooks = _session.after_init


class _SerializationContext:
    """Changes how this process pickles a class."""

    def _register_cloudpickle_reducer(self, cls: type, reducer: Callable[[Any], Any]) -> None:
        copyreg.pickle(cls, reducer)

    def _unregister_cloudpickle_reducer(self, cls: type) -> None:
        copyreg.dispatch_table.pop(cls, None)

    def _register_cloudpickle_serializer(
        self, cls: type, custom_serializer: Callable[[Any], Any], custom_deserializer: Callable[[Any], Any]
    ) -> None:
        register_serializer(cls, serializer=custom_serializer, deserializer=custom_deserializer)

    def serialize(self, value: Any) -> SimpleNamespace:
        """Measure a value. Ray Data chooses the sizes of blocks with this."""
        return SimpleNamespace(total_bytes=len(Serialization().serialize(value)))


class _CoreWorker:
    """What Ray Data asks about the objects of this process."""

    def add_object_out_of_scope_callback(self, ref: ObjectRef, callback: Callable[[bytes], None]) -> bool:
        """Call back with the object's ID when nothing refers to the object any more."""
        ref.on_freed(functools.partial(callback, ref.binary()))
        return True

    def get_disable_job_level_lineage_reconstruction(self) -> bool:
        """Return False, because a program cannot turn off the reconstruction of its lost objects."""
        return False

    def get_local_memory_store_bytes_used(self) -> int:
        """Return the total size of the small values, which this process keeps outside of shared memory."""
        return introspection.inline_bytes()

    def was_spilled(self, ref: ObjectRef, info: yr.ObjectInfo) -> bool:
        """Return whether this node stores the object, and has told this process that it left shared memory."""
        return introspection.is_away(ref) and info.nodes == [apis.get_node_id()]

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(message(f"ray._private.worker.global_worker.core_worker.{name}"))


class _Worker:
    """This process, which may also be a driver."""

    get_serialization_context = _SerializationContext
    core_worker = _CoreWorker()

    @property
    def connected(self) -> bool:
        return apis.is_initialized()

    @property
    def mode(self) -> int | None:
        if not self.connected:
            return None
        return WORKER_MODE if worker.is_worker() else SCRIPT_MODE

    @property
    def actor_id(self) -> ActorID:
        return actor_id() or ActorID.nil()

    @property
    def node(self) -> _Node | None:
        return _Node() if self.connected else None

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(message(f"ray._private.worker.global_worker.{name}"))


class _Node:
    """The folders in which Ray's libraries write a program's logs and stage its results."""

    cluster_id = "yr"

    @property
    def session_name(self) -> str:
        return apis.get_job_id()

    @property
    def max_bytes(self) -> int:
        """The size at which Serve rotates a log."""
        return int(os.environ.get("RAY_ROTATION_MAX_BYTES", 512 * _session.MB))

    @property
    def backup_count(self) -> int:
        """The number of rotated logs that Serve keeps."""
        return int(os.environ.get("RAY_ROTATION_BACKUP_COUNT", "5"))

    def get_temp_dir_path(self) -> str:
        own = Path(os.environ.get("RAY_TMPDIR") or tempfile.gettempdir(), f"yr-ray-{os.getuid()}")
        own.mkdir(0o700, parents=True, exist_ok=True)
        if own.lstat().st_uid != os.getuid():
            raise PermissionError(f"{own} belongs to another user; set RAY_TMPDIR to a folder of your own")
        return str(own)

    def get_session_dir_path(self) -> str:
        session = Path(self.get_temp_dir_path(), apis.get_job_id())
        (session / "logs").mkdir(parents=True, exist_ok=True)
        return str(session)

    def get_logs_dir_path(self) -> str:
        return os.path.join(self.get_session_dir_path(), "logs")


global_worker = _Worker()


def _mode() -> int | None:
    return global_worker.mode


def __getattr__(name: str) -> Any:
    if name == "_global_node":
        return global_worker.node
    return placeholder(__name__, name)
