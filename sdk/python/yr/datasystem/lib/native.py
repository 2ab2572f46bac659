"""``libyr-devices.so``, which moves device memory for Python and C++ alike: finding it, and ``yr/core/devices.h``.

It is loaded by the first call that touches a device, so everything else works without it. Calls release the
interpreter lock.
"""

from __future__ import annotations

import ctypes
import functools
import os
import shutil
import sys
from array import array
from collections.abc import Iterator, Sequence
from ctypes import byref, c_char_p, c_int, c_int32, c_int64, c_size_t, c_uint8, c_uint32, c_void_p
from pathlib import Path
from typing import Any

from yr._base.system import RUNS_NODES
from yr._core.process.identity import token_of

from . import status
from .connection import Connection, program
from .status import Failed, of_code

NAME = "libyr-devices.so"
KEY_EXISTS = 4206


class _Batch(ctypes.Structure):
    _fields_ = (
        ("count", c_size_t),
        *((name, c_void_p) for name in ("keys", "nblobs", "addresses", "sizes", "offsets")),
        ("device", c_int32),
    )


SECOND_HOLDER = 0x80  # YR_SECOND_HOLDER, a flag of the write mode


class KeyOptions(ctypes.Structure):
    """``yr_key_options``."""

    _fields_ = (("ttl_s", c_uint32), *((name, c_uint8) for name in ("write_mode", "pram", "disk", "only_new", "seal")))


class _View(ctypes.Structure):
    _fields_ = (("data", c_void_p), ("size", c_size_t), ("rest", c_void_p * 4))


_P = c_void_p
_ARGUMENTS: dict[str, tuple[Any, ...]] = {
    "yr_open": (_P, c_size_t, _P),
    "yr_check": (_P,),
    "yr_free": (_P,),
    "yr_view_release": (_P,),
    "yr_device_driver": (_P,),
    "yr_device_current": (_P,),
    "yr_device_check": (c_int32, _P, _P, c_size_t),
    "yr_devices_open": (_P, c_int64, _P),
    "yr_devices_free": (_P,),
    "yr_devices_store": (_P, _P, _P, _P),
    "yr_devices_load": (_P, _P, c_int, c_int64, _P),
    "yr_devices_offer": (_P, _P, _P),
    "yr_devices_get": (_P, _P, c_int64, _P),
    "yr_devices_delete": (_P, _P, c_size_t, c_int, _P),
    "yr_devices_publish": (_P, _P, _P),
    "yr_devices_subscribe": (_P, _P, _P),
    "yr_transfers_wait": (_P, c_size_t, c_int64),
    "yr_transfers_free": (_P,),
    "yr_devices_describe": (_P, _P, c_size_t, c_int, _P, _P),
    "yr_devices_name": (_P, c_char_p),
    "yr_devices_register": (_P, c_int32, _P, _P, c_size_t),
    "yr_devices_unregister": (_P, _P, c_size_t),
    "yr_devices_read": (_P, c_char_p, c_int32, _P, _P, _P, c_size_t),
}


def _folders() -> Iterator[Path]:
    # A worker runs the copy of this package that came with its node, and has the installed one further down its path.
    for root in (Path(__file__).parents[3], *(Path(entry) for entry in sys.path if entry)):
        yield root / "yr/cpp/lib"  # a wheel
        if root.parts[-2:] == ("sdk", "python"):
            yield root.parents[1] / "build/cpp/sdk/lib"  # a checkout
    if binary := shutil.which("yr"):
        yield Path(binary).resolve().parents[1] / "lib/yr/cpp/lib"  # the tar or the deb


def _find_nixl() -> None:
    """Tell the library where NIXL's wheel is, if NIXL is turned on. The wheel for PyTorch's CUDA comes first."""
    if os.environ.get("YR_DEVICE_TRANSPORT") != "nixl" or os.environ.get("YR_NIXL_LIBRARY"):
        return
    cuda = getattr(sys.modules.get("torch.version"), "cuda", None) or ""
    for variant in (f"_cu{cuda.partition('.')[0]}", "*"):
        for entry in sys.path:
            if found := sorted(Path(entry).glob(f".nixl{variant}.mesonpy.libs/libnixl_capi.so")):
                os.environ["YR_NIXL_LIBRARY"] = str(found[0].resolve())
                return


@functools.cache
def library() -> Any:
    """Return the library; raises :class:`Failed` where there is none."""
    if not RUNS_NODES:
        text = "device objects need a node on this machine, and nodes run only on Linux; use them in a remote function"
        raise Failed(status.RUNTIME_ERROR, text)
    _find_nixl()
    path = next((str(folder / NAME) for folder in _folders() if os.path.exists(folder / NAME)), NAME)
    try:
        loaded = ctypes.CDLL(path)
    except OSError as e:
        text = f"device objects need {NAME} ({e}); install the wheel that has the C++ SDK, or run `make cpp`"
        raise Failed(status.RUNTIME_ERROR, text) from None
    for name, arguments in _ARGUMENTS.items():
        getattr(loaded, name).argtypes = arguments
    loaded.yr_error.restype = c_char_p
    return loaded


def check(code: int) -> None:
    """Raise :class:`Failed` for the code of the call that this thread has just made."""
    if code:
        raise Failed(of_code(code), library().yr_error().decode(errors="replace"))


def driver() -> str:
    """Return ``cuda``, ``ascend`` or ``host``."""
    name = c_char_p()
    check(library().yr_device_driver(byref(name)))
    return (name.value or b"").decode()


