"""``ray.dag``. Graphs are not supported, but Serve loads a helper of this package from the installed Ray."""

from __future__ import annotations

from typing import NoReturn

from yr.ray._unsupported import message

__path__: list[str] = []


def __getattr__(name: str) -> NoReturn:
    raise AttributeError(message(f"ray.dag.{name}"))
