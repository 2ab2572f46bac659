"""The native face of the object client."""

from __future__ import annotations

import uuid
from typing import Any

from yr._core.protocol import keyframes
from yr._core.protocol.keyframes import Write

from . import status
from .buffers import Buffer, Draft
from .connection import CONNECT_MS, Options
from .enums import ConsistencyType
from .keys import NO_VALUE, Client, encoded
from .status import Failed, Status, of_code


class ObjectClient(Client):
    """Objects: values of keys with latches, seals, references and other keys nested in them."""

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
        req_timeout_ms: int = 0,
    ) -> None:
        access, curve = (access_key, secret_key), (client_public_key, client_private_key, server_public_key)
        super().__init__(
            Options(host, port, connect_timeout_ms, token, tenant_id, req_timeout_ms, access=access, curve=curve)
        )

    def init(self) -> Status:
        """Connect."""
        return self._try(self._connection.open)

    def create(
        self, object_key: str, size: int, consistency: int = ConsistencyType.PRAM
    ) -> tuple[Status, Buffer | None]:
        """Return memory for an object, which nobody can get before it is published."""
        return self._give(None, self._create, object_key, size, consistency)

    def _create(self, object_key: str, size: int, consistency: int) -> Buffer:
        (name,) = encoded([object_key])
        return Buffer(self._connection, name, Draft(self._connection, size), consistency)

    def put(
        self,
        object_key: str,
        value: Any,
        consistency: int = ConsistencyType.PRAM,
        nested_object_keys: Any = (),
    ) -> Status:
        """Publish bytes as an object."""
        return self._try(self._put, object_key, value, consistency, nested_object_keys)

    def _put(self, object_key: str, value: Any, consistency: int, nested_object_keys: Any) -> None:
        (name,) = encoded([object_key])
        data = value if type(value) is bytes else memoryview(value).cast("B")
        if not data:
            raise Failed(status.INVALID, NO_VALUE)
        nested = [key.encode() for key in nested_object_keys or ()]
        flags = keyframes.NESTED if nested else 0
        writes = [Write(name, data, nested)]
        answer = self._connection.ready().set_all(writes, self._timeout, consistency=consistency, flags=flags)
        if answer.code:
            raise Failed(of_code(answer.code), answer.text)

    def get(self, object_keys: list[str], timeout_ms: int) -> tuple[Status, list[Buffer | None]]:
        """Return objects where they lie, ``None`` for those that did not appear within the timeout."""
        done, found = self._give([], self._found, object_keys, timeout_ms)
        return done, [
            None if value is None else Buffer(self._connection, key.encode(), memoryview(value))
            for key, value in zip(object_keys, found)
        ]

    def g_increase_ref(self, object_keys: list[str]) -> tuple[Status, list[str]]:
        """Keep objects alive, which may not exist yet; return those that failed."""
        return self._give(object_keys, self._names, keyframes.REFER, object_keys)

    def g_decrease_ref(self, object_keys: list[str]) -> tuple[Status, list[str]]:
        """End :meth:`g_increase_ref`. An object to which no client refers any more is deleted."""
        return self._give(object_keys, self._names, keyframes.UNREFER, object_keys)

    def query_global_ref_num(self, object_key: str) -> int:
        """Return how many clients refer to an object; -1 if that cannot be told."""
        done, count = self._give(-1, self._count, object_key)
        return count if done.is_ok() else -1

    def _count(self, object_key: str) -> int:
        keys = self._connection.ready()
        answer = keys.names(keyframes.REFERENCES, encoded([object_key]), self._timeout)
        if answer.code:
            raise Failed(of_code(answer.code), answer.text)
        return answer.items[0].number if answer.items else 0

    def generate_object_id(self, prefix: str = "") -> tuple[Status, str]:
        """Return ``prefix``, or a key that nobody else has."""
        return status.GOOD, prefix or str(uuid.uuid4())
