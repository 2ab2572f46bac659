"""Keys and their values.

    client = KVClient("127.0.0.1", 31501)
    client.init()
    client.set("greeting", "hello", ttl_second=60)
    client.get(["greeting"], convert_to_str=True)      # ["hello"]

Values that are large lie in shared memory: ``mcreate`` gives it out to be filled, ``get_buffers`` to be read.
"""

from __future__ import annotations

import inspect
import math
import time
import warnings
from enum import Enum
from typing import Any, Callable, NamedTuple

from yr._base import edition as _edition
from yr._core.protocol.keyframes import SECOND_HOLDER
from yr.datasystem.errors import error_of
from yr.datasystem.lib import libds_client_py as ds
from yr.datasystem.lock import Lock
from yr.datasystem.object_client import CacheType, WriteMode
from yr.datasystem.util import Status, Validator, check

_MAX_UINT32 = Validator.MAX_UINT32
_VALUES = frozenset((str, bytes, bytearray, memoryview))
_NONE_L2_CACHE = WriteMode.NONE_L2_CACHE


class ExistenceOpt(Enum):
    """What a write does with a key that exists: replace the value, or keep it (``NX``)."""

    NONE = ds.ExistenceOpt.NONE
    NX = ds.ExistenceOpt.NX


class SetParam:
    """How a value is kept.

    Attributes:
        write_mode: a ``WriteMode``.
        ttl_second: seconds until the key ends; 0 is never.
        existence: an ``ExistenceOpt``.
        cache_type: a ``CacheType``.
        second_holder: as for :meth:`KVClient.set`.
    """

    def __init__(self) -> None:
        self.write_mode = WriteMode.NONE_L2_CACHE
        self.ttl_second = 0
        self.existence = ExistenceOpt.NONE
        self.cache_type = CacheType.MEMORY
        self.second_holder = False


class ReadParam(NamedTuple):
    """A part of a value: ``size`` bytes from ``offset``, fewer if it ends before; size 0 is all that follow."""

    key: str
    offset: int
    size: int


class ReadOnlyBuffer:
    """A value where it lies. Its methods raise ``RuntimeError`` when they fail."""

    def __init__(self, buffer: Any) -> None:
        self._buffer = buffer

    def immutable_data(self, with_latch: bool = False, timeout_sec: int = 60) -> memoryview:
        """Return the bytes, which stay while anything refers to the view.

        Args:
            with_latch: wait until no program has the writer's latch of the value.
            timeout_sec: how long, 1 to 2147483647 seconds.
        """
        Validator.check_args_types([["with_latch", with_latch, bool], ["timeout_sec", timeout_sec, int]])
        Validator.check_param_range("timeout_sec", timeout_sec, 1, Validator.MAX_INT32)
        status, view = self._buffer.immutable_data(with_latch, timeout_sec)
        check(status)
        return view

    def rlatch(self, timeout_sec: int = 60) -> None:
        """Wait until nobody has the writer's latch of the value, and take a reader's."""
        Validator.check_args_types([["timeout_sec", timeout_sec, int]])
        Validator.check_param_range("timeout_sec", timeout_sec, 1, Validator.MAX_INT32)
        check(self._buffer.rlatch(timeout_sec))

    def unrlatch(self) -> None:
        """Give the reader's latch back."""
        check(self._buffer.unrlatch())

    def get_size(self) -> int:
        """Return the number of bytes."""
        return self._buffer.get_size()


