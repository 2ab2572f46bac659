"""Keys and values for programs of ``import yr``: one namespace for each tenant, shared by drivers and workers.

    yr.kv_write("greeting", b"hello", ttl_second=60)
    yr.kv_read("greeting")          # a memoryview, == b"hello"

Keys belong to no job: they stay after ``yr.finalize``. They are the keys of ``yr.datasystem.KVClient``.
"""

from __future__ import annotations

import itertools
import math
import operator
import re
import time
from dataclasses import dataclass, field
from enum import Enum
from typing import TYPE_CHECKING, Any

from yr._core.protocol import keyframes
from yr._core.protocol.keyframes import Write
from yr._core.protocol.wire import Failure, Place
from yr._core.services.keys import COMMUNICATION, NOT_FOUND, PARAM_INVALID, REASONS
from yr._core.transport.session import SessionLost
from yr.config import CacheType
from yr.err_type import ErrorCode, ErrorInfo, ModuleCode
from yr.exception import KeyTimeoutError, remote_error
from yr.runtime_holder import global_runtime

if TYPE_CHECKING:
    from yr._core.services.keys import Answer
    from yr._core.services.runtime import Runtime

DEFAULT_TIMEOUT = 300  # seconds
_REQUEST_MS = 60_000  # what everything but waiting for a key may take
_LONGEST_TTL = 0xFFFFFFFF  # seconds
_LONGEST_MS = 3_600_000  # of one question; who waits longer asks again


class ExistenceOpt(Enum):
    """What a write does with a key that exists: replace the value, or fail (``NX``)."""

    NONE = 0
    NX = 1


class WriteMode(Enum):
    """What a write promises. The modes with ``L2_CACHE`` in their names are those of openYuanrong.

    Attributes:
        CACHE: the value may be missing at any time, and is never outdated.
        REPLICATED: it is in the memory of two nodes. After a loss, calls raise ``KeyLostError``.
        DURABLE: every change is on disk before anybody can see it.
    """

    NONE_L2_CACHE = 0
    WRITE_THROUGH_L2_CACHE = 1
    WRITE_BACK_L2_CACHE = 2
    NONE_L2_CACHE_EVICT = 3
    REPLICATED = 5
    DURABLE = 6
    CACHE = 7


# Released programs iterate over exactly four modes. Like aliases, the promises are found only by name and by value.
del WriteMode._member_names_[4:]


@dataclass
class SetParam:
    """How ``kv_set`` keeps a value; the fields are the arguments of :func:`kv_write`."""

    existence: ExistenceOpt = ExistenceOpt.NONE
    write_mode: WriteMode = WriteMode.NONE_L2_CACHE
    ttl_second: int = 0
    cache_type: CacheType = CacheType.MEMORY
    second_holder: bool = False


@dataclass
class MSetParam:
    """How ``kv_m_write_tx`` keeps values; ``existence`` must be ``NX``."""

    existence: ExistenceOpt = ExistenceOpt.NX
    write_mode: WriteMode = WriteMode.NONE_L2_CACHE
    ttl_second: int = 0
    cache_type: CacheType = CacheType.MEMORY
    second_holder: bool = False


@dataclass
class GetParam:
    """A part of a value: ``size`` bytes from ``offset``; 0 is all that follow."""

    offset: int = 0
    size: int = 0


@dataclass
class GetParams:
    """One :class:`GetParam` for each key of ``kv_get_with_param``."""

    get_params: list[GetParam] = field(default_factory=list)


# ---- writing

_DEFAULT_SET, _DEFAULT_MSET = SetParam(), MSetParam()


def kv_write(
    key: str,
    value: Any,
    existence: ExistenceOpt = ExistenceOpt.NONE,
    write_mode: WriteMode = WriteMode.NONE_L2_CACHE,
    ttl_second: int = 0,
    cache_type: CacheType = CacheType.MEMORY,
    second_holder: bool = False,
) -> None:
    """Bind a key to bytes.

    Args:
        key: 1 to 1024 letters, digits and ``~.-/_!@#%^&*()+=:;``.
        value: bytes-like, at least one byte.
        existence: ``NX`` fails if the key exists, which keeps its value.
        write_mode: stays the same until the key is deleted.
        ttl_second: seconds until the key ends, 1 to 4294967295; 0 is never.
        cache_type: where the bytes lie.
        second_holder: store a value above 4 KiB on a second node too, or fail if no other node takes it.

    Raises:
        YRRuntimeError: not initialised; (4206) the key exists; (4202) the store is full; (1001) the key or the
            value is refused.

    Example:
        yr.kv_write("config", b"...", existence=yr.ExistenceOpt.NX)
    """
    _write([key], [value], SetParam(existence, write_mode, ttl_second, cache_type, second_holder), "failed to kv_write")


