"""The native face of the key-value client. Methods give a ``Status``, or a pair of it and what was asked for."""

from __future__ import annotations

import uuid
from typing import Any, Callable

from yr._core.protocol import keyframes
from yr._core.protocol.wire import Failure, Place
from yr._core.services.keys import KEY_EXISTS, KEY_LOST, NOT_FOUND, REASONS, UNAVAILABLE
from yr._core.shared_memory.shm import STORE_FULL

from . import status
from .buffers import Draft, ReadOnlyBuffer, StateValueBuffer, value_view
from .connection import CONNECT_MS, Connection, Options
from .enums import CacheType, ExistenceOpt, WriteMode
from .status import GOOD, Failed, Status, of_code

MAX_KEYS = 10_000
MAX_EXIST = 100_000
NO_KEY = "The objectKey should not be empty."
NO_VALUE = "The dataSize value should be bigger than zero."
CANNOT_GET = "Cannot get objects from worker"
# The daemon takes some more, for yr.kv_write.
KEY_LETTERS = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_!@#%^*()+=:;"


class ReadParam:
    """A part of a value."""

    __slots__ = ("_key", "_offset", "_size")

    @staticmethod
    def build(key: str, offset: int, size: int) -> ReadParam:
        """Return ``size`` bytes from ``offset`` of the value of ``key``; 0 is all that follow."""
        for name, number in (("offset", offset), ("size", size)):
            if not isinstance(number, int) or not 0 <= number < 1 << 64:
                raise TypeError(f"{name} of a part must be an int from 0 to 2^64 - 1, not {number!r}")
        param = ReadParam()
        param._key, param._offset, param._size = key, offset, size
        return param

    def get_key(self) -> str:
        """Return the key."""
        return self._key

    def get_offset(self) -> int:
        """Return where the part begins."""
        return self._offset

    def get_size(self) -> int:
        """Return how long it is."""
        return self._size


class SetParam:
    """How a value is kept."""

    def __init__(self) -> None:
        self.write_mode = WriteMode.NONE_L2_CACHE
        self.ttl_second = 0
        self.existence = ExistenceOpt.NONE
        self.cache_type = CacheType.MEMORY
        self.second_holder = False


