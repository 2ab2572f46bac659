"""What the cluster's nodes have and offer: ``yr.nodes`` and ``yr.resources``."""

from __future__ import annotations

from typing import Any, NamedTuple

from yr.err_type import ErrorInfo, ModuleCode
from yr.exception import YRRuntimeError
from yr.runtime_holder import global_runtime

_TIMEOUT = 10.0  # seconds
_NO_MASTER, _TOO_SLOW = 9006, 9007


class Node(NamedTuple):
    """A node of the cluster. CPU is in millicores, and Memory in MB."""

    id: str
    host: str
    port: int
    master: bool
    state: str  # as `yr nodes` shows it, such as "ready", "draining", "unreachable" or "lost"
    capacity: dict[str, float]
    available: dict[str, float]
    obtainable: dict[str, float]  # what is available, or held by idle workers, which give way to other work
    labels: dict[str, str]
    store_capacity: int  # bytes of shared memory
    store_used: int

    @property
    def alive(self) -> bool:
        """Whether the node is neither unreachable nor lost."""
        return self.state not in ("unreachable", "lost")


def resources() -> list[dict[str, Any]]:
    """The nodes of the cluster, and what is free there.

    Returns:
        For each node ``id``, ``status`` (0: it takes work, 1: it does not), ``capacity`` and ``allocatable``
        (``{"CPU": millicores, "Memory": MB, ...}``) and ``labels`` (``{key: [values]}``).

    Raises:
        YRRuntimeError: (9006) there is no cluster to ask, (9007) it did not answer in time; not initialised.

    Example:
        free = sum(node["allocatable"]["CPU"] for node in yr.resources())
    """
    return [
        {
            "id": node.id,
            "status": 0 if node.state == "ready" else 1,
            "capacity": node.capacity,
            "allocatable": node.available,
            "labels": {key: values.split(",") for key, values in node.labels.items()},
        }
        for node in nodes()
        if node.alive
    ]


def nodes() -> list[Node]:
    """Return all nodes, also unreachable and lost ones, with their resources. Raises like ``yr.resources``."""
    from yr._core.transport import http  # its imports cost more than the rest of this package

    runtime = global_runtime.get_runtime()
    try:
        session = runtime.session
    except RuntimeError:  # there is none
        raise RuntimeError("resources is not supported in local mode") from None
    try:
        views = http.items(session.path, "/yr/v1/nodes", _TIMEOUT)
    except TimeoutError:
        raise _error(_TOO_SLOW, f"the cluster did not answer within {_TIMEOUT:g} s") from None
    except http.DaemonSilent as e:
        raise _error(_NO_MASTER, str(e)) from None
    return list(map(_node, views))


def _node(view: dict[str, Any]) -> Node:
    host, _, port = view["address"].rpartition(":")
    return Node(
        id=view["id"],
        host=host.strip("[]"),
        port=int(port or 0),
        master=view["master"],
        state=view["state"],
        capacity=_amounts(view["capacity"]),
        available=_amounts(view["available"]),
        obtainable=_amounts(view.get("obtainable") or view["available"]),
        labels=view.get("labels") or {},
        store_capacity=view["store"]["capacity"],
        store_used=view["store"]["live"],
    )


def _amounts(amounts: dict[str, float] | None) -> dict[str, float]:
    return {name: float(amount) for name, amount in (amounts or {}).items()}


def _error(code: int, text: str) -> YRRuntimeError:
    error = YRRuntimeError.from_error_info(ErrorInfo(code, ModuleCode.RUNTIME, text), "failed to get resources")
    assert isinstance(error, YRRuntimeError)
    return error
