"""``ray._config``: settings of Ray that its libraries read. As in Ray, the variable ``RAY_<name>`` changes one."""

from __future__ import annotations

import os
from typing import Callable

from yr.ray._unsupported import message

_DEFAULTS = {"grpc_client_keepalive_time_ms": 300_000, "grpc_client_keepalive_timeout_ms": 120_000}


def __getattr__(name: str) -> Callable[[], int]:
    if name not in _DEFAULTS:
        raise AttributeError(message(f"ray._config.{name}"))
    return lambda: int(os.environ.get(f"RAY_{name}", _DEFAULTS[name]))
