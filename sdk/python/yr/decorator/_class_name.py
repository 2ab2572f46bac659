"""The name of a decorated class, used as the class that it was.

The decorator binds the name to an object, ``InstanceCreator``. Code that was written for a class goes on working
with it: as a base, in ``isinstance`` and annotations, for attributes and unbound methods, and in ``super(Name, self)``.
"""

from __future__ import annotations

import dis
import inspect
import sys
from collections.abc import Iterator
from types import CodeType, GetSetDescriptorType
from typing import Any, ClassVar, Protocol

from yr._base import deferred

_SUPER = "__yr_super__"  # what methods that say ``super(Name, self)`` call in its place
_PARTS = ("__func__", "__wrapped__", "func", "fget", "fset", "fdel")  # where members of a class keep their functions
_WITHOUT_PARTS = (str, type(None), GetSetDescriptorType)  # every class has such members, and getattr_static is slow


class _Owner(Protocol):
    user_class: type


class ClassName:
    """A part of ``InstanceCreator``: whatever that does not define itself is read from the user's class."""

    _yr: _Owner
    _own: ClassVar[frozenset[str]] = frozenset()  # what is not

    def __getattribute__(self, name: str) -> Any:
        if name in object.__getattribute__(self, "_own"):
            return object.__getattribute__(self, name)
        return getattr(object.__getattribute__(self, "_yr").user_class, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._yr.user_class, name, value)

    def __delattr__(self, name: str) -> None:
        delattr(self._yr.user_class, name)

    def __mro_entries__(self, bases: tuple[Any, ...]) -> tuple[type, ...]:
        return (self._yr.user_class,)

    def __instancecheck__(self, obj: Any) -> bool:
        return isinstance(obj, self._yr.user_class)

    def __subclasscheck__(self, cls: type) -> bool:
        return issubclass(class_of(cls), self._yr.user_class)

    def __or__(self, other: Any) -> Any:
        return self._yr.user_class | class_of(other)

    def __ror__(self, other: Any) -> Any:
        return other | self._yr.user_class

    def __getitem__(self, item: Any) -> Any:
        return self._yr.user_class[item]  # type: ignore[index]  # a generic class

    @property
    def __signature__(self) -> inspect.Signature:
        return deferred.signature(self._yr.user_class)

    # Classes are what they are when they are copied.
    def __copy__(self) -> Any:
        return self

    def __deepcopy__(self, memo: dict[int, Any]) -> Any:
        return self

    # What the user's class defines for its objects must not reach this one, which is none of them.
    __eq__ = object.__eq__
    __ne__ = object.__ne__
    __hash__ = object.__hash__

    def __bool__(self) -> bool:
        return True

    def __del__(self) -> None:
        pass


def own_names(cls: type) -> frozenset[str]:
    """What objects of ``cls``, a ``ClassName``, have of their own."""
    special = (
        "__class__",
        "__reduce_ex__",
        "__reduce__",
        "__mro_entries__",
        "__signature__",
        "__user_class__",
        "__invoke_options__",
    )
    return frozenset((*special, "_own", *(n for n in dir(cls) if not n.startswith("__")), *cls.__annotations__))


def class_of(named: Any) -> Any:
    """The class behind a decorated name; anything else as it is."""
    return named._yr.user_class if isinstance(named, ClassName) else named


def accept_in_super(user_class: type) -> None:
    """Have methods of the class that say ``super(Name, self)`` go on when Name is no class any more.

    ``super`` itself takes nothing but classes. So in those methods, and no others, the name stands for
    :func:`_super`.
    """
    for member in list(vars(user_class).values()):
        for function in _functions(member):
            code = _calling_ours(function.__code__, user_class.__name__)
            if code is not function.__code__:
                function.__globals__.setdefault(_SUPER, _super)
                function.__code__ = code


def _functions(member: Any) -> Iterator[Any]:
    pending, seen = [member], set()
    while pending:
        part = pending.pop()
        if id(part) in seen or isinstance(part, (type, ClassName)) or type(part) in _WITHOUT_PARTS:
            continue
        seen.add(id(part))
        if inspect.isfunction(part):
            yield part
        pending += [inner for name in _PARTS if callable(inner := inspect.getattr_static(part, name, None))]


def _calling_ours(code: CodeType, class_name: str) -> CodeType:
    constants = tuple(_calling_ours(c, class_name) if isinstance(c, CodeType) else c for c in code.co_consts)
    names = code.co_names
    if "super" in names and class_name in (*names, *code.co_freevars) and not _has_attribute_super(code):
        names = tuple(_SUPER if name == "super" else name for name in names)
    if names is code.co_names and all(map(lambda a, b: a is b, constants, code.co_consts)):
        return code
    return code.replace(co_names=names, co_consts=constants)


def _has_attribute_super(code: CodeType) -> bool:
    return any(
        i.argval == "super" and i.opname not in ("LOAD_GLOBAL", "LOAD_CONST") for i in dis.get_instructions(code)
    )


def _super(*args: Any) -> Any:
    """``super``, for which a decorated name is its class."""
    if not args:
        frame = sys._getframe(1)
        first = frame.f_code.co_varnames[0]
        args = frame.f_locals["__class__"], frame.f_locals[first]
    return super(*map(class_of, args))
