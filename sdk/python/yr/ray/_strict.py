"""The switch for those rules of Ray that would break programs which ran on yr 0.3.0."""

from __future__ import annotations

import warnings

from yr.worker import variable_is_on

VARIABLE = "YR_RAY_STRICT"


def is_strict() -> bool:
    """Return whether this process follows those rules."""
    return variable_is_on(VARIABLE)


def reject(error: Exception) -> None:
    """Raise the error for an option that Ray refuses and 0.3.0 accepted, or only warn without the switch."""
    if is_strict():
        raise error
    warnings.warn(f"Ray would refuse this: {error}", RuntimeWarning, stacklevel=1)


def deprecated(old: str, new: str) -> None:
    """Warn the caller's caller of a name that Ray has deprecated. Only with the switch, as warnings may be errors."""
    if is_strict():
        warnings.warn(f"Ray has deprecated {old}; use {new}", DeprecationWarning, stacklevel=3)
