"""``ray.autoscaler.sdk``, which Daft calls whenever its tasks wait."""

from __future__ import annotations


def request_resources(
    num_cpus: int | None = None,
    bundles: list[dict[str, float]] | None = None,
    bundle_label_selectors: list[dict[str, str]] | None = None,
) -> None:
    """Do nothing, as Ray does on a cluster without an autoscaler."""
