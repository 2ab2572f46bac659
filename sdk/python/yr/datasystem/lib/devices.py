"""The native face of the device client. There is no device runtime in this version.

What concerns names works on the node's objects; every call that would touch device memory says so and
does nothing.
"""

from __future__ import annotations

from typing import Any

from yr._core import keyframes

from . import status
from .connection import CONNECT_MS, Options
from .keys import KVClient
from .status import Status

NO_DEVICE = Status(
    status.RUNTIME_ERROR,
    "this version of yr moves no device memory; copy to host memory and use KVClient or ObjectClient",
)


class Blob:
    """A piece of device memory."""

    __slots__ = ("dev_ptr", "size")

    @staticmethod
    def build(dev_ptr: int, size: int) -> Blob:
        """Return a piece."""
        blob = Blob()
        blob.dev_ptr, blob.size = dev_ptr, size
        return blob


class DeviceBlobList:
    """The pieces of one device object."""

    __slots__ = ("blobs", "dev_idx", "src_offset")

    @staticmethod
    def build(dev_idx: int, blobs: list[Blob], src_offset: int = 0) -> DeviceBlobList:
        """Return a list of pieces."""
        made = DeviceBlobList()
        made.dev_idx, made.blobs, made.src_offset = dev_idx, blobs, src_offset
        return made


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

    def init(self) -> Status:
        """Connect to the node."""
        return self.Init()

    def delete(self, keys: list[str]) -> tuple[Status, list[str]]:
        """Delete objects."""
        return self._give(keys, self._names, keyframes.DELETE, keys)

    def batch_is_exist(self, keys: list[str]) -> tuple[Status, list[int]]:
        """Say of each key whether there is an object, with 1 and 0."""
        done, there = self.exist(keys)
        return done, [int(one) for one in there]

    def _nothing(self, *args: Any) -> Status:
        return NO_DEVICE

    def _nothing_given(self, *args: Any) -> tuple[Status, list]:
        return NO_DEVICE, []

    mset_d2h = mset_d2h_from_multi_buffers = pre_register_device_memory = _nothing
    mget_h2d = mget_h2d_from_multi_buffers = async_mset_d2h = async_mget_h2d = _nothing_given
    dev_publish = dev_subscribe = dev_mset = dev_mget = _nothing_given
    dev_delete = dev_local_delete = async_dev_delete = _nothing_given

    def get_meta_info(self, keys: list[str], is_dev_key: bool) -> tuple[Status, list[str], list]:
        """Nothing: no device object can have been stored."""
        return NO_DEVICE, keys, []