def kv_write_with_param(key: str, value: Any, set_param: SetParam) -> None:
    """Like :func:`kv_write`, with its options in a ``SetParam``."""
    _write([key], [value], set_param, "failed to kv_write")


def kv_set(key: str, value: Any, set_param: SetParam = _DEFAULT_SET) -> None:
    """Like :func:`kv_write`, with its options in a ``SetParam``."""
    _write([key], [value], set_param, "failed to kv_write")


def kv_m_write_tx(keys: list[str], values: list, m_set_param: MSetParam = _DEFAULT_MSET) -> None:
    """Bind keys that do not exist yet, or none of them. Deprecated: readers may see some of them before it fails.

    Raises:
        ValueError: there are not as many values as keys, or ``existence`` is not ``NX``.
        YRRuntimeError: (4206) one of the keys exists.
    """
    if len(keys) != len(values):
        raise ValueError(f"invalid param: {len(keys)} keys with {len(values)} values")
    if m_set_param.existence is not ExistenceOpt.NX:
        raise ValueError("invalid param: existence should be NX.")
    _write(keys, values, m_set_param, "failed to kv_m_write_tx")


def _write(keys: list[str], values: list, param: Any, prefix: str) -> None:
    runtime = global_runtime.get_runtime()
    names = _names(keys, prefix)
    writes = [Write(name, _bytes_of(value, key, prefix)) for key, name, value in zip(keys, names, values)]
    options = (param.write_mode.value, _lifetime(param.ttl_second, prefix), param.existence.value)
    flags = keyframes.DISK if param.cache_type is CacheType.DISK else 0
    if getattr(param, "second_holder", False):
        flags |= keyframes.SECOND_HOLDER
    answer = _asked(prefix, runtime.keys.set_all, writes, _REQUEST_MS, *options, flags=flags)
    if answer.items:
        failed = {item.index for item in answer.items}
        written = [name for k, name in enumerate(names) if k not in failed]
        if written:
            runtime.keys.names(keyframes.DELETE, written, _REQUEST_MS)
        code = answer.items[0].code
        text = answer.text or f"key {keys[answer.items[0].index]!r} was refused{_reason(code)}"
        raise _error(code, f"set KV error, errCode: {code}, errMsg: {text}", prefix)
    if answer.code:
        raise _error(answer.code, answer.text, prefix)


# ---- reading


def kv_read(key: Any, timeout: float = DEFAULT_TIMEOUT) -> Any:
    """Return the value of a key, or the values of a list of keys, as ``memoryview``.

    Args:
        key: a key, or a list of them.
        timeout: how many seconds to wait for keys that do not exist yet; 0 does not wait, -1 waits for ever.

    Raises:
        KeyNotFoundError: (4005) a key does not exist; the text names it. The error is also a ``YRTimeoutError``.
        KeyLostError: (422900) a replicated key may be lost.
        YRRuntimeError: not initialised, or a value cannot be had; (421002) its node is unreachable, so try again.

    Example:
        yr.kv_read("greeting", timeout=0)
        first, second = yr.kv_read(["a", "b"])
    """
    keys = [key] if isinstance(key, str) else list(key)
    found = _read(keys, timeout, None, "failed to kv_read")
    missing = [k for k, value in zip(keys, found) if value is None]
    if missing:
        raise _missing(missing, len(keys), timeout, "failed to kv_read")
    return found[0] if isinstance(key, str) else found


def kv_get(key: Any, timeout: float = DEFAULT_TIMEOUT) -> Any:
    """Like :func:`kv_read`, with a ``timeout`` above 0 or -1.

    Raises:
        ValueError: the timeout is 0, or negative and not -1.
    """
    if timeout != -1 and not timeout > 0:
        raise ValueError("Parameter 'timeout' should be greater than 0 or equal to -1 (no timeout)")
    return kv_read(key, timeout)


def kv_get_with_param(keys: list[str], get_params: GetParams, timeout: float = DEFAULT_TIMEOUT) -> list:
    """Return a part of the value of each key, ``None`` where a key does not exist.

    Args:
        keys: a list of keys.
        get_params: a part for each of them.
        timeout: as for :func:`kv_read`.

    Raises:
        ValueError: the timeout is below -1, or there are not as many parts as keys.
        OverflowError: an offset or a size is negative, or has more than 64 bits.
        YRTimeoutError: (4005) none of the keys exists.
    """
    if timeout < -1:
        raise ValueError("Parameter 'timeout' should be greater than or equal to -1 (no timeout)")
    parts = get_params.get_params
    if not parts:
        raise ValueError("Get params does not accept empty list")
    if len(parts) != len(keys):
        raise ValueError("Get params size is not equal to keys size")
    ranges = [(_whole("offset", part.offset), _whole("size", part.size)) for part in parts]
    for number in itertools.chain(*ranges):
        if not 0 <= number < 1 << 64:
            raise OverflowError(
                f"can't convert {'negative' if number < 0 else 'so large a'} value to uint64_t: {number}"
            )
    found = _read(keys, timeout, ranges, "failed to kv_get_with_param")
    if all(value is None for value in found):
        raise _missing(keys, len(keys), timeout, "failed to kv_get_with_param")
    return found


