"""Exceptions as the journal stores them. Pickle alone calls the constructor again, and drops the cause."""

from __future__ import annotations

import contextlib
import pickle
from typing import Any

from yr._workloads.tasks.data import classes, fingerprint, values

_MAX_CAUSES = 8
_MAX_PART = values.MAX_OUTPUT // 4  # bytes of one attribute of an exception that is too large as a whole
_OF_BUILTINS = ("errno", "strerror", "filename", "filename2", "name", "path", "code", "value")  # outside of __dict__


def dumps(error: BaseException) -> tuple[bytes, str]:
    """Pickle an exception. Also return the names of the parts that could not be pickled."""
    form, lost = _form(error, _MAX_CAUSES)
    try:
        return values.dumps(form, "an exception", values.MAX_OUTPUT), lost
    except Exception as e:
        return pickle.dumps(_Reduced(_refuse, fingerprint.show(e))), ""


def loads(data: bytes) -> BaseException:
    """Unpickle an exception."""
    error: BaseException = classes.loads(data)
    return error


class _Reduced:
    """Pickles as the result of a call."""

    def __init__(self, function: Any, *args: Any) -> None:
        self._parts = function, args

    def __reduce__(self) -> tuple[Any, ...]:
        return self._parts


def _form(error: BaseException, depth: int) -> tuple[Any, str]:
    form, lost = _alone(error)
    if error.__cause__ is None or not depth:
        return form, lost
    cause, _ = _form(error.__cause__, depth - 1)
    return (_Reduced(_with_cause, form, cause) if _survives(cause) else form), lost


def _alone(error: BaseException) -> tuple[Any, str]:
    attributes = _attributes(error)
    for form in (error, _Reduced(_rebuild, type(error), error.args, attributes)):
        with contextlib.suppress(Exception):
            if _describe(pickle.loads(values.dumps(form, "", values.MAX_OUTPUT))) == _describe(error):
                return form, ""
    kept = {name: value for name, value in attributes.items() if _survives(value)}
    lost, args = [f"its attribute {name}" for name in attributes if name not in kept], error.args
    if not _survives(args):
        lost, args = [*lost, "its args"], (fingerprint.show(args),)
    return _Reduced(_rebuild, type(error), args, kept), " and ".join(lost)[:300]


def _attributes(error: BaseException) -> dict[str, Any]:
    slots = [name for cls in type(error).__mro__ for name in getattr(cls, "__slots__", ()) if name != "__weakref__"]
    builtin = [name for name in _OF_BUILTINS if type(getattr(type(error), name, None)).__name__ == "member_descriptor"]
    found = {name: getattr(error, name) for name in slots if hasattr(error, name)}
    found.update({name: value for name in builtin if (value := getattr(error, name, None)) is not None})
    return {**found, **vars(error)}


def _describe(error: BaseException) -> Any:
    return type(error), fingerprint.of((error.args, _attributes(error)), 0).exact


def _survives(value: Any) -> bool:
    try:
        pickle.loads(values.dumps(value, "", _MAX_PART))
    except Exception:
        return False
    return True


def _rebuild(cls: type[BaseException], args: tuple[Any, ...], attributes: dict[str, Any]) -> BaseException:
    error = cls.__new__(cls, *args)
    error.args = args
    for name, value in attributes.items():
        object.__setattr__(error, name, value)
    return error


def _with_cause(error: BaseException, cause: BaseException) -> BaseException:
    error.__cause__ = cause
    return error


def _refuse(why: str) -> None:
    raise pickle.UnpicklingError(why)
