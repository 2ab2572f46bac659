"""``ray._private.worker``: what Daft and Ray's libraries ask about their own process."""

from __future__ import annotations

import copyreg
import os
import tempfile
from pathlib import Path
from typing import Any, Callable, NoReturn

from yr import apis, worker
from yr.ray import _session
from yr.ray._ids import ActorID
from yr.ray._session import SCRIPT_MODE, WORKER_MODE, actor_id
from yr.ray._unsupported import message, placeholder

_post_init_hooks = _session.after_init


class _SerializationContext:
    """Changes how this process pickles a class."""

    def _register_cloudpickle_reducer(self, cls: type, reducer: Callable[[Any], Any]) -> None:
        copyreg.pickle(cls, reducer)

    def _unregister_cloudpickle_reducer(self, cls: type) -> None:
        copyreg.dispatch_table.pop(cls, None)


class _Worker:
    """This process, which may also be a driver."""

    get_serialization_context = _SerializationContext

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
    def core_worker(self) -> NoReturn:
        raise NotImplementedError(message("Ray's core worker, which Ray Data needs to run a dataset,"))

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(message(f"ray._private.worker.global_worker.{name}"))


class _Node:
    """The folders in which Ray's libraries write a program's logs and stage its results."""

    cluster_id = "yr"

    def get_session_dir_path(self) -> str:
        own = Path(os.environ.get("RAY_TMPDIR") or tempfile.gettempdir(), f"yr-ray-{os.getuid()}")
        own.mkdir(0o700, parents=True, exist_ok=True)
        if own.lstat().st_uid != os.getuid():
            raise PermissionError(f"{own} belongs to another user; set RAY_TMPDIR to a folder of your own")
        session = own / apis.get_job_id()
        (session / "logs").mkdir(parents=True, exist_ok=True)
        return str(session)

    def get_logs_dir_path(self) -> str:
        return os.path.join(self.get_session_dir_path(), "logs")


global_worker = _Worker()


def __getattr__(name: str) -> Any:
    if name == "_global_node":
        return _Node() if apis.is_initialized() else None
    return placeholder(__name__, name)
