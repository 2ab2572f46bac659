"""How functions and classes reach the threads of local mode: as they are. ``yr._code`` does it for a cluster."""

from __future__ import annotations

from typing import Any

from yr._core.encoding.code import Code
from yr._programs.code import name_of


def encode(target: Any, by_name: bool = False) -> Code:
    """Return the function or class itself, in the place of its code."""
    return Code(b"", name_of(target), target)


def encode_initializer(initializer: Any, function: Any) -> Any:
    """Return the initializer itself."""
    return initializer


def reads(target: Any) -> None:
    """Return nothing: code in this process reads what the program has."""
