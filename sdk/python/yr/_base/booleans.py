"""Reads boolean environment variables. testdata/values/booleans.txt has the words, which all languages share."""

from __future__ import annotations

import functools
import os
import sys
from collections.abc import Mapping

_WORDS = {
    **dict.fromkeys(("1", "true", "t", "yes", "y", "on"), True),
    **dict.fromkeys(("0", "false", "f", "no", "n", "off"), False),
}


def variable_is_on(name: str, default: bool = False, variables: Mapping[str, str] | None = None) -> bool:
    """Read a boolean environment variable as yr reads its own.

    Args:
        name: the variable.
        default: the result if it is unset or empty. An unknown word gives it too, with a warning on standard error.
        variables: where to look instead of ``os.environ``.
    """
    word = (os.environ if variables is None else variables).get(name, "").strip().lower()
    if word and word not in _WORDS:
        _warn_once(name, default)
    return _WORDS.get(word, default)


@functools.cache
def _warn_once(name: str, default: bool) -> None:
    print(f"yr: {name} is neither true nor false, and counts as {str(default).lower()}", file=sys.stderr)
