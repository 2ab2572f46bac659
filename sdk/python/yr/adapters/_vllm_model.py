"""What decides the contents of vLLM's KV cache besides the tokens: the weights, the settings and the LoRA adapter."""

from __future__ import annotations

import functools
import logging
import time
import uuid
import weakref
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

import psutil
import torch
import vllm
from vllm.distributed import get_pp_group, get_tp_group
from vllm.distributed.kv_transfer.kv_connector.v1.base import KVConnectorHandshakeMetadata
from vllm.platforms import current_platform
from vllm.v1.engine.core import EngineCore

from ._identity import changed_since, digest, model_files, weights_id
from ._settings import Settings, private_identity, variables
from ._vllm_fields import FIELDS, HARMLESS_VARIABLES, VARIABLES

# The beginnings of the names of workers' methods that leave the weights alone.
_READING_CALLS = (
    "checkpoint_", "compute_weight_checksums", "get_", "list_", "profile", "release_late_interaction", "save_",
    "synchronize_device", "update_max_model_len",
)  # fmt: skip

_log = logging.getLogger(__name__)


@dataclass
class Rank(KVConnectorHandshakeMetadata):
    """What a worker tells the scheduler at the start."""

    id: str  # a digest of its position and memory layout
    groups: list[int] = field(default_factory=list)  # the groups of the KV cache in which it has layers

    @classmethod
    def of_this_worker(cls, config: Any, layers: list[str], layout: object = None, replicas: int = 1) -> Rank:
        """Describe the worker that has these layers. So many consecutive tensor ranks have the same bytes."""
        attention = config.compilation_config.static_forward_context
        stage, tensor = get_pp_group(), get_tp_group()
        position = [(stage.rank_in_group, stage.world_size), (tensor.rank_in_group // replicas, tensor.world_size)]
        # Kernels arrange the bytes of a page to suit the hardware.
        hardware = _cpu_features() if current_platform.is_cpu() else current_platform.get_device_name()
        kernels = {name: attention[name].get_attn_backend().get_name() for name in layers if name in attention}
        return cls(digest(position, hardware, kernels, layout, variables(VARIABLES, HARMLESS_VARIABLES)))


class SharedAdapter(NamedTuple):
    """A LoRA adapter whose blocks are shared. A worker may load it during a step, so it checks it after the step."""

    path: Path
    since: float  # the Unix time from which its files must be unchanged

    def changed(self) -> bool:
        """Return whether the worker may have loaded other files than the scheduler has hashed."""
        try:
            return not self.path.exists() or changed_since(self.path, self.since)
        except OSError:
            return True


class _Adapter(NamedTuple):
    state: object  # its path, and the status of its files
    id: str  # a hash of the files, or a random name
    shared: SharedAdapter | None = None


def require_recompute(config: Any) -> None:
    """Refuse vLLM's default policy, under which an eviction can fail a request."""
    if config.kv_transfer_config.kv_load_failure_policy != "recompute":
        raise ValueError(
            'an evicted block would fail its request; add "kv_load_failure_policy": "recompute" to --kv-transfer-config'
        )


class ModelIdentity:
    """Tells which requests may share blocks. It belongs to the scheduler's thread."""

    def __init__(self, config: Any) -> None:
        self._digest = _settings_of(config).identity()
        self._media_obstacle = _media_obstacle(config)
        if self._media_obstacle:
            _log.warning("yr does not cache prompts with images, audio or video, because %s", self._media_obstacle)
        self._started = time.time()  # vLLM loads no adapter before its scheduler exists
        self._adapters: dict[int, _Adapter] = {}  # by the number under which vLLM keeps an adapter loaded
        _reset_by_calls().add(self)

    def of(self, request: Any) -> str | None:
        """Return a digest of the model and of the request's LoRA adapter, or None if it must not use the cache.

        The result changes when the weights or the adapter do, so ask again before saving a block.
        """
        if self._media_obstacle and (request.mm_features or request.resumable):  # a resumed request may add media
            return None
        lora = request.lora_request
        return digest(self._digest, self._adapter_id(lora), lora.is_3d_lora_weight) if lora else self._digest

    def shared_adapter(self, request: Any) -> SharedAdapter | None:
        """Return the request's adapter, if the last result of :meth:`of` stands for its files."""
        adapter = request.lora_request and self._adapters.get(request.lora_request.lora_int_id)
        return adapter.shared if adapter else None

    def reset(self, event: str = "a reset of the KV cache") -> None:
        """Stop sharing blocks with other engines and earlier requests, because the weights may have changed."""
        self._digest = private_identity(f"its weights may have changed with {event} (restart it to share again)")

    def _adapter_id(self, lora: Any) -> str:
        path, known = Path(lora.lora_path), self._adapters.get(lora.lora_int_id)
        try:
            files = [(file, file.stat().st_ino, file.stat().st_ctime_ns) for file in model_files(path)]
            state: object = path, files, lora.load_inplace
            if files and not known:
                contents, shared = weights_id(lora.lora_path), SharedAdapter(path, self._started)
                if not shared.changed():
                    known = _Adapter(state, contents, shared)
        except (OSError, ValueError):
            state = path
        if not known or known.state != state:  # vLLM may be using the old files or the new ones
            _log.warning("the LoRA adapter %s is not local or is newer than this engine, so it shares no blocks", path)
            known = _Adapter(state, uuid.uuid4().hex)
        self._adapters[lora.lora_int_id] = known
        return known.id


def _settings_of(config: Any) -> Settings:
    settings = Settings(FIELDS, _start_of(config))
    settings.add("version", vllm.__version__)
    settings.add("environment", variables(VARIABLES, HARMLESS_VARIABLES))
    settings.add("config", config)
    options = config.kv_transfer_config.kv_connector_extra_config
    if config.lora_config and options.get("lmcache.mp.lazy_offload"):
        settings.obstacles.append("lmcache.mp.lazy_offload stores blocks too late to check their LoRA adapter")
    if named := options.get("weights_id"):
        settings.add("weights_id", named)
        return settings
    models = {"weights": config.model_config}
    draft = config.speculative_config and config.speculative_config.draft_model_config
    if draft and draft is not config.model_config:
        models["draft weights"] = draft
    for name, model in models.items():
        revision = getattr(model.revision, "resolved", model.revision)
        settings.add_weights(name, model.model_weights or model.model, revision, config.load_config.load_format)
    return settings


def _start_of(config: Any) -> float:
    """Return a Unix time before the engine read its model."""
    created = config.instance_id.partition("_")[0]  # vLLM names a configuration after its time in nanoseconds
    return int(created) / 1e9 if created.isdigit() else float(psutil.Process().create_time())


def _media_obstacle(config: Any) -> str | None:
    """Return why vLLM's identifier of an image does not determine its blocks, if that is so."""
    media, encoder = config.model_config.multimodal_config, config.ec_transfer_config
    if media and media.mm_processor_cache_gb == 0 and not config.cache_config.enable_prefix_caching:
        return "vLLM numbers them instead of hashing them; raise --mm-processor-cache-gb, or enable prefix caching"
    if media and encoder and encoder.is_ec_consumer:
        return "--ec-transfer-config lets an engine with unknown settings encode them"
    return None


@functools.cache
def _reset_by_calls() -> weakref.WeakSet[ModelIdentity]:
    """Return the set of identities that are reset before any call to the workers that may change their weights.

    vLLM tells no connector about an update, but each passes through one method in the scheduler's thread.
    """
    identities: weakref.WeakSet[ModelIdentity] = weakref.WeakSet()
    call_workers = EngineCore.collective_rpc

    @functools.wraps(call_workers)
    def collective_rpc(core: Any, method: Any, *args: Any, **kwargs: Any) -> Any:
        only_reads = isinstance(method, str) and method.startswith(_READING_CALLS)
        if not only_reads:
            for identity in identities:
                identity.reset(f"collective_rpc({method!r:.60})")
        return call_workers(core, method, *args, **kwargs)

    EngineCore.collective_rpc = collective_rpc
    return identities


def _cpu_features() -> list[str]:
    return sorted(name for name, present in torch.cpu.get_capabilities().items() if present is True)
