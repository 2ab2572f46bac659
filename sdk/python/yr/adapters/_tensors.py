"""The bytes of torch's tensors."""

from __future__ import annotations

import torch


def bytes_of(tensor: torch.Tensor) -> memoryview:
    """Return the elements in row-major order. The view shares the memory of a contiguous tensor on the CPU."""
    dense = tensor.detach().cpu().resolve_conj().resolve_neg().contiguous()
    # A tensor of one element is contiguous with any stride, but changing the type needs a stride of 1.
    return memoryview(dense.as_strided([dense.numel()], [1]).view(torch.uint8).numpy())
