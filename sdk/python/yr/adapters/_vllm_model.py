"""What decides the contents of vLLM's KV cache besides the tokens: the weights, the settings and the LoRA adapter."""

from __future__ import annotations

import logging
import uuid
from pathlib import Path
from typing import Any

import vllm

from ._identity import digest, model_files, weights_id

_log = logging.getLogger(__name__)


def require_recompute(config: Any) -> None:
    """Refuse vLLM's default policy, under which an eviction can fail a request."""
    if config.kv_transfer_config.kv_load_failure_policy != "recompute":
        raise ValueError(
            'an evicted block would fail its request; add "kv_load_failure_policy": "recompute" to --kv-transfer-config'
        )


class ModelIdentity:
    """Tells which requests may share blocks. It belongs to the scheduler's thread."""

    def __init__(self, config: Any) -> None:
        model, cache = config.model_config, config.cache_config
        speculative, multimodal = config.speculative_config, model.multimodal_config
        draft = speculative and speculative.draft_model_config
        models = [model, draft] if draft and draft is not model else [model]
        named_weights = config.kv_transfer_config.kv_connector_extra_config.get("weights_id")
        self._digest = digest(
            vllm.__version__,
            named_weights or [_weights(each) for each in models],
            [{**each.hf_config.to_dict(), "_name_or_path": None} for each in models],
            (model.dtype, model.quantization, model.quantization_config, config.load_config.load_format),
            model.max_model_len,  # it selects the rotary scaling of some models
            (cache.cache_dtype, cache.block_size),
            config.lora_config and config.lora_config.compute_hash(),
            multimodal and (multimodal.mm_processor_kwargs, multimodal.media_io_kwargs),
        )
        self._adapters: dict[str, tuple[object, str]] = {}  # by path: the files' sizes and times, and the adapter's ID

    def of(self, request: Any) -> str:
        """Return a digest of the model and of the request's LoRA adapter."""
        lora = request.lora_request
        return digest(self._digest, self._adapter_id(lora.lora_path)) if lora else self._digest

    def reset(self) -> None:
        """Stop sharing blocks with other engines and earlier requests, because the weights may have changed."""
        _log.warning("the KV cache was reset, so this engine shares no blocks with others until it is restarted")
        self._digest = uuid.uuid4().hex

    def _adapter_id(self, path: str) -> str:
        known = self._adapters.get(path)
        try:
            files = [(file, file.stat().st_size, file.stat().st_mtime_ns) for file in model_files(Path(path))]
            if files and not known:
                known = self._adapters[path] = files, weights_id(path)
        except (OSError, ValueError):
            files = []
        if not known or known[0] != files:  # vLLM may be using the old files or the new ones
            _log.warning("the LoRA adapter %s has changed or is not local, so no other engine shares its blocks", path)
            known = self._adapters[path] = files, uuid.uuid4().hex
        return known[1]


def _weights(model: Any) -> str:
    return weights_id(model.model_weights or model.model, getattr(model.revision, "resolved", model.revision))
