"""A KV connector with which vLLM engines share the prefixes of prompts. docs/llm-cache.md has its configuration.

vLLM creates one connector in its scheduler, which looks blocks up and plans the transfers of each step, and one in each
worker, which carries them out. Neither waits for the data system in the engine's thread.
"""

from __future__ import annotations

import logging
import time
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

import torch
from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorBase_V1, KVConnectorMetadata, KVConnectorRole
from vllm.v1.kv_cache_interface import FullAttentionSpec, MLAAttentionSpec

from ._blocks import BlockCache, leading_hits
from ._vllm_model import ModelIdentity, Rank, SharedAdapter, require_recompute
from ._vllm_worker import Transfer, Worker

_log = logging.getLogger(__name__)


@dataclass
class _Step(KVConnectorMetadata):
    """The transfers of one step of the engine."""

    loads: dict[str, Transfer] = field(default_factory=dict)  # by request ID
    saves: list[tuple[Transfer, SharedAdapter | None]] = field(default_factory=list)


@dataclass
class _Prompt:
    """The scheduler's state of one request. The lists have an element for each full block of the prompt."""

    request: Any
    model: str | None  # the identity with which the names begin
    names: list[str]
    lookup: Future[list[bool]]
    deadline: float  # of the lookup; monotonic
    cached: list[bool] | None = None  # whether all ranks have a block or were told to save it; None before the lookup
    local_blocks: int = 0  # leading blocks that vLLM has itself
    load_tried: bool = False  # a request loads once, or an unreadable block would delay it forever


