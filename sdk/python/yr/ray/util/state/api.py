"""The functions of ``ray.util.state``, on the lists that ``yr list`` shows."""

from __future__ import annotations

import dataclasses
import warnings
from collections.abc import Iterator
from typing import Any, Callable

import yr
from yr.introspection import instances, listing
from yr.ray import _cluster, _session
from yr.ray._ids import ActorID, JobID, NodeID, TaskID, WorkerID
from yr.ray._private import actor_states
from yr.ray._strict import is_strict
from yr.ray._unsupported import message
from yr.ray._wrappers import ADAPTED, ADAPTER
from yr.ray.util.placement_group import _id_of, placement_group_table
from yr.ray.util.state import common

__all__ = [
    "get_actor", "get_node", "get_placement_group", "get_task", "get_worker", "list_actors", "list_nodes",
    "list_objects", "list_placement_groups", "list_tasks", "list_workers",
]  # fmt: skip
_TASK_STATES = {"waiting": "PENDING_ARGS_AVAIL", "running": "RUNNING"}


@dataclasses.dataclass
class _Table:
    schema: type[common.StateSchema]  # its first field is the ID
    read: Callable[[], Iterator[Any]]
    ended_states: tuple[str, ...] = ()  # Ray lists rows in these states, but yr has forgotten them

    def select(
        self,
        address: str | None = None,
        filters: list[tuple[str, str, Any]] | None = None,
        limit: int = common.DEFAULT_LIMIT,
        timeout: float | None = None,
        detail: bool = False,
        raise_on_missing_output: bool = True,
        _explain: bool = False,
    ) -> list[Any]:
        """Return the rows that match all filters, such as ``("state", "=", "ALIVE")``. Filters ignore case.

        Raises:
            ValueError: a filter has an unknown field or operator.
            NotImplementedError: a filter selects what has ended, or the address is not the connected one.
        """
        conditions = [self._condition(*one) for one in filters or ()]
        if not _session.is_initialized():
            _session.init(address or "auto")
        elif address not in (None, "auto") and address != _session.node_address():
            raise NotImplementedError(message(f"listing {address} while connected to {_session.node_address()}"))
        rows = [row for row in self.read() if all(matches(row) for matches in conditions)]
        if len(rows) > limit:
            warnings.warn(f"only {limit} of {len(rows)} rows are returned; pass a higher limit", stacklevel=2)
        return rows[:limit]

    def get(
        self, id: str, address: str | float | None = None, timeout: float | None = None, _explain: bool = False
    ) -> Any:
        """Return the row with an ID, or None. A number in the place of the address is the timeout, as in yr 0.3."""
        address = address if isinstance(address, str) else None
        return next(iter(self.select(address, [(dataclasses.fields(self.schema)[0].name, "=", id)])), None)

    def _condition(self, field: str, operator: str, value: Any) -> Callable[[Any], bool]:
        field, text = field.lower(), str(value).upper()
        names = [one.name for one in dataclasses.fields(self.schema)]
        if field not in names or operator not in ("=", "!="):
            raise ValueError(f"cannot filter by {field} {operator}; use = or != with one of {', '.join(names)}")
        hides_dead = self.schema is common.ActorState and not is_strict()
        if (field, operator) == ("state", "=") and text in (("DEAD",) if hides_dead else self.ended_states):
            raise NotImplementedError(message(f"listing what has the state {text}"))
        return lambda row: (str(row[field]).upper() == text) == (operator == "=")


def _actors(ended: bool) -> Iterator[common.ActorState]:
    """Put the dead actors last, so that a limit leaves those out first."""
    return iter(sorted(map(_actor, instances(ended=ended)), key=lambda actor: actor.state == "DEAD"))


def _actor(row: dict[str, Any]) -> common.ActorState:
    state = actor_states.ActorState.of(row["state"], row["restarts"]).name
    return common.ActorState(
        actor_id=ActorID.of(row["id"]).hex(),
        class_name=row["class"].rpartition(".")[2],
        state=state,
        job_id=JobID.of(row["job"]).hex(),
        name=row.get("name", ""),
        node_id=NodeID.of(row["node"]).hex(),
        pid=row.get("pid", 0),
        ray_namespace=row["namespace"],
        required_resources=_cluster.from_yr(row["resources"] or {}),
        is_detached=row.get("detached", False),
        num_restarts=row["restarts"],
        placement_group_id=_id_of(row.get("resource_group", "")),
        death_cause={"actor_died_error_context": {"error_message": row.get("reason", "")}} if state == "DEAD" else None,
    )


