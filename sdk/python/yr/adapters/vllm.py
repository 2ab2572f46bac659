"""A KV connector with which vLLM engines share the prefixes of prompts. docs/llm-cache.md has its configuration.

vLLM creates one connector in its scheduler, which looks blocks up and plans the transfers of each step, and one in each
worker, which carries them out. Neither waits for the data system in the engine's thread.
"""

from __future__ import annotations

import functools
import logging
import time
import weakref
import zlib
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

import torch
from vllm.distributed import get_tp_group
from vllm.distributed.kv_transfer.kv_connector.v1.base import (
    KVConnectorBase_V1,
    KVConnectorMetadata,
    KVConnectorRole,
    KVConnectorTransferResults,
    SupportsHMA,
)
from vllm.utils.import_utils import resolve_obj_by_qualname
from vllm.utils.platform_utils import is_pin_memory_available
from vllm.v1 import kv_cache_interface as specs
from vllm.v1.request import RequestStatus

from ._blocks import BlockCache
from ._identity import digest
from ._vllm_model import ModelIdentity, Rank, SharedAdapter, require_recompute
from ._vllm_pages import Block, Pages
from ._vllm_prompt import PromptBlocks
from ._vllm_worker import Worker

_LOOKUP_INTERVAL_S = 0.01  # between the lookups of a request that waits for a prefill engine's blocks
_IDLE_S = 0.001  # the pause in a step that only waits for lookups and loads

_log = logging.getLogger(__name__)


@dataclass
class _Step(KVConnectorMetadata):
    """The transfers of one step of the engine."""

    loads: dict[str, list[Block]] = field(default_factory=dict)  # by request ID
    saves: list[tuple[list[Block], SharedAdapter | None]] = field(default_factory=list)
    replicas: dict[str, list[int]] = field(default_factory=dict)  # the tensor ranks that have each rank ID
    overwritten: set[int] = field(default_factory=set)  # the IDs of blocks that the step may begin to fill


@dataclass
class _Prompt:
    """The scheduler's state of one request. Times are monotonic."""

    request: Any
    model: str | None  # the identity with which the blocks' names begin
    blocks: PromptBlocks
    lookup: Future[set[str]] | None = None  # the lookup under way, which finds names
    lookup_began: float = 0
    prefill_deadline: float | None = None  # set while the request waits for a prefill engine's blocks
    local_tokens: int = 0  # the length of the prefix that vLLM has itself
    load_tried: bool = False  # a request loads once, or an unreadable block would delay it forever


