"""Reading the registered memory of another process by its address.

Each process has a node of the same cluster on its machine, which it finds as a ``KVClient`` without arguments does.
``host:port`` is only a name in that cluster: nothing listens there.
"""

from __future__ import annotations

import enum
import re
import socket
from typing import Callable

from yr.datasystem.lib import native, status
from yr.datasystem.lib.connection import Connection, Options
from yr.datasystem.lib.status import Failed


class ErrorCode(enum.Enum):
    """The result code of a call of a :class:`TransferEngine`."""

    kOk = status.OK
    kInvalid = status.INVALID
    kNotFound = status.NOT_FOUND
    kRuntimeError = status.RUNTIME_ERROR
    kNotReady = status.NOT_READY
    kNotAuthorized = status.NOT_AUTHORIZED
    kNotSupported = status.NOT_SUPPORTED


class Result:
    """The outcome of a call. The engine raises nothing but ``TypeError``."""

    def __init__(self, code: ErrorCode = ErrorCode.kOk, msg: str = "") -> None:
        self._code, self._msg = code, msg

    def is_ok(self) -> bool:
        """Return whether the call did all that it was asked to."""
        return self._code is ErrorCode.kOk

    def is_error(self) -> bool:
        """Return whether it failed."""
        return not self.is_ok()

    def get_code(self) -> ErrorCode:
        """Return the kind of failure."""
        return self._code

    def get_msg(self) -> str:
        """Return the error message."""
        return self._msg

    def to_string(self) -> str:
        """Return the code and the message."""
        return f"code: [{self._code.name}], msg: [{self._msg}]"

    __repr__ = to_string


class TransferEngine:
    """Registers memory for the engines of other processes, and reads theirs. Threads may share it.

    Only engines of the same cluster and tenant reach each other. An address outside the peer's registered ranges
    gives ``kNotAuthorized``.
    """

    def __init__(self) -> None:
        self._holder: native.Holder | None = None
        self._device = self._port = -1
        self._reserved: socket.socket | None = None

    def initialize(self, local_hostname: str, protocol: str = "", device_name: str = "") -> Result:
        """Take the name ``host:port``; with port 0, one that is free on this machine.

        ``device_name`` is ``npu:0``, ``cuda:1`` or the like; without an index it is the current device.
        ``protocol`` has no effect.
        """
        return _result(self._initialize, local_hostname, device_name)

    def _initialize(self, name: str, device_name: str) -> None:
        if self._holder is not None:
            raise Failed(status.INVALID, "the engine is initialized already; finalize it first")
        host, port = _split(name)
        named = re.fullmatch(r"[A-Za-z]*(?::(\d{1,9}))?", device_name)
        if named is None:
            raise Failed(status.INVALID, f"{device_name!r} is no device; give one like npu:0 or cuda:0")
        native.driver()
        self._device = int(named[1]) if named[1] else native.current_device()
        if port == 0:
            self._reserved = self._reserved or socket.socket()
            if not self._reserved.getsockname()[1]:
                self._reserved.bind(("127.0.0.1", 0))
            port = self._reserved.getsockname()[1]
        connection = Connection(Options())
        connection.open()
        try:
            holder = native.Holder(connection)
        finally:
            connection.close()
        native.check(holder.library.yr_devices_name(holder.handle, f"{host}:{port}".encode()))
        self._holder, self._port = holder, port

    def get_rpc_port(self) -> int:
        """Return the port in this engine's name; -1 while it has none."""
        return self._port

    def register_memory(self, buffer_addr: int, length: int) -> Result:
        """Let peers read this memory until it is unregistered."""
        return self.batch_register_memory([buffer_addr], [length])

    def batch_register_memory(self, buffer_addrs: list[int], lengths: list[int]) -> Result:
        """Register all of these, or none."""
        return _result(self._call, "yr_devices_register", (self._device,), buffer_addrs, lengths)

    def unregister_memory(self, buffer_addr: int) -> Result:
        """End the registration that begins at this address. Afterwards the memory may be freed."""
        return self.batch_unregister_memory([buffer_addr])

    def batch_unregister_memory(self, buffer_addrs: list[int]) -> Result:
        """Unregister all of these, or none."""
        return _result(self._call, "yr_devices_unregister", (), buffer_addrs)

    def transfer_sync_read(self, target_hostname: str, buffer: int, peer_buffer_address: int, length: int) -> Result:
        """Copy bytes that lie within one registered range of the peer ``host:port`` to ``buffer``."""
        return self.batch_transfer_sync_read(target_hostname, [buffer], [peer_buffer_address], [length])

    def batch_transfer_sync_read(
        self, target_hostname: str, buffers: list[int], peer_buffer_addresses: list[int], lengths: list[int]
    ) -> Result:
        """Do many reads as one."""

        def read() -> None:
            name = "{}:{}".format(*_split(target_hostname)).encode()
            self._call("yr_devices_read", (name, self._device), buffers, peer_buffer_addresses, lengths)

        return _result(read)

    def finalize(self) -> Result:
        """Give up the name and all registrations, as soon as no other thread is in a call."""
        reserved, self._reserved, self._holder, self._port = self._reserved, None, None, -1
        if reserved is not None:
            reserved.close()
        return Result()

    def _call(self, function: str, first: tuple[object, ...], *lists: list[int]) -> None:
        holder = self._holder
        if holder is None:
            raise Failed(status.NOT_READY, "the engine has no name; call initialize() first")
        counts = [len(one) for one in lists]
        if len(set(counts)) > 1 or not counts[0]:
            raise Failed(status.INVALID, f"the lists have {counts} entries; give as many, and at least one")
        native.check(getattr(holder.library, function)(holder.handle, *first, *map(native.numbers, lists), counts[0]))


def _split(name: str) -> tuple[str, int]:
    parts = re.fullmatch(r"\[?([\w.:%-]{1,255}?)\]?:(\d{1,5})", name, re.ASCII)
    if parts is None or int(parts[2]) > 65535:
        raise Failed(status.INVALID, f"{name!r} is no name of an engine; give host:port")
    return parts[1], int(parts[2])


def _result(call: Callable[..., None], *args: object) -> Result:
    try:
        call(*args)
    except Failed as e:
        known = {code.value: code for code in ErrorCode} | {status.KEY_EXISTS: ErrorCode.kInvalid}
        return Result(known.get(e.status.code, ErrorCode.kRuntimeError), e.status.msg)
    return Result()
