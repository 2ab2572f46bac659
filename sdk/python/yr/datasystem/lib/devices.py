"""The native face of the device client. Names are asked of the node as keys are; :mod:`.native` does the rest."""

from __future__ import annotations

import threading
from ctypes import byref
from itertools import chain
from typing import Any, Callable

from yr._core.protocol import keyframes

from . import native, status
from .connection import CONNECT_MS, Options
from .enums import CacheType
from .keys import KVClient, SetParam, check_ttl
from .native import Batch, Holder, Names
from .status import Failed, Status

Keys = list[str]
Numbers = list[list[int]]


class Blob:
    """A piece of device memory."""

    __slots__ = ("dev_ptr", "size")
    dev_ptr: int
    size: int

    @staticmethod
    def build(dev_ptr: int, size: int) -> Blob:
        """Return a piece."""
        blob = Blob()
        blob.dev_ptr, blob.size = dev_ptr, size
        return blob


class DeviceBlobList:
    """The pieces of one device object."""

    __slots__ = ("blobs", "dev_idx", "src_offset")
    blobs: list[Blob]
    dev_idx: int
    src_offset: int

    @staticmethod
    def build(dev_idx: int, blobs: list[Blob], src_offset: int = 0) -> DeviceBlobList:
        """Return a list of pieces."""
        made = DeviceBlobList()
        made.dev_idx, made.blobs, made.src_offset = dev_idx, blobs, src_offset
        return made


Lists = list[DeviceBlobList]


class MetaInfo:
    """The sizes of the pieces of one device object."""

    def __init__(self, blob_size_list: list[int]) -> None:
        self.blob_size_list = blob_size_list


class Future:
    """The transfer of one key."""

    def __init__(self, transfers: native.Transfers, index: int) -> None:
        self._transfers, self._index = transfers, index

    def get(self, timeout_ms: int) -> tuple[Status, Keys]:
        """Wait for its end."""
        try:
            self._transfers.wait(self._index, timeout_ms)
        except Failed as e:
            return e.status, []
        return status.GOOD, []


class AsyncResultFuture:
    """A call in a thread of its own, for which the end of the program waits."""

    def __init__(self, call: Callable[[], tuple[Status, Keys]]) -> None:
        self._outcome: tuple[Status, Keys] = Status(status.RUNTIME_ERROR, "the call's thread has failed"), []
        self._thread = threading.Thread(target=self._run, args=(call,), name="yr.devices", daemon=False)
        self._thread.start()

    def _run(self, call: Callable[[], tuple[Status, Keys]]) -> None:
        self._outcome = call()

    def get(self, timeout_ms: int) -> tuple[Status, Keys]:
        """Wait for its end; return the keys that failed."""
        self._thread.join(min(timeout_ms / 1000, threading.TIMEOUT_MAX))
        if self._thread.is_alive():
            return Status(status.FUTURE_TIMEOUT, "the call has not ended yet"), []
        return self._outcome


