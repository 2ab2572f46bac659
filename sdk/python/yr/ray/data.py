"""``ray.data`` where Ray is not installed. Modin imports one name from it, but needs that only for conversions."""

from __future__ import annotations

from typing import Any, NoReturn

from yr.ray._wheel import why_missing

__path__: list[str] = []  # so that the import hook explains a missing submodule


def from_pandas_refs(dfs: Any) -> NoReturn:
    """Say how to install Ray Data."""
    raise NotImplementedError(why_missing("ray.data.from_pandas_refs"))


def __getattr__(name: str) -> NoReturn:
    raise AttributeError(why_missing(f"ray.data.{name}"))
