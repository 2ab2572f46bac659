"""Device objects: keys whose bytes come from the memory of accelerators and go there.

A call takes up to 10 000 keys, all on one device. It returns the keys for which it failed, and raises
``RuntimeError`` with the reason if that is all of them. ``docs/llm-cache.md`` has the rules.
"""

from __future__ import annotations

from typing import Any

from yr.datasystem.kv_client import SetParam
from yr.datasystem.lib import libds_client_py as ds
from yr.datasystem.util import Validator, check

_FUTURE_TIMEOUT = 5002


class FutureTimeoutException(Exception):
    """A transfer did not end within the timeout of :meth:`Future.get`. It goes on."""


class Blob:
    """A piece of device memory: address and bytes."""

    def __init__(self, dev_ptr: int, size: int) -> None:
        Validator.check_args_types([["dev_ptr", dev_ptr, int], ["size", size, int]])
        self.dev_ptr = dev_ptr
        self.size = size

    def set_dev_ptr(self, dev_ptr: int) -> None:
        """Change the address."""
        Validator.check_args_types([["dev_ptr", dev_ptr, int]])
        self.dev_ptr = dev_ptr

    def set_size(self, size: int) -> None:
        """Change the number of bytes."""
        Validator.check_args_types([["size", size, int]])
        self.size = size


class DeviceBlobList:
    """The pieces of one device object, in order.

    Args:
        dev_idx: the device on which they lie; -1 is the current one.
        blob_list: list of :class:`Blob`.
        src_offset: where reading begins in each stored piece.
    """

    def __init__(self, dev_idx: int, blob_list: list[Blob], src_offset: int = 0) -> None:
        Validator.check_args_types(
            [["dev_idx", dev_idx, int], ["blob_list", blob_list, list], ["src_offset", src_offset, int]]
        )
        self.dev_idx = dev_idx
        self.blob_list = blob_list
        self.src_offset = src_offset

    def append_blob(self, blob: Blob) -> None:
        """Add a piece at the end."""
        Validator.check_args_types([["blob", blob, Blob]])
        self.blob_list.append(blob)

    def set_dev_idx(self, dev_idx: int) -> None:
        """Change the device."""
        Validator.check_args_types([["dev_idx", dev_idx, int]])
        self.dev_idx = dev_idx

    def set_src_offset(self, src_offset: int) -> None:
        """Change where reading begins."""
        Validator.check_args_types([["src_offset", src_offset, int]])
        self.src_offset = src_offset

    def get_blob_list(self) -> list[Blob]:
        """Return the pieces."""
        return self.blob_list


class MetaInfo:
    """What is known of a stored device object: the sizes of its pieces, in ``blob_size_list``."""

    def __init__(self, blob_size_list: list[int]) -> None:
        self.blob_size_list = blob_size_list


class Future:
    """The outcome of a transfer that runs."""

    def __init__(self, future: Any) -> None:
        self._future = future

    def get(self, timeout_ms: int = 60000) -> list[str]:
        """Wait for the end; return the keys for which it failed.

        Raises:
            FutureTimeoutException: it still runs.
            RuntimeError: it failed for all keys.
        """
        Validator.check_args_types([["timeout_ms", timeout_ms, int]])
        status, failed = self._future.get(timeout_ms)
        if getattr(status, "code", None) == _FUTURE_TIMEOUT:
            raise FutureTimeoutException(status.to_string())
        check(status)
        return failed


