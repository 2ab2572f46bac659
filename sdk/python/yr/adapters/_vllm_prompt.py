"""Which blocks of a prompt vLLM can load, and which it should save.

vLLM divides the layers into groups, each with its own blocks. A group with a sliding window needs only the last blocks
of a prefix. All its blocks are saved nevertheless, because another prompt may share any shorter prefix.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import accumulate
from typing import Any

from ._vllm_pages import Block

_NULL_BLOCK = 0  # the ID with which vLLM replaces a block that has left its window


class PromptBlocks:
    """The full blocks of one prompt. Positions and lengths are in tokens.

    Args:
        request: vLLM's request.
        model: the identity with which the names begin. With ``None`` the prompt has no blocks.
        cache_manager: vLLM's ``KVCacheManager``.
    """

    def __init__(self, request: Any, model: str | None, cache_manager: Any) -> None:
        self._groups = cache_manager.coordinator.single_type_managers
        self._unit = math.lcm(*(group.block_size for group in self._groups))  # a prefix ends a block of every group
        self._length: int = request.num_prompt_tokens // self._unit * self._unit if model else 0
        self._names: list[list[str]] = []  # by group and position
        hashed = cache_manager.block_pool.hash_block_size
        for number, group in enumerate(self._groups):
            # vLLM's hash covers all tokens up to its end, their images, and the request's cache_salt.
            ends = range(group.block_size, self._length + 1, group.block_size)
            self._names.append([f"{model}{request.block_hashes[end // hashed - 1].hex()}{number}" for end in ends])
        # The groups of the blocks that some rank lacks and was not told to save, by name.
        self.missing = {name: number for number, names in enumerate(self._names) for name in names}

    def longest_prefix(self, limit: int) -> int:
        """Return the longest prefix up to a limit that could be cached."""
        return min(limit // self._unit * self._unit, self._length)

    def cached_prefix(self, local: int, limit: int) -> int:
        """Return the longest prefix up to a limit that can be loaded, if vLLM has a shorter one itself."""
        misses = [[0, *accumulate(name in self.missing for name in names)] for names in self._names]  # before a block
        for end in range(self.longest_prefix(limit), local, -self._unit):
            spans = (_needed(group, local, end) for group in self._groups)
            if all(counts[span.start] == counts[span.stop] for counts, span in zip(misses, spans)):
                return end
        return local

    def to_load(self, local: int, end: int, block_ids: Sequence[list[int]]) -> list[Block]:
        """Return the blocks that extend vLLM's own prefix."""
        return self._blocks([_needed(group, local, end) for group in self._groups], block_ids)

    def take_unsaved(self, end: int, block_ids: Sequence[list[int]]) -> list[Block]:
        """Return the missing blocks that vLLM has of a prefix. They no longer count as missing."""
        spans = [range(min(end, self._length) // group.block_size) for group in self._groups]
        unsaved = [[i for i in span if names[i] in self.missing] for span, names in zip(spans, self._names)]
        blocks = self._blocks(unsaved, block_ids)
        for block in blocks:
            del self.missing[block.name]
        return [block for block in blocks if block.id != _NULL_BLOCK]

    def _blocks(self, indices: Sequence[Sequence[int]], block_ids: Sequence[list[int]]) -> list[Block]:
        """Return blocks in the order of their tokens, so that a transfer that ends early still has a prefix."""
        order = sorted((i * group.block_size, n, i) for n, group in enumerate(self._groups) for i in indices[n])
        return [Block(self._names[group][index], group, block_ids[group][index]) for _, group, index in order]


def _needed(group: Any, local: int, end: int) -> range:
    """Return the indices of the blocks that a group needs to continue after a prefix."""
    return range(max(local, group.get_num_skipped_tokens(end)) // group.block_size, end // group.block_size)
