"""openYuanrong's data system for Python programs: keys, objects, streams and device objects.

    from yr.datasystem import KVClient

    client = KVClient("127.0.0.1", 31501)
    client.init()
    client.set("greeting", b"hello")

Importing this package does no work: every name is resolved when it is first used.
"""

from __future__ import annotations

import importlib
from typing import Any

# name -> module that defines it
_LAZY_EXPORTS: dict[str, str] = {
    "DsClient": "ds_client",
    # Keys
    "KVClient": "kv_client",
    "AsyncKVClient": "async_kv_client",
    "OutcomeUnknownError": "errors",
    "KeyLostError": "errors",
    "KeyNotFoundError": "errors",
    "Lock": "lock",
    "LockLostError": "errors",
    "LockTimeoutError": "errors",
    # Objects
    "ObjectClient": "object_client",
    "Buffer": "object_client",
    "ConsistencyType": "object_client",
    "WriteMode": "object_client",
    # Streams
    "StreamClient": "stream_client",
    "SubconfigType": "stream_client",
    # Device objects
    "HeteroClient": "hetero_client",
    "Blob": "hetero_client",
    "DeviceBlobList": "hetero_client",
    "Future": "hetero_client",
    "FutureTimeoutException": "hetero_client",
    "MetaInfo": "hetero_client",
    "DsTensorClient": "ds_tensor_client",
    "CopyRange": "ds_tensor_client",
    "TransferEngine": "transfer_engine",
    "Result": "transfer_engine",
    "ErrorCode": "transfer_engine",
    # Which worker to talk to
    "ServiceDiscovery": "service_discovery",
    "ServiceDiscoveryOptions": "service_discovery",
    "CoordinatorServiceDiscovery": "service_discovery",
    "CoordinatorServiceDiscoveryOptions": "service_discovery",
    "ServiceAffinityPolicy": "service_discovery",
    # What all of them share
    "Context": "util",
    "Status": "util",
}

__all__ = list(_LAZY_EXPORTS)


def __getattr__(name: str) -> Any:
    try:
        module = _LAZY_EXPORTS[name]
    except KeyError:
        raise AttributeError(f"module 'yr.datasystem' has no attribute '{name}'") from None
    value = getattr(importlib.import_module(f"yr.datasystem.{module}"), name)
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    return sorted({*globals(), *_LAZY_EXPORTS})