class YrConnector(KVConnectorBase_V1):
    """Saves the full blocks of each prompt, and loads the longest prefix that any engine has saved."""

    def __init__(self, vllm_config: Any, role: Any, kv_cache_config: Any) -> None:
        super().__init__(vllm_config, role, kv_cache_config)
        require_recompute(vllm_config)
        _check_supported(vllm_config, kv_cache_config.kv_cache_groups)
        options = dict(vllm_config.kv_transfer_config.kv_connector_extra_config)
        options.pop("weights_id", None)  # ModelIdentity reads it
        self._lookup_timeout_s = float(options.pop("lookup_timeout_s", 1))
        self._load_timeout_s = float(options.pop("load_timeout_s", 10))
        self._save_buffer_mb = int(options.pop("save_buffer_mb", 4096))
        self._cache = BlockCache(**options)
        self._config = vllm_config
        self._block_count: int = kv_cache_config.num_blocks
        self._block_size: int = kv_cache_config.kv_cache_groups[0].kv_cache_spec.block_size  # tokens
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
        self._rank_ids = [rank.id for rank in metadata.values()]

    def get_num_new_matched_tokens(self, request: Any, num_computed_tokens: int) -> tuple[int | None, bool]:
        """Return how many more tokens can be loaded, or ``None`` while the lookup is under way."""
        prompt = self._prompts.get(request.request_id) or self._add_prompt(request)
        cached = self._poll_lookup(prompt)
        if cached is None:
            return None, False
        if prompt.load_tried or not self._config.kv_transfer_config.is_kv_consumer:
            return 0, False
        prompt.local_blocks = num_computed_tokens // self._block_size
        loadable = (request.num_tokens - 1) // self._block_size  # vLLM must compute the last token
        hits = leading_hits(cached[prompt.local_blocks : loadable])
        if hits and not self._is_current(prompt):
            return 0, False
        return hits * self._block_size, hits > 0

    def update_state_after_alloc(self, request: Any, blocks: Any, num_external_tokens: int) -> None:
        """Plan the load into the blocks that vLLM has allocated."""
        if not num_external_tokens:
            return
        prompt = self._prompts[request.request_id]
        prompt.load_tried = True
        span = slice(prompt.local_blocks, prompt.local_blocks + num_external_tokens // self._block_size)
        self._step.loads[request.request_id] = Transfer(prompt.names[span], blocks.get_block_ids()[0][span])

    def build_connector_meta(self, scheduler_output: Any) -> _Step:
        """Return the planned loads, and saves of the blocks that are complete after this step and not yet cached."""
        step, self._step = self._step, _Step()
        if not self._config.kv_transfer_config.is_kv_producer:
            return step
        for request_id, tokens in scheduler_output.num_scheduled_tokens.items():
            prompt = self._prompts.get(request_id)
            if prompt is None or prompt.cached is None or all(prompt.cached):
                continue
            complete = (prompt.request.num_computed_tokens + tokens) // self._block_size
            new = [index for index, cached in enumerate(prompt.cached[:complete]) if not cached]
            if new and self._is_current(prompt):
                [block_ids] = scheduler_output.kv_connector_block_state.get_block_ids(request_id)
                transfer = Transfer([prompt.names[i] for i in new], [block_ids[i] for i in new])
                step.saves.append((transfer, self._identity.shared_adapter(prompt.request)))
            for index in new:
                prompt.cached[index] = True
        return step

    def request_finished(self, request: Any, block_ids: list[int]) -> tuple[bool, None]:
        """Forget the request. vLLM may free its blocks, because saves work on copies."""
        self._prompts.pop(request.request_id, None)
        return False, None

    def reset_cache(self) -> bool:
        """Stop using all blocks so far. vLLM calls this around an update of the weights."""
        self._identity.reset()
        self._prompts.clear()
        return True

    def _add_prompt(self, request: Any) -> _Prompt:
        # vLLM's hash of a block covers all tokens up to its end, their images, and the request's cache_salt.
        hashes = request.block_hashes[: request.num_prompt_tokens // self._block_size]
        model = self._identity.of(request)
        names = [model + each.hex() for each in hashes] if model else []
        deadline = time.monotonic() + self._lookup_timeout_s
        prompt = _Prompt(request, model, names, self._lookups.submit(self._look_up, names), deadline)
        self._prompts[request.request_id] = prompt
        return prompt

    def _is_current(self, prompt: _Prompt) -> bool:
        """Return whether the weights and the adapter are still those that the prompt's names stand for."""
        return self._identity.of(prompt.request) == prompt.model

    def _look_up(self, names: list[str]) -> list[bool]:
        found = self._cache.exist([rank + name for rank in self._rank_ids for name in names])
        return [all(found[index :: len(names)]) for index in range(len(names))]

    def _poll_lookup(self, prompt: _Prompt) -> list[bool] | None:
        if prompt.cached is not None:
            return prompt.cached
        if prompt.lookup.done():
            prompt.cached = prompt.lookup.result()
        elif time.monotonic() > prompt.deadline:
            _log.warning("yr did not answer within lookup_timeout_s, so vLLM computes the prompt; see `yr status`")
            prompt.lookup.cancel()
            prompt.cached = [False] * len(prompt.names)
        return prompt.cached

    # ---- in a worker

    def register_kv_caches(self, kv_caches: dict[str, torch.Tensor]) -> None:
        """Take the layers' tensors. A kernel may split each block into several rows of their first dimension."""
        tensors = dict(sorted(kv_caches.items()))
        layout = [(name, tensor.dtype, tensor.shape[1:], tensor.dim_order()) for name, tensor in tensors.items()]
        self._rank = Rank.of_this_worker(self._config, list(tensors), layout)
        layers = [tensor.view(torch.uint8).unflatten(0, (self._block_count, -1)) for tensor in tensors.values()]
        self._worker = Worker(self._cache, self._rank.id, layers, self._load_timeout_s, self._save_buffer_mb)

    def get_handshake_metadata(self) -> Rank:
        """Describe this rank to the scheduler."""
        return self._rank

    def bind_connector_metadata(self, connector_metadata: _Step) -> None:
        """Take the transfers of the step that begins."""
        super().bind_connector_metadata(connector_metadata)
        self._step = connector_metadata

    def start_load_kv(self, forward_context: Any, **kwargs: Any) -> None:
        """Start this step's loads."""
        for request_id, transfer in self._step.loads.items():
            self._worker.start_load(request_id, transfer)

    def wait_for_layer_load(self, layer_name: str) -> None:
        """Do nothing: a request runs only after all its layers are loaded."""

    def save_kv_layer(self, layer_name: str, kv_layer: torch.Tensor, attn_metadata: Any, **kwargs: Any) -> None:
        """Do nothing: all layers are saved together, after the step."""

    def wait_for_save(self) -> None:
        """Copy the blocks that this step saves."""
        step, self._step = self._step, _Step()
        for transfer, adapter in step.saves:
            if adapter is None or not adapter.changed():
                self._worker.save(transfer)

    def get_finished(self, finished_req_ids: set[str]) -> tuple[None, set[str]]:
        """Return the requests whose load is over."""
        finished, missed = self._worker.finish_loads()
        self._missed_blocks |= missed
        return None, finished

    def get_block_ids_with_load_errors(self) -> set[int]:
        """Return the blocks that vLLM has to compute after all."""
        missed, self._missed_blocks = self._missed_blocks, set()
        return missed


def _check_supported(config: Any, groups: list[Any]) -> None:
    parallel = config.parallel_config
    kinds = [type(group.kv_cache_spec) for group in groups]
    if kinds not in ([FullAttentionSpec], [MLAAttentionSpec]):
        unsupported = f"a KV cache of the kinds {[kind.__name__ for kind in kinds]}"
    elif groups[0].kv_cache_spec.non_causal or not config.model_config.is_prefix_caching_supported:
        unsupported = "a model that cannot reuse a prefix"
    elif parallel.decode_context_parallel_size > 1 or parallel.prefill_context_parallel_size > 1:
        unsupported = "context parallelism"
    elif parallel.distributed_executor_backend == "external_launcher":
        unsupported = "an external launcher, whose schedulers would disagree about hits"
    else:
        return
    raise ValueError(f"YrConnector does not support {unsupported}; run this engine without the connector")
