"""What only tunes or observes Ray's own processes. It is accepted with a warning."""

from __future__ import annotations

import warnings
from typing import Any

_ARGUMENTS = (
    "_driver_object_store_memory", "_enable_object_reconstruction", "_metrics_export_port", "_node_ip_address",
    "_node_name", "_plasma_directory", "_skip_env_hook", "_system_config", "logging_config",
    "node_ip_address", "object_spilling_directory",
)  # fmt: skip


def warn(feature: str, advice: str = "it only tunes Ray's own processes") -> None:
    """Say that a feature has no effect."""
    warnings.warn(f"{feature} has no effect in yr.ray; {advice}", RuntimeWarning, stacklevel=1)


def without_tuning(function: str, given: dict[str, Any]) -> dict[str, Any]:
    """Warn about the tuning arguments of a call, and return the others."""
    for name, value in given.items():
        if name in _ARGUMENTS and value not in (None, {}):
            warn(f"{function}({name}=...)")
    return {name: value for name, value in given.items() if name not in _ARGUMENTS}
