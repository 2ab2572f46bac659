"""Unpickles stored values as instances of the running code's classes.

Each run of a script pickles its classes by value, as new classes. An enum member that one run has stored would
otherwise differ from the same member in the code of another run. stored_fields.py handles classes with other fields.
"""

from __future__ import annotations

import contextlib
import functools
import io
import pickle
import sys
from contextvars import ContextVar
from typing import Any, Callable, ClassVar

from yr._base import records as _records
from yr._workloads.tasks.data import stored_fields
from yr._workloads.tasks.data.stored_fields import ChangedClass, changed

_OPCODES: Any = pickle._Unpickler.dispatch
_is_checking = ContextVar("yr_checks_classes", default=False)
_of_code: list[type] | None = None  # in a worker: the script's classes that came with the task's function


class _OtherFields(Exception):
    """A pickle needs the slower unpickler, because its classes may have had other fields."""


def _unpickled() -> Any:
    """Return the classes that this process has pickled or unpickled by value, by cloudpickle's ID."""
    return getattr(sys.modules.get("cloudpickle.cloudpickle"), "_DYNAMIC_CLASS_TRACKER_BY_ID", {})


def note_code() -> None:
    """Remember the classes of the function that this worker has just loaded."""
    global _of_code
    _of_code = [cls for cls in _unpickled().values() if cls.__module__ == "__main__"]


def loads(data: bytes, strict: bool = True) -> Any:
    """hot: unpickle a value. A class that has changed is used as stored, except with ``strict`` in a worker."""
    if pickle.STACK_GLOBAL not in data:
        return pickle.loads(data)
    try:
        if not _is_checking.get():
            with contextlib.suppress(_OtherFields):
                return _Unpickler(data).load()
        return _FittingUnpickler(data).load()
    except ChangedClass:
        if _is_checking.get() or (strict and _of_code is not None):
            raise
    return pickle.loads(data)


def check(data: bytes) -> Any:
    """Like ``loads``, but raise unless the classes differ from the stored ones only by fields with defaults."""
    token = _is_checking.set(True)
    try:
        return loads(data)
    finally:
        _is_checking.reset(token)


def _find(class_id: str, name: str) -> type | None:
    """Return the running script's class for a stored class, if exactly one has its qualified name."""
    if _of_code is not None:
        found = [cls for cls in _of_code if cls.__qualname__ == name and "<locals>" not in name]
        return found[0] if len(found) == 1 else None
    own: Any = sys.modules["__main__"]
    for part in name.split("."):
        own = getattr(own, part, None)
    is_defined_here = isinstance(own, type) and own.__module__ == "__main__"
    return own if is_defined_here and class_id not in _unpickled() else None


class _ScriptClasses:
    """The part of an unpickler that intercepts the functions with which ``pickling.definitions`` rebuilds a class."""

    def __init__(self, data: bytes) -> None:
        self._reused: list[type] = []
        self._stored = stored_fields.StoredClasses(data, loads, _is_checking.get())

    def _intercept(self, module: str, name: str, found: Any) -> Any:
        hooks: dict[str, Callable[..., Any]] = {"_known": self._make_class, "_fill_class": self._fill_class}
        is_hooked = name in hooks and module in ("yr._core.definitions", "yr._base.pickling.definitions")
        return functools.partial(hooks[name], found) if is_hooked else found

    def _make_class(self, make: Callable[..., type], *args: Any) -> type:
        class_id, *_, body, members = args
        cls = _find(class_id, body["__qualname__"]) if body["__module__"] == "__main__" else None
        if cls is None or cls is _unpickled().get(class_id):
            return make(*args)
        current = getattr(cls, "__members__", {})
        for member, value in members.items():
            if member in current and current[member].value != value:  # members are pickled by their values
                raise changed(cls, f"{member} was {value!r}, and is {current[member].value!r}")
        self._reused.append(cls)
        return cls

    def _fill_class(self, fill: Callable[..., None], cls: type, state: Any) -> None:
        """Check the fields of a reused class, which keeps the running code's methods."""
        if cls not in self._reused:
            fill(cls, state)
            return
        stored, own = state[1], vars(cls)
        if issubclass(cls, tuple) and stored.get("_fields") != own.get("_fields"):  # they are pickled by position
            raise changed(cls, f"its fields were {stored.get('_fields')}")
        added = [name for name in own.get("__annotations__", ()) if name not in stored.get("__annotations__", ())]
        fields = _records.fields(cls) if _records.is_record(cls) else {}
        optional = {name for name, field in fields.items() if field.has_default()}
        if missing := [name for name in added if name not in optional and not hasattr(cls, name)]:
            raise changed(cls, f"the value lacks {', '.join(missing)}")


class _Unpickler(_ScriptClasses, pickle.Unpickler):
    """Loads a pickle whose records have the fields of the running classes, and raises ``_OtherFields`` otherwise."""

    def __init__(self, data: bytes) -> None:
        _ScriptClasses.__init__(self, data)
        pickle.Unpickler.__init__(self, io.BytesIO(data))

    def find_class(self, module: str, name: str) -> Any:
        try:
            found = super().find_class(module, name)
        except (ImportError, AttributeError):
            if self._stored.has_records():  # it may be the class of an unknown field
                raise _OtherFields from None
            raise
        if self._stored.may_differ(found):
            raise _OtherFields
        return self._intercept(module, name, found)

    def _fill_class(self, fill: Callable[..., None], cls: type, state: Any) -> None:
        super()._fill_class(fill, cls, state)
        if cls in self._reused and self._stored.may_differ(cls):
            raise _OtherFields


class _FittingUnpickler(_ScriptClasses, pickle._Unpickler):
    """Fits each record to its class. Only the unpickler in Python lets a subclass see the state of an instance."""

    stack: list[Any]

    def __init__(self, data: bytes) -> None:
        _ScriptClasses.__init__(self, data)
        pickle._Unpickler.__init__(self, io.BytesIO(data))
        self._absent: stored_fields.Absent | None = None  # the last class that was not found

    def load(self) -> Any:
        try:
            value = super().load()
        except Exception as e:
            if self._absent and not isinstance(e, ChangedClass):
                raise self._absent.error from e
            raise
        if self._absent:
            stored_fields.AbsentFinder().dump(value)
        return value

    def find_class(self, module: str, name: str) -> Any:
        try:
            return self._intercept(module, name, super().find_class(module, name))
        except (ImportError, AttributeError) as e:
            self._absent = stored_fields.Absent.named(module, name, e)
            return self._absent

    def _new_instance(self) -> None:
        args = self.stack.pop()
        self.stack[-1] = stored_fields.new_instance(self.stack[-1], *args)

    def _build(self) -> None:
        record, state = self.stack[-2:]
        if stored_fields.is_own_record(type(record)) and self._stored.fit(record, state):
            self.stack.pop()
        else:
            _OPCODES[pickle.BUILD[0]](self)

    def _reduce(self) -> None:
        function, args = self.stack[-2:]
        is_absent_member = function is getattr and isinstance(args[0], stored_fields.Absent)
        self.stack[-2:] = [self._stored.absent_member(*args) if is_absent_member else function(*args)]

    dispatch: ClassVar[Any] = {
        **_OPCODES,
        pickle.NEWOBJ[0]: _new_instance,
        pickle.BUILD[0]: _build,
        pickle.REDUCE[0]: _reduce,
    }
