"""Storage for SGLang's HiCache, as a back end of the type ``dynamic``. See docs/llm-cache.md."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import torch
from sglang.srt.mem_cache.hicache_storage import (
    HiCacheStorage,
    PoolHitPolicy,
    PoolName,
    PoolTransferResult,
    l3_page_span,
)

from ._blocks import BlockCache, leading_hits
from ._identity import digest
from ._sglang_model import ModelIdentity
from ._tensors import bytes_of

_BATCH_PAGES = 8  # of a hybrid model's pools, for which SGLang may ask for a whole prefix at once


class YrStorage(HiCacheStorage):
    """Stores each distinct page as a block. Its options are under ``"yr"`` in the back end's extra config."""

    requires_rank_local_backup = True  # also with MLA, because a rank that cannot be identified shares no pages

    def __init__(self, config: Any, factory_arguments: Any = None) -> None:
        if config.extra_config.get("interface_v1"):
            raise ValueError("YrStorage does not support interface_v1; remove that setting")
        options = dict(config.extra_config.get("yr", {}))
        self._identity = ModelIdentity(config, options.pop("weights_id", None))
        self._cache = BlockCache(**options)
        self._rank = config.tp_rank
        # Whether all tensor ranks have the same pages in the main pool, as with MLA.
        self._replicated = config.is_rank_replicated and config.dcp_size == 1 and not config.kv_sharded_store

    def exists(self, key: str) -> bool:
        """Return whether a page is cached."""
        return self.batch_exists([key]) == 1

    def get(self, key: str, target_location: Any = None, target_sizes: Any = None) -> torch.Tensor | None:
        """Load one page, like :meth:`batch_get`."""
        return self.batch_get([key], [target_location])[0]

    def set(self, key: str, value: Any = None, target_location: Any = None, target_sizes: Any = None) -> bool:
        """Store one page, like :meth:`batch_set`."""
        return self.batch_set([key], [value])

    def batch_exists(self, keys: list[str], extra_info: Any = None) -> int:
        """Return the number of cached pages before the first miss."""
        return leading_hits(self._cache.exist(self._names(keys)))

    def batch_get(self, keys: list[str], target_locations: Any = None, target_sizes: Any = None) -> list[Any]:
        """Fill flat pages of the host's memory. Return each page, or ``None`` for a miss."""
        hits = self._cache.load(self._names(keys), list(map(bytes_of, target_locations)))
        return [page if hit else None for page, hit in zip(target_locations, hits)]

    def batch_set(
        self, keys: list[str], values: Any = None, target_locations: Any = None, target_sizes: Any = None
    ) -> bool:
        """Store pages, and return whether all are cached now."""
        names = self._names(keys)
        stored = leading_hits(self._cache.exist(names)) if self._replicated else 0  # by another rank
        return all(self._cache.store(names[stored:], list(map(bytes_of, values[stored:]))))

    def batch_exists_v2(self, keys: list[str], pool_transfers: Any = None, extra_info: Any = None) -> Any:
        """Return the lengths of the prefixes for which every pool of a hybrid model has the pages that it needs."""
        count = self.batch_exists(keys)
        lengths = list(range(1, count + 1))
        longest = {PoolName.KV: count}
        for transfer in pool_transfers or ():
            if transfer.hit_policy == PoolHitPolicy.BLOCK_GROUPS:  # an optional second form of the same pages
                continue
            hits = self._cache.exist(self._names(keys[:count], transfer.name))
            trailing = transfer.hit_policy == PoolHitPolicy.TRAILING_PAGES
            window = max(len(transfer.keys or ()), 1) if trailing else count
            lengths = [length for length in lengths if all(hits[max(length - window, 0) : length])]
            longest[transfer.name] = max(lengths, default=0)
        return PoolTransferResult(max(lengths, default=0), longest, lengths)

    def batch_get_v2(self, transfers: list[Any], extra_info: Any = None) -> dict[str, list[bool]]:
        """Load pages into the pools of a hybrid model."""
        results: dict[str, list[bool]] = {transfer.name: [] for transfer in transfers}
        for pool_name, pool, names, slots in self._batches(transfers):
            pages = [pool.get_dummy_flat_data_page() for _ in slots]
            hits = self._cache.load(names, list(map(bytes_of, pages)))
            for slot, page, hit in zip(slots, pages, hits):
                if hit:
                    pool.set_from_flat_data_page(slot, page)
            results[pool_name] += hits
        return results

    def batch_set_v2(self, transfers: list[Any], extra_info: Any = None) -> dict[str, list[bool]]:
        """Store pages from the pools of a hybrid model."""
        results: dict[str, list[bool]] = {transfer.name: [] for transfer in transfers}
        for pool_name, pool, names, slots in self._batches(transfers):
            results[pool_name] += self._cache.store(names, [bytes_of(pool.get_data_page(slot)) for slot in slots])
        return results

    def clear(self) -> None:
        """Stop sharing pages with other engines and earlier requests. Other engines keep their pages."""
        self._identity.reset("its storage was cleared (restart it to share again)")

    def _batches(self, transfers: list[Any]) -> Iterator[tuple[str, Any, list[str], list[int]]]:
        """Yield a pool's name, the pool, and the names and first slots of as many pages as are copied at once."""
        for transfer in transfers:
            if not transfer.keys:
                continue
            pool, names = self.registered_pools[transfer.name], self._names(transfer.keys, transfer.name)
            slots = transfer.host_indices[:: l3_page_span(pool)].tolist()
            for start in range(0, len(names), _BATCH_PAGES):
                yield transfer.name, pool, names[start : start + _BATCH_PAGES], slots[start : start + _BATCH_PAGES]

    def _names(self, keys: list[str], pool_name: str = PoolName.KV) -> list[str]:
        pool = self.mem_pool_host if pool_name == PoolName.KV else self.registered_pools[pool_name]
        layout = [getattr(pool, name, None) for name in ("layout", "page_size", "dtype", "start_layer", "end_layer")]
        rank = None if self._replicated and pool_name == PoolName.KV else self._rank
        prefix = digest(self._identity.current(), rank, pool_name, layout)
        return [prefix + key for key in keys]
