"""Matches a call's arguments with a method's parameters. Inspecting a signature costs more than encoding a call."""

from __future__ import annotations

import functools
import inspect
from typing import Any, Callable

from yr._base import deferred


class Parameters:
    """The parameters of a method, without ``self``."""

    def __init__(self, signature: inspect.Signature) -> None:
        declared = list(signature.parameters.values())[1:]
        self.signature = signature
        self._by_name = {p.name for p in declared if p.kind in (p.POSITIONAL_OR_KEYWORD, p.KEYWORD_ONLY)}
        self._by_position = [p.name for p in declared if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)]
        self._accepted_count = -1  # the number of arguments in the last list that fitted

    def check(self, given: Any) -> None:
        """hot: raise ``TypeError`` unless the method takes a list or a dictionary of arguments."""
        if given and isinstance(given, dict):
            self.signature.bind(None, **given)
        elif len(given) != self._accepted_count:
            self.signature.bind(None, *given)
            self._accepted_count = len(given)

    def names(self, given: Any) -> dict[Any, str]:
        """hot: return the name of the parameter that takes each argument, by its index or key."""
        if isinstance(given, dict):
            return {name: name if name in self._by_name else f"argument {name}" for name in given}
        names = self._by_position
        return {at: names[at] if at < len(names) else f"argument {at + 1}" for at in range(len(given))}


@functools.lru_cache(1024)
def parameters_of(function: Callable[..., Any] | None) -> Parameters:
    """Return the parameters of a method. An unknown method has none."""
    return Parameters(deferred.signature(function) if function else inspect.Signature())
