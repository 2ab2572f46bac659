"""Exceptions in a form that can be pickled, whatever their classes are like.

The constructor of many an exception takes other arguments than ``args`` holds, and many hold a connection or a
lock. What is pickled here is therefore a recipe: the class, and those of its values that can travel. It loads as
the exception, with what it was raised from.
"""

from __future__ import annotations

import io
import pickle
import types
from typing import Any, Callable

import cloudpickle  # type: ignore[import-untyped]

from yr._base.pickling import arrays, definitions

MOST_LINKED = 64  # exceptions that travel with one that was raised from them

_set = BaseException.__setattr__  # not the class's own: frozen data classes refuse

_HEAP_TYPE = 1 << 9  # Py_TPFLAGS_HEAPTYPE: made by a class statement


class NotSent:
    """Stands for a value of an exception that cannot be pickled, and looks like it."""

    def __init__(self, text: str) -> None:
        self._text = text

    def __repr__(self) -> str:
        return self._text


def dump(exc: BaseException) -> bytes:
    """Pickle an exception.

    Raises:
        Exception: not even a base of its class can be pickled.
    """
    try:
        data = _dumps(_Writer(careful=False).exception(exc))
        if _is_plain(exc) or type(pickle.loads(data)) is type(exc):  # its own __reduce__ may give what does not load
            return data
    except Exception:
        pass  # something in it does not travel
    failed: Exception = TypeError("not an exception")
    for cls in type(exc).__mro__:
        try:
            if issubclass(cls, BaseException):
                return _dumps(_Writer(careful=True).exception(exc, cls))
        except Exception as e:
            failed = e
    raise failed


def with_substitute(data: bytes, exc: BaseException) -> bytes:
    """``data``, which :func:`dump` gave, so that where its class is missing it loads as the built-in one below."""
    below = next(base for base in type(exc).__mro__ if not base.__flags__ & _HEAP_TYPE)
    if below in (type(exc), Exception, RuntimeError, object):
        return data
    substitute = _dumps(_Call(_rebuild, below, (f"{type(exc).__name__}: {_looks(exc)}",), None))
    return _dumps(_Call(_first_that_loads, data, substitute))


def portable(exc: BaseException | None) -> Any:
    """What to pickle in place of ``exc`` when the pickler is somebody else's."""
    return _Writer(careful=False).exception(exc)


_DEFINITIONS = (type, types.FunctionType, types.ModuleType)


def reducer_override(self: Any, obj: Any) -> Any:
    """How a pickler, which is one of cloudpickle's, writes what is no plain data: exceptions too may be values."""
    if isinstance(obj, _DEFINITIONS):
        return definitions.reducer_override(self, obj)
    if isinstance(obj, BaseException) and _is_plain(obj):
        fields = {name: getattr(obj, name, None) for name in _field_names(obj) if name != "exceptions"}
        return _rebuild, (type(obj), obj.args, None), (obj.__dict__, fields), None, None, _fill
    reduce = arrays.REDUCERS.get(type(obj).__module__)
    return NotImplemented if reduce is None else reduce(self, obj)


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    dispatch_table = cloudpickle.Pickler.dispatch_table.new_child(definitions.TABLE)
    reducer_override = reducer_override


def _dumps(obj: Any) -> bytes:
    file = io.BytesIO()
    _Pickler(file, protocol=5).dump(obj)
    return file.getvalue()


def _is_plain(exc: BaseException) -> bool:
    """Whether its class leaves pickling to BaseException, which trusts that the constructor takes ``args``."""
    return type(exc).__reduce_ex__ is object.__reduce_ex__ and type(exc).__reduce__ is BaseException.__reduce__


class _Call:
    """Pickles as the result of a call."""

    def __init__(self, function: Callable[..., Any], *args: Any) -> None:
        self._parts = (function, args)

    def __reduce__(self) -> tuple[Any, ...]:
        return self._parts


