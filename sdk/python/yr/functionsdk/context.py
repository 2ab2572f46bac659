"""What a handler knows of its request and of its function: the second argument of ``handler(event, context)``."""

from __future__ import annotations

import json
import logging
import os
import time
from collections.abc import Mapping
from functools import cached_property
from typing import Any

from yr.functionsdk.stream import Stream
from yr.session_service import ManagedSessionObj, SessionService

__all__ = ["Context"]

DEFAULT_TIMEOUT = 3  # seconds


class Context:
    """One request, and the function that it is for.

    What belongs to the function comes from the environment (``RUNTIME_*``), what belongs to the request from its
    headers. A handler's test makes one with ``yr.Context({"X-Trace-Id": "1"})``.

    Args:
        headers: of the request; their case does not matter.
        stream: where events of the answer go.
    """

    _state: Any = None
    _lines = b""
    _session: ManagedSessionObj | None = None

    def __init__(self, headers: Mapping[str, str] | None = None, stream: Stream | None = None) -> None:
        self._started = time.monotonic()
        if headers:
            self._headers = {name.lower(): value for name, value in headers.items()}
        if stream:
            self._stream = stream

    # Most handlers ask for little: nothing is read before they do.

    @cached_property
    def _headers(self) -> dict[str, str]:
        lines = (line.partition(":") for line in self._lines.decode(errors="replace").split("\n") if line)
        return {name.lower(): value for name, _, value in lines}

    @cached_property
    def _stream(self) -> Stream:
        return Stream()

    @cached_property
    def _trace_id(self) -> str:
        return self._header("X-Trace-Id") or self._header("X-Request-Id")

    @cached_property
    def _credentials(self) -> dict[str, str]:
        return {name: self._header(header) for name, header in _CREDENTIALS.items()}

    @cached_property
    def _instance_id(self) -> str:
        return os.environ.get("INSTANCE_ID", "")

    @cached_property
    def _session_id(self) -> str:
        return _session_id(self._header("X-Instance-Session"))

    @cached_property
    def invoke_id(self) -> str:
        """Names this call of the handler."""
        return self._header("X-Request-Id")

    def _header(self, name: str) -> str:
        return self._headers.get(name.lower(), "")

    # ---- the request

    def getRequestID(self) -> str:
        """The id of the request: header ``X-Trace-Id``, else ``X-Request-Id``."""
        return self._trace_id

    def get_trace_id(self) -> str:
        """The same as ``getRequestID``."""
        return self._trace_id

    def set_trace_id(self, trace_id: str) -> None:
        """Replace the id of the request."""
        self._trace_id = trace_id

    def get_invoke_id(self) -> str:
        """The id of this call of the handler."""
        return self.invoke_id

    def get_invoke_property(self) -> dict[str, str]:
        """The request's headers, with names in lower case."""
        return dict(self._headers)

    def get_stream(self) -> Stream:
        """Where the handler writes events of its answer."""
        return self._stream

    def get_session_id(self) -> str:
        """The session that the request belongs to, or the empty text."""
        return self._session_id

    def set_session_id(self, session_id: str) -> None:
        """Replace the session."""
        self._session_id = session_id

    def get_session_service(self) -> SessionService:
        """The way to the state of the request's session."""
        return SessionService(self._session_id, self._session)

    def getRunningTimeInSeconds(self) -> int:
        """How long the function may run."""
        return _number("RUNTIME_TIMEOUT", DEFAULT_TIMEOUT)

    def getRemainingTimeInMilliSeconds(self) -> int:
        """How much of that is left."""
        used = time.monotonic() - self._started
        return max(0, int((self.getRunningTimeInSeconds() - used) * 1000))

    # ---- the function

    def getTenantID(self) -> str:
        """The tenant that the function belongs to."""
        return os.environ.get("YR_TENANT_ID") or self.getProjectID()

    def getProjectID(self) -> str:
        """The project that the function belongs to."""
        return os.environ.get("RUNTIME_PROJECT_ID", "")

    def getPackage(self) -> str:
        """The name of the service that the function is part of."""
        return os.environ.get("RUNTIME_PACKAGE", "")

    def getFunctionName(self) -> str:
        """The name of the function."""
        return os.environ.get("RUNTIME_FUNC_NAME", "")

    def getVersion(self) -> str:
        """The version of the function."""
        return os.environ.get("RUNTIME_FUNC_VERSION", "")

    def getAlias(self) -> str:
        """The alias under which it was called, or the empty text."""
        return self._header("X-Function-Alias")

    def getMemorySize(self) -> int:
        """Memory of the instance, MB."""
        return _number("RUNTIME_MEMORY", 0)

    def getCPUNumber(self) -> int:
        """CPU of the instance, millicores."""
        return _number("RUNTIME_CPU", 0)

    def getUserData(self, key: str, default: Any = None) -> Any:
        """A variable of the function's configuration, secrets included."""
        return json.loads(os.environ.get("RUNTIME_USERDATA") or "{}").get(key, default)

    def getLogger(self) -> logging.Logger:
        """A logger for the handler."""
        return logging.getLogger("user-function")

    # ---- the instance

    def get_instance_id(self) -> str:
        """The id of the instance that runs the handler."""
        return self._instance_id

    def set_instance_id(self, instance_id: str) -> None:
        """Replace it."""
        self._instance_id = instance_id

    def get_state(self) -> Any:
        """What ``set_state`` was given last."""
        return self._state

    def set_state(self, state: Any) -> None:
        """Keep something with this context."""
        self._state = state

    # ---- credentials

    def getAccessKey(self) -> str:
        """The caller's access key; header ``X-Access-Key``."""
        return self._credentials["access_key"]

    def getSecretKey(self) -> str:
        """The caller's secret key; header ``X-Secret-Key``."""
        return self._credentials["secret_key"]

    def getAuthToken(self) -> str:
        """The caller's token; header ``X-Auth-Token``."""
        return self._credentials["auth_token"]

    def getSecurityAccessKey(self) -> str:
        """The temporary access key; header ``X-Security-Access-Key``."""
        return self._credentials["security_access_key"]

    def getSecuritySecretKey(self) -> str:
        """The temporary secret key; header ``X-Security-Secret-Key``."""
        return self._credentials["security_secret_key"]

    def getSecurityToken(self) -> str:
        """The temporary token; header ``X-Security-Token``."""
        return self._credentials["security_token"]

    def setAccessKey(self, value: str) -> None:
        """Replace the access key."""
        self._credentials["access_key"] = value

    def setSecretKey(self, value: str) -> None:
        """Replace the secret key."""
        self._credentials["secret_key"] = value

    def setAuthToken(self, value: str) -> None:
        """Replace the token."""
        self._credentials["auth_token"] = value

    def setSecurityAccessKey(self, value: str) -> None:
        """Replace the temporary access key."""
        self._credentials["security_access_key"] = value

    def setSecuritySecretKey(self, value: str) -> None:
        """Replace the temporary secret key."""
        self._credentials["security_secret_key"] = value

    def setSecurityToken(self, value: str) -> None:
        """Replace the temporary token."""
        self._credentials["security_token"] = value


_CREDENTIALS = {
    "access_key": "X-Access-Key",
    "secret_key": "X-Secret-Key",
    "auth_token": "X-Auth-Token",
    "security_access_key": "X-Security-Access-Key",
    "security_secret_key": "X-Security-Secret-Key",
    "security_token": "X-Security-Token",
}


def _number(variable: str, default: int) -> int:
    return int(os.environ.get(variable) or default)


def _session_id(header: str) -> str:
    if not header:
        return ""
    session = json.loads(header)
    return str(session.get("sessionID", "")) if isinstance(session, dict) else ""
