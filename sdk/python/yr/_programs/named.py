"""Finding instances by their names."""

from __future__ import annotations

import difflib
import time
from typing import Any, Callable, TypeVar

from yr._base.backoff import Backoff
from yr._core.services import runtime as core
from yr._core.services.runtime import Runtime
from yr._programs import options as _options
from yr.err_type import ErrorCode, ErrorInfo, ModuleCode
from yr.exception import YRError, YRRuntimeError, YRTimeoutError
from yr.log import get_logger
from yr.runtime_holder import global_runtime

_NEW, _RUNNING = 0, 3  # yr.InstanceState
_GOING = ("exiting", "exited", "evicting", "evicted", "fatal", "schedule_failed")
_TENANT = "default"
_LIST_TIMEOUT = 10.0  # seconds
_HINT_TIMEOUT = 1.0  # of a list that only helps to say more
_SILENCE = 0.5  # seconds until somebody who waits is told for what
_FIRST_PAUSE, _LONGEST_PAUSE = 0.01, 1.0  # seconds between two questions

Handle = TypeVar("Handle")


def find(
    name: str, namespace: str, timeout: float, handle_of: Callable[[dict[str, Any]], Handle], ready: bool = True
) -> Handle:
    """Ask until an instance of this name runs; one whose constructor still runs is not found yet.

    Args:
        name, namespace: an empty namespace is that of the job.
        timeout: seconds; 0 asks once.
        handle_of: makes the result of what was found.
        ready: False also finds an instance that does not run yet, and the caller itself.

    Raises:
        TypeError: a name is no str, or the timeout no number of at least 0.
        YRTimeoutError: not found in time.
        RuntimeError: the cluster could not be asked.
    """
    for argument, value in (("name", name), ("namespace", namespace)):
        if not isinstance(value, str):
            raise TypeError(f"invalid type for '{argument}', actual: {type(value)}, expect: {str}")
    if not isinstance(timeout, (int, float)) or timeout < 0:
        raise TypeError(f"invalid timeout, actual: {timeout!r}, expect: a number of seconds >= 0")
    prefix = f"failed to get instance: {_options.named_id(name, namespace or global_runtime.namespace)} by name"
    try:
        runtime = global_runtime.runtime_for_invoke()
    except RuntimeError as e:
        raise RuntimeError(f"{prefix}, {e}") from None
    if ready and _is_self(runtime, name, namespace):
        text = "an instance cannot look itself up; use self"
        raise YRRuntimeError.from_error_info(ErrorInfo(ErrorCode.ERR_PARAM_INVALID, ModuleCode.RUNTIME, text), prefix)
    began = time.monotonic()
    deadline = began + timeout
    backoff, silent = Backoff(_FIRST_PAUSE, _LONGEST_PAUSE), timeout > _SILENCE
    while True:
        try:
            found = runtime.lookup(name, namespace)
        except YRError as e:
            raise RuntimeError(f"{prefix}, {e}") from e
        if found is not None and found["state"] == _NEW and not ready:  # It may yet lose the name to another node.
            time.sleep(_FIRST_PAUSE)
            if time.monotonic() < deadline + _LIST_TIMEOUT:
                continue
        elif found is not None and (found["state"] == _RUNNING or not ready):
            return handle_of({**found, "key": key(name, namespace)})
        left = deadline - time.monotonic()
        if silent and time.monotonic() - began > _SILENCE:
            silent = False
            text = _missing(found, name, namespace, True)
            get_logger().warning("yr.get_instance(%r) waits for another %.3g s: %s", name, max(left, 0), text)
        if left <= 0:
            text = f"not within {timeout:g} s: {_missing(found, name, namespace, timeout > 0)}"
            info = ErrorInfo(ErrorCode.ERR_INSTANCE_NOT_FOUND, ModuleCode.RUNTIME, text)
            raise YRTimeoutError.from_error_info(info, prefix)
        time.sleep(min(backoff.next(), left))


def key(name: str, namespace: str) -> tuple[str, str]:
    """What a name is in the whole cluster: ``(namespace, name)``, whichever way the namespace was given."""
    assignment = getattr(core.current(), "assignment", None) or {}
    own = assignment.get("namespace") or global_runtime.namespace
    return namespace or own or _options.DEFAULT_NAMESPACE, name


def _missing(found: dict[str, Any] | None, name: str, namespace: str, look: bool) -> str:
    """What keeps an instance from being found, for people.

    Args:
        found: what the cluster said of the name.
        look: look for what else may have been meant. Whoever asks again and again need not pay for it.
    """
    if found is not None:
        return f"its constructor has not returned; `yr why {found['instance_id']}` tells more"
    namespace, _ = key(name, namespace)
    text = f"no instance in namespace {namespace!r} has this name"
    try:
        others = names(True, _HINT_TIMEOUT) if look else []
    except YRError:
        others = []
    elsewhere = [one["namespace"] for one in others if one["name"] == name and one["namespace"] != namespace]
    if elsewhere:
        return f"{text}, but one in {elsewhere[0]!r} has: give namespace={elsewhere[0]!r}"
    here = [one["name"] for one in others if one["namespace"] == namespace]
    close = difflib.get_close_matches(name, here, 1)
    return f"{text}; did you mean {close[0]!r}?" if close else f"{text}; `yr list instances` shows what there is"


def _is_self(runtime: Runtime, name: str, namespace: str) -> bool:
    assignment = getattr(runtime, "assignment", None)
    options = (assignment or {}).get("options") or {}
    if not name or options.get("name") != name:
        return False
    default = (assignment or {}).get("namespace") or ""
    return bool((options.get("namespace") or default) == (namespace or default))


def names(all_namespaces: bool, timeout: float = _LIST_TIMEOUT) -> list[Any]:
    """The named instances of the tenant that run or are being made; see ``yr.list_named_instances``.

    Raises:
        TypeError: ``all_namespaces`` is no bool.
        YRRuntimeError: not initialised, or the cluster could not be asked.
    """
    runtime = global_runtime.get_runtime()
    if not isinstance(all_namespaces, bool):
        raise TypeError(f"invalid type for 'all_namespaces', actual: {type(all_namespaces)}, expect: {bool}")
    assignment = runtime.assignment or {}
    own = assignment.get("namespace") or global_runtime.namespace or _options.DEFAULT_NAMESPACE
    named = [
        {"name": one["name"], "namespace": one.get("namespace") or _options.DEFAULT_NAMESPACE}
        for one in listing("failed to list named instances", timeout)
        if one.get("name") and one["state"] not in _GOING
    ]
    return named if all_namespaces else [one["name"] for one in named if one["namespace"] == own]


def listing(prefix: str, timeout: float = _LIST_TIMEOUT) -> list[dict[str, Any]]:
    """Return the tenant's instances as the HTTP API lists them. ``prefix`` starts the message of an error."""
    from yr._core.transport import http  # its imports cost more than the rest of this package

    runtime = global_runtime.get_runtime()
    tenant = (runtime.assignment or {}).get("tenant") or runtime.session.hello["tenant"] or _TENANT
    try:
        return http.items(runtime.session.path, "/yr/v1/instances", timeout, tenant=tenant)
    except (TimeoutError, http.DaemonSilent) as e:
        info = ErrorInfo(ErrorCode.ERR_INNER_COMMUNICATION, ModuleCode.RUNTIME, str(e) or "no answer in time")
        raise YRRuntimeError.from_error_info(info, prefix) from None