class YrConnector(KVConnectorBase_V1, SupportsHMA):
    """Saves the full blocks of each prompt, and loads the longest prefix that any engine has saved."""

    def __init__(self, vllm_config: Any, role: Any, kv_cache_config: Any) -> None:
        super().__init__(vllm_config, role, kv_cache_config)
        require_recompute(vllm_config)
        _check_supported(vllm_config, kv_cache_config)
        options = dict(vllm_config.kv_transfer_config.kv_connector_extra_config)
        options.pop("weights_id", None)  # ModelIdentity reads it
        self._lookup_timeout_s = float(options.pop("lookup_timeout_s", 1))
        self._load_timeout_s = float(options.pop("load_timeout_s", 10))
        self._prefill_timeout_s = float(options.pop("prefill_timeout_s", 5))
        self._save_buffer_mb = int(options.pop("save_buffer_mb", 4096))
        self._cache = BlockCache(**options)
        self._config = vllm_config
        self._block_count: int = kv_cache_config.num_blocks
        self._groups = kv_cache_config.kv_cache_groups
        self._step = _Step()  # the next one in the scheduler, and the current one in a worker
        self._missed_blocks: set[int] = set()
        if role == KVConnectorRole.SCHEDULER:
            self._identity = ModelIdentity(vllm_config)
            self._lookups = ThreadPoolExecutor(4, "yr-lookup")
            self._prompts: dict[str, _Prompt] = {}  # by request ID

    @property
    def requires_kv_delivery(self) -> bool:
        """A lost save is only a later miss."""
        return False

    def shutdown(self) -> None:
        """End the background threads."""
        if self.role == KVConnectorRole.SCHEDULER:
            self._lookups.shutdown(wait=False, cancel_futures=True)
        elif hasattr(self, "_worker"):
            self._worker.close()

    # ---- in the scheduler

    def set_xfer_handshake_metadata_pp_aware(self, metadata: dict[Any, Rank]) -> None:
        """Learn the ranks, all of which need their part of a block for a hit."""
        self._ranks = {rank.id: rank for rank in metadata.values()}
        self._replicas: dict[str, list[int]] = {}
        for (_, tensor_rank), rank in metadata.items():
            self._replicas.setdefault(rank.id, []).append(tensor_rank)

    def get_num_new_matched_tokens(self, request: Any, num_computed_tokens: int) -> tuple[int | None, bool]:
        """Return how many more tokens can be loaded, or ``None`` while that is not known."""
        prompt = self._prompts.get(request.request_id) or self._add_prompt(request)
        if not self._poll_lookup(prompt):
            return None, False
        if prompt.load_tried or not self._config.kv_transfer_config.is_kv_consumer:
            return 0, False
        prompt.local_tokens = num_computed_tokens
        limit = request.num_tokens - 1  # vLLM must compute the last token
        cached = prompt.blocks.cached_prefix(num_computed_tokens, limit)
        if cached < prompt.blocks.longest_prefix(limit) and self._awaits_prefill(prompt):
            return None, False
        if cached == num_computed_tokens or not self._is_current(prompt):
            return 0, False
        return cached - num_computed_tokens, True

    def update_state_after_alloc(self, request: Any, blocks: Any, num_external_tokens: int) -> None:
        """Plan the load into the blocks that vLLM has allocated."""
        if not num_external_tokens:
            return
        prompt = self._prompts[request.request_id]
        prompt.load_tried = True
        end = prompt.local_tokens + num_external_tokens
        self._step.loads[request.request_id] = prompt.blocks.to_load(prompt.local_tokens, end, blocks.get_block_ids())

    def build_connector_meta(self, scheduler_output: Any) -> _Step:
        """Return the planned loads, and saves of the blocks that are complete after this step and not yet cached."""
        step, self._step = self._step, _Step()
        if not scheduler_output.num_scheduled_tokens and not step.loads and self._all_requests_wait():
            time.sleep(_IDLE_S)  # in its caller's process, vLLM would spin and keep the GIL from the transfers
        if not self._config.kv_transfer_config.is_kv_producer:
            return step
        step.overwritten = self._allocated_blocks(scheduler_output)
        for request_id, tokens in scheduler_output.num_scheduled_tokens.items():
            prompt = self._prompts.get(request_id)
            if prompt is None or not prompt.blocks.missing:
                continue
            block_ids = scheduler_output.kv_connector_block_state.get_block_ids(request_id)
            blocks = prompt.blocks.take_unsaved(prompt.request.num_computed_tokens + tokens, block_ids)
            if blocks and self._is_current(prompt):
                step.saves.append((blocks, self._identity.shared_adapter(prompt.request)))
                step.replicas = self._replicas
        return step

    def request_finished(self, request: Any, block_ids: Any) -> tuple[bool, dict[str, Any] | None]:
        """Let vLLM free the request's blocks. Return the ``kv_transfer_params`` for a decode engine, if it asks."""
        prompt = self._prompts.pop(request.request_id, None)
        asked = (request.kv_transfer_params or {}).get("do_remote_decode")
        if asked and prompt and self._config.kv_transfer_config.is_kv_producer:
            return False, {"do_remote_prefill": True, "yr_identity": self._full_identity(prompt)}
        return False, None

    request_finished_all_groups = request_finished

    def reset_cache(self) -> bool:
        """Stop using all blocks so far. vLLM calls this around an update of the weights."""
        self._identity.reset()
        self._prompts.clear()
        return True

    def _add_prompt(self, request: Any) -> _Prompt:
        model = self._identity.of(request)
        prompt = _Prompt(request, model, PromptBlocks(request, model, self._kv_cache_manager))
        prefilled_by = (request.kv_transfer_params or {}).get("yr_identity")
        if prefilled_by == self._full_identity(prompt):
            prompt.prefill_deadline = time.monotonic() + self._prefill_timeout_s
        elif prefilled_by:
            _log.warning(
                "the prefill engine has other weights or settings, so vLLM computes the prompt; see docs/llm-cache.md"
            )
        self._start_lookup(prompt)
        self._prompts[request.request_id] = prompt
        return prompt

    def _full_identity(self, prompt: _Prompt) -> str:
        """Return a digest that is equal in engines that can use each other's blocks of a prompt."""
        return digest(prompt.model, sorted(self._ranks), self._cache.namespace)

    def _is_current(self, prompt: _Prompt) -> bool:
        """Return whether the weights and the adapter are still those that the prompt's names stand for."""
        return self._identity.of(prompt.request) == prompt.model

    def _start_lookup(self, prompt: _Prompt) -> None:
        prompt.lookup = self._lookups.submit(self._look_up, dict(prompt.blocks.missing))
        prompt.lookup_began = time.monotonic()

    def _look_up(self, groups: dict[str, int]) -> set[str]:
        """Return the names, given with their groups, of which every rank's part is cached."""
        parts = [(rank.id, name) for rank in self._ranks.values() for name in groups if groups[name] in rank.groups]
        found = self._cache.exist([rank_id + name for rank_id, name in parts])
        return groups.keys() - {name for (_, name), exists in zip(parts, found) if not exists}

    def _poll_lookup(self, prompt: _Prompt) -> bool:
        """Return whether the lookup is over."""
        if prompt.lookup is None:
            return True
        if prompt.lookup.done():
            for name in prompt.lookup.result():
                prompt.blocks.missing.pop(name, None)
        elif time.monotonic() > prompt.lookup_began + self._lookup_timeout_s:
            _log.warning("yr did not answer within lookup_timeout_s, so vLLM computes the prompt; see `yr status`")
            prompt.lookup.cancel()
            prompt.prefill_deadline = None
        else:
            return False
        prompt.lookup = None
        return True

    def _awaits_prefill(self, prompt: _Prompt) -> bool:
        """Return whether more blocks may come, and look for them. A prefill engine answers before it has saved all."""
        if prompt.prefill_deadline is None:
            return False
        if prompt.lookup_began > prompt.prefill_deadline:
            _log.warning("blocks of the prefill engine are missing after prefill_timeout_s, so vLLM computes them")
            prompt.prefill_deadline = None
            return False
        if time.monotonic() > prompt.lookup_began + _LOOKUP_INTERVAL_S:
            self._start_lookup(prompt)
        return True

    def _all_requests_wait(self) -> bool:
        statuses = {prompt.request.status for prompt in self._prompts.values()}
        return bool(statuses) and RequestStatus.RUNNING not in statuses

    def _allocated_blocks(self, scheduler_output: Any) -> set[int]:
        """Return the IDs of the blocks that a step's requests have got to compute in."""
        allocated: set[int] = set()
        for request in scheduler_output.scheduled_new_reqs:
            for group, block_ids in zip(self._groups, request.block_ids):
                allocated.update(block_ids[request.num_computed_tokens // group.kv_cache_spec.block_size :])
        for by_group in scheduler_output.scheduled_cached_reqs.new_block_ids:
            allocated.update(*by_group or ())
        return allocated

    # ---- in a worker

    def register_kv_caches(self, kv_caches: dict[str, torch.Tensor]) -> None:
        """Take the layers' tensors. A kernel may split each block into several rows of their first dimension."""
        layout, groups = [], []
        for group in self._groups:
            # Layers that share a cache have one address.
            names = {kv_caches[name].data_ptr(): name for name in group.layer_names}.values()
            tensors = [kv_caches[name] for name in names]
            layout.append([(name, each.dtype, each.shape[1:], each.dim_order()) for name, each in zip(names, tensors)])
            groups.append([each.view(torch.uint8).unflatten(0, (self._block_count, -1)) for each in tensors])
        self._rank = Rank.of_this_worker(self._config, list(kv_caches), layout, self._kv_cache_config.kv_tp_replicas)
        self._rank.groups = [number for number, layers in enumerate(groups) if layers]
        limits = self._load_timeout_s, self._save_buffer_mb
        self._worker = Worker(self._cache, self._rank.id, Pages(groups), *limits, is_pin_memory_available())
        _synchronized_with_device(self._config.parallel_config.worker_cls).add(self._worker)

    def get_handshake_metadata(self) -> Rank:
        """Describe this rank to the scheduler."""
        return self._rank

    def handle_preemptions(self, kv_connector_metadata: _Step) -> None:
        """Keep the step that begins from overwriting a freed block that a save has yet to copy."""
        self._worker.before_overwrite(kv_connector_metadata.overwritten)

    def bind_connector_metadata(self, connector_metadata: _Step) -> None:
        """Take the transfers of the step that begins."""
        super().bind_connector_metadata(connector_metadata)
        self._step = connector_metadata

    def start_load_kv(self, forward_context: Any, **kwargs: Any) -> None:
        """Start this step's loads."""
        for request_id, blocks in self._step.loads.items():
            self._worker.start_load(request_id, [block for block in blocks if block.group in self._rank.groups])

    def wait_for_layer_load(self, layer_name: str) -> None:
        """Do nothing: a request runs only after all its layers are loaded."""

    def save_kv_layer(self, layer_name: str, kv_layer: torch.Tensor, attn_metadata: Any, **kwargs: Any) -> None:
        """Do nothing: all layers are saved together, after the step."""

    def wait_for_save(self) -> None:
        """Start this step's saves."""
        step, self._step = self._step, _Step()
        for blocks, adapter in step.saves:
            if adapter is None or not adapter.changed():
                self._worker.save([block for block in blocks if self._saves(block, step.replicas[self._rank.id])])

    def get_transfer_results(self, finished_req_ids: set[str]) -> Any:
        """Return the requests whose load is over."""
        finished = self._worker.finish_loads()
        results = KVConnectorTransferResults(finished_recving=set(finished))
        if len(self._groups) == 1:
            self._missed_blocks.update(*finished.values())
        else:  # vLLM cannot keep a part of such a load
            results.failed_recving = {request_id for request_id, missed in finished.items() if missed}
        return results

    def get_block_ids_with_load_errors(self) -> set[int]:
        """Return the blocks that vLLM has to compute after all."""
        missed, self._missed_blocks = self._missed_blocks, set()
        return missed

    def _saves(self, block: Block, replicas: list[int]) -> bool:
        """Return whether this rank saves a block. Ranks with the same bytes, as with MLA, divide the blocks."""
        writer = replicas[zlib.crc32(block.name.encode()) % len(replicas)]
        return block.group in self._rank.groups and writer == get_tp_group().rank_in_group


@functools.cache
def _synchronized_with_device(class_name: str) -> weakref.WeakSet[Worker]:
    """Return the set of workers whose copies end when vLLM waits for the device.

    vLLM does that before a sleep frees the KV cache, of which it tells no worker's connector.
    """
    workers: weakref.WeakSet[Worker] = weakref.WeakSet()
    worker_class = resolve_obj_by_qualname(class_name)
    wait_for_device = worker_class.synchronize_device

    @functools.wraps(wait_for_device)
    def synchronize_device(engine_worker: Any) -> None:
        for worker in workers:
            worker.synchronize()
        wait_for_device(engine_worker)

    worker_class.synchronize_device = synchronize_device
    return workers


def _check_supported(config: Any, cache: Any) -> None:
    parallel = config.parallel_config
    groups = [group.kv_cache_spec for group in cache.kv_cache_groups]
    kinds = set(map(type, groups))
    windows = {specs.SlidingWindowSpec, specs.SlidingWindowMLASpec, specs.ChunkedLocalAttentionSpec}
    reusable = all(spec.prefix_cacheable and not getattr(spec, "non_causal", False) for spec in groups)
    if not kinds or kinds - {specs.FullAttentionSpec, specs.MLAAttentionSpec, *windows}:
        unsupported = f"a KV cache of the kinds {sorted(kind.__name__ for kind in kinds)}"
    elif cache.needs_kv_cache_zeroing:  # vLLM would clear reused blocks before it calls handle_preemptions
        unsupported = "a KV cache with several data types"
    elif not reusable or not config.model_config.is_prefix_caching_supported:
        unsupported = "a model that cannot reuse a prefix"
    elif parallel.decode_context_parallel_size > 1 or parallel.prefill_context_parallel_size > 1:
        unsupported = "context parallelism"
    elif parallel.distributed_executor_backend == "external_launcher":
        unsupported = "an external launcher, whose schedulers would disagree about hits"
    else:
        return
    raise ValueError(f"YrConnector does not support {unsupported}; run this engine without the connector")
