"""Calling one function service from the handler of another.

answer = yr.Function("resize:latest").invoke({"width": 100}).get()
"""

from __future__ import annotations

import json
import os
import re
from dataclasses import dataclass, field
from typing import Any

from yr import log
from yr._core.process import tracing
from yr.functionsdk import _service
from yr.functionsdk.context import Context
from yr.object_ref import ObjectRef

__all__ = ["Function", "InvokeOptions"]

MAX_BODY = 6 << 20  # bytes
SERVICE = "RUNTIME_SERVICE_FUNC_VERSION"  # of the function that calls: "0@<service>@<function>"

_NAME = re.compile(r"[a-zA-Z]([a-zA-Z0-9_-]*[a-zA-Z0-9])?")
_VERSION = re.compile(r"[a-zA-Z0-9]([a-zA-Z0-9_.-]*[a-zA-Z0-9])?")
_LONGEST_NAME, _LONGEST_VERSION, _LONGEST_ALIAS = 60, 32, 63


@dataclass
class InvokeOptions:
    """What the called function's instance gets; 0 is the registered value.

    Attributes:
        cpu: millicores.
        memory: MB.
        custom_resources: name to amount.
        concurrency, pod_labels, labels: accepted; the function has those that it was registered with.
        alias_params: values that the rules of an alias look at.
    """

    cpu: int = 0
    memory: int = 0
    concurrency: int = 100
    custom_resources: dict[str, float] = field(default_factory=dict)
    pod_labels: dict[str, str] = field(default_factory=dict)
    labels: list[str] = field(default_factory=list)
    alias_params: dict[str, str] = field(default_factory=dict)


class Function:
    """Another function of the same service.

    Args:
        function_name: ``name``, ``name:version`` or ``name:!alias``.
        context_: of the request that is being handled.

    Raises:
        TypeError: the name is no str.
        ValueError: a part is too long or has other characters than letters, digits, ``_`` and ``-``.
    """

    def __init__(self, function_name: str, context_: Context | None = None) -> None:
        self.name, self.version = _parts(function_name)
        self.context = context_
        self.invoke_options = InvokeOptions()

    def options(self, invoke_options: InvokeOptions) -> Function:
        """Set the options of this and every later call; return this function."""
        self.invoke_options = invoke_options
        return self

    @property
    def function_id(self) -> str:
        """``default/0@<service>@<name>/<version>``.

        Raises:
            RuntimeError: this process handles no requests of a service.
            ValueError: the environment names no service.
        """
        own = os.environ.get(SERVICE)
        if not own:
            raise RuntimeError(f"{SERVICE} is not set: a Function is called from the handler of another")
        parts = own.split("@")
        if len(parts) < 2:
            raise ValueError(f"invalid {SERVICE}: {own!r}, expect 0@<service>@<function>")
        return f"default/0@{parts[1]}@{self.name}/{self.version}"

    def invoke(self, payload: str | dict[str, Any]) -> ObjectRef:
        """Call the function; ``get`` of the reference gives its result, or raises what it failed with.

        Args:
            payload: JSON text, or a dict that becomes it; at most 6 MiB.

        Raises:
            TypeError: neither JSON text nor a dict.
            ValueError: null, or too long.
            YRRuntimeError: (1015) this process is no instance of a service.
        """
        body, wanted = _checked(payload), self.function_id
        if _service.invoke is None:
            raise _service.missing(f"calling {wanted}", "whose handler makes the call")
        _, name, version = wanted.split("/")
        return _service.invoke(name, version, self._headers(), body)

    def _headers(self) -> dict[str, str]:
        options, context = self.invoke_options, self.context
        headers = {
            "X-Instance-Cpu": options.cpu,
            "X-Instance-Memory": options.memory,
            "X-Instance-Custom-Resource": options.custom_resources and json.dumps(options.custom_resources),
            "X-Invoke-Alias": options.alias_params and json.dumps(options.alias_params),
            "X-Trace-Id": context.get_trace_id() if context else log.get_trace_id(),
            "Traceparent": tracing.traceparent() or (context and context.get_invoke_property().get("traceparent")),
        }
        return {name: str(value) for name, value in headers.items() if value}


def _parts(function_name: str) -> tuple[str, str]:
    if not isinstance(function_name, str):
        raise TypeError(f"invalid type for 'function_name', actual: {type(function_name)}, expect: {str}")
    name, _, version = function_name.partition(":")
    _check_part("function name", name, _NAME, _LONGEST_NAME)
    if version.startswith("!"):
        _check_part("alias", version[1:], _NAME, _LONGEST_ALIAS)
    elif version:
        _check_part("version", version, _VERSION, _LONGEST_VERSION)
    return name, version or "latest"


def _check_part(what: str, text: str, form: re.Pattern[str], longest: int) -> None:
    if len(text) > longest or not form.fullmatch(text):
        raise ValueError(f"invalid {what}: {text!r}, expect {form.pattern} with at most {longest} characters")


def _checked(payload: Any) -> str:
    if isinstance(payload, dict):
        payload = json.dumps(payload)
    if not isinstance(payload, str):
        raise TypeError(f"invalid type for 'payload', actual: {type(payload)}, expect: JSON text or a dict")
    if len(payload.encode()) > MAX_BODY:
        raise ValueError(f"a payload of {len(payload.encode())} bytes, at most {MAX_BODY} are allowed")
    try:
        if json.loads(payload) is None:
            raise ValueError("the payload is null")
    except json.JSONDecodeError as e:
        raise TypeError(f"the payload is no JSON: {e}") from None
    return payload