def current_device() -> int:
    """Return the device of this thread."""
    device = c_int32()
    check(library().yr_device_current(byref(device)))
    return device.value


def _packed(values: Sequence[int]) -> array[int]:
    try:
        return array("Q", values)
    except OverflowError:
        raise Failed(status.INVALID, "an address, a size or an offset is below 0, or has more than 64 bits") from None


def numbers(values: Sequence[int]) -> Any:
    """Return addresses, sizes or offsets as the library takes them."""
    packed = _packed(values)
    return (ctypes.c_uint64 * len(packed)).from_buffer(packed)


def device_index(device: int) -> int:
    """Return an index that fits the library's type."""
    if not -1 <= device < 1 << 31:
        raise Failed(status.INVALID, f"{device} is no device index; give 0 or more, or -1 for the current device")
    return device


class Names:
    """The keys of a call, and what became of each."""

    def __init__(self, keys: list[str]) -> None:
        try:
            if "\0" in "".join(keys):
                raise Failed(status.INVALID, "a key has a NUL in it")
        except TypeError:
            raise TypeError("a key is a str") from None
        self.keys = list(keys)
        self.names = (c_char_p * len(keys))(*map(str.encode, keys))
        self.codes = (c_int32 * len(keys))()

    def failed(self, code: int, all_may_fail: bool = False) -> list[str]:
        """Return the keys that failed in a call that gave ``code``; raise if it failed as a whole, or for all."""
        if not code:
            return []
        failed = [key for key, own in zip(self.keys, self.codes) if own]
        if not failed or (len(failed) == len(self.keys) and not all_may_fail):
            check(code)
        return failed


class Batch(Names):
    """Keys with their blobs."""

    def __init__(
        self,
        keys: list[str],
        counts: list[int],
        addresses: list[int],
        sizes: list[int],
        offsets: list[int],
        device: int,
    ) -> None:
        super().__init__(keys)
        if len(keys) != len(counts):
            raise Failed(status.INVALID, f"{len(keys)} keys with {len(counts)} lists of blobs; give as many")
        self._numbers = _packed([*counts, *addresses, *sizes, *offsets])  # hot: ctypes' arrays are slow to make
        at_counts = self._numbers.buffer_info()[0]
        at_addresses = at_counts + 8 * len(counts)
        at_sizes = at_addresses + 8 * len(addresses)
        at_offsets = at_sizes + 8 * len(sizes)
        at_keys = ctypes.addressof(self.names)
        self._batch = _Batch(len(keys), at_keys, at_counts, at_addresses, at_sizes, at_offsets, device_index(device))
        self.pointer = byref(self._batch)

    def fix_device(self) -> None:
        """Name the current device, for a call in another thread."""
        if self._batch.device == -1:
            self._batch.device = current_device()


class Holder:
    """A ``yr_devices`` with its own session. Its device objects end when this object is destroyed."""

    def __init__(self, connection: Connection) -> None:
        self.library = library()
        self._session, self.handle = c_void_p(), c_void_p()
        options = connection.options
        settings = {
            "role": "data",
            "language": "python",
            "socket": connection.socket(),
            "command": program(),
            "tenant": options.tenant,
            "token": options.token or token_of(connection.socket()),
            "access_key": options.access_key,
            "secret_key": options.secret_key,
            "connect_timeout_ms": str(options.connect_ms),
            "memory_timeout_ms": str(options.request_ms),
        }
        flat = (c_char_p * (2 * len(settings)))(*(os.fsencode(text) for pair in settings.items() for text in pair))
        check(self.library.yr_open(flat, len(settings), byref(self._session)))
        check(self.library.yr_devices_open(self._session, options.request_ms, byref(self.handle)))

    def usable(self) -> bool:
        """Return whether the session is alive and belongs to this process."""
        return not self.library.yr_check(self._session)

    def sizes(self, names: Names, stored: bool) -> tuple[list[str], list[list[int]]]:
        """Return the keys that failed, and the sizes of the blobs of each key."""
        view = _View()
        try:
            arguments = (names.names, len(names.keys), stored, byref(view), names.codes)
            failed = names.failed(self.library.yr_devices_describe(self.handle, *arguments))
            flat = iter(array("Q", ctypes.string_at(view.data, view.size)))
        finally:
            self.library.yr_view_release(byref(view))
        return failed, [[size for _, size in zip(range(count), flat)] for count in flat]

    def __del__(self) -> None:
        if getattr(self, "_session", None):
            self.library.yr_devices_free(self.handle)
            self.library.yr_free(self._session)


class Transfers:
    """A ``yr_transfers``. It keeps its holder alive, since the transfers would end with the holder."""

    def __init__(self, holder: Holder, begin: Any, batch: Batch) -> None:
        self._holder = holder
        self._handle = c_void_p()
        check(begin(holder.handle, batch.pointer, byref(self._handle)))

    def wait(self, index: int, timeout_ms: int) -> None:
        """Raise :class:`Failed` unless the transfer of that key has succeeded by then."""
        check(self._holder.library.yr_transfers_wait(self._handle, index, milliseconds(timeout_ms)))

    def __del__(self) -> None:
        self._holder.library.yr_transfers_free(self._handle)


def milliseconds(timeout_ms: int) -> int:
    """Return a timeout that fits the library's type."""
    if timeout_ms < 0:
        raise Failed(status.INVALID, f"a timeout is 0 or more milliseconds, not {timeout_ms}")
    return min(timeout_ms, 1 << 40)