class HeteroClient:
    """A client of the node at ``host:port``. Connected by :meth:`init`, with or without an accelerator.

    The arguments are those of ``KVClient``; ``enable_remote_h2d`` has no effect. What the client offers ends with it.

    A call takes up to 10 000 keys and a million blobs, all on one device. It returns the keys that failed, and raises
    with the reason if that is all of them. If the sizes do not fit, nothing is written.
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
        enable_remote_h2d: bool = False,
        enable_exclusive_connection: bool = False,  # every client has a connection of its own
    ) -> None:
        Validator.check_args_types(
            [
                ["host", host, str],
                ["port", port, int],
                ["connect_timeout_ms", connect_timeout_ms, int],
                ["enable_cross_node_connection", enable_cross_node_connection, bool],
                ["req_timeout_ms", req_timeout_ms, int],
                ["enable_remote_h2d", enable_remote_h2d, bool],
            ]
        )
        self._client = ds.HeteroClient(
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
            enable_remote_h2d,
        )

    def init(self) -> None:
        """Connect.

        Raises:
            RuntimeError: nobody answered within the timeout; the text says what to do.
        """
        check(self._client.init())

    # ---- host memory in between

    def mset_d2h(
        self, keys: list[str], data_blob_list: list[DeviceBlobList], set_param: SetParam | None = None
    ) -> None:
        """Copy device memory into objects of the node. A key that exists keeps its bytes. Raises if any key fails."""
        _check_lists(keys, data_blob_list)
        check(self._client.mset_d2h(keys, _native(data_blob_list), _native_param(set_param)))

    def mget_h2d(self, keys: list[str], data_blob_list: list[DeviceBlobList], sub_timeout_ms: int) -> list[str]:
        """Copy objects of the node into device memory; return the keys for which it failed."""
        _check_lists(keys, data_blob_list, sub_timeout_ms)
        return _given(self._client.mget_h2d(keys, _native(data_blob_list), sub_timeout_ms))

    def mset_d2h_from_multi_buffers(
        self, keys: list[str], addrs: list[list[int]], sizes: list[list[int]], set_param: SetParam | None = None
    ) -> None:
        """Like :meth:`mset_d2h`, with addresses and sizes on the current device of the process.

        Raises:
            ValueError: lists are empty, or differ in length.
        """
        _check_shapes(keys, addrs, sizes)
        check(self._client.mset_d2h_from_multi_buffers(keys, addrs, sizes, _native_param(set_param)))

    def mget_h2d_from_multi_buffers(
        self, keys: list[str], addrs: list[list[int]], sizes: list[list[int]], sub_timeout_ms: int = 0
    ) -> list[str]:
        """Like :meth:`mget_h2d`, with addresses and sizes on the current device of the process."""
        _check_shapes(keys, addrs, sizes)
        Validator.check_args_types([["sub_timeout_ms", sub_timeout_ms, int]])
        return _given(self._client.mget_h2d_from_multi_buffers(keys, addrs, sizes, sub_timeout_ms))

    def pre_register_device_memory(self, dev_ptrs: list[int], sizes: list[int]) -> None:
        """Check that this is memory of the current device. No transfer needs more."""
        Validator.check_args_types([["dev_ptrs", dev_ptrs, list], ["sizes", sizes, list]])
        check(self._client.pre_register_device_memory(dev_ptrs, sizes))

    def async_mset_d2h(
        self, keys: list[str], data_blob_list: list[DeviceBlobList], set_param: SetParam | None = None
    ) -> Future:
        """Begin :meth:`mset_d2h`. The memory must stay as it is until the future has its outcome."""
        _check_lists(keys, data_blob_list)
        return Future(_given(self._client.async_mset_d2h(keys, _native(data_blob_list), _native_param(set_param))))

    def async_mget_h2d(self, keys: list[str], data_blob_list: list[DeviceBlobList], sub_timeout_ms: int) -> Future:
        """Begin :meth:`mget_h2d`."""
        _check_lists(keys, data_blob_list, sub_timeout_ms)
        return Future(_given(self._client.async_mget_h2d(keys, _native(data_blob_list), sub_timeout_ms)))

    def delete(self, keys: list[str]) -> list[str]:
        """Delete objects of the node; return those for which it failed."""
        Validator.check_args_types([["keys", keys, list]])
        return _given(self._client.delete(keys))

    # ---- from device to device

    def dev_publish(self, keys: list[str], data_blob_list: list[DeviceBlobList]) -> list[Future]:
        """Offer device memory to one subscriber for each key."""
        _check_lists(keys, data_blob_list)
        return [Future(future) for future in _given(self._client.dev_publish(keys, _native(data_blob_list)))]

    def dev_subscribe(self, keys: list[str], data_blob_list: list[DeviceBlobList]) -> list[Future]:
        """Receive what another process publishes.

        One subscriber takes each key whole, and the key is then gone. If it dies in the transfer, the next one gets
        the object. A subscriber waits 60 s, or ``YR_DEVICE_WAIT_MS``.
        """
        _check_lists(keys, data_blob_list)
        return [Future(future) for future in _given(self._client.dev_subscribe(keys, _native(data_blob_list)))]

    def dev_mset(self, keys: list[str], data_blob_list: list[DeviceBlobList]) -> list[str]:
        """Offer device memory to whoever asks, without copying it; return the keys that others hold already.

        The memory must stay as it is until its key is deleted, or offered again by this client.
        """
        _check_lists(keys, data_blob_list)
        return _given(self._client.dev_mset(keys, _native(data_blob_list)))

    def dev_mget(self, keys: list[str], data_blob_list: list[DeviceBlobList], sub_timeout_ms: int) -> list[str]:
        """Copy device memory that is offered into one's own; return the keys for which it failed.

        It waits at least 60 s for missing keys. Memory that got a whole object serves later readers, so it must stay
        as it is until :meth:`dev_local_delete` or :meth:`dev_delete`.

        ``YR_DEVICE_WAIT_MS`` changes those 60 s. Receiving something else into the memory with the same client is
        safe.
        """
        _check_lists(keys, data_blob_list, sub_timeout_ms)
        return _given(self._client.dev_mget(keys, _native(data_blob_list), sub_timeout_ms))

    def dev_delete(self, keys: list[str]) -> list[str]:
        """End all offers of these keys; return those for which it failed.

        Running transfers get half of the holder's request timeout to finish, and then fail. Afterwards the memory may
        be freed.
        """
        Validator.check_args_types([["keys", keys, list]])
        return _given(self._client.dev_delete(keys))

    def dev_local_delete(self, keys: list[str]) -> list[str]:
        """End this client's offers of these keys; return those for which it failed.

        It fails with "Try again" if others still read the memory after the request timeout.
        """
        Validator.check_args_types([["keys", keys, list]])
        return _given(self._client.dev_local_delete(keys))

    def async_dev_delete(self, keys: list[str]) -> Future:
        """Begin :meth:`dev_delete`."""
        Validator.check_args_types([["keys", keys, list]])
        return Future(_given(self._client.async_dev_delete(keys)))

    # ---- names

    def generate_key(self, prefix: str = "") -> str:
        """Return ``prefix``, or without one a key of 36 characters that nobody else has."""
        Validator.check_args_types([["prefix", prefix, str]])
        return self._client.generate_key(prefix)

    def exist(self, keys: list[str]) -> list[bool]:
        """Say of each key whether the node has an object."""
        Validator.check_args_types([["keys", keys, list]])
        return _given(self._client.exist(keys))

    def batch_is_exist(self, keys: list[str]) -> list[int]:
        """Like :meth:`exist`, with 1 and 0."""
        Validator.check_args_types([["keys", keys, list]])
        return _given(self._client.batch_is_exist(keys))

    def get_meta_info(self, keys: list[str], is_dev_key: bool) -> tuple[list[str], list[MetaInfo]]:
        """Return the keys for which it failed, and for each key the sizes of its pieces, if any."""
        Validator.check_args_types([["keys", keys, list], ["is_dev_key", is_dev_key, bool]])
        status, failed, infos = self._client.get_meta_info(keys, is_dev_key)
        check(status)
        return failed, [MetaInfo(info.blob_size_list) for info in infos]


def _given(given: tuple) -> Any:
    status, data = given
    check(status)
    return data


def _native(data_blob_list: list[DeviceBlobList]) -> list:
    return [ds.DeviceBlobList.build(blobs.dev_idx, blobs.blob_list, blobs.src_offset) for blobs in data_blob_list]


def _native_param(set_param: SetParam | None) -> Any:
    set_param = SetParam() if set_param is None else set_param
    Validator.check_args_types([["set_param", set_param, SetParam]])
    native = ds.SetParam()
    native.write_mode = ds.WriteMode(set_param.write_mode.value)
    native.ttl_second = set_param.ttl_second
    native.existence = ds.ExistenceOpt(set_param.existence.value)
    native.cache_type = ds.CacheType(set_param.cache_type.value)
    native.second_holder = set_param.second_holder
    return native


def _check_lists(keys: list[str], data_blob_list: list[DeviceBlobList], sub_timeout_ms: int = 0) -> None:
    usual = type(keys) is list and type(data_blob_list) is list and type(sub_timeout_ms) is int
    if usual and set(map(type, data_blob_list)) == {DeviceBlobList}:  # hot: the validator is for the error
        return
    Validator.check_args_types([["keys", keys, list], ["data_blob_list", data_blob_list, list]])
    Validator.check_args_types([["sub_timeout_ms", sub_timeout_ms, int]])
    Validator.check_args_types([["an element of data_blob_list", blobs, DeviceBlobList] for blobs in data_blob_list])


def _check_shapes(keys: list[str], addrs: list[list[int]], sizes: list[list[int]]) -> None:
    Validator.check_args_types([["keys", keys, list], ["addrs", addrs, list], ["sizes", sizes, list]])
    if not keys or not len(keys) == len(addrs) == len(sizes):
        raise ValueError(f"{len(keys)} keys, {len(addrs)} lists of addresses and {len(sizes)} of sizes; give as many")
    for key, some, lengths in zip(keys, addrs, sizes):
        if not some or len(some) != len(lengths):
            raise ValueError(f"key {key!r}: {len(some)} addresses and {len(lengths)} sizes; give as many, at least one")