class KVClient:
    """A client of the node at ``host:port``. Connected by :meth:`init`; may be used by many threads.

    A forked child gets its own session with its first call. With ``enable_cross_node_connection``, the client
    continues on one of up to 8 nodes that were ready when it connected, and stays there. A node on another machine
    needs the ``token``, which access keys do not replace.

    Args:
        host: an address of the node on this machine; with ``port`` 0 both come from ``DATASYSTEM_HOST`` and
            ``DATASYSTEM_PORT``, or else it is the node that runs on this machine.
        port: any port on which the node speaks HTTP, 31501 by default.
        connect_timeout_ms: how long :meth:`init` may take; ``DATASYSTEM_CONNECT_TIME_MS`` overrides it.
        token: what the cluster asks of its clients, if anything.
        client_public_key: no effect, with a warning; the connection is a Unix socket, which needs no encryption.
        client_private_key: likewise.
        server_public_key: likewise.
        access_key: for a node that has access keys; empty is ``DATASYSTEM_ACCESS_KEY``.
        secret_key: its secret; empty is ``DATASYSTEM_SECRET_KEY``.
        tenant_id: whose keys these are; the same key of two tenants is two keys.
        enable_cross_node_connection: continue with another node when this one is lost.
        req_timeout_ms: how long other calls may take; 0 is ``connect_timeout_ms``.
        fast_transport_mem_size: accepted.
        service_discovery: chooses the node instead of ``host`` and ``port``.
    """

    def __init__(
        self,
        host: str = "",
        port: int = 0,
        connect_timeout_ms: int = 9000,
        token: str = "",
        client_public_key: str = "",
        client_private_key: str = "",
        server_public_key: str = "",
        access_key: str = "",
        secret_key: str = "",
        tenant_id: str = "",
        enable_cross_node_connection: bool = False,
        req_timeout_ms: int = 0,
        fast_transport_mem_size: int = 256 << 20,
        service_discovery: Any = None,
        enable_exclusive_connection: bool = False,  # every client has a connection of its own
    ) -> None:
        Validator.check_args_types(
            [
                ["host", host, str],
                ["port", port, int],
                ["connect_timeout_ms", connect_timeout_ms, int],
                ["token", token, str],
                ["client_public_key", client_public_key, str],
                ["client_private_key", client_private_key, str],
                ["server_public_key", server_public_key, str],
                ["access_key", access_key, str],
                ["secret_key", secret_key, str],
                ["tenant_id", tenant_id, str],
                ["enable_cross_node_connection", enable_cross_node_connection, bool],
                ["req_timeout_ms", req_timeout_ms, int],
                ["fast_transport_mem_size", fast_transport_mem_size, int],
            ]
        )
        if service_discovery is not None:
            discovery = _native_discovery(service_discovery, host, port, enable_cross_node_connection)
        elif bool(host) != bool(port):
            raise RuntimeError("host and port must be provided together, or use service_discovery")
        args = [
            host,
            port,
            connect_timeout_ms,
            token,
            client_public_key,
            client_private_key,
            server_public_key,
            access_key,
            secret_key,
            tenant_id,
            enable_cross_node_connection,
            req_timeout_ms,
            fast_transport_mem_size,
        ]
        self._client = ds.KVClient(*args) if service_discovery is None else ds.KVClient(*args, discovery)

    def init(self) -> None:
        """Connect.

        Raises:
            RuntimeError: nobody answered within the timeout; the text says what to do.
        """
        check(self._client.Init())

    def health_check(self) -> Status:
        """Say whether the client is connected and its node answers."""
        return Status(self._client.HealthCheck())

    # ---- writing

    def set(
        self,
        key: str,
        val: Any,
        write_mode: WriteMode = _NONE_L2_CACHE,
        ttl_second: int = 0,
        second_holder: bool = False,
    ) -> None:
        """hot: bind ``key`` to ``val``.

        Args:
            key: 1 to 1024 letters, digits and ``.-_!@#%^*()+=:;``.
            val: str (as UTF-8), bytes, bytearray or memoryview; at least one byte.
            write_mode: a key keeps it until it is deleted. With ``NONE_L2_CACHE``, an existing key keeps its own.
            ttl_second: seconds until the key ends; 0 is never.
            second_holder: store a value above 4 KiB on a second node too, or fail if no other node takes it.

        Raises:
            TypeError: an argument has another type, or ``ttl_second`` is negative or above 4294967295.
            RuntimeError: it failed; the text says why.
        """
        if type(key) is not str or type(val) not in _VALUES:
            Validator.check_args_types([["key", key, str], ["val", val, *_VALUES]])
        if type(val) is str:
            val = val.encode()
        elif type(val) is memoryview:
            val = _bytes_of(val)
        mode = 0
        if write_mode is not _NONE_L2_CACHE or ttl_second != 0 or type(ttl_second) is not int:
            _check_options(write_mode, ttl_second)
            mode = write_mode.value
        if second_holder:
            status = self._client.Set(key, val, mode, ttl_second, SECOND_HOLDER)
        else:
            status = self._client.Set(key, val, mode, ttl_second)
        if status.is_error():
            raise error_of(status)

    def set_value(
        self,
        val: Any,
        write_mode: WriteMode = WriteMode.NONE_L2_CACHE,
        ttl_second: int = 0,
        second_holder: bool = False,
    ) -> str:
        """Bind a new key to ``val`` and return it, or the empty string if that failed."""
        _check_options(write_mode, ttl_second)
        status, key = self._client.SetValue(_value(val), write_mode.value, ttl_second, *_flags(second_holder))
        return key if status.is_ok() else ""

    def mcreate(
        self,
        keys: list[str],
        sizes: list[int],
        write_mode: WriteMode = WriteMode.NONE_L2_CACHE,
        ttl_second: int = 0,
        second_holder: bool = False,
    ) -> list:
        """Return shared memory for values, one buffer a key: write to ``MutableData()``, then call ``mset_buffer``."""
        Validator.check_args_types([["keys", keys, list], ["sizes", sizes, list]])
        Validator.check_args_types([["an element of sizes", size, int] for size in sizes])
        _check_options(write_mode, ttl_second)
        status, buffers = self._client.MCreate(keys, sizes, write_mode.value, ttl_second, *_flags(second_holder))
        check(status)
        return buffers

    def mset_buffer(self, buffers: list) -> None:
        """Bind the keys of ``mcreate`` to what was written into their buffers. Nothing is copied from 1 MB on.

        Later writes to a buffer do not change the published value.
        """
        Validator.check_args_types([["buffers", buffers, list]])
        check(self._client.MSetBuffer(buffers))

    def mset(
        self,
        keys: list[str],
        vals: list[Any],
        write_mode: WriteMode = WriteMode.NONE_L2_CACHE,
        ttl_second: int = 0,
        existence_opt: ExistenceOpt = ExistenceOpt.NONE,
        second_holder: bool = False,
    ) -> list[str]:
        """Bind many keys, each by itself; return those for which it failed.

        With ``ExistenceOpt.NX`` keys that exist keep their values, and have not failed. A key that stands twice
        gets its first value.

        Raises:
            RuntimeError: it failed for all of them.
        """
        Validator.check_args_types([["keys", keys, list], ["vals", vals, list]])
        Validator.check_args_types([["existence_opt", existence_opt, ExistenceOpt]])
        _check_options(write_mode, ttl_second)
        values = vals if set(map(type, vals)) == {bytes} else [_value(val) for val in vals]
        status, failed = self._client.MSet(
            keys, values, write_mode.value, ttl_second, existence_opt.value, *_flags(second_holder)
        )
        check(status)
        return failed

    def msettx(self, *args: Any, **options: Any) -> None:
        """Raise ``RuntimeError``: transactions were withdrawn from the interface."""
        raise RuntimeError("MSetTx is a deprecated API and is no longer supported.")

    # ---- atomic updates

    def increment(self, key: str, amount: int = 1, write_mode: WriteMode | None = None, ttl_second: int = 0) -> int:
        """Add to a counter atomically, and return the sum. A missing key counts as 0.

        From edition 0.5 on, an increment without a response is repeated until the client's timeout, and counts once.

        A counter remembers the last increment of 128 callers for 10 minutes, and a process has one caller for each
        concurrent increment. The outcome stays unknown beyond that, while any node is older than 0.5, and if the
        counter was deleted or is missing after a restart.

        Args:
            key: its value is a signed integer of 64 bits in decimal digits.
            amount: may be negative.
            write_mode: as for :meth:`set`. Without one, an existing key keeps its own, and a new key is ``DURABLE``;
                before edition 0.5 it is ``NONE_L2_CACHE``.
            ttl_second: applies only if this call creates the key.

        Raises:
            OutcomeUnknownError: the amount was added once or not at all. The error's ``retry()`` makes it once.
            KeyLostError: the counter is replicated, and may be lost.
            RuntimeError: nothing was changed, for example because the value is no number or the sum overflows.
        """
        Validator.check_args_types([["key", key, str], ["amount", amount, int]])
        Validator.check_param_range("amount", amount, -(1 << 63), (1 << 63) - 1)
        connection = self._client._connection
        return ds.increment(connection, key, amount, _update_options(connection, write_mode, ttl_second))

    def compare_and_set(
        self, key: str, expected: Any, val: Any, write_mode: WriteMode | None = None, ttl_second: int = 0
    ) -> bool:
        """Write ``val`` only if the key has the value ``expected``, and return whether it had.

        It is repeated like :meth:`increment` and with the same limits, once all nodes have 0.6.

        Args:
            key: as for :meth:`set`.
            expected: 1 to 4096 bytes, or ``None`` for a key that must not exist.
            val: 1 to 4096 bytes, or ``None`` to delete the key.
            write_mode: as for :meth:`increment`.
            ttl_second: seconds until the new value expires; 0 is never.

        Raises:
            OutcomeUnknownError: the key was changed once or not at all. The error's ``retry()`` gives the result.
            RuntimeError: nothing was changed; the text says why.
        """
        old, new = (None if value is None else _value(value) for value in (expected, val))
        Validator.check_args_types([["key", key, str]])
        connection = self._client._connection
        return ds.compare_and_set(connection, key, old, new, _update_options(connection, write_mode, ttl_second))

    def set_if_absent(self, key: str, val: Any, write_mode: WriteMode | None = None, ttl_second: int = 0) -> bool:
        """Create a key, and return whether this call did. It is :meth:`compare_and_set` with ``expected=None``."""
        return self.compare_and_set(key, None, _value(val), write_mode, ttl_second)

    def lock(
        self, key: str, ttl_second: int = 30, timeout: float | None = 60, on_lost: Callable[[], object] | None = None
    ) -> Lock:
        """Wait for a durable lock and return it. It renews itself until it is released, and is not reentrant.

        The lock is renewed after each third of its time to live. It is lost when no renewal has succeeded for 90 % of
        that time, which includes a suspension of the machine, or when a renewal finds its key deleted or overwritten.
        Waiters try again about every 0.1 s, in no order. A lock whose object is dropped stays held.

        While one call keeps Python's interpreter lock, the node renews the lock, as long as the process uses any CPU
        time. That needs a node of 0.6 on the same machine, no gVisor, and no restart of the daemon during that call.

        Args:
            key: as for :meth:`set`.
            ttl_second: how long the lock outlasts a holder that has died; at least 1.
            timeout: seconds to wait for another holder. 0 tries once, and ``None`` waits without a limit.
            on_lost: called once, on another thread, if the lock is lost before its release.

        Raises:
            LockTimeoutError: somebody else still has the lock.
            RuntimeError: the lock could not be taken; the text says why.

        Example:
            with client.lock("report") as lock:
                store.write(report, fence=lock.fence)
        """
        return Lock(self._claim(key, ttl_second, timeout, on_lost).take(since=time.monotonic()))

    def _claim(self, key: str, ttl_second: int, timeout: float | None, on_lost: Callable[[], object] | None) -> Any:
        timeout = math.inf if timeout is None else timeout
        Validator.check_args_types([["key", key, str]])
        _check_ttl(ttl_second)
        if not ttl_second or not timeout >= 0:
            raise ValueError(f"a lock needs ttl_second >= 1 and timeout >= 0, not {ttl_second} and {timeout}")
        if on_lost is not None and (not callable(on_lost) or inspect.iscoroutinefunction(on_lost)):
            raise TypeError(f"on_lost must be a plain function, such as an event's set, not {on_lost!r}")
        return ds.Claim(self._client._connection, key, ttl_second, timeout, on_lost)

    # ---- reading

    def get(self, keys: list[str], convert_to_str: bool = False, sub_timeout_ms: int = 0) -> list[Any]:
        """hot: return copies of values in the order asked, ``None`` for keys that do not exist.

        Args:
            keys: at most 10000.
            convert_to_str: give ``str`` instead of ``bytes``.
            sub_timeout_ms: how long to wait for keys that do not exist yet.

        Raises:
            KeyLostError: one of the keys may be lost.
            KeyNotFoundError: none of the keys exists.
            RuntimeError: the node of any key is unreachable.
        """
        if type(keys) is not list or type(convert_to_str) is not bool or sub_timeout_ms != 0:
            Validator.check_args_types([["keys", keys, list], ["convert_to_str", convert_to_str, bool]])
            _check_timeout("sub_timeout_ms", sub_timeout_ms)
        status, values = self._client.Get(keys, sub_timeout_ms)
        if status.is_error():
            raise error_of(status)
        if convert_to_str:
            return [None if value is None else value.decode() for value in values]
        return values

    def get_buffers(self, keys: list[str], timeout_ms: int = 0) -> list:
        """Return values where they lie, ``None`` for keys that do not exist.

        ``memoryview(x)`` of each gives its bytes, ``x.GetSize()`` their number. Otherwise like ``get``.

        Values below 128 KiB are copied, and before Python 3.12 those below 1 MiB.
        """
        Validator.check_args_types([["keys", keys, list]])
        _check_timeout("timeout_ms", timeout_ms)
        status, buffers = self._client.MGetBuffer(keys, timeout_ms)
        check(status)
        return buffers

    def get_read_only_buffers(self, keys: list[str], timeout_ms: int = 0) -> list[ReadOnlyBuffer | None]:
        """Return values where they lie, with latches. Otherwise like ``get``."""
        if type(keys) is not list or type(timeout_ms) is not int or timeout_ms:
            Validator.check_args_types([["keys", keys, list]])
            _check_timeout("timeout_ms", timeout_ms)
        return self._wrapped(*self._client.GetReadOnlyBuffers(keys, timeout_ms))

    def read(self, read_params: list[ReadParam]) -> list[ReadOnlyBuffer | None]:
        """Return copies of parts of values; ``None`` for a key that does not exist or ends before its part begins."""
        Validator.check_args_types([["read_params", read_params, list]])
        params = [ds.ReadParam.build(param.key, param.offset, param.size) for param in read_params]
        return self._wrapped(*self._client.ReadSpecifyOffsetData(params))

    @staticmethod
    def _wrapped(status: Any, buffers: list) -> list[ReadOnlyBuffer | None]:
        check(status)
        return [None if buffer is None else ReadOnlyBuffer(buffer) for buffer in buffers]

    # ---- names

    def delete(self, keys: list[str]) -> list[str]:
        """Delete keys; return those for which it failed. Deleting what does not exist succeeds."""
        Validator.check_args_types([["keys", keys, list]])
        status, failed = self._client.Del(keys)
        check(status)
        return failed

    def exist(self, keys: list[str]) -> list[bool]:
        """Say of each key, at most 100000, whether it exists."""
        Validator.check_args_types([["keys", keys, list]])
        status, there = self._client.exist(keys)
        check(status)
        return there

    def expire(self, keys: list[str], ttl_second: int) -> list[str]:
        """Have keys end ``ttl_second`` seconds from now; return those that do not exist.

        0 changes nothing.

        Raises:
            KeyLostError: one of the keys may be lost.
            KeyNotFoundError: none of the keys exists.
            RuntimeError: the node of any key is unreachable.
        """
        Validator.check_args_types([["keys", keys, list]])
        _check_ttl(ttl_second)
        status, failed = self._client.expire(keys, ttl_second)
        check(status)
        return failed

    def ttl(self, key: str) -> float | None:
        """Return the seconds until a key expires, or ``None`` if it never does.

        Raises:
            KeyNotFoundError: the key does not exist.
            RuntimeError: its node is unreachable.
        """
        Validator.check_args_types([["key", key, str]])
        return ds.time_to_live(self._client._connection, key)

    def list_keys(self, prefix: str = "") -> list[str]:
        """Return this tenant's keys that begin with ``prefix``, sorted.

        A key that is created or deleted during the call may be listed or not.

        Raises:
            RuntimeError: a node with some of the keys is unreachable, or has not loaded them within the timeout.
        """
        Validator.check_args_types([["prefix", prefix, str]])
        return ds.list_keys(self._client._connection, prefix)

    def accept_loss(self) -> None:
        """Let all of this tenant's replicated keys that were lost until now count as missing."""
        ds.accept_loss(self._client._connection)

    def generate_key(self, prefix: str = "") -> str:
        """Return ``prefix``, or without one a key of 36 characters that nobody else has."""
        Validator.check_args_types([["prefix", prefix, str]])
        return self._client.generate_key(prefix)


