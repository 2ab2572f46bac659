"""Tells code where it runs."""

from __future__ import annotations

import os
import time
from typing import Any

import yr
from yr import apis, worker
from yr.ray import _names, _session
from yr.ray._cluster import nodes
from yr.ray._ids import ActorID, JobID, NodeID, PlacementGroupID, TaskID, WorkerID
from yr.ray._strict import deprecated, is_strict
from yr.ray._unsupported import message
from yr.ray.actor import ActorHandle
from yr.ray.runtime_env import RuntimeEnv


class RuntimeContext:
    """Describes this process and its running call. The ``get_..._id`` methods return hexadecimal strings."""

    @property
    def job_id(self) -> JobID:
        """The ID of the program."""
        deprecated("job_id", "get_job_id()")
        return JobID.of(apis.get_job_id())

    @property
    def node_id(self) -> NodeID:
        """The ID of this node."""
        deprecated("node_id", "get_node_id()")
        return NodeID.of(apis.get_node_id())

    @property
    def task_id(self) -> TaskID | None:
        """The ID of the running call, if there is one."""
        deprecated("task_id", "get_task_id()")
        call = worker.call_id()
        return TaskID.of(call) if call else None

    @property
    def actor_id(self) -> ActorID | None:
        """The ID of this actor, if the process is one."""
        deprecated("actor_id", "get_actor_id()")
        return _session.actor_id()

    @property
    def worker(self) -> Any:
        """This process, as Ray's libraries see it."""
        from yr.ray._private.worker import global_worker

        return global_worker

    @property
    def namespace(self) -> str:
        """The default namespace of named actors."""
        return apis.get_namespace()

    @property
    def runtime_env(self) -> RuntimeEnv:
        """The environment of this process, which its tasks and actors inherit."""
        return RuntimeEnv(**_session.ensure().runtime_env)

    @property
    def gcs_address(self) -> str:
        """An address for ``ray.init`` in another program."""
        return _session.node_address()

    @property
    def current_actor(self) -> ActorHandle:
        """A handle of this actor. Raises ``RuntimeError`` outside of an actor."""
        if not _session.ensure().is_actor:
            raise RuntimeError("current_actor is only available in an actor")
        return ActorHandle(yr.current_instance())

    @property
    def was_current_actor_reconstructed(self) -> bool:
        """Whether this actor has been restarted."""
        return yr.current_instance_restarts() > 0

    @property
    def should_capture_child_tasks_in_placement_group(self) -> bool:
        """Whether new tasks and actors run in this worker's placement group by default."""
        return _session.ensure().captures_children

    @property
    def current_placement_group_id(self) -> PlacementGroupID:
        """The ID of the placement group that this worker runs in, or the nil ID."""
        deprecated("current_placement_group_id", "get_placement_group_id()")
        group = self.get_placement_group_id()
        return PlacementGroupID.from_hex(group) if group else PlacementGroupID.nil()

    def get(self) -> dict[str, Any]:
        """Return the namespace and the IDs that this process has."""
        names = "job_id", "node_id", "namespace", "task_id", "actor_id"
        return {name: value for name in names if (value := getattr(self, name)) is not None}

    def get_job_id(self) -> str:
        """Return the ID of the program."""
        return JobID.of(apis.get_job_id()).hex()

    def get_node_id(self) -> str:
        """Return the ID of this node."""
        return NodeID.of(apis.get_node_id()).hex()

    def get_worker_id(self) -> str:
        """Return the ID of this process."""
        return WorkerID.of(f"{apis.get_job_id()}/{apis.get_node_id()}/{os.getpid()}").hex()

    def get_task_id(self) -> str | None:
        """Return the ID of the running call, if there is one."""
        return TaskID.of(call).hex() if (call := worker.call_id()) else None

    def get_task_name(self) -> str | None:
        """Return the running call's option ``name``, or else ``function`` or ``Class.method``."""
        return _names.task_name()

    def get_task_function_name(self) -> str | None:
        """Return the running call's function or method, with its module."""
        return _names.function_name()

    def is_canceled(self) -> bool:
        """Return whether the running call was cancelled. Raises ``RuntimeError`` in a driver or an async actor."""
        if not worker.is_worker():
            raise RuntimeError("is_canceled is only available in a worker; call it in a task or a method")
        if worker.is_async():
            raise RuntimeError("is_canceled is not supported in an async actor; catch asyncio.CancelledError")
        return worker.is_cancelled()

    def get_temp_dir(self) -> str:
        """Return the folder under which Ray's libraries keep their files on this node."""
        return str(self.worker.node.get_temp_dir_path())

    def get_session_name(self) -> str:
        """Return a name that all programs of this cluster share. The first one that asks chooses it."""
        from yr.ray.experimental.internal_kv import _internal_kv_get, _internal_kv_put

        while not (name := _internal_kv_get("session_name", namespace="session")):
            new = time.strftime(f"session_%Y-%m-%d_%H-%M-%S_{os.urandom(4).hex()}")
            _internal_kv_put("session_name", new, overwrite=False, namespace="session")
        return name.decode()

    def get_actor_id(self) -> str | None:
        """Return the ID of this actor, if the process is one."""
        return actor.hex() if (actor := _session.actor_id()) else None

    def get_actor_name(self) -> str | None:
        """Return this actor's name, which may be empty, or None outside of an actor."""
        session = _session.ensure()
        return (session.actor_name or "") if session.is_actor else None

    def get_placement_group_id(self) -> str | None:
        """Return the ID of the placement group that this worker runs in, if any."""
        group = _session.ensure().placement_group
        return group.id.hex() if group else None

    def get_assigned_resources(self) -> dict[str, float]:
        """Return the resources that are reserved for this task or actor."""
        if not worker.is_worker() and is_strict():
            raise AssertionError("a driver reserves no resources; call get_assigned_resources in a task or an actor")
        memory = worker.requested_memory()
        return {**_session.ensure().resources, **({"memory": memory * _session.MB} if memory else {})}

    def get_accelerator_ids(self) -> dict[str, list[str]]:
        """Return the devices of this worker, by their kind."""
        return {kind: os.environ.get(f"{kind}-DEVICE-IDS", "").replace(",", " ").split() for kind in ("GPU", "NPU")}

    get_resource_ids = get_accelerator_ids

    def get_node_labels(self) -> dict[str, str]:
        """Return the labels of this node."""
        return next(dict(node["Labels"]) for node in nodes() if node["NodeID"] == self.get_node_id())

    def get_runtime_env_string(self) -> str:
        """Return :attr:`runtime_env` as JSON."""
        return self.runtime_env.serialize()

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(message(f"RuntimeContext.{name}"))


def get_runtime_context() -> RuntimeContext:
    """Return the description of this process."""
    _session.ensure()
    return RuntimeContext()


def get_gpu_ids() -> list[int | str]:
    """Return the GPUs of this worker."""
    return [int(gpu) if gpu.isdigit() else gpu for gpu in get_runtime_context().get_accelerator_ids()["GPU"]]
