"""Copies between vLLM's KV cache and rows of the host's memory. A row has one block's page of each layer.

Torch gives CPUs streams and events that do nothing, so every kind of device runs the same code.
"""

from __future__ import annotations

import threading
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import torch

from ._blocks import BATCH_BYTES
from ._tensors import bytes_of


class Block(NamedTuple):
    """A block that is loaded or saved."""

    name: str  # without the rank
    group: int  # the index of its group of layers
    id: int  # in vLLM's KV cache


class RowPool:
    """Rows that are allocated when first needed, and then reused. Threads may share it.

    Rows are cut from slabs whose size is a power of two, to which torch would round pinned memory up anyway.
    """

    def __init__(self, row_bytes: int, pinned: bool, slab_bytes: int = BATCH_BYTES) -> None:
        self.slab_bytes = 1 << max((row_bytes - 1).bit_length(), slab_bytes.bit_length() - 1)
        self.rows_per_slab = self.slab_bytes // row_bytes
        self._row_bytes = row_bytes
        self._pinned = pinned
        self._lock = threading.Lock()
        self._free: list[torch.Tensor] = []

    def take(self, count: int) -> list[torch.Tensor]:
        """Return unused rows. The caller limits how many it holds."""
        with self._lock:
            while len(self._free) < count:
                slab = torch.empty(self.slab_bytes, dtype=torch.uint8, device="cpu", pin_memory=self._pinned)
                self._free += slab.split(self._row_bytes)[: self.rows_per_slab]
            return [self._free.pop() for _ in range(count)]

    def release(self, rows: list[torch.Tensor]) -> None:
        """Make rows available again."""
        with self._lock:
            self._free += rows


class Pages:
    """One rank's KV cache. The copies have their own streams, and block only the thread that asks for them.

    Args:
        groups: the layers of each group, as tensors of bytes that are indexed by block ID.
    """

    def __init__(self, groups: list[list[torch.Tensor]]) -> None:
        self.row_bytes = [sum(layer[0].numel() for layer in layers) for layers in groups]  # by group
        self._groups = list(map(_stacked, groups))
        self._device = next(layer.device for layers in groups for layer in layers)
        self._runtime = torch.get_device_module(self._device)
        self._read_stream, self._write_stream = self._runtime.Stream(), self._runtime.Stream()

    def select_device(self) -> None:
        """Prepare a new thread, which would otherwise take memory on the machine's first card."""
        self._runtime.set_device(self._device)

    def record_event(self) -> Any:
        """Return an event that follows the work so far on this thread's stream."""
        event = self._runtime.Event()
        event.record()
        return event

    def buffers(self, blocks: list[Block], rows: list[torch.Tensor]) -> list[memoryview]:
        """Return the part of each row that its block fills."""
        return [bytes_of(row)[: self.row_bytes[block.group]] for block, row in zip(blocks, rows)]

    def read(self, blocks: list[Block], rows: list[torch.Tensor]) -> None:
        """Copy blocks into rows."""
        self._copy(self._read_stream, ((part, page) for page, part in self._pairs(blocks, rows)))

    def write(self, blocks: list[Block], rows: list[torch.Tensor]) -> None:
        """Copy rows into blocks."""
        self._copy(self._write_stream, self._pairs(blocks, rows))

    def _pairs(self, blocks: list[Block], rows: list[torch.Tensor]) -> Iterator[tuple[torch.Tensor, torch.Tensor]]:
        """Yield each page of the blocks with its part of a row."""
        for block, row in zip(blocks, rows):
            start = 0
            for layer in self._groups[block.group]:
                page = layer[block.id]
                yield page, row[start : start + page.numel()].view(page.shape)
                start += page.numel()

    def _copy(self, stream: Any, pairs: Iterable[tuple[torch.Tensor, torch.Tensor]]) -> None:
        with torch.inference_mode(), self._runtime.stream(stream):
            try:
                for target, source in pairs:
                    target.copy_(source, non_blocking=True)
            finally:
                self.record_event().synchronize()


def _stacked(layers: list[torch.Tensor]) -> list[torch.Tensor]:
    """Return evenly spaced layers of one allocation as one view, so that a block takes one copy and not one a layer."""
    layouts = {(layer.untyped_storage().data_ptr(), layer.shape, layer.stride()) for layer in layers}
    distances = {after.data_ptr() - before.data_ptr() for before, after in zip(layers, layers[1:])}
    if len(layouts) != 1 or len(distances) != 1 or min(distances) < 0:
        return layers
    first = layers[0]
    return [first.as_strided((len(layers), *first.shape), (*distances, *first.stride())).transpose(0, 1)]
