"""The errors for parts of Ray that ``yr.ray`` does not have."""

from __future__ import annotations

from collections.abc import Container
from typing import Any, NoReturn


def message(feature: str) -> str:
    """Return the text of an error about a name or an option."""
    return f"{feature} is not supported by yr.ray; docs/from-ray.md lists what is"


def refuse_arguments(function: str, given: dict[str, Any], accepted: Container[str] = ()) -> None:
    """Raise ``NotImplementedError`` for the first argument that is neither accepted nor empty."""
    for name, value in given.items():
        if value and name not in accepted:
            raise NotImplementedError(message(f"{function}({name}=...)"))


def placeholder(module: str, name: str) -> type:
    """Implement ``__getattr__`` of a private module. Ray's libraries import many names that they rarely call."""
    text = message(f"{module.removeprefix('yr.')}.{name}")
    if name.startswith("__"):
        raise AttributeError(text)

    def refuse(*args: Any, **kwargs: Any) -> NoReturn:
        raise NotImplementedError(text)

    return type(name, (), {"__new__": refuse})
