"""What options say in local mode: next to nothing. ``yr._options`` reads them for a cluster, and refuses some."""

from __future__ import annotations

from typing import Any

from yr.config import InvokeOptions


def for_function(options: InvokeOptions) -> dict[str, Any]:
    """Return the options of a function: none."""
    return {}


def for_instance(options: InvokeOptions, is_async: bool, default_namespace: str) -> dict[str, Any]:
    """Return the options of an instance: only its class says how its methods run."""
    return {"ordered": not is_async, "is_async": is_async}
