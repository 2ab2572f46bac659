"""Ray's accelerator types. A node has one if it declares the resource, or if it has GPUs of that model."""

from __future__ import annotations

import re

import yr

RESOURCE = "accelerator_type:"  # followed by the type
AMOUNT = 0.001  # what the option accelerator_type requests


def gpus_of(resource: str) -> str:
    """Return yr's pattern for the GPUs of a type. It matches whole words, so an A100 is not an A10."""
    words = re.findall("[A-Za-z0-9]+", resource.removeprefix(RESOURCE))
    return f"GPU/(.*-)?{'-'.join(words)}(-.*)?/count"


def nodes_with_gpus(resource: str, nodes: list[yr.Node]) -> list[str]:
    """Return the names of the nodes that have GPUs of a type."""
    pattern = re.compile(gpus_of(resource))
    return [node.id for node in nodes if any(map(pattern.fullmatch, node.capacity))]
