"""The rows of the state lists. They have those of Ray's fields that yr records, and IDs are hexadecimal."""

from __future__ import annotations

import functools
from dataclasses import asdict, dataclass
from typing import Any, NoReturn, TypeVar

from yr.ray._unsupported import message, placeholder

DEFAULT_LIMIT = 100
RAY_MAX_LIMIT_FROM_API_SERVER = 10_000
_Row = TypeVar("_Row")
__getattr__ = functools.partial(placeholder, __name__)


@dataclass
class StateSchema:
    """A row, whose fields can also be read like those of a dict."""

    def asdict(self) -> dict[str, Any]:
        """Return all fields."""
        return asdict(self)

    def get(self, name: str, default: Any = None) -> Any:
        """Return a field, or the default."""
        return getattr(self, name, default)

    def __getitem__(self, name: str) -> Any:
        return getattr(self, name)

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(message(f"{type(self).__name__}.{name}"))


def _with_short_form(cls: type[_Row]) -> type[_Row]:
    """Let the constructor also take exactly the arguments of ``_short_form``."""
    full_form = cls.__init__

    @functools.wraps(full_form)
    def __init__(self: _Row, *args: Any, **kwargs: Any) -> None:
        if len(args) + len(kwargs) == _short_form.__code__.co_argcount:
            args, kwargs = _short_form(*args, **kwargs), {}
        full_form(self, *args, **kwargs)

    cls.__init__ = __init__  # type: ignore[method-assign,assignment]
    return cls


def _short_form(actor_id: str, class_name: str, name: str, state: str, node_id: str, pid: int) -> tuple[Any, ...]:
    return actor_id, class_name, state, "", name, node_id, pid, "", {}, False, 0


@_with_short_form
@dataclass
class ActorState(StateSchema):
    """An actor that is alive, or has ended recently.

    As in yr 0.3, ``ActorState(actor_id, class_name, name, state, node_id, pid)`` works too. Its other fields are empty.
    """

    actor_id: str
    class_name: str
    state: str
    job_id: str
    name: str
    node_id: str
    pid: int
    ray_namespace: str  # empty for an actor without a name
    required_resources: dict[str, float]
    is_detached: bool
    num_restarts: int
    placement_group_id: str | None = None
    death_cause: dict[str, Any] | None = None

    def __hash__(self) -> int:
        return hash(self.actor_id)


@dataclass
class NodeState(StateSchema):
    """A live or lost node."""

    node_id: str
    node_ip: str
    is_head_node: bool
    state: str
    node_name: str
    resources_total: dict[str, float]
    labels: dict[str, str]


@dataclass
class PlacementGroupState(StateSchema):
    """A placement group that has not been removed."""

    placement_group_id: str
    name: str
    state: str
    bundles: list[dict[str, Any]]  # each with unit_resources and node_id


@dataclass
class TaskState(StateSchema):
    """An unfinished call of a task or a method."""

    task_id: str
    attempt_number: int
    name: str
    func_or_class_name: str
    state: str
    job_id: str
    node_id: str | None  # None until the call has a worker
    worker_pid: int | None
    type: str = "NORMAL_TASK"  # or "ACTOR_TASK"
    actor_id: str | None = None


@dataclass
class ObjectState(StateSchema):
    """An object that has a value."""

    object_id: str
    object_size: int  # bytes


@dataclass
class WorkerState(StateSchema):
    """A live worker."""

    worker_id: str
    node_id: str
    pid: int
