"""Annotations as Python 3.14 has them: evaluated when they are read, so they may name what does not exist."""

from __future__ import annotations

import functools
import inspect
import sys
import types
from typing import Any, Callable

ACTIVE = sys.version_info >= (3, 14)
REDUCERS: dict[type, Callable[[Any], Any]] = {}

if sys.version_info >= (3, 14):
    from annotationlib import Format, ForwardRef, get_annotations

    def signature(code: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
        """Do what ``inspect.signature`` does, also if annotations cannot be evaluated."""
        read = functools.partial(inspect.signature, code, follow_wrapped=follow_wrapped)
        try:
            return read()  # the other formats swallow any exception
        except Exception:  # an annotation is any expression
            if not _raises(read):
                raise  # it came from a signal's handler
        try:
            return read(annotation_format=Format.FORWARDREF)
        except Exception:
            return read(annotation_format=Format.STRING)

    def annotations_of(owner: Any) -> dict[str, Any]:
        """Return the annotations of a function or class, with text for those that cannot be evaluated."""
        try:
            found = get_annotations(owner, format=Format.FORWARDREF)
        except Exception:  # an annotation is any expression
            return get_annotations(owner, format=Format.STRING)
        return {name: hint.__forward_arg__ if isinstance(hint, ForwardRef) else hint for name, hint in found.items()}

    # A reference holds all globals of its module, which must not travel with it.
    REDUCERS[ForwardRef] = lambda ref: (
        functools.partial(ForwardRef, module=ref.__forward_module__, is_class=ref.__forward_is_class__),
        (ref.__forward_arg__,),
    )
else:
    signature = inspect.signature

    def annotations_of(owner: Any) -> dict[str, Any]:
        """Return the annotations of a function or class."""
        return dict(owner.__annotations__)


def _raises(call: Callable[[], Any]) -> bool:
    try:
        call()
    except Exception:
        return True
    return False


def evaluated(function: types.FunctionType) -> types.FunctionType:
    """Return ``function``, or a copy of it if reading its ``__annotations__`` raises."""
    try:
        _ = function.__annotations__
    except Exception:  # an annotation is any expression
        copy = types.FunctionType(function.__code__, function.__globals__, closure=function.__closure__)
        for name in ("__name__", "__qualname__", "__module__", "__doc__", "__defaults__", "__kwdefaults__", "__dict__"):
            setattr(copy, name, getattr(function, name))
        copy.__annotations__ = annotations_of(function)
        return copy
    return function


def with_annotations(owner: Any, attributes: dict[str, Any]) -> dict[str, Any]:
    """Return the attributes of a class or wrapper, with its annotations in place of the code that computes them."""
    if not ACTIVE:
        return attributes
    lazy = ("__annotate__", "__annotate_func__", "__annotations_cache__")
    kept = {name: value for name, value in attributes.items() if name not in lazy}
    found = annotations_of(owner)
    return {**kept, "__annotations__": found} if found else kept
