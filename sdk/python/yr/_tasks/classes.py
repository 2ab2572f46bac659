"""Unpickles the values of a script's classes as instances of the running code's classes.

Each run of a script pickles its classes by value, as new classes. An enum member that one run has stored would
otherwise differ from the same member in the code of another run.
"""

from __future__ import annotations

import functools
import io
import pickle
import sys
from typing import Any, Callable

_of_code: list[type] | None = None  # in a worker: the script's classes that came with the task's function


class ChangedClass(TypeError):
    """A stored value does not fit the running code's class of the same name."""


def _unpickled() -> Any:
    """Return the classes that this process has pickled or unpickled by value, by cloudpickle's ID."""
    return getattr(sys.modules.get("cloudpickle.cloudpickle"), "_DYNAMIC_CLASS_TRACKER_BY_ID", {})


def note_code() -> None:
    """Remember the classes of the function that this worker has just loaded."""
    global _of_code
    _of_code = [cls for cls in _unpickled().values() if cls.__module__ == "__main__"]


def loads(data: bytes, strict: bool = True) -> Any:
    """hot: unpickle a value. A class that has changed is used as stored, except with ``strict`` in a worker."""
    if b"_fill_class" in data:
        try:
            return _Unpickler(data).load()
        except ChangedClass:
            if strict and _of_code is not None:
                raise
    return pickle.loads(data)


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


def _changed(cls: type, difference: str) -> ChangedClass:
    advice = "send the value from the task's version of the script, or move the task to a version that fits"
    return ChangedClass(f"class {cls.__name__} of a stored value differs from the task's: {difference}; {advice}")


class _Unpickler(pickle.Unpickler):
    """Intercepts the functions with which ``yr._core.definitions`` rebuilds a class."""

    def __init__(self, data: bytes) -> None:
        super().__init__(io.BytesIO(data))
        self._reused: list[type] = []

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        hooks: dict[str, Callable[..., Any]] = {"_known": self._make_class, "_fill_class": self._fill_class}
        return functools.partial(hooks[name], found) if name in hooks and module == "yr._core.definitions" else found

    def _make_class(self, make: Callable[..., type], *args: Any) -> type:
        class_id, *_, body, members = args
        cls = _find(class_id, body["__qualname__"]) if body["__module__"] == "__main__" else None
        if cls is None or cls is _unpickled().get(class_id):
            return make(*args)
        current = getattr(cls, "__members__", {})
        for member, value in members.items():
            if member in current and current[member].value != value:  # members are pickled by their values
                raise _changed(cls, f"{member} was {value!r}, and is {current[member].value!r}")
        self._reused.append(cls)
        return cls

    def _fill_class(self, fill: Callable[..., None], cls: type, state: Any) -> None:
        """Check the fields of a reused class, which keeps the running code's methods."""
        if cls not in self._reused:
            fill(cls, state)
            return
        stored, own = state[1], vars(cls)
        if issubclass(cls, tuple) and stored.get("_fields") != own.get("_fields"):  # they are pickled by position
            raise _changed(cls, f"its fields were {stored.get('_fields')}")
        added = [name for name in own.get("__annotations__", ()) if name not in stored.get("__annotations__", ())]
        if missing := [name for name in added if not hasattr(cls, name)]:
            raise _changed(cls, f"the value lacks {', '.join(missing)}")