class HeteroClient(KVClient):
    """Device objects by key."""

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
        enable_remote_h2d: bool = False,
    ) -> None:
        access, curve = (access_key, secret_key), (client_public_key, client_private_key, server_public_key)
        super(KVClient, self).__init__(
            Options(host, port, connect_timeout_ms, token, tenant_id, req_timeout_ms, access=access, curve=curve)
        )
        self._held: Holder | None = None

    def init(self) -> Status:
        """Connect to the node."""
        return self.Init()

    def _holder(self) -> Holder:
        """Return the native client: a new one if its session was lost, or is the parent process's."""
        with self._connection.lock:
            if self._held is None or not self._held.usable():
                self._held = Holder(self._connection)
            return self._held

    # ---- through the node's memory

    def mset_d2h(self, keys: Keys, lists: Lists, param: SetParam) -> Status:
        """Copy blobs into values."""
        return self._try(lambda: self._store(_of_lists(keys, lists), param))

    def mset_d2h_from_multi_buffers(self, keys: Keys, addrs: Numbers, sizes: Numbers, param: SetParam) -> Status:
        """Copy blobs of the current device into values."""
        return self._try(lambda: self._store(_of_numbers(keys, addrs, sizes), param))

    def async_mset_d2h(self, keys: Keys, lists: Lists, param: SetParam) -> tuple[Status, AsyncResultFuture]:
        """Begin :meth:`mset_d2h`."""
        return self._give(None, lambda: self._later(self._store, _of_lists(keys, lists), param))

    def _store(self, batch: Batch, param: SetParam) -> Keys:
        check_ttl(param.ttl_second)
        mode = int(param.write_mode) | (native.SECOND_HOLDER if param.second_holder else 0)
        options = native.KeyOptions(param.ttl_second, mode, disk=param.cache_type == CacheType.DISK)
        holder = self._holder()
        code = holder.library.yr_devices_store(holder.handle, batch.pointer, byref(options), batch.codes)
        native.check(0 if code == native.KEY_EXISTS else code)
        return []

    def mget_h2d(self, keys: Keys, lists: Lists, timeout_ms: int) -> tuple[Status, Keys]:
        """Copy values into blobs."""
        return self._give(keys, lambda: self._load(_of_lists(keys, lists), timeout_ms))

    def mget_h2d_from_multi_buffers(
        self, keys: Keys, addrs: Numbers, sizes: Numbers, timeout_ms: int
    ) -> tuple[Status, Keys]:
        """Copy values into blobs of the current device."""
        return self._give(keys, lambda: self._load(_of_numbers(keys, addrs, sizes), timeout_ms))

    def async_mget_h2d(self, keys: Keys, lists: Lists, timeout_ms: int) -> tuple[Status, AsyncResultFuture]:
        """Begin :meth:`mget_h2d`."""
        return self._give(None, lambda: self._later(self._load, _of_lists(keys, lists), timeout_ms))

    def _load(self, batch: Batch, timeout_ms: int) -> Keys:
        holder, wait_ms = self._holder(), min(native.milliseconds(timeout_ms), self._timeout)
        return batch.failed(holder.library.yr_devices_load(holder.handle, batch.pointer, False, wait_ms, batch.codes))

    def _later(self, call: Callable[..., Keys], names: Names, argument: Any) -> AsyncResultFuture:
        self._holder()
        if isinstance(names, Batch):
            names.fix_device()
        return AsyncResultFuture(lambda: self._give(names.keys, call, names, argument))

    def pre_register_device_memory(self, addresses: list[int], sizes: list[int]) -> Status:
        """Check that this is memory of the current device."""
        if len(addresses) != len(sizes):
            return Status(status.INVALID, f"{len(addresses)} addresses with {len(sizes)} sizes; give as many")
        return self._try(
            lambda: native.check(
                native.library().yr_device_check(-1, native.numbers(addresses), native.numbers(sizes), len(sizes))
            )
        )

    def delete(self, keys: Keys) -> tuple[Status, Keys]:
        """Delete values."""
        return self._give(keys, self._names, keyframes.DELETE, keys)

    def batch_is_exist(self, keys: Keys) -> tuple[Status, list[int]]:
        """Say of each key whether it has a value, with 1 and 0."""
        done, there = self.exist(keys)
        return done, [int(one) for one in there]

    def get_meta_info(self, keys: Keys, is_dev_key: bool) -> tuple[Status, Keys, list[MetaInfo]]:
        """Return the keys that failed, and the sizes of the blobs of each key."""
        done, (failed, sizes) = self._give((keys, []), lambda: self._holder().sizes(Names(keys), not is_dev_key))
        return done, failed, [MetaInfo(one) for one in sizes]

    # ---- from device to device

    def dev_mset(self, keys: Keys, lists: Lists) -> tuple[Status, Keys]:
        """Offer blobs."""
        return self._give(keys, self._offer, keys, lists)

    def _offer(self, keys: Keys, lists: Lists) -> Keys:
        batch, holder = _of_lists(keys, lists), self._holder()
        code = holder.library.yr_devices_offer(holder.handle, batch.pointer, batch.codes)
        return batch.failed(code, all_may_fail=True)

    def dev_mget(self, keys: Keys, lists: Lists, timeout_ms: int) -> tuple[Status, Keys]:
        """Receive what is offered."""
        return self._give(keys, self._get, keys, lists, timeout_ms)

    def _get(self, keys: Keys, lists: Lists, timeout_ms: int) -> Keys:
        batch, holder, wait_ms = _of_lists(keys, lists), self._holder(), native.milliseconds(timeout_ms)
        return batch.failed(holder.library.yr_devices_get(holder.handle, batch.pointer, wait_ms, batch.codes))

    def dev_publish(self, keys: Keys, lists: Lists) -> tuple[Status, list[Future]]:
        """Offer blobs to one subscriber for each key."""
        return self._give([], self._begin, "yr_devices_publish", keys, lists)

    def dev_subscribe(self, keys: Keys, lists: Lists) -> tuple[Status, list[Future]]:
        """Begin to receive what is published."""
        return self._give([], self._begin, "yr_devices_subscribe", keys, lists)

    def _begin(self, function: str, keys: Keys, lists: Lists) -> list[Future]:
        batch, holder = _of_lists(keys, lists), self._holder()
        transfers = native.Transfers(holder, getattr(holder.library, function), batch)
        return [Future(transfers, index) for index in range(len(keys))]

    def dev_delete(self, keys: Keys) -> tuple[Status, Keys]:
        """End all locations of keys."""
        return self._give(keys, lambda: self._end(Names(keys), False))

    def dev_local_delete(self, keys: Keys) -> tuple[Status, Keys]:
        """End this client's locations of keys."""
        return self._give(keys, lambda: self._end(Names(keys), True))

    def async_dev_delete(self, keys: Keys) -> tuple[Status, AsyncResultFuture]:
        """Begin :meth:`dev_delete`."""
        return self._give(None, lambda: self._later(self._end, Names(keys), False))

    def _end(self, names: Names, own: bool) -> Keys:
        holder = self._holder()
        return names.failed(
            holder.library.yr_devices_delete(holder.handle, names.names, len(names.keys), own, names.codes)
        )


def _of_lists(keys: Keys, lists: Lists) -> Batch:
    devices = {one.dev_idx for one in lists} - {-1}
    if len(devices) > 1:
        raise Failed(status.INVALID, f"the blobs of one call lie on one device, not on {sorted(devices)}")
    blobs = [blob for one in lists for blob in one.blobs]
    counts, offsets = [len(one.blobs) for one in lists], [one.src_offset for one in lists]
    addresses, sizes = [blob.dev_ptr for blob in blobs], [blob.size for blob in blobs]
    return Batch(keys, counts, addresses, sizes, offsets, devices.pop() if devices else -1)


def _of_numbers(keys: Keys, addresses: Numbers, sizes: Numbers) -> Batch:
    counts = list(map(len, addresses))
    if counts != list(map(len, sizes)):
        raise Failed(status.INVALID, "give as many sizes as addresses")
    return Batch(keys, counts, [*chain(*addresses)], [*chain(*sizes)], [0] * len(counts), -1)
