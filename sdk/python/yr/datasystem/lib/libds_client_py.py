"""The names of openYuanrong's native extension ``libds_client_py``, in Python on top of ``yr._core``.

The public clients reach everything below them through this one module, so that a program (or a test)
may put another one in its place. Names are resolved when they are first used.
"""

from __future__ import annotations

import importlib
from typing import Any

# module beside this one -> names that it defines
_MODULES: dict[str, tuple[str, ...]] = {
    "status": ("Status", "Context", "NOT_READY"),
    "enums": (
        "CacheType",
        "ConsistencyType",
        "DataType",
        "ExistenceOpt",
        "LifetimeType",
        "ServiceAffinityPolicy",
        "WriteMode",
    ),
    "keys": ("KVClient", "ReadParam", "SetParam"),
    "state": ("accept_loss", "list_keys", "time_to_live"),
    "counters": ("compare_and_set", "increment"),
    "locks": ("Claim",),
    "buffers": ("Buffer", "ReadOnlyBuffer", "StateValueBuffer"),
    "objects": ("ObjectClient",),
    "streams": ("StreamClient", "Producer", "Consumer", "Element"),
    "devices": ("AsyncResultFuture", "Blob", "DeviceBlobList", "Future", "HeteroClient", "MetaInfo"),
    "discovery": (
        "CoordinatorServiceDiscovery",
        "CoordinatorServiceDiscoveryOptions",
        "SensitiveValue",
        "ServiceDiscovery",
        "ServiceDiscoveryOptions",
    ),
}

_HOME = {name: module for module, names in _MODULES.items() for name in names}
__all__ = list(_HOME)


def __getattr__(name: str) -> Any:
    try:
        module = _HOME[name]
    except KeyError:
        raise AttributeError(f"module '{__name__}' has no attribute '{name}'") from None
    value = getattr(importlib.import_module(f"yr.datasystem.lib.{module}"), name)
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    return sorted({*globals(), *_HOME})