def _read(keys: list[str], timeout: float, parts: list | None, prefix: str) -> list:
    """Return the values of keys, ``None`` where one is missing when the time is over."""
    runtime = global_runtime.get_runtime()
    names = _names(keys, prefix)
    found = _values(runtime, _asked(prefix, runtime.keys.get_all, names, 0, parts), prefix)
    if timeout and None in found:
        end = math.inf if timeout == -1 else time.monotonic() + timeout
        with runtime.blocked():
            while None in found and (left := end - time.monotonic()) > 0:
                wait = math.ceil(min(left * 1000, _LONGEST_MS))
                found = _values(runtime, _asked(prefix, runtime.keys.get_all, names, wait, parts), prefix)
    return found


def _values(runtime: Runtime, answer: Answer, prefix: str) -> list:
    if not answer.items:
        raise _error(answer.code, answer.text, prefix)
    found: list = []
    for id, value in answer.items:
        if type(value) is Place:
            found.append(runtime.keys.view(id, value))
        elif not isinstance(value, Failure):
            found.append(memoryview(value))
        elif value.code == NOT_FOUND:
            found.append(None)
        else:
            raise _error(value.code, bytes(value.payload).decode("utf-8", "replace"), prefix)
    return found


# ---- deleting


def kv_del(key: Any) -> None:
    """Delete a key, or a list of keys. Deleting what does not exist succeeds."""
    runtime = global_runtime.get_runtime()
    prefix = "failed to kv_del"
    keys = [key] if isinstance(key, str) else list(key)
    answer = _asked(prefix, runtime.keys.names, keyframes.DELETE, _names(keys, prefix), _REQUEST_MS)
    if answer.code or answer.items:
        code = answer.code or answer.items[0].code
        raise _error(code, answer.text or f"{len(answer.items)} keys remain{_reason(code)}", prefix)


# ---- shared


_KEY = re.compile(r"[a-zA-Z0-9~./_!@#%^&*()+=:;-]{1,1024}").fullmatch


def _names(keys: list[str], prefix: str) -> list[bytes]:
    for key in keys:
        if not isinstance(key, str):
            raise TypeError(f"invalid type for 'key', actual: {type(key)}, expect: {str}")
        if not key:
            raise _error(PARAM_INVALID, "the key is empty", prefix)
        if not _KEY(key):
            rule = "1 to 1024 letters, digits and ~.-/_!@#%^&*()+=:;"
            raise _error(PARAM_INVALID, f"invalid key: {key!r}, please use {rule}", prefix)
    return [key.encode() for key in keys]


def _lifetime(ttl_second: Any, prefix: str) -> int:
    seconds = _whole("ttl_second", ttl_second)
    if not 0 <= seconds <= _LONGEST_TTL:
        text = f"invalid ttl_second: {ttl_second}, please set 1 to {_LONGEST_TTL}, or 0 for a key without an end"
        raise _error(PARAM_INVALID, text, prefix)
    return seconds


def _whole(name: str, value: Any) -> int:
    try:
        return operator.index(value)
    except TypeError:
        raise TypeError(f"invalid type for '{name}', actual: {value!r}, expect: {int}") from None


def _bytes_of(value: Any, key: str, prefix: str) -> Any:
    if type(value) is not bytes:
        value = memoryview(value).cast("B") if memoryview(value).c_contiguous else memoryview(value).tobytes()
    if not len(value):
        raise _error(PARAM_INVALID, f"the value for key {key!r} is empty", prefix)
    return value


def _asked(prefix: str, question: Any, *args: Any, **options: Any) -> Answer:
    try:
        return question(*args, **options)
    except SessionLost as e:
        raise _error(COMMUNICATION, str(e), prefix) from None


def _reason(code: int) -> str:
    return f": {REASONS[code]}" if code in REASONS else ""


def _error(code: int, text: str, prefix: str) -> Exception:
    return remote_error(code, text.encode(), False, prefix)


def _missing(keys: list[str], asked: int, timeout: float, prefix: str) -> Exception:
    how = "all failed" if len(keys) == asked else "partial failed"
    text = (
        f"Get timeout {int(timeout * 1000)}ms from datasystem, {how}: ({len(keys)}). "
        f"Failed objects: [ {' '.join(keys[:10])} ]"
    )
    info = ErrorInfo(ErrorCode.ERR_GET_OPERATION_FAILED, ModuleCode.RUNTIME, text)
    return KeyTimeoutError.from_error_info(info, prefix)