def _nodes() -> Iterator[common.NodeState]:
    masters = {node.id for node in yr.nodes() if node.master}
    for node in _cluster.nodes():
        yield common.NodeState(
            node_id=node["NodeID"],
            node_ip=node["NodeManagerAddress"],
            is_head_node=node["NodeName"] in masters,
            state="ALIVE" if node["Alive"] else "DEAD",
            node_name=node["NodeName"],
            resources_total=node["Resources"],
            labels=node["Labels"],
        )


def _placement_groups() -> Iterator[common.PlacementGroupState]:
    for id, group in placement_group_table().items():
        nodes = group["bundles_to_node_id"]
        bundles = [{"unit_resources": amounts, "node_id": nodes[index]} for index, amounts in group["bundles"].items()]
        yield common.PlacementGroupState(id, group["name"], group["state"], bundles)


def _tasks() -> Iterator[common.TaskState]:
    # A call of another node's actor is listed by both nodes. The caller's row has it as running without a worker.
    rows = sorted(listing("calls"), key=lambda call: call["state"] != "running" or "worker" in call)
    workers = {worker["worker"]: worker for worker in _processes()}
    started = {worker["id"] for worker in workers.values() if worker["state"] == "running"}
    for call in {row["id"]: row for row in rows}.values():
        owner, _, name = call["function"].rpartition(".")
        actor, worker = call.get("instance"), workers.get(call.get("worker"))
        state = _TASK_STATES.get(call["state"], "PENDING_NODE_ASSIGNMENT")
        if actor and is_strict():
            name = f"{owner.rpartition('.')[2]}.{name.removeprefix(ADAPTED).removeprefix(ADAPTER) or name}"
        if is_strict() and (call.get("behind") or (call["state"] == "queued" and actor in started)):
            state, worker = "SUBMITTED_TO_WORKER", None
        yield common.TaskState(
            task_id=TaskID.of(call["id"]).hex(),
            attempt_number=call["attempt"],
            name=name,
            func_or_class_name=name,
            state=state,
            job_id=JobID.of(call["job"]).hex(),
            node_id=NodeID.of(worker["node"]).hex() if worker else None,
            worker_pid=worker["pid"] if worker else None,
            type="ACTOR_TASK" if actor else "NORMAL_TASK",
            actor_id=ActorID.of(actor).hex() if actor else None,
        )


def _objects() -> Iterator[common.ObjectState]:
    sizes = {row["id"]: row["size"] for row in listing("objects") if row["state"] == "ready"}
    return (common.ObjectState(id.encode().hex(), size) for id, size in sizes.items())


def _workers() -> Iterator[common.WorkerState]:
    for worker in _processes():
        id = WorkerID.of(f"{worker['job']}/{worker['node']}/{worker['pid']}")
        yield common.WorkerState(id.hex(), NodeID.of(worker["node"]).hex(), worker["pid"])


def _processes() -> list[dict[str, Any]]:
    rows = listing("workers") + listing("instances")
    return list({row["worker"]: row for row in rows if row.get("pid")}.values())


_ACTORS = _Table(common.ActorState, lambda: _actors(ended=is_strict()))
_NODES = _Table(common.NodeState, _nodes)
_GROUPS = _Table(common.PlacementGroupState, _placement_groups, ("REMOVED",))
_TASKS = _Table(common.TaskState, _tasks, ("FINISHED", "FAILED"))
_WORKERS = _Table(common.WorkerState, _workers)
list_actors, get_actor = _ACTORS.select, _ACTORS.get
list_nodes, get_node = _NODES.select, _NODES.get
list_placement_groups, get_placement_group = _GROUPS.select, _GROUPS.get
list_tasks, get_task = _TASKS.select, _TASKS.get
list_workers, get_worker = _WORKERS.select, _WORKERS.get
list_objects = _Table(common.ObjectState, _objects).select
