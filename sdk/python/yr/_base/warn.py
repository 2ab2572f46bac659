"""Warnings that point at the user's own line, which Python shows once for each such line."""

from __future__ import annotations

import sys
import warnings


def warn(text: str) -> None:
    """Give a ``RuntimeWarning`` at the first caller outside this package."""
    depth, frame = 1, sys._getframe()
    while frame.f_back is not None and frame.f_globals.get("__name__", "").partition(".")[0] == "yr":
        depth, frame = depth + 1, frame.f_back
    warnings.warn(text, RuntimeWarning, stacklevel=depth)


def no_effect(option: str, instead: str) -> None:
    """Warn that an option for security or durability has no effect, and name the alternative."""
    warn(f"{option} has no effect: {instead}")


USE_TLS = "only TLS encrypts what nodes send to each other; start them with values.fs.tls.enable=true"
