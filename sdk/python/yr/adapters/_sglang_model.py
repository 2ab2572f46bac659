"""What decides the contents of SGLang's pages besides the tokens: the weights, the settings and the LoRA adapters."""

from __future__ import annotations

import copy
import functools
import os
import re
import time
from typing import Any

import sglang
from sglang.srt.managers.scheduler_components.weight_updater import SchedulerWeightUpdaterManager
from sglang.srt.runtime_context import get_context, get_lora, get_model, get_serving, get_spec

from ._settings import Settings, private_identity, variables
from ._sglang_fields import FIELDS, HARMLESS_VARIABLES, VARIABLES


class ModelIdentity:
    """Tells which engines may share pages.

    Args:
        config: SGLang's configuration of the back end.
        named_weights: the option ``weights_id``.
    """

    def __init__(self, config: Any, named_weights: str | None) -> None:
        self._updates = _weight_updates()
        self._weights = 0, get_serving().weight_version  # the number of updates and the version of the digest
        settings = _settings_of(config, named_weights)
        if not self._updates.observed:
            settings.obstacles.append("yr cannot notice updates of the weights in this version of SGLang")
        self._digest = settings.identity()
        self._must_check_attachment = not named_weights

    def current(self) -> str:
        """Return the identity of the pages that the engine computes now."""
        if self._must_check_attachment:  # SGLang records that only after it has created the back end
            if any(source == "scheduler.attach_hicache" for source, _ in get_context().overrides_log()):
                self.reset('its weights may have changed before yr was attached (set the option "weights_id")')
            self._must_check_attachment = False
        weights = self._updates.count, get_serving().weight_version
        if weights != self._weights:  # two runs may give different weights the same version
            self.reset("its weights were updated (restart it from their files to share again)")
            self._weights = weights
        return self._digest

    def reset(self, reason: str) -> None:
        """Stop sharing pages with other engines and earlier requests."""
        self._digest = private_identity(reason)


class _WeightUpdates:
    """Counts updates of the weights. SGLang tells no back end about them, but one method times them all."""

    def __init__(self) -> None:
        self.count = 0
        observe: Any = getattr(SchedulerWeightUpdaterManager, "_observe_weight_load", None)
        self.observed = observe is not None

        def count_and_observe(*args: Any, **kwargs: Any) -> Any:
            self.count += 1
            return observe(*args, **kwargs)

        if self.observed:
            SchedulerWeightUpdaterManager._observe_weight_load = count_and_observe


_weight_updates = functools.cache(_WeightUpdates)


def _settings_of(config: Any, named_weights: str | None) -> Settings:
    launch = re.match(r"sglang-run-([\d.]+)", os.environ.get("SGLANG_RUN_ID", ""))  # it has the time of the start
    settings = Settings(FIELDS, float(launch[1]) if launch else time.time())
    settings.add("version", sglang.__version__)
    settings.add("environment", variables(VARIABLES, HARMLESS_VARIABLES))
    storage = copy.copy(config)
    storage.tp_rank = None  # the name of a page has it, unless all ranks have the same page
    settings.add("storage", storage)
    settings.add_fields("server_args", "ServerArgs", get_context().resolved_server_args_dict())
    # SGLang's keys have only the name and path of an adapter of --lora-paths. One that is loaded later has a random ID.
    for adapter in get_lora().lora_paths or ():
        settings.add_files(f"lora_paths[{adapter.lora_name!r}]", adapter.lora_path)
    if named_weights:
        settings.add("weights_id", named_weights)
        return settings
    model, spec = get_model(), get_spec()
    loader = model.load_format if model.weight_cache_mode == "off" else "ipc_cache"
    settings.add_weights("weights", model.model_path, model.revision, loader)
    if draft := spec.speculative_draft_model_path:
        settings.add_files("speculative_draft_model_path", draft, spec.speculative_draft_model_revision)
    return settings
