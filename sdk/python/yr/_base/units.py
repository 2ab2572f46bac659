"""The units of ``cpu``, ``memory`` and times, which are the same for every kind of work.

Each function converts the spellings that it knows, and returns other values unchanged. Callers check types and ranges.
"""

from __future__ import annotations

import math
import re
from typing import Any

from yr._base.warn import warn

_FEW_MILLICORES = 32  # Up to this number, the user has probably counted cores.
_SIZE = r"(\d{1,9}(?:\.\d+)?) ?([MGT])I?B?"
_MEGABYTES_PER = {"M": 1, "G": 1 << 10, "T": 1 << 20}


def millicores(value: Any, name: str = "cpu") -> Any:
    """Return the value, with a warning if it looks like a number of cores."""
    if isinstance(value, (int, float)) and 0 < value <= _FEW_MILLICORES:
        warn(f"{name}={value:g} is in millicores, and 1000 are one core; for cores, write {name}={value * 1000:g}")
    return value


def megabytes(value: Any, name: str = "memory") -> Any:
    """Convert a size such as ``"512M"`` or ``"2GiB"`` to MB. All units are powers of 1024.

    Raises:
        TypeError: the value is a text, but not a size.
    """
    if not isinstance(value, str):
        return value
    size = re.fullmatch(_SIZE, value.upper())
    if not size:
        raise TypeError(f"invalid type for '{name}', actual: {value!r}, expect: a number of MB, or a size like '2GiB'")
    return math.ceil(float(size[1]) * _MEGABYTES_PER[size[2]])


def seconds(value: Any) -> Any:
    """Convert a ``timedelta`` to seconds."""
    return value.total_seconds() if hasattr(value, "total_seconds") else value


def whole(value: Any, per_second: int = 1) -> Any:
    """Convert a ``timedelta`` to whole seconds or parts of a second. It rounds up, since 0 often means no limit."""
    return math.ceil(round(value.total_seconds() * per_second, 6)) if hasattr(value, "total_seconds") else value
