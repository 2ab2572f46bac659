"""Objects: shared memory that one program fills and others read, with latches, seals and references.

client = ObjectClient("127.0.0.1", 31501)
client.init()
buffer = client.create("weights", 8 << 20)
buffer.mutable_data()[:4] = b"\\x01\\x02\\x03\\x04"
buffer.seal()
same = client.get(["weights"], timeout_ms=1000)[0].immutable_data()   # a memoryview, nothing is copied
"""

from __future__ import annotations

from enum import Enum
from typing import Any

from yr.datasystem.lib import libds_client_py as ds
from yr.datasystem.util import Validator, check


class WriteMode(Enum):
    """What a write promises. The modes with ``L2_CACHE`` in their names are those of openYuanrong.

    Attributes:
        CACHE: the value may be missing at any time, and is never outdated.
        REPLICATED: it is in the memory of two nodes. After a loss, calls raise ``KeyLostError``.
        DURABLE: every change is on disk before anybody can see it.
    """

    NONE_L2_CACHE = ds.WriteMode.NONE_L2_CACHE
    WRITE_THROUGH_L2_CACHE = ds.WriteMode.WRITE_THROUGH_L2_CACHE
    WRITE_BACK_L2_CACHE = ds.WriteMode.WRITE_BACK_L2_CACHE
    NONE_L2_CACHE_EVICT = ds.WriteMode.NONE_L2_CACHE_EVICT
    WRITE_BACK_L2_CACHE_EVICT = ds.WriteMode.WRITE_BACK_L2_CACHE_EVICT
    # A replacement of libds_client_py may lack these names.
    REPLICATED = 5
    DURABLE = 6
    CACHE = 7


class ConsistencyType(Enum):
    """How soon other nodes see that an object was written again: PRAM soon, CAUSAL at once."""

    PRAM = ds.ConsistencyType.PRAM
    CAUSAL = ds.ConsistencyType.CAUSAL


class CacheType(Enum):
    """Where the bytes lie. ``MEMEORY`` is how openYuanrong spells it."""

    MEMEORY = ds.CacheType.MEMORY
    MEMORY = MEMEORY
    DISK = ds.CacheType.DISK


class Buffer:
    """The memory of one object. Made by ``create`` and ``get`` of the client.

    Its methods raise ``RuntimeError`` when they fail.
    """

    def __init__(self, buffer: Any = None) -> None:
        self._buffer = buffer

    def wlatch(self, timeout_sec: int = 60) -> None:
        """Wait until nobody else has a latch of the object, and take the writer's.

        Latches hold among programs that take them; reading and publishing do not ask for them.

        For an object of 500 KiB or more they apply to all clients, and for a smaller one to the threads that share a
        buffer. They are released when their client ends.

        Args:
            timeout_sec: 1 to 2147483647 seconds.
        """
        _check_latch(timeout_sec)
        check(self._buffer.wlatch(timeout_sec))

    def unwlatch(self) -> None:
        """Give the writer's latch back. Does nothing in another thread than the one that took it."""
        check(self._buffer.unwlatch())

    def rlatch(self, timeout_sec: int = 60) -> None:
        """Wait until nobody has the writer's latch of the object, and take a reader's."""
        _check_latch(timeout_sec)
        check(self._buffer.rlatch(timeout_sec))

    def unrlatch(self) -> None:
        """Give the reader's latch back."""
        check(self._buffer.unrlatch())

    def mutable_data(self) -> memoryview:
        """Return the bytes, to be written. Others see them after ``publish`` or ``seal``."""
        return _data(self._buffer.mutable_data())

    def immutable_data(self) -> memoryview:
        """Return the bytes, read-only. They stay while anything refers to the view, without this buffer too."""
        return _data(self._buffer.immutable_data())

    def memory_copy(self, value: Any) -> None:
        """Write ``value`` (bytes-like, at most as long as the object) at the beginning of the object."""
        Validator.check_args_types([["value", value, bytes, bytearray, memoryview]])
        check(self._buffer.memory_copy(value))

    def publish(self, nested_object_keys: list[str] | None = None) -> None:
        """Let everybody get the object as it is now. May be repeated after further changes.

        Args:
            nested_object_keys: objects that live at least as long as this one.
        """
        check(self._buffer.publish(_keys(nested_object_keys)))

    def seal(self, nested_object_keys: list[str] | None = None) -> None:
        """Publish the object for the last time: it can be read and deleted from now on, not written."""
        check(self._buffer.seal(_keys(nested_object_keys)))

    def invalidate_buffer(self) -> None:
        """Take the published object back: getting it fails from now on."""
        check(self._buffer.invalidate_buffer())

    def get_size(self) -> int:
        """Return the number of bytes."""
        return self._buffer.get_size()


