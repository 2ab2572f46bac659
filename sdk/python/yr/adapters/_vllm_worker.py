"""The part of the vLLM connector that moves one rank's blocks between its KV cache and the data system.

The model's thread calls the public methods, and background threads do all the copying. Two rules keep them apart:
a load writes nothing after it was reported as over, and nothing overwrites a block that a save has yet to copy.
Neither rule ever waits for the node, because the node reads and writes only rows of the host's memory.
"""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import Iterable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import torch

from ._blocks import BATCH_BYTES, BlockCache, leading_hits
from ._vllm_pages import Block, Pages, RowPool

LOAD_THREADS = 8  # each holds at most one slab of rows
THREADS_PER_LOAD = 2  # one fetches while the other copies; more would let one slow node delay all loads

_log = logging.getLogger(__name__)


@dataclass
class _Load:
    missing: set[int]  # the IDs of the blocks that are not written yet
    deadline: float  # monotonic
    computed: Any  # the event after which the model no longer uses the blocks for their earlier requests
    copies: list[Future[Any]]  # of saves that still read the blocks
    tasks: list[Future[None]] = field(default_factory=list)
    writing: threading.Lock = field(default_factory=threading.Lock)  # held during a write, and protects `missing`
    cancelled: bool = False  # no write begins once it is set


class _Save(NamedTuple):
    block_ids: list[int]
    copied: Future[list[torch.Tensor]]
    stored: Future[None]


class Worker:
    """Loads and saves blocks in batches, so that the length of a prompt does not decide the memory that it takes."""

    def __init__(
        self, cache: BlockCache, rank_id: str, pages: Pages, load_timeout_s: float, save_buffer_mb: int, pinned: bool
    ) -> None:
        self._cache = cache
        self._rank_id = rank_id
        self._pages = pages
        self._load_timeout_s = load_timeout_s
        self._load_rows = RowPool(max(pages.row_bytes), pinned)
        self._save_rows = RowPool(max(pages.row_bytes), pinned, min(save_buffer_mb << 20, BATCH_BYTES))
        slabs = max((save_buffer_mb << 20) // self._save_rows.slab_bytes, 1)
        self._max_unsaved = slabs * self._save_rows.rows_per_slab  # blocks
        self._loaders = ThreadPoolExecutor(LOAD_THREADS, "yr-load", pages.select_device)
        self._copier = ThreadPoolExecutor(1, "yr-copy", pages.select_device)
        self._saver = ThreadPoolExecutor(1, "yr-save")
        self._loads: dict[str, _Load] = {}  # by request ID
        self._saves: deque[_Save] = deque()  # oldest first

    def start_load(self, request_id: str, blocks: list[Block]) -> None:
        """Begin to fill blocks."""
        block_ids, deadline = {block.id for block in blocks}, time.monotonic() + self._load_timeout_s
        load = _Load(block_ids, deadline, self._pages.record_event(), self._copies_of(block_ids))
        batches = iter(_batches(blocks, self._load_rows.rows_per_slab))  # shared by the threads
        load.tasks = [self._loaders.submit(self._load, load, batches) for _ in range(THREADS_PER_LOAD)]
        self._loads[request_id] = load

    def finish_loads(self) -> dict[str, set[int]]:
        """Return the requests whose load is over, each with the IDs of the blocks that it has missed."""
        finished = {}
        for request_id, load in list(self._loads.items()):
            done = all(task.done() for task in load.tasks)
            if not done and not load.cancelled and time.monotonic() > load.deadline:
                _log.warning("yr did not load a prefix within load_timeout_s, so vLLM computes it")
                load.cancelled = True
            if done or (load.cancelled and not load.writing.locked()):
                finished[request_id] = self._loads.pop(request_id).missing
        return finished

    def save(self, blocks: list[Block]) -> None:
        """Begin to store blocks of the step that was just launched, as many as the buffer holds."""
        self._forget_finished_saves()
        free = self._max_unsaved - sum(len(save.block_ids) for save in self._saves)
        if free < len(blocks):
            _log.warning("yr does not cache %d blocks, because save_buffer_mb is used up", len(blocks) - free)
        computed = self._pages.record_event()
        for batch in _batches(blocks[:free], self._save_rows.rows_per_slab):
            copied = self._copier.submit(self._copy_out, batch, computed)
            stored = self._saver.submit(self._store, batch, copied)
            self._saves.append(_Save([block.id for block in batch], copied, stored))

    def before_overwrite(self, block_ids: set[int]) -> None:
        """Wait until no save reads these blocks."""
        wait(self._copies_of(block_ids))

    def synchronize(self) -> None:
        """Return when no thread will touch the KV cache. Loads end with the blocks that they have."""
        for load in self._loads.values():
            with load.writing:
                load.cancelled = True
        wait([save.copied for save in self._saves])

    def close(self) -> None:
        """Finish the saves and cancel the loads."""
        self.synchronize()
        self._loaders.shutdown(wait=False, cancel_futures=True)
        self._copier.shutdown()
        self._saver.shutdown()

    def _forget_finished_saves(self) -> None:
        while self._saves and self._saves[0].stored.done():
            self._saves.popleft().stored.result()

    def _copies_of(self, block_ids: set[int]) -> list[Future[Any]]:
        self._forget_finished_saves()
        return [save.copied for save in self._saves if not block_ids.isdisjoint(save.block_ids)]

    def _names(self, blocks: list[Block]) -> list[str]:
        return [self._rank_id + block.name for block in blocks]

    # ---- in background threads

    def _load(self, load: _Load, batches: Iterable[list[Block]]) -> None:
        try:
            for batch in batches:
                if load.cancelled or not self._load_batch(load, batch):
                    deque(batches, maxlen=0)  # later blocks are of no use, so the other threads must not take them
        except Exception:
            _log.exception("yr could not copy blocks into the KV cache, so vLLM computes them")

    def _load_batch(self, load: _Load, batch: list[Block]) -> bool:
        """Return whether all blocks were loaded."""
        rows = self._load_rows.take(len(batch))
        try:
            hits = batch[: leading_hits(self._cache.load(self._names(batch), self._pages.buffers(batch, rows)))]
            load.computed.synchronize()
            wait(load.copies)
            with load.writing:
                if load.cancelled:
                    return False
                self._pages.write(hits, rows)
                load.missing -= {block.id for block in hits}
            return len(hits) == len(batch)
        finally:
            self._load_rows.release(rows)

    def _copy_out(self, batch: list[Block], computed: Any) -> list[torch.Tensor]:
        """Return the rows of the blocks, or none after a failure."""
        rows = []
        try:
            rows = self._save_rows.take(len(batch))
            computed.synchronize()
            self._pages.read(batch, rows)
        except RuntimeError:  # such as a lack of pinned memory
            _log.exception("yr could not copy blocks out of the KV cache, so they are not cached")
            self._save_rows.release(rows)
            return []
        return rows

    def _store(self, batch: list[Block], copied: Future[list[torch.Tensor]]) -> None:
        if rows := copied.result():
            self._cache.store(self._names(batch), self._pages.buffers(batch, rows))
            self._save_rows.release(rows)


def _batches(blocks: list[Block], size: int) -> list[list[Block]]:
    return [blocks[start : start + size] for start in range(0, len(blocks), size)]
