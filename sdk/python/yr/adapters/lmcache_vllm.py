"""LMCache's connector for vLLM, with keys that also tell weights, settings, LoRA adapters and embeddings apart."""

from __future__ import annotations

import hashlib
import uuid
from typing import Any

from lmcache.integration.vllm.lmcache_mp_connector import LMCacheMPConnector
from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorRole

from ._identity import digest
from ._tensors import bytes_of
from ._vllm_model import ModelIdentity, Rank, require_recompute


class SaltedLMCacheConnector(LMCacheMPConnector):
    """Adds the model's identity to each request's ``cache_salt``, which LMCache makes a part of its keys."""

    def __init__(self, vllm_config: Any, role: Any, kv_cache_config: Any) -> None:
        require_recompute(vllm_config)
        super().__init__(vllm_config, role, kv_cache_config)
        if role == KVConnectorRole.SCHEDULER:
            self._model_identity = ModelIdentity(vllm_config)
            self._rank_ids: list[str] = []
            self._salted: dict[str, tuple[Any, str | None]] = {}  # by ID: a request, and the identity in its salt

    def register_kv_caches(self, kv_caches: dict[str, Any]) -> None:
        """Take a worker's layers."""
        self._own_rank = Rank.of_this_worker(self._vllm_config, list(kv_caches))
        super().register_kv_caches(kv_caches)

    def get_handshake_metadata(self) -> Rank:
        """Describe this worker to the scheduler."""
        return self._own_rank

    def set_xfer_handshake_metadata_pp_aware(self, metadata: dict[Any, Rank]) -> None:
        """Learn the workers, of which LMCache's keys have only the number."""
        self._rank_ids = sorted(rank.id for rank in metadata.values())

    def on_new_request(self, request: Any) -> None:
        """Salt a request before LMCache sees it."""
        model = self._model_identity.of(request)
        request.cache_salt = digest(model or uuid.uuid4(), self._rank_ids, _embeddings(request), request.cache_salt)
        self._salted[request.request_id] = request, model
        super().on_new_request(request)

    def get_num_new_matched_tokens(self, request: Any, num_computed_tokens: int) -> Any:
        """Look a request up, which may have waited during an update of the weights."""
        self._replace_outdated_salt(request.request_id)
        return super().get_num_new_matched_tokens(request, num_computed_tokens)

    def build_connector_meta(self, scheduler_output: Any) -> Any:
        """Plan a step's transfers, without storing blocks of new weights under the salt of the old ones."""
        adapters = {}
        for request_id in scheduler_output.num_scheduled_tokens:
            request, _ = self._salted[request_id]
            if self._save_decode_cache or request.num_computed_tokens < request.num_prompt_tokens:
                self._replace_outdated_salt(request_id)
                self.request_trackers[request_id].cache_salt = request.cache_salt
                adapters[request_id] = self._model_identity.shared_adapter(request)
        step = super().build_connector_meta(scheduler_output)
        step.shared_adapters = adapters
        return step

    def wait_for_save(self) -> None:
        """Store a step's blocks, under a random salt if their adapter was replaced during the step."""
        step = self._get_connector_metadata()
        for transfer in step.requests:
            adapter = step.shared_adapters.get(transfer.request_id)
            if transfer.direction == "STORE" and adapter and adapter.changed():
                transfer.cache_salt = uuid.uuid4().hex
        super().wait_for_save()

    def request_finished(self, request: Any, block_ids: list[int]) -> Any:
        """Forget a request."""
        self._salted.pop(request.request_id, None)
        return super().request_finished(request, block_ids)

    def reset_cache(self) -> Any:
        """Keep later requests from all blocks so far. vLLM calls this around an update of the weights."""
        self._model_identity.reset()
        return super().reset_cache()

    def _replace_outdated_salt(self, request_id: str) -> None:
        request, salted_with = self._salted[request_id]
        model = self._model_identity.of(request)
        if model != salted_with:
            request.cache_salt = uuid.uuid4().hex
            self._salted[request_id] = request, model


def _embeddings(request: Any) -> object:
    """Identify a prompt's embeddings, for which LMCache sees only zeros."""
    rows = request.prompt_embeds
    if rows is None:
        return None
    return rows.dtype, rows.shape, hashlib.sha256(bytes_of(rows)).hexdigest(), request.prompt_is_token_ids
