"""Ray's internal key-value store, on yr's keys. Tune passes its trainables to workers through it."""

from __future__ import annotations

import functools
import hashlib

import yr
from yr import apis, kv
from yr.ray._unsupported import placeholder

_MARK = b"="  # precedes each value, because a value of yr cannot be empty
_KEY_EXISTS = 4206
_IN_MEMORY, _ON_DISK = kv.WriteMode.NONE_L2_CACHE, kv.WriteMode.WRITE_THROUGH_L2_CACHE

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
    return _put(key, value, overwrite, namespace, _IN_MEMORY)


def _put(
    key: str | bytes, value: str | bytes, overwrite: bool, namespace: str | bytes | None, mode: kv.WriteMode
) -> bool:
    name, stored = _yr_key(key, namespace), _MARK + _as_bytes(value)
    try:
        kv.kv_write(name, stored, kv.ExistenceOpt.NX, mode)
        return False
    except yr.YRError as error:
        if error.code != _KEY_EXISTS:
            raise
    if overwrite:
        try:
            kv.kv_write(name, stored, write_mode=mode)
        except yr.YRError as error:
            if "keeps its write mode" not in str(error):
                raise
            kv.kv_write(name, stored, write_mode=_IN_MEMORY if mode is _ON_DISK else _ON_DISK)
    return True


def _internal_kv_del(key: str | bytes, *, namespace: str | bytes | None = None) -> int:
    """Delete a key, and return 1 if it existed."""
    existed = _internal_kv_exists(key, namespace=namespace)
    kv.kv_del(_yr_key(key, namespace))
    return int(existed)
