"""The arguments with which a schedule starts its task."""

from __future__ import annotations

import contextlib
import inspect
from collections.abc import Mapping, Sequence
from typing import Any, Callable

from yr._workloads.tasks.data import errors, fingerprint, values
from yr.exception import YRTypeError

_MAX_INPUT = 16 << 10  # tasks.MaxScheduleInput


def encode(
    name: str, function: Callable[..., Any], args: Sequence[Any], kwargs: Mapping[str, Any]
) -> tuple[bytes, str]:
    """Return a schedule's input and its readable form. Both are empty without arguments."""
    try:
        with contextlib.suppress(ValueError):  # the function has no signature
            inspect.signature(function, follow_wrapped=False).bind(*args, **kwargs)
    except TypeError as e:
        text = f"schedule {name} cannot call its task: {e}; give the arguments in cron_args or cron_kwargs"
        raise YRTypeError(errors.INVALID, message=text) from None
    if not args and not kwargs:
        return b"", ""
    both = tuple(args), dict(kwargs)
    return values.dumps(both, f"the input of schedule {name}", _MAX_INPUT), fingerprint.show_arguments(*both)
