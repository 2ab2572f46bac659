"""Decides about those rules of Ray that would break programs which ran on yr 0.3.0."""

from __future__ import annotations

import os
import warnings

from yr import edition
from yr.worker import variable_is_on

VARIABLE = "YR_RAY_STRICT"


def is_strict() -> bool:
    """Return whether this process follows those rules."""
    return variable_is_on(VARIABLE, default=edition.has(edition.Rule.RAY_RULES))


def follows_ray(difference: str) -> bool:
    """Like ``is_strict``, where the answer matters. A user who has not chosen is told of the first difference."""
    if is_strict():
        return True
    if not os.environ.get(VARIABLE):
        edition.notice(edition.Rule.RAY_RULES, f"unlike on Ray, {difference}")
    return False


def reject(error: Exception) -> None:
    """Raise the error for an option that Ray refuses and 0.3.0 accepted, or only warn without the switch."""
    if follows_ray("an invalid option was accepted"):
        raise error
    warnings.warn(f"Ray would refuse this: {error}", RuntimeWarning, stacklevel=1)


def deprecated(old: str, new: str) -> None:
    """Warn the caller's caller of a name that Ray has deprecated. Only with the switch, as warnings may be errors."""
    if is_strict():
        warnings.warn(f"Ray has deprecated {old}; use {new}", DeprecationWarning, stacklevel=3)