class ObjectClient:
    """A client of the node at ``host:port``. Connected by :meth:`init`.

    Its writes get a second holder only by the node's setting ``second_holder``. Its references end with it.

    Args:
        host: an address of the node on this machine; with ``port`` 0 both come from ``DATASYSTEM_HOST`` and
            ``DATASYSTEM_PORT``.
        port: any port on which the node speaks HTTP, 31501 by default.
        connect_timeout_ms: how long :meth:`init` may take; ``DATASYSTEM_CONNECT_TIME_MS`` overrides it.
        token: what the cluster asks of its clients, if anything.
        client_public_key: no effect, with a warning; the connection is a Unix socket, which needs no encryption.
        client_private_key: likewise.
        server_public_key: likewise.
        access_key: for a node that has access keys; empty is ``DATASYSTEM_ACCESS_KEY``.
        secret_key: its secret; empty is ``DATASYSTEM_SECRET_KEY``.
        tenant_id: whose objects these are; the same key of two tenants is two objects.
        req_timeout_ms: how long other calls may take; 0 is ``connect_timeout_ms``.
    """

    def __init__(
        self,
        host: str,
        port: int,
        connect_timeout_ms: int = 9000,
        token: str = "",
        client_public_key: str = "",
        client_private_key: str = "",
        server_public_key: str = "",
        access_key: str = "",
        secret_key: str = "",
        tenant_id: str = "",
        req_timeout_ms: int = 0,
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
                ["req_timeout_ms", req_timeout_ms, int],
            ]
        )
        self._client = ds.ObjectClient(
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
            req_timeout_ms,
        )

    def init(self) -> None:
        """Connect.

        Raises:
            RuntimeError: nobody answered within the timeout; the text says what to do.
        """
        check(self._client.init())

    def create(self, object_key: str, size: int, param: dict | None = None) -> Buffer:
        """Return memory for an object, which nobody else can get before it is published.

        Args:
            object_key: 1 to 1024 letters, digits and ``.-_!@#%^*()+=:;``.
            size: bytes, at least 1.
            param: ``{"consistency_type": ConsistencyType.CAUSAL}``; PRAM by default.
        """
        Validator.check_args_types([["object_key", object_key, str], ["size", size, int]])
        status, buffer = self._client.create(object_key, size, _consistency(param))
        check(status)
        return Buffer(buffer)

    def put(
        self,
        object_key: str,
        value: Any,
        param: dict | None = None,
        nested_object_keys: list[str] | None = None,
    ) -> None:
        """Publish ``value`` (bytes, bytearray or memoryview) as an object; the other arguments as for ``create``."""
        Validator.check_args_types([["object_key", object_key, str], ["value", value, bytes, bytearray, memoryview]])
        check(self._client.put(object_key, value, _consistency(param), _keys(nested_object_keys)))

    def get(self, object_keys: list[str], timeout_ms: int) -> list[Buffer | None]:
        """Return objects where they lie, in the order asked.

        Args:
            object_keys: at most 10000.
            timeout_ms: how long to wait for objects that nobody has published yet.

        Returns:
            ``None`` in the place of an object that does not exist.

        Raises:
            RuntimeError: none of them exists.
        """
        Validator.check_args_types([["object_keys", object_keys, list], ["timeout_ms", timeout_ms, int]])
        Validator.check_param_range("timeout_ms", timeout_ms, 0, Validator.MAX_INT32)
        status, buffers = self._client.get(object_keys, timeout_ms)
        check(status)
        return [None if buffer is None else Buffer(buffer) for buffer in buffers]

    def g_increase_ref(self, object_keys: list[str]) -> list[str]:
        """Refer to objects, which need not exist yet. An object lives as long as a client refers to it.

        A client that refers several times counts once. Returns the keys for which it failed.
        """
        return self._refer(self._client.g_increase_ref, object_keys)

    def g_decrease_ref(self, object_keys: list[str]) -> list[str]:
        """End the references of this client. An object that had any and has none left is deleted."""
        return self._refer(self._client.g_decrease_ref, object_keys)

    @staticmethod
    def _refer(call: Any, object_keys: list[str]) -> list[str]:
        Validator.check_args_types([["object_keys", object_keys, list]])
        status, failed = call(object_keys)
        check(status)
        return failed

    def query_global_ref_num(self, object_key: str) -> int:
        """Return how many clients refer to an object, in the whole cluster; -1 if that cannot be told."""
        Validator.check_args_types([["object_key", object_key, str]])
        return self._client.query_global_ref_num(object_key)

    def generate_object_id(self, prefix: str = "") -> str:
        """Return ``prefix``, or without one a key that nobody else has."""
        Validator.check_args_types([["prefix", prefix, str]])
        status, key = self._client.generate_object_id(prefix)
        check(status)
        return key


def _check_latch(timeout_sec: int) -> None:
    Validator.check_args_types([["timeout_sec", timeout_sec, int]])
    Validator.check_param_range("timeout_sec", timeout_sec, 1, Validator.MAX_INT32)


def _data(given: tuple) -> memoryview:
    status, view = given
    check(status)
    return view


def _keys(keys: list[str] | None) -> list[str]:
    keys = [] if keys is None else keys
    Validator.check_args_types([["nested_object_keys", keys, list]])
    return keys


def _consistency(param: dict | None) -> Any:
    param = {} if param is None else param
    Validator.check_args_types([["param", param, dict]])
    Validator.check_key_exists(param, ["consistency_type"])
    kind = param.get("consistency_type", ConsistencyType.PRAM)
    Validator.check_args_types([["consistency_type", kind, ConsistencyType]])
    return kind.value