class _Writer:
    """Writes the recipe of one exception and of those that it is linked to.

    With ``careful`` each value is tried, and what cannot be pickled is replaced.
    """

    def __init__(self, careful: bool) -> None:
        self._careful = careful
        self._written: dict[int, Any] = {}  # id of an exception -> its recipe; None while it is being written

    def exception(self, exc: BaseException | None, cls: type[BaseException] | None = None) -> Any:
        if exc is None or id(exc) in self._written or len(self._written) > MOST_LINKED:
            return self._written.get(id(exc))
        self._written[id(exc)] = None
        if _is_plain(exc) or self._careful:
            args = tuple(map(self._value, exc.args))
            state = {name: self._value(value) for name, value in exc.__dict__.items()}
            recipe: Any = _Call(_rebuild, cls or type(exc), args, state or None, self._fields(exc))
        else:
            recipe = exc
        cause, context = self.exception(exc.__cause__), self.exception(exc.__context__)
        if cause is not None or context is not None or exc.__suppress_context__:
            recipe = _Call(_link, recipe, cause, context, exc.__suppress_context__)
        self._written[id(exc)] = recipe
        return recipe

    def _fields(self, exc: BaseException) -> dict[str, Any]:
        found = {name: getattr(exc, name, None) for name in _field_names(exc) if name != "exceptions"}
        return {name: self._value(value) for name, value in found.items() if value is not None}

    def _value(self, value: Any) -> Any:
        if isinstance(value, BaseException):
            return self.exception(value)
        if type(value) in (list, tuple):
            return type(value)(map(self._value, value))
        if self._careful:
            if type(value) is dict:
                return {key: self._value(item) for key, item in value.items()}
            try:
                _dumps(value)
            except Exception:
                return NotSent(_looks(value))
        return value


def _looks(value: Any) -> str:
    try:
        return repr(value)
    except Exception:
        return f"<{type(value).__name__}>"


# --- what runs where it is loaded ------------------------------------------------------------


def _rebuild(
    cls: type[BaseException], args: tuple[Any, ...], state: dict[str, Any] | None, fields: dict[str, Any] | None = None
) -> BaseException:
    try:
        exc = cls(*args)
    except Exception:  # __init__ has another signature than BaseException.args suggests
        exc = blank(cls, args)
    _set(exc, "args", args)  # a constructor that adds to its message has added twice
    _fill(exc, (state or {}, fields or {}))
    return exc


def _fill(exc: BaseException, values: tuple[dict[str, Any], dict[str, Any]]) -> None:
    state, fields = values
    exc.__dict__.update(state)
    _set_fields(exc, fields)


def _link(
    exc: BaseException, cause: BaseException | None, context: BaseException | None, suppress: bool
) -> BaseException:
    _set(exc, "__cause__", cause)
    _set(exc, "__context__", context)
    _set(exc, "__suppress_context__", suppress)
    return exc


def _first_that_loads(*pickled: bytes) -> Any:
    for data in pickled[:-1]:
        try:
            return pickle.loads(data)
        except Exception:
            continue
    return pickle.loads(pickled[-1])


def blank(cls: type[Any], args: tuple[Any, ...]) -> Any:
    """An instance of an exception class, made without running a line of user code.

    Only the built-in base that decides the layout may allocate; of several, the first
    in the order of resolution need not be it.
    """
    builtins = [base for base in cls.__mro__ if not base.__flags__ & _HEAP_TYPE and base is not object]
    for given in (args, ()):
        for base in builtins:
            try:
                error = base.__new__(cls, *given)
            except Exception:
                continue
            _set(error, "args", args)
            return error
    raise TypeError(f"cannot allocate {cls.__name__}")


def resemble(source: BaseException, target: BaseException) -> None:
    """Give ``target``, of the same base, what exceptions keep outside of ``args`` and ``__dict__``: errno, key, ..."""
    _set_fields(target, {name: getattr(source, name) for name in _field_names(source) if hasattr(source, name)})


def follow(source: BaseException, target: BaseException) -> None:
    """Give ``target`` the notes of ``source``, and what that was raised from."""
    notes = source.__dict__.get("__notes__")
    if notes:
        target.__dict__["__notes__"] = list(notes)
    _link(target, source.__cause__, source.__context__, source.__suppress_context__)


def _field_names(exc: BaseException) -> list[str]:
    kinds = (types.MemberDescriptorType, types.GetSetDescriptorType)
    return [
        name
        for base in type(exc).__mro__
        for name, field in vars(base).items()
        if isinstance(field, kinds) and name != "args" and not name.startswith("__") and _is_set(field, exc)
    ]


def _is_set(field: Any, exc: BaseException) -> bool:
    """Ask the field itself: ``getattr`` would go on to ``__getattr__``, and that of 3.9's HTTPError raises KeyError."""
    try:
        field.__get__(exc)
    except AttributeError:
        return False
    return True


def _set_fields(exc: BaseException, fields: dict[str, Any]) -> None:
    for name, value in fields.items():
        try:
            _set(exc, name, value)
        except (AttributeError, TypeError):
            continue  # read-only, and set by __new__
