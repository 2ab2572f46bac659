"""What the cluster's nodes have and offer: ``yr.resources``."""

from __future__ import annotations

from typing import Any

from yr.err_type import ErrorInfo, ModuleCode
from yr.exception import YRRuntimeError
from yr.runtime_holder import global_runtime

_TIMEOUT = 10.0  # seconds
_NO_MASTER, _TOO_SLOW = 9006, 9007
_LOST = "lost"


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
    from yr._core import http  # its imports cost more than the rest of this package

    runtime = global_runtime.get_runtime()
    try:
        session = runtime.session
    except RuntimeError:  # there is none
        raise RuntimeError("resources is not supported in local mode") from None
    try:
        nodes = http.items(session.path, "/yr/v1/nodes", _TIMEOUT)
    except TimeoutError:
        raise _error(_TOO_SLOW, f"the cluster did not answer within {_TIMEOUT:g} s") from None
    except http.DaemonSilent as e:
        raise _error(_NO_MASTER, str(e)) from None
    return [
        {
            "id": node["id"],
            "status": 0 if node["state"] == "ready" else 1,
            "capacity": {name: float(amount) for name, amount in node["capacity"].items()},
            "allocatable": {name: float(amount) for name, amount in node["available"].items()},
            "labels": {key: values.split(",") for key, values in (node.get("labels") or {}).items()},
        }
        for node in nodes
        if node["state"] != _LOST
    ]


def _error(code: int, text: str) -> YRRuntimeError:
    error = YRRuntimeError.from_error_info(ErrorInfo(code, ModuleCode.RUNTIME, text), "failed to get resources")
    assert isinstance(error, YRRuntimeError)
    return error
