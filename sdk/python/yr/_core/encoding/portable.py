"""Values that functions of every language read: MessagePack, kind 1 of the serialised values of pkg/wire/PROTOCOL.md.

None, bool, int of 64 bits, float, str, bytes, list, tuple, dict and aware datetime travel as such, references as
an extension type. Hooks give other objects a form here (``yr.serialization``); handles of instances have one that
C++ and Java know too. What has none is refused in the caller.

``msgpack`` is imported when the first such value is met: Python programs by themselves never do.
"""

from __future__ import annotations

import sys
from functools import cache, partial
from struct import error as StructError
from typing import Any, Callable, NoReturn

from yr.object_ref import ObjectRef, _restore

REFERENCE = 1  # extension type: the 20 characters of an object's identifier
ID_LEN = 20

# In order of registration. Each gets a value and returns what stands for it, or the value itself.
pack_hooks: list[Callable[[Any], Any]] = []  # for objects that MessagePack does not know
unpack_hooks: list[Callable[[Any], Any]] = []  # for every map that was read


def dumps(value: Any) -> tuple[bytes, list[bytes]]:
    """Return ``value`` as MessagePack, and the identifiers of the references inside.

    Raises:
        TypeError: something in it has no form that other languages read.
        ValueError: it is nested more than 511 deep, or a str has no UTF-8 form.
    """
    import msgpack

    references: list[bytes] = []

    def other(obj: Any) -> Any:
        if isinstance(obj, ObjectRef):
            references.append(obj._id)
            return msgpack.ExtType(REFERENCE, obj._id)
        for hook in pack_hooks:
            form = hook(obj)
            if form is not obj:
                return form
        if is_array(obj, "generic") or is_array(obj):
            return obj.tolist()
        _refuse(obj)

    packed: bytes = msgpack.Packer(default=other, datetime=True).pack(value)
    return packed, list(dict.fromkeys(references))


def is_array(obj: Any, kind: str = "ndarray") -> bool:
    """Whether ``obj`` is a NumPy array, or with "generic" a NumPy scalar, of numbers that C++ and Java have too."""
    numpy = sys.modules.get("numpy")
    if not issubclass(type(obj), getattr(numpy, kind, ())):
        return False
    return obj.dtype.char in "?bBhHiIlLqQfd" and not hasattr(obj, "mask")  # a mask would be lost


def in_c_order(array: Any) -> Any:
    """Return an array as other languages read it in place; it is copied only if it is laid out otherwise."""
    return sys.modules["numpy"].asarray(array, array.dtype.newbyteorder("="), "C")


def _refuse(obj: Any) -> NoReturn:
    if isinstance(obj, int):
        raise TypeError(f"{obj} has more than 64 bits and cannot be passed to another language")
    raise TypeError(
        f"a {type(obj).__name__} cannot be passed to another language; "
        "pass None, bool, int, float, str, bytes, lists, dicts, aware datetimes or references"
    )


def value_that_needs_java_with_yr_0_5(reason: str) -> NoReturn:
    """Refuse a Java value that has no MessagePack. Its pickle calls this, and older SDKs quote the name."""
    raise ValueError(f"only Java reads this value: {reason}")


def loads(data: Any, reference: Callable[[bytes], Any] = _restore) -> Any:
    """The inverse of dumps. ``reference(id)`` makes what a reference becomes.

    Raises:
        ValueError: it is no MessagePack, or holds an extension type that is not known.
    """
    extension = _extension if reference is _restore else partial(_extension, reference=reference)
    try:
        return _unpack()(data, strict_map_key=False, ext_hook=extension, object_pairs_hook=_mapping, timestamp=3)
    except (ValueError, TypeError, OverflowError, StructError) as e:
        raise ValueError(f"a value of another language cannot be read: {e or type(e).__name__}") from e


@cache
def _unpack() -> Any:
    import msgpack

    return msgpack.unpackb


def _extension(code: int, body: bytes, reference: Callable[[bytes], Any] = _restore) -> Any:
    if code != REFERENCE or len(body) != ID_LEN:
        raise ValueError(f"extension type {code} with {len(body)} bytes is not known")
    return reference(body)


def _mapping(pairs: list[tuple[Any, Any]]) -> Any:
    try:
        found: Any = dict(pairs)
    except TypeError:  # C++ and Java have keys that are lists
        found = {_hashable(key): value for key, value in pairs}
    for hook in unpack_hooks:
        found = hook(found)
    return found


def _hashable(key: Any) -> Any:
    if isinstance(key, list):
        return tuple(map(_hashable, key))
    if isinstance(key, dict):
        return tuple((k, _hashable(v)) for k, v in key.items())
    return key
