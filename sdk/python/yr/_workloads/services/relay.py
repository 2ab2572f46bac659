"""``yr.Function``: a handler's call of another function is a request to its own node, made in another thread."""

from __future__ import annotations

import json
import os
from contextlib import closing
from functools import cache
from typing import Any

from yr._core.process import tracing
from yr._core.transport.http import Connection
from yr.decorator._descriptor import ClassDescriptor
from yr.decorator.instance_proxy import InstanceProxy
from yr.exception import YRRuntimeError
from yr.object_ref import ObjectRef


@cache
def _host() -> Any:
    return InstanceProxy(ClassDescriptor("", "Host", False, None), os.environ["INSTANCE_ID"], False)


def invoke(name: str, version: str, headers: dict[str, str], body: str) -> ObjectRef:
    """Have this instance call :func:`request`, so that its result is an object like any other."""
    with tracing.Scope(tracing.unsampled()):  # the request has the span
        ref: ObjectRef = _host().relay.invoke(name, version, headers, body)
    return ref


def request(name: str, version: str, headers: dict[str, str], body: str) -> Any:
    """Call a function of this tenant and wait for its result."""
    urn = f"sn:cn:yrk:{os.environ['RUNTIME_PROJECT_ID']}:function:{name}:{version}"
    with closing(Connection(os.environ["YR_AGENT_SOCKET"], None)) as connection:
        raw = {header: value.encode() for header, value in headers.items()}
        connection.request("POST", f"/serverless/v1/functions/{urn}/invocations", body.encode(), raw)
        response = connection.getresponse()
        result = json.loads(response.read())
    if response.status != 200:
        raise YRRuntimeError(code=result["code"], message=f"calling {urn}: {result['message']}")
    return result
