"""The part of the vLLM connector that moves one rank's blocks between its KV cache and the data system.

Only the model's thread touches the KV cache. Background threads work on copies in the host's memory, so a load that
has timed out can never write to a block that vLLM has reused.
"""

from __future__ import annotations

import logging
import time
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor
from typing import NamedTuple

import torch

from ._blocks import BlockCache, leading_hits
from ._tensors import bytes_of

_log = logging.getLogger(__name__)


class Transfer(NamedTuple):
    """Blocks of one request, in the order of its tokens."""

    names: list[str]  # without the rank
    block_ids: list[int]  # in vLLM's KV cache


class _Load(NamedTuple):
    block_ids: list[int]
    rows: Future[torch.Tensor]  # the blocks before the first miss
    deadline: float  # monotonic


class Worker:
    """Loads and saves blocks. A stored block is a row of bytes: its page of each layer, one after the other."""

    def __init__(
        self, cache: BlockCache, rank_id: str, layers: list[torch.Tensor], load_timeout_s: float, save_buffer_mb: int
    ) -> None:
        self._cache = cache
        self._rank_id = rank_id
        self._layers = layers  # of bytes, indexed by block ID
        self._page_bytes = [layer[0].numel() for layer in layers]
        self._load_timeout_s = load_timeout_s
        self._max_unsaved = max((save_buffer_mb << 20) // sum(self._page_bytes), 1)  # blocks
        self._loaders = ThreadPoolExecutor(4, "yr-load")
        self._saver = ThreadPoolExecutor(1, "yr-save")
        self._loads: dict[str, _Load] = {}  # by request ID
        self._saves: deque[tuple[Future[list[bool]], int]] = deque()  # oldest first, with their numbers of blocks

    def start_load(self, request_id: str, transfer: Transfer) -> None:
        """Begin to fetch blocks."""
        rows = self._loaders.submit(self._fetch, transfer.names)
        self._loads[request_id] = _Load(transfer.block_ids, rows, time.monotonic() + self._load_timeout_s)

    def finish_loads(self) -> tuple[set[str], set[int]]:
        """Copy fetched blocks into the KV cache. Return the requests whose load is over, and the missed block IDs."""
        finished: set[str] = set()
        missed: set[int] = set()
        for request_id, load in list(self._loads.items()):
            if load.rows.done():
                rows = load.rows.result()
                self._scatter(rows, load.block_ids[: len(rows)])
                missed.update(load.block_ids[len(rows) :])
            elif time.monotonic() > load.deadline:
                _log.warning("yr did not load a prefix within load_timeout_s, so vLLM computes it")
                load.rows.cancel()
                missed.update(load.block_ids)
            else:
                continue
            finished.add(request_id)
            del self._loads[request_id]
        return finished, missed

    def save(self, transfer: Transfer) -> None:
        """Copy blocks out of the KV cache, as many as the buffer holds, and store them in the background."""
        while self._saves and self._saves[0][0].done():
            self._saves.popleft()[0].result()
        free = self._max_unsaved - sum(count for _, count in self._saves)
        if free < len(transfer.names):
            _log.warning("yr does not cache %d blocks, because save_buffer_mb is used up", len(transfer.names) - free)
        if not free:
            return
        index = torch.tensor(transfer.block_ids[:free], device=self._layers[0].device)
        rows = torch.cat([layer.index_select(0, index).flatten(1).cpu() for layer in self._layers], dim=1)
        names = [self._rank_id + name for name in transfer.names[:free]]
        self._saves.append((self._saver.submit(self._cache.store, names, list(map(bytes_of, rows))), len(names)))

    def close(self) -> None:
        """Finish the saves and cancel the loads."""
        self._loaders.shutdown(wait=False, cancel_futures=True)
        self._saver.shutdown()

    def _fetch(self, names: list[str]) -> torch.Tensor:
        rows = torch.empty(len(names), sum(self._page_bytes), dtype=torch.uint8, device="cpu")
        hits = self._cache.load([self._rank_id + name for name in names], list(map(bytes_of, rows)))
        return rows[: leading_hits(hits)]

    def _scatter(self, rows: torch.Tensor, block_ids: list[int]) -> None:
        index = torch.tensor(block_ids, dtype=torch.long, device=self._layers[0].device)
        for layer, pages in zip(self._layers, rows.split(self._page_bytes, dim=1)):
            layer[index] = pages.unflatten(1, layer.shape[1:]).to(layer.device)
