"""Pickles tensors, frames and arrays whose own pickling copies them, or includes bytes outside of a slice.

Their bytes become out-of-band buffers, as numpy's do: written once, and read in place. A library is imported only when
one of its values occurs. Stored values refer to the ``_load`` functions, so their names and arguments must not change.
"""

from __future__ import annotations

import ctypes
import io
import sys
from pickle import PickleBuffer
from typing import Any, Callable

from yr._base.pickling.copying import address_of

SMALL = 64 << 10  # bytes; smaller values use the library's own pickling


def writable(buffer: Any) -> memoryview:
    """Return a writable view of a loaded buffer: in place if the value owns the memory, or else of a copy."""
    view = memoryview(buffer)
    if not view.nbytes or not isinstance(view.obj, (bytearray, ctypes.Array)):
        return memoryview(bytearray(view))
    whole = memoryview(view.obj).cast("B")
    start = address_of(view) - address_of(whole)
    return whole[start : start + view.nbytes]


# ---- torch


class _Bytes:
    """A tensor's storage. Tensors with the same bytes share one instance, so the pickle has the bytes once."""

    def __init__(self, tensor: Any, size: int) -> None:
        array: Any = (ctypes.c_ubyte * size).from_address(tensor.data_ptr())
        array.held = tensor
        self._array = array

    def __reduce__(self) -> tuple[Any, ...]:
        return _load_storage, (PickleBuffer(self._array),)


def _reduce_tensor(pickler: Any, tensor: Any) -> Any:
    """Reduce a dense CPU tensor, also as part of a parameter or a sparse tensor. Others use torch's pickling."""
    torch = sys.modules["torch"]
    if type(tensor) is not torch.Tensor or not tensor.is_cpu or tensor.layout != torch.strided:
        return NotImplemented
    if tensor.is_quantized or tensor.is_nested:
        return NotImplemented
    plain = tensor.detach().resolve_conj().resolve_neg()
    if _span(plain) > plain.numel():  # it has gaps
        # Torch cannot copy every type of one byte.
        plain = plain.view(torch.uint8).clone().view(plain.dtype) if plain.element_size() == 1 else plain.clone()
    size = _span(plain) * plain.element_size()
    under = None
    if size:
        end = plain.storage_offset() * plain.element_size() + size
        if not plain.data_ptr() or end > plain.untyped_storage().nbytes():
            raise ValueError(f"a tensor of shape {tuple(tensor.shape)} cannot be sent: its storage was freed")
        under = vars(pickler).setdefault("tensors", {}).setdefault((plain.data_ptr(), size), _Bytes(plain, size))
    layout = (plain.dtype, tuple(plain.shape), plain.stride())
    return _load_tensor, (under, *layout, tensor.requires_grad, vars(tensor) or None)


def _span(tensor: Any) -> int:
    """Return how many elements lie from the first of a tensor to its last."""
    return 1 + sum((n - 1) * step for n, step in zip(tensor.shape, tensor.stride())) if tensor.numel() else 0


def _load_storage(buffer: Any) -> Any:
    import torch

    view = writable(buffer)
    storage = torch.frombuffer(view, dtype=torch.uint8).untyped_storage()
    return storage.clone() if len(view) < SMALL else storage  # only memory of torch's own can be resized


def _load_tensor(
    storage: Any, dtype: Any, shape: tuple[int, ...], strides: tuple[int, ...], requires_grad: bool, attributes: Any
) -> Any:
    import torch

    if storage is None:
        tensor = torch.empty(shape, dtype=dtype, device="cpu")
    else:
        tensor = torch.empty(0, dtype=dtype, device="cpu").set_(storage, 0, shape, strides)
    if requires_grad:
        tensor.requires_grad = True
    if attributes:
        vars(tensor).update(attributes)
    return tensor


# ---- numpy: times have no buffer protocol, so it copies them


def _reduce_times(pickler: Any, array: Any) -> Any:
    if type(array).__name__ != "ndarray" or array.dtype.kind not in "mM" or array.nbytes < SMALL:
        return NotImplemented
    if not array.flags.forc:
        return NotImplemented
    order = "C" if array.flags.c_contiguous else "F"
    return _load_times, (PickleBuffer(array.ravel(order).view("u1")), array.dtype, array.shape, order)


def _load_times(buffer: Any, dtype: Any, shape: tuple[int, ...], order: Any) -> Any:
    import numpy

    return numpy.frombuffer(writable(buffer), dtype).reshape(shape, order=order)


# ---- arrow: tables and columns are pickled as their arrays


def _reduce_arrow(pickler: Any, array: Any) -> Any:
    arrow = sys.modules["pyarrow"]
    if not isinstance(array, arrow.Array) or array.get_total_buffer_size() < SMALL:
        return NotImplemented
    try:
        if array.get_total_buffer_size() > 1.25 * array.nbytes:  # a slice
            return arrow.concat_arrays([array]).__reduce__()
    except arrow.ArrowException:
        pass  # not every type can be measured or joined
    return NotImplemented


# ---- polars: as a stream of Arrow's, which only pyarrow reads in place


def _reduce_polars(pickler: Any, value: Any) -> Any:
    polars = sys.modules["polars"]
    if type(value) not in (polars.DataFrame, polars.Series) or not hasattr(polars, "CompatLevel"):
        return NotImplemented
    frame = value.to_frame() if type(value) is polars.Series else value
    if polars.Object in frame.dtypes or frame.estimated_size() < SMALL:
        return NotImplemented
    stream = io.BytesIO()
    frame.write_ipc_stream(stream, compat_level=polars.CompatLevel.newest())
    return _load_polars, (PickleBuffer(stream.getbuffer()), frame.columns, frame.dtypes, frame is not value)


def _load_polars(buffer: Any, columns: list[str], dtypes: list[Any], is_series: bool) -> Any:
    import polars

    frame = _through_arrow(buffer)
    if frame is None or frame.dtypes != dtypes:
        frame = polars.read_ipc_stream(bytes(buffer))
    frame.columns = columns  # Arrow replaces an empty name
    return frame.to_series() if is_series else frame


def _through_arrow(buffer: Any) -> Any:
    """Return the frame in a stream without a copy; ``None`` if pyarrow is missing, or does not know a type."""
    import polars

    try:
        import pyarrow
    except ImportError:
        return None
    try:
        return polars.from_arrow(pyarrow.ipc.open_stream(pyarrow.py_buffer(buffer)).read_all(), rechunk=False)
    except (pyarrow.ArrowException, polars.exceptions.PolarsError):
        return None


# By the module of a value's class. Each gives what ``reducer_override`` gives.
REDUCERS: dict[str, Callable[[Any, Any], Any]] = {
    "torch": _reduce_tensor,
    "numpy": _reduce_times,
    "pyarrow.lib": _reduce_arrow,
    "polars.dataframe.frame": _reduce_polars,
    "polars.series.series": _reduce_polars,
}
