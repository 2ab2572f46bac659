"""Ray's internal key-value store, on yr's keys. Tune passes its trainables to workers through it."""

from __future__ import annotations

import functools
import hashlib

import yr
from yr import apis, kv
from yr.ray._unsupported import placeholder

_MARK = b"="  # precedes each value, because a value of yr cannot be empty
_KEY_EXISTS = 4206

_internal_kv_initialized = apis.is_initialized
__getattr__ = functools.partial(placeholder, __name__)


def _as_bytes(text: str | bytes) -> bytes:
    return text.encode() if isinstance(text, str) else text


def _yr_key(key: str | bytes, namespace: str | bytes | None) -> str:
    return "ray:" + hashlib.sha256(repr((_as_bytes(namespace or b""), _as_bytes(key))).encode()).hexdigest()


def _internal_kv_get(key: str | bytes, *, namespace: str | bytes | None = None) -> bytes | None:
    try:
        return bytes(kv.kv_read(_yr_key(key, namespace), 0)[len(_MARK) :])
    except yr.YRTimeoutError:
        return None


def _internal_kv_exists(key: str | bytes, *, namespace: str | bytes | None = None) -> bool:
    return _internal_kv_get(key, namespace=namespace) is not None


def _internal_kv_put(
    key: str | bytes, value: str | bytes, overwrite: bool = True, *, namespace: str | bytes | None = None
) -> bool:
    """Store a value, and return whether the key already existed."""
    name, stored = _yr_key(key, namespace), _MARK + _as_bytes(value)
    try:
        kv.kv_write(name, stored, kv.ExistenceOpt.NX)
        return False
    except yr.YRError as error:
        if error.code != _KEY_EXISTS:
            raise
    if overwrite:
        kv.kv_write(name, stored)
    return True


def _internal_kv_del(key: str | bytes, *, namespace: str | bytes | None = None) -> int:
    """Delete a key, and return 1 if it existed."""
    existed = _internal_kv_exists(key, namespace=namespace)
    kv.kv_del(_yr_key(key, namespace))
    return int(existed)