class Client:
    """What the clients of keys and of objects share: a connection, and questions about names."""

    def __init__(self, options: Options) -> None:
        self._connection = Connection(options)
        self._timeout = options.request_ms

    def _try(self, call: Callable[..., Any], *args: Any) -> Status:
        try:
            call(*args)
            return GOOD
        except Exception as e:
            return self._connection.status_of(e)

    def _give(self, empty: Any, call: Callable[..., Any], *args: Any) -> tuple[Status, Any]:
        try:
            return GOOD, call(*args)
        except Exception as e:
            return self._connection.status_of(e), empty

    def _names(self, what: int, keys: list[str], argument: int = 0) -> list[str]:
        """Ask about keys; return those that failed. Raises if all did."""
        names = encoded(keys)
        answer = self._connection.ready().names(what, names, self._timeout, argument)
        if what == keyframes.EXPIRE:  # its result means that the keys do not exist
            for item in answer.items:
                if item.code in REASONS:
                    raise Failed(of_code(item.code), f"expire {keys[item.index]}: {REASONS[item.code]}")
        if answer.code:
            raise Failed(of_code(answer.code), answer.text)
        return [keys[item.index] for item in answer.items if item.code]

    def _found(
        self, keys: list[str], timeout_ms: int, ranges: list | None = None, look: Callable[..., Any] | None = None
    ) -> list:
        """Get values: ``bytes``, or a view of shared memory, or ``None``. Raises if all are missing.

        With ``look``: what that makes of ``(connection, id, bytes or place)``.
        """
        connection = self._connection
        names = encoded(keys)
        answer = connection.ready().get_all(names, min(timeout_ms, self._timeout), ranges)
        if answer.plain and look in (None, _copied) and not answer.code:
            return [value for _, value in answer.items]
        found = []
        for id, value in answer.items:
            if isinstance(value, Failure):
                value = None
            elif look is not None:
                value = look(connection, id, value)
            elif type(value) is Place:
                value = connection.view(id, value)
            found.append(value)
        if answer.code == STORE_FULL and look is _copied and len(keys) > 1:
            return self._copies_in_parts(keys)
        if answer.code:
            text = f"{CANNOT_GET}: {answer.text}" if answer.code == NOT_FOUND else answer.text
            raise Failed(of_code(answer.code), text)
        return found

    def _copies_in_parts(self, keys: list[str]) -> list[bytes | None]:
        """Copy values that do not fit into shared memory together, a half at a time."""
        found: list[bytes | None] = []
        for part in keys[: len(keys) // 2], keys[len(keys) // 2 :]:
            try:
                found += self._found(part, 0, None, _copied)
            except Failed as e:
                if e.status.code != status.NOT_FOUND:
                    raise
                found += [None] * len(part)
        return found


class KVClient(Client):
    """Keys and their values."""

    def __init__(
        self,
        host: str = "",
        port: int = 0,
        connect_timeout_ms: int = CONNECT_MS,
        token: str = "",
        client_public_key: str = "",
        client_private_key: str = "",
        server_public_key: str = "",
        access_key: str = "",
        secret_key: str = "",
        tenant_id: str = "",
        enable_cross_node_connection: bool = False,
        req_timeout_ms: int = 0,
        fast_transport_mem_size: int = 0,
        discovery: Any = None,
    ) -> None:
        access, curve = (access_key, secret_key), (client_public_key, client_private_key, server_public_key)
        common = host, port, connect_timeout_ms, token, tenant_id, req_timeout_ms, discovery
        super().__init__(Options(*common, access=access, curve=curve, failover=enable_cross_node_connection))

    def Init(self) -> Status:
        """Connect."""
        return self._try(self._connection.open)

    def HealthCheck(self) -> Status:
        """Say whether the daemon answers."""
        return self._try(self._check_health)

    def _check_health(self) -> None:
        answer = self._connection.ready().names(keyframes.EXIST, [b"health"], self._timeout)
        if answer.code not in (0, UNAVAILABLE, KEY_LOST):  # these codes are about other nodes
            raise Failed(of_code(answer.code), answer.text)

    # ---- writing

    def Set(self, key: str, value: Any, write_mode: int = 0, ttl_second: int = 0, flags: int = 0) -> Status:
        """hot: bind a key to bytes."""
        try:
            name = key.encode()
            if not name:
                return Status(status.INVALID, NO_KEY)
            if name.translate(None, KEY_LETTERS):
                return Status(status.INVALID, bad_key(key))
            if not value:
                return Status(status.INVALID, NO_VALUE)
            if ttl_second:
                check_ttl(ttl_second)
            keys = self._connection.keys or self._connection.ready()
            answer = keys.set(name, value, self._timeout, write_mode, ttl_second, 0, 1, flags)
            if answer.code:
                return Status(of_code(answer.code), answer.text)
            return GOOD
        except Exception as e:
            return self._connection.status_of(e)

    def SetValue(self, value: Any, write_mode: int = 0, ttl_second: int = 0, flags: int = 0) -> tuple[Status, str]:
        """Bind a new key to bytes, and return it."""
        key = self.generate_key("")
        done = self.Set(key, value, write_mode, ttl_second, flags)
        return done, key if done.is_ok() else ""

    def MSet(
        self,
        keys: list[str],
        values: list,
        write_mode: int = 0,
        ttl_second: int = 0,
        existence: int = 0,
        flags: int = 0,
    ) -> tuple[Status, list[str]]:
        """Bind many keys, each by itself; return those that failed."""
        return self._give(list(keys), self._mset, keys, values, write_mode, ttl_second, existence, flags)

    def _mset(
        self, keys: list[str], values: list, write_mode: int, ttl_second: int, existence: int, flags: int
    ) -> list[str]:
        if not keys or len(keys) != len(values):
            raise Failed(status.INVALID, f"{len(keys)} keys with {len(values)} values; give as many, and at least one")
        if not keys[0]:
            raise Failed(status.INVALID, NO_KEY)
        if not all(values):
            raise Failed(status.INVALID, NO_VALUE)
        check_ttl(ttl_second)
        asked, given, first = keys, values, {}
        if len(set(keys)) < len(keys):  # a key that stands twice keeps the first value
            for k, key in enumerate(keys):
                first.setdefault(key, k)
            asked, given = list(first), [values[k] for k in first.values()]
        names, options = encoded(asked, len(asked)), (self._timeout, write_mode, ttl_second, existence)
        client = self._connection.ready()
        answer = client.set_small(names, given, *options)
        if answer is None:
            answer = client.set_all([keyframes.Write(*pair) for pair in zip(names, given)], *options, flags=flags)
        failed = {asked[item.index] for item in answer.items if item.code != KEY_EXISTS}
        if answer.code and answer.code != KEY_EXISTS:
            raise Failed(of_code(answer.code), answer.text)
        if not failed and not first:
            return []
        return [key for k, key in enumerate(keys) if key in failed or first.get(key, k) != k]

    def MSetTx(self, *args: Any) -> Status:
        """Nothing: transactions were withdrawn."""
        return Status(status.RUNTIME_ERROR, "MSetTx is a deprecated API and is no longer supported.")

    def MCreate(
        self, keys: list[str], sizes: list[int], write_mode: int = 0, ttl_second: int = 0, flags: int = 0
    ) -> tuple[Status, list[StateValueBuffer]]:
        """Return memory for values, to be filled and given to :meth:`MSetBuffer`."""
        return self._give([], self._mcreate, keys, sizes, (write_mode, ttl_second, flags))

    def _mcreate(self, keys: list[str], sizes: list[int], options: tuple) -> list[StateValueBuffer]:
        names = encoded(keys)
        check_ttl(options[1])
        if len(keys) != len(sizes):
            raise Failed(status.INVALID, f"{len(keys)} keys with {len(sizes)} sizes; give as many")
        return [StateValueBuffer(name, Draft(self._connection, n), options) for name, n in zip(names, sizes)]

    def MSetBuffer(self, buffers: list[StateValueBuffer]) -> Status:
        """Bind the keys of :meth:`MCreate` to what was written."""
        return self._try(self._mset_buffers, buffers)

    def _mset_buffers(self, buffers: list[StateValueBuffer]) -> None:
        if not 0 < len(buffers) <= MAX_KEYS:
            raise Failed(status.INVALID, f"{len(buffers)} buffers in one call; give 1 to {MAX_KEYS}")
        groups: dict[tuple, list] = {}
        for buffer in buffers:
            groups.setdefault(buffer.options, []).append(keyframes.Write(buffer.key, buffer.draft.value()))
        for (write_mode, ttl_second, flags), writes in groups.items():
            answer = self._connection.ready().set_all(writes, self._timeout, write_mode, ttl_second, flags=flags)
            if answer.items or answer.code:
                code = answer.code or answer.items[0].code
                text = answer.text or f"{len(answer.items)} of {len(writes)} keys were not written"
                raise Failed(of_code(code), text)

    # ---- reading

    def Get(self, keys: list[str], timeout_ms: int = 0) -> tuple[Status, list]:
        """hot: return copies of values, ``None`` for those that are missing."""
        try:
            if len(keys) == 1 and keys[0] and type(keys[0]) is str:
                connection = self._connection
                asked = connection.keys or connection.ready()
                answer = asked.get(keys[0].encode(), min(timeout_ms, self._timeout))
                if not answer.code:
                    id, value = answer.items[0]
                    return GOOD, [value if type(value) is bytes else asked.copy(id, value)]
                if answer.code == NOT_FOUND:
                    return Status(status.NOT_FOUND, f"{CANNOT_GET}: {answer.text}"), []
                return Status(of_code(answer.code), answer.text), []
            return GOOD, self._found(keys, timeout_ms, None, _copied)
        except Exception as e:
            return self._connection.status_of(e), []

    def MGetBuffer(self, keys: list[str], timeout_ms: int = 0) -> tuple[Status, list]:
        """Return values where they lie, as something that ``memoryview()`` takes."""
        return self._give([], self._found, keys, timeout_ms, None, value_view)

    def GetReadOnlyBuffers(self, keys: list[str], timeout_ms: int = 0) -> tuple[Status, list[ReadOnlyBuffer | None]]:
        """Return values where they lie."""
        done, found = self._give([], self._found, keys, timeout_ms)
        return done, self._buffers(keys, found)

    def ReadSpecifyOffsetData(self, params: list[ReadParam]) -> tuple[Status, list[ReadOnlyBuffer | None]]:
        """Return copies of parts of values."""
        done, found = self._give([], self._read, params)
        copies = [None if value is None else bytes(value) for value in found]
        return done, self._buffers([param._key for param in params], copies)

    def _read(self, params: list[ReadParam]) -> list:
        keys = [param._key for param in params]
        if len(set(keys)) != len(keys):
            raise Failed(status.INVALID, "a key stands twice in the list; read it once, or in two calls")
        return self._found(keys, 0, [(param._offset, param._size) for param in params])

    def _buffers(self, keys: list[str], found: list) -> list[ReadOnlyBuffer | None]:
        return [
            None if value is None else ReadOnlyBuffer(self._connection, key.encode(), memoryview(value))
            for key, value in zip(keys, found)
        ]

    # ---- names

    def Del(self, keys: list[str]) -> tuple[Status, list[str]]:
        """Delete keys; return those that still exist. A key that does not is deleted."""
        return self._give(keys, self._names, keyframes.DELETE, keys)

    def exist(self, keys: list[str]) -> tuple[Status, list[bool]]:
        """Say of each key whether it exists."""
        return self._give([], self._exist, keys)

    def _exist(self, keys: list[str]) -> list[bool]:
        if len(keys) > MAX_EXIST:
            raise Failed(status.INVALID, f"The objectKeys size exceed {MAX_EXIST}.")
        names = encoded(keys, MAX_EXIST)
        answer = self._connection.ready().names(keyframes.EXIST, names, self._timeout)
        if answer.code:
            raise Failed(of_code(answer.code), answer.text)
        there = [False] * len(keys)
        for item in answer.items:
            there[item.index] = not item.code
        return there

    def expire(self, keys: list[str], ttl_second: int) -> tuple[Status, list[str]]:
        """Have keys end so many seconds from now; return those that do not exist."""
        return self._give(keys, self._expire, keys, ttl_second)

    def _expire(self, keys: list[str], ttl_second: int) -> list[str]:
        check_ttl(ttl_second)
        return self._names(keyframes.EXPIRE, keys, ttl_second)

    def generate_key(self, prefix: str = "") -> str:
        """Return ``prefix``, or a key that nobody else has."""
        return prefix or str(uuid.uuid4())


def _copied(connection: Connection, id: bytes, value: Any) -> bytes:
    return connection.ready().copy(id, value) if type(value) is Place else bytes(value)


def check_ttl(seconds: Any) -> None:
    """Raise :class:`Failed` for what is no time to live."""
    if not isinstance(seconds, int) or not 0 <= seconds <= 0xFFFFFFFF:
        raise Failed(status.INVALID, f"ttl_second must be an int between 0 and 4294967295, not {seconds!r}")


def encoded(keys: list[str], limit: int = MAX_KEYS) -> list[bytes]:
    """Return the names as they travel; raises :class:`Failed` for an empty name and an empty or long list."""
    if not 0 < len(keys) <= limit:
        raise Failed(status.INVALID, f"{len(keys)} keys in one call; give 1 to {limit}")
    try:
        names = list(map(str.encode, keys))
    except TypeError:
        raise TypeError("a key is a str") from None
    if not all(names):
        raise Failed(status.INVALID, NO_KEY)
    if b"".join(names).translate(None, KEY_LETTERS):
        raise Failed(status.INVALID, bad_key(next(k for k, n in zip(keys, names) if n.translate(None, KEY_LETTERS))))
    return names


def bad_key(key: str) -> str:
    """Say what a key is made of."""
    rule = "a key is made of letters, digits and .-_!@#%^*()+=:;"
    return f"The objectKey {key!r} is invalid: {rule} (all ASCII). Encode other text, as with text.encode().hex()"