def _native_discovery(discovery: Any, host: str, port: int, cross_node: bool) -> Any:
    if not discovery.initialized:
        raise RuntimeError("service_discovery is not initialized, call init() before creating KVClient")
    if host or port:
        warnings.warn("host and port are ignored, because service_discovery chooses the worker", stacklevel=3)
    if not cross_node:
        text = "enable_cross_node_connection is False: the client stays with the worker that discovery chooses first"
        warnings.warn(text, RuntimeWarning, stacklevel=3)
    return discovery.native_discovery


def _flags(second_holder: bool) -> tuple[int, ...]:
    """Return the last argument of a write, if it needs one. A replacement of ``libds_client_py`` may not take it."""
    return (SECOND_HOLDER,) if second_holder else ()


def _value(val: Any) -> Any:
    Validator.check_args_types([["val", val, *_VALUES]])
    if type(val) is str:
        return val.encode()
    return _bytes_of(val) if type(val) is memoryview else val


def _bytes_of(view: memoryview) -> Any:
    """Return a view of single bytes, or a copy where the memory has gaps."""
    if view.format == "B" and view.ndim == 1 and view.contiguous:
        return view
    return view.cast("B") if view.c_contiguous and view.nbytes else view.tobytes()


def _update_options(connection: Any, write_mode: WriteMode | None, ttl_second: int) -> dict[str, Any]:
    """Check the options of an increment or a conditional write, and return them as fields of a ``KeyUpdate``."""
    is_default = write_mode is None
    if write_mode is None and connection.options.edition.has(_edition.Rule.DURABLE_UPDATES):
        write_mode = WriteMode.DURABLE
    elif write_mode is None:
        _edition.notice(_edition.Rule.DURABLE_UPDATES)
        write_mode = _NONE_L2_CACHE
    _check_options(write_mode, ttl_second)
    return {"mode": int(write_mode.value), "mode_is_default": is_default, "ttl_seconds": ttl_second}


def _check_options(write_mode: Any, ttl_second: Any) -> None:
    Validator.check_args_types([["write_mode", write_mode, WriteMode]])
    _check_ttl(ttl_second)


def _check_ttl(ttl_second: Any) -> None:
    if type(ttl_second) is not int or not 0 <= ttl_second <= _MAX_UINT32:
        raise TypeError(f"ttl_second must be an int between 0 and {_MAX_UINT32}, not {ttl_second!r}")


def _check_timeout(name: str, timeout_ms: Any) -> None:
    Validator.check_args_types([[name, timeout_ms, int]])
    Validator.check_param_range(name, timeout_ms, 0, Validator.MAX_INT32)
