"""LMCache's connector for vLLM, with keys that also tell revisions, data types and LoRA adapters apart."""

from __future__ import annotations

from typing import Any

from lmcache.integration.vllm.lmcache_mp_connector import LMCacheMPConnector
from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorRole

from ._identity import digest
from ._vllm_model import ModelIdentity, require_recompute


class SaltedLMCacheConnector(LMCacheMPConnector):
    """Adds the model's identity to each request's ``cache_salt``, which LMCache makes a part of its keys."""

    def __init__(self, vllm_config: Any, role: Any, kv_cache_config: Any) -> None:
        require_recompute(vllm_config)
        super().__init__(vllm_config, role, kv_cache_config)
        if role == KVConnectorRole.SCHEDULER:
            self._model_identity = ModelIdentity(vllm_config)

    def on_new_request(self, request: Any) -> None:
        """Salt a request before LMCache sees it."""
        request.cache_salt = digest(self._model_identity.of(request), request.cache_salt)
        super().on_new_request(request)

    def reset_cache(self) -> Any:
        """Keep later requests from all blocks so far. vLLM calls this around an update of the weights."""
        self._model_identity.reset()
        return super().reset_cache()
