"""Tensors of PyTorch on accelerators, by key: :mod:`.hetero_client` with tensors instead of addresses."""

from __future__ import annotations

import os
from collections.abc import Iterable
from typing import Any

from yr.datasystem.hetero_client import Blob, DeviceBlobList, Future, HeteroClient
from yr.datasystem.kv_client import SetParam
from yr.datasystem.object_client import WriteMode
from yr.datasystem.util import Validator

Tensor = Any  # of PyTorch, which is not imported here

_DEVICES = ("Ascend", "npu", "cuda", "cpu")


class CopyRange:
    """Which bytes of a stored tensor go where in another one."""

    def __init__(self, src_offset: int, dst_offset: int, length: int) -> None:
        Validator.check_args_types(
            [["src_offset", src_offset, int], ["dst_offset", dst_offset, int], ["length", length, int]]
        )
        self.src_offset = src_offset
        self.dst_offset = dst_offset
        self.length = length


class DsTensorClient:
    """A client of the node at ``host:port`` for tensors on device ``device_id``. Connected by :meth:`init`.

    With ``YR_DEVICE=host`` in the environment it takes tensors of the CPU.
    """

    def __init__(
        self,
        host: str,
        port: int,
        device_id: int,
        connect_timeout_ms: int = 9000,
        client_public_key: str = "",
        client_private_key: str = "",
        server_public_key: str = "",
        req_timeout_ms: int = 0,
        enable_remote_h2d: bool = False,
    ) -> None:
        Validator.check_args_types([["device_id", device_id, int]])
        self._device = device_id
        self._client = HeteroClient(
            host,
            port,
            connect_timeout_ms,
            client_public_key=client_public_key,
            client_private_key=client_private_key,
            server_public_key=server_public_key,
            req_timeout_ms=req_timeout_ms,
            enable_remote_h2d=enable_remote_h2d,
        )

    def init(self) -> None:
        """Connect."""
        self._client.init()

    def mset_d2h(self, keys: list[str], tensors: list[Tensor], set_param: SetParam | None = None) -> None:
        """Copy tensors into objects of the node."""
        self._client.mset_d2h(keys, self._blobs(keys, tensors), set_param)

    def mget_h2d(self, keys: list[str], tensors: list[Tensor], sub_timeout_ms: int = 0) -> list[str]:
        """Copy objects of the node into tensors; return the keys for which it failed."""
        return self._client.mget_h2d(keys, self._blobs(keys, tensors), sub_timeout_ms)

    def async_mset_d2h(self, keys: list[str], tensors: list[Tensor], set_param: SetParam | None = None) -> Future:
        """Begin :meth:`mset_d2h`."""
        return self._client.async_mset_d2h(keys, self._blobs(keys, tensors), set_param)

    def async_mget_h2d(self, keys: list[str], tensors: list[Tensor], sub_timeout_ms: int = 0) -> Future:
        """Begin :meth:`mget_h2d`."""
        return self._client.async_mget_h2d(keys, self._blobs(keys, tensors), sub_timeout_ms)

    def delete(self, keys: list[str]) -> list[str]:
        """Delete objects of the node; return those for which it failed."""
        return self._client.delete(keys)

    def dev_mset(self, keys: list[str], tensors: list[Tensor]) -> list[str]:
        """Offer tensors to whoever asks, without copying them; return the keys for which it failed."""
        return self._client.dev_mset(keys, self._blobs(keys, tensors))

    def dev_mget(self, keys: list[str], tensors: list[Tensor], sub_timeout_ms: int = 0) -> list[str]:
        """Copy tensors that are offered into one's own; return the keys for which it failed."""
        return self._client.dev_mget(keys, self._blobs(keys, tensors), sub_timeout_ms)

    def dev_mget_into_tensor(
        self, keys: list[str], tensor: Tensor, copy_ranges: list[CopyRange], sub_timeout_ms: int = 60000
    ) -> list[str]:
        """Copy one range of each stored tensor into ``tensor``; return the keys for which it failed."""
        Validator.check_args_types([["keys", keys, list], ["copy_ranges", copy_ranges, list]])
        Validator.check_args_types([["sub_timeout_ms", sub_timeout_ms, int]])
        if len(keys) != len(copy_ranges):
            raise RuntimeError(f"{len(keys)} keys with {len(copy_ranges)} ranges; give as many")
        start, size = _memory_of(tensor)
        blobs = []
        for part in copy_ranges:
            if part.dst_offset < 0 or part.dst_offset + part.length > size:
                raise RuntimeError(f"range {part.dst_offset}+{part.length} lies outside a tensor of {size} bytes")
            blobs.append(DeviceBlobList(self._device, [Blob(start + part.dst_offset, part.length)], part.src_offset))
        return self._client.dev_mget(keys, blobs, sub_timeout_ms)

    def dev_delete(self, keys: list[str]) -> list[str]:
        """End all offers of these keys; return those for which it failed."""
        return self._client.dev_delete(keys)

    def dev_local_delete(self, keys: list[str]) -> list[str]:
        """End this client's offers of these keys; return those for which it failed."""
        return self._client.dev_local_delete(keys)

    def async_dev_delete(self, keys: list[str]) -> Future:
        """Begin :meth:`dev_delete`."""
        return self._client.async_dev_delete(keys)

    def dev_send(self, keys: list[str], tensors: list[Tensor]) -> list[Future]:
        """Send tensors to one receiver for each key."""
        return self._client.dev_publish(keys, self._blobs(keys, tensors))

    def dev_recv(self, keys: list[str], tensors: list[Tensor]) -> list[Future]:
        """Receive what another process sends."""
        return self._client.dev_subscribe(keys, self._blobs(keys, tensors))

    # ---- blocks of a paged attention cache: one tensor for each layer, whose first dimension counts blocks

    def put_page_attn_layerwise_d2d(
        self, keys: list[str], layer_tensors: list[Tensor], block_ids: list[int]
    ) -> list[Future]:
        """Send these blocks to one receiver, with a key for each layer."""
        return self._client.dev_publish(keys, self._lists(_blocks(layer_tensors, block_ids)))

    def get_page_attn_layerwise_d2d(
        self, keys: list[str], layer_tensors: list[Tensor], block_ids: list[int]
    ) -> list[Future]:
        """Receive them into these blocks."""
        return self._client.dev_subscribe(keys, self._lists(_blocks(layer_tensors, block_ids)))

    def mset_page_attn_blockwise_d2h(
        self, keys: list[str], layer_tensors: list[Tensor], block_ids: list[int]
    ) -> Future:
        """Begin to copy these blocks of all layers into objects of the node, with a key for each block.

        They may be evicted.
        """
        param = SetParam()
        param.write_mode = WriteMode.NONE_L2_CACHE_EVICT
        return self._client.async_mset_d2h(keys, self._lists(zip(*_blocks(layer_tensors, block_ids))), param)

    def mget_page_attn_blockwise_h2d(
        self, keys: list[str], layer_tensors: list[Tensor], block_ids: list[int], sub_timeout_ms: int = 0
    ) -> Future:
        """Begin to copy them back into these blocks."""
        return self._client.async_mget_h2d(keys, self._lists(zip(*_blocks(layer_tensors, block_ids))), sub_timeout_ms)

    def _lists(self, rows: Iterable[Iterable[Blob]]) -> list[DeviceBlobList]:
        return [DeviceBlobList(self._device, list(row)) for row in rows]

    def exist(self, keys: list[str]) -> list[bool]:
        """Say of each key whether the node has an object."""
        return self._client.exist(keys)

    def _blobs(self, keys: list[str], tensors: list[Tensor]) -> list[DeviceBlobList]:
        Validator.check_args_types([["keys", keys, list], ["tensors", tensors, list]])
        if len(keys) != len(tensors):
            raise RuntimeError(f"{len(keys)} keys with {len(tensors)} tensors; give as many")
        return [DeviceBlobList(self._device, [Blob(*_memory_of(tensor))]) for tensor in tensors]


def _blocks(layers: list[Tensor], block_ids: list[int]) -> list[list[Blob]]:
    """Return for each layer where these blocks lie."""
    if not layers or not block_ids:
        raise ValueError("give at least one layer and one block")
    rows = []
    for layer in layers:
        (start, size), count = _memory_of(layer), layer.shape[0]
        if not 0 <= min(block_ids) <= max(block_ids) < count:
            raise ValueError(f"a layer has {count} blocks; {min(block_ids)} to {max(block_ids)} were asked for")
        rows.append([Blob(start + block * (size // count), size // count) for block in block_ids])
    return rows


def _memory_of(tensor: Any) -> tuple[int, int]:
    """Return address and size of a tensor's elements."""
    if not tensor.is_contiguous():
        raise TypeError("the tensor is not contiguous; use tensor.contiguous()")
    kind = tensor.device.type
    if kind not in _DEVICES or (kind == "cpu") != (os.environ.get("YR_DEVICE") == "host"):
        raise ValueError(
            f"the tensor lies on {kind!r}; those on Ascend, npu and cuda work without YR_DEVICE=host, on cpu with it"
        )
    start = tensor.data_ptr()
    if not start:
        raise RuntimeError("the tensor has no memory")
    return start, tensor.nbytes
