"""Python values to bytes and back: the layout "Serialised values" of pkg/wire/PROTOCOL.md.

Two rules decide how a value is pickled. Exact scalars go to the C pickler alone. Everything else goes
through :class:`_Pickler`, cloudpickle's, whose overhead is a constant: the C pickler handles builtin
containers without asking, and only functions, classes and instances reach Python. So whatever is
defined in ``__main__`` or locally travels by value wherever it hides, and plain data stays fast.
"""

from __future__ import annotations

import copyreg
import pickle
import re
from collections.abc import Iterator
from contextlib import contextmanager
from struct import Struct
from typing import Any, Callable, ClassVar

import cloudpickle

from yr._base import edition as _edition
from yr._base.edition import Rule
from yr._base.pickling import arrays, definitions
from yr._base.pickling.copying import aligned_room
from yr._base.pickling.definitions import _cached_property as _cached_property  # values that were stored name it here
from yr._base.pickling.recipe import reducer_override as reducer_override
from yr._base.pickling.unpicklable import add_location
from yr._core.encoding import portable
from yr._core.process.references import nested
from yr.object_ref import ObjectRef, _restore

PORTABLE, PICKLE, BYTES, MEMORYVIEW, BYTEARRAY = 1, 2, 3, 4, 5
ALIGN = 64
RAW_ALIGNED_FROM = 2048  # raw bodies of at least this size start at 64
HEAD = Struct("<B3xIQ")
HEAD_LEN = HEAD.size
BUFFER_ENTRY = Struct("<QQ")
PLAIN_PICKLE = b"\x02\0\0\0\0\0\0\0"  # a pickle without buffers: its body starts at 16
PLAIN_BYTES, PLAIN_BYTEARRAY = b"\x03" + bytes(7), b"\x05" + bytes(7)

JOINED = 64 << 10  # a smaller value is copied behind its head rather than kept apart
NO_PORTABLE_ARGS = HEAD.pack(1, 0, 1) + b"\x90"

SCALARS = frozenset((int, float, str, bytes, bool, type(None)))
_RAW_KINDS = {bytes: BYTES, memoryview: MEMORYVIEW, bytearray: BYTEARRAY}
_ZEROS = bytes(ALIGN)

_EXACT_VALUES, _met_rules = Rule.EXACT_VALUES, _edition.met
_dumps = pickle.dumps
_loads = pickle.loads
_pack_head = HEAD.pack
_unpack_head = HEAD.unpack_from


@contextmanager
def noted() -> Iterator[list]:
    """Give the identifiers of the references that are pickled in this thread meanwhile."""
    outer, nested.ids = nested.ids, []
    try:
        yield nested.ids
    finally:
        nested.ids = outer


@contextmanager
def stored() -> Iterator[None]:
    """Mark what this thread pickles meanwhile as bytes that may outlive all references in them."""
    outer, nested.stored = nested.stored, True
    try:
        yield
    finally:
        nested.stored = outer


class Serialized:
    """A value ready to be written: parts and the offsets where they go; gaps are padding."""

    __slots__ = ("contains", "parts", "size")

    def __init__(self, parts: list, size: int, contains: list) -> None:
        self.parts = parts  # [(offset, bytes-like of format B)]
        self.size = size
        self.contains = contains  # identifiers of references inside

    def __len__(self) -> int:
        return self.size

    def to_bytes(self) -> bytes:
        """Return the value as one bytes object."""
        out, pos = [], 0
        for offset, part in self.parts:
            if offset > pos:
                out.append(_ZEROS[: offset - pos])
            out.append(part)
            pos = offset + len(part)
        return b"".join(out)


class _Pickler(cloudpickle.Pickler):
    """cloudpickle's, with a plain dict for a dispatch table: the C pickler reads that without Python calls."""

    dispatch_table: ClassVar[dict] = {**cloudpickle.Pickler.dispatch_table, **definitions.TABLE}
    reducer_override = reducer_override


_copyreg_seen = dict(copyreg.dispatch_table)


class _Sink:
    """A file whose writes are kept as they come: large bytes inside a pickle are not copied."""

    __slots__ = ("write",)

    def __init__(self, parts: list) -> None:
        self.write = parts.append


def _pickle(obj: Any) -> tuple:
    """Return ``(parts of the pickle, out-of-band buffers, identifiers of references inside)``."""
    global _copyreg_seen
    if copyreg.dispatch_table != _copyreg_seen:
        _copyreg_seen = dict(copyreg.dispatch_table)
        _Pickler.dispatch_table = {**cloudpickle.Pickler.dispatch_table, **definitions.TABLE}
    parts: list = []
    buffers: list = []
    outer, nested.ids = nested.ids, []
    try:
        _Pickler(_Sink(parts), 5, buffers.append).dump(obj)
        return parts, buffers, nested.ids
    finally:
        nested.ids = outer


class Faithful:
    """Travels as ``value``, which arrives as plain pickle would give it: bytes are bytes, arrays can be written to."""

    __slots__ = ("value",)

    def __init__(self, value: Any) -> None:
        self.value = value

    def __reduce__(self) -> tuple:
        parts, buffers, contains = _pickle(self.value)
        if nested.ids is not None:
            nested.ids += contains
        return _load_faithfully, (pickle.PickleBuffer(b"".join(parts)), *buffers)


def _load_faithfully(body: Any, *buffers: Any) -> Any:
    return _loads(body, buffers=map(arrays.writable, buffers))


def _assemble(parts: list, buffers: list, contains: list, kind: int = PICKLE) -> Serialized:
    table_len = BUFFER_ENTRY.size * len(buffers)
    pos = HEAD_LEN + table_len
    placed = []
    nbody = 0
    for part in parts:
        placed.append((pos, part))
        pos += len(part)
        nbody += len(part)
    entries = [HEAD.pack(kind, len(buffers), nbody)]
    for buffer in buffers:
        raw = buffer.raw() if isinstance(buffer, pickle.PickleBuffer) else buffer
        pos = -(-pos // ALIGN) * ALIGN
        entries.append(BUFFER_ENTRY.pack(pos, len(raw)))
        placed.append((pos, raw))
        pos += len(raw)
    return Serialized([(0, b"".join(entries)), *placed], pos, list(dict.fromkeys(contains)))


def encode(obj: Any) -> bytes | Serialized:
    """hot: serialise a value; small and simple ones come back as ``bytes`` at once."""
    if obj is None:
        return NONE
    kind = type(obj)
    if kind is bytes and len(obj) < RAW_ALIGNED_FROM:
        return _pack_head(BYTES, 0, len(obj)) + obj
    raw = _RAW_KINDS.get(kind)
    if raw is not None:
        return _encode_raw(raw, obj)
    if kind in SCALARS:
        body = _dumps(obj, 5)
        return _pack_head(PICKLE, 0, len(body)) + body
    try:
        parts, buffers, contains = _pickle(obj)
    except Exception as e:
        add_location(e, [("the value", obj)], _pickle)
        raise
    if (kind is list or kind is dict) and any(map(_A_BYTEARRAY, parts)) and not _edition.has(Rule.EXACT_VALUES):
        parts, buffers, contains = _pickle(_with_bytes(obj, {}))
    return _assemble(parts, buffers, contains)


def encode_exact(obj: Any) -> bytes | Serialized:
    """hot: serialize like :func:`encode`, except that ``bytes`` and ``bytearray`` keep their types."""
    kind = type(obj)
    if kind in SCALARS and (kind is not bytes or len(obj) < JOINED):
        body = _dumps(obj, 5)
        return _pack_head(PICKLE, 0, len(body)) + body
    try:
        return _assemble(*_pickle(obj))
    except Exception as e:
        add_location(e, [("the value", obj)], _pickle)
        raise


# The interface returns a bytearray in a list or a dict as bytes. Looking for its opcode, with a length below 2**40,
# costs nothing beside a walk through every container; finding it where it means something else costs that walk.
_A_BYTEARRAY = re.compile(rb"\x96.{5}\0{3}", re.DOTALL).search


def _with_bytes(obj: Any, made: dict) -> Any:
    """Return ``obj`` with bytes for every bytearray that is reached through lists and dicts only."""
    kind = type(obj)
    if kind is bytearray:
        _edition.notice(Rule.EXACT_VALUES, "a bytearray in a list or a dict was stored as bytes")
        return bytes(obj)
    if kind is not list and kind is not dict:
        return obj
    copy = made.get(id(obj))
    if copy is None:
        copy = made[id(obj)] = kind()
        if kind is list:
            copy.extend(_with_bytes(item, made) for item in obj)
        else:
            copy.update((key, _with_bytes(value, made)) for key, value in obj.items())
    return copy


def encode_portable(obj: Any) -> bytes | Serialized:
    """hot: serialise a value for functions of every language; raises ``TypeError`` for what has no such form."""
    raw = _RAW_KINDS.get(type(obj))
    if raw is not None:
        return _encode_raw(raw, obj)
    if type(obj) not in SCALARS and portable.is_array(obj):
        return encode(portable.in_c_order(obj))  # C++ and Java find the elements in its pickle, without a copy
    body, contains = portable.dumps(obj)
    if not contains and len(body) < JOINED:
        return _pack_head(PORTABLE, 0, len(body)) + body
    return _assemble([body], [], contains, PORTABLE)


def _encode_raw(kind: int, obj: Any) -> bytes | Serialized:
    if kind == MEMORYVIEW:
        obj = obj.cast("B") if obj.c_contiguous and obj.nbytes else obj.tobytes()
    n = len(obj)
    if n < RAW_ALIGNED_FROM:
        return _pack_head(kind, 0, n) + obj
    return Serialized([(0, _pack_head(kind, 0, n)), (ALIGN, obj)], ALIGN + n, [])


def decode(buf: bytes | memoryview, wants_view: bool = False) -> Any:
    """hot: the inverse of :func:`encode`. ``buf`` is what views of the value will keep alive.

    Bytes become a view. The user is told so once, unless the caller ``wants_view``.
    """
    if buf[:8] == PLAIN_PICKLE:
        return _loads(buf[HEAD_LEN:])
    size = len(buf)
    if size < HEAD_LEN:
        raise ValueError(f"value of {size} bytes has no header")
    kind, nbuffers, nbody = _unpack_head(buf)
    if _EXACT_VALUES not in _met_rules and not wants_view and kind in (BYTES, BYTEARRAY):
        _edition.notice(Rule.EXACT_VALUES, "bytes have arrived as a memoryview")
    if kind == BYTES and size == HEAD_LEN + nbody and 1 < nbody < RAW_ALIGNED_FROM and type(buf) is bytes:
        return memoryview(buf[HEAD_LEN:])
    if kind == PICKLE:
        # Bytes may be read again, and torch writes to what it is given.
        view = _aligned_copy(buf) if type(buf) is bytes else memoryview(buf)
        body, buffers = _split(view, nbuffers, nbody)
        return _loads(body, buffers=buffers)
    if BYTES <= kind <= BYTEARRAY:
        start = ALIGN if nbody >= RAW_ALIGNED_FROM else HEAD_LEN
        if start + nbody > len(buf):
            raise ValueError(f"value of {len(buf)} bytes is too short for {nbody} bytes of data")
        if type(buf) is bytes and nbody > 1:
            return memoryview(buf[start : start + nbody])
        if type(buf) is bytes:  # the interpreter shares its single bytes
            return memoryview(buf[start - 1 : start + nbody])[1:]
        return memoryview(buf)[start : start + nbody]
    if kind == PORTABLE:
        return portable.loads(_split(memoryview(buf), nbuffers, nbody)[0])
    raise ValueError(f"value of unknown kind {kind}")


def decode_exact(buf: bytes | memoryview) -> Any:
    """hot: like :func:`decode`, except that ``bytes`` and ``bytearray`` keep their types, and are therefore copied."""
    head = buf[:8]
    if head == PLAIN_PICKLE:
        return _loads(buf[HEAD_LEN:])
    if head == PLAIN_BYTES:
        size = len(buf) - HEAD_LEN
        if type(buf) is bytes and 0 <= size < RAW_ALIGNED_FROM and _unpack_head(buf)[2] == size:
            return buf[HEAD_LEN:]
        return bytes(decode(buf, wants_view=True))
    return bytearray(decode(buf, wants_view=True)) if head == PLAIN_BYTEARRAY else decode(buf)


def _aligned_copy(buf: bytes) -> memoryview:
    """Return a read-only copy that begins at a multiple of ``ALIGN``, as values in shared memory do."""
    room, start = aligned_room(len(buf))
    view = memoryview(room)[start : start + len(buf)]
    view[:] = buf
    return view.toreadonly()


def _split(view: memoryview, nbuffers: int, nbody: int) -> tuple:
    start = HEAD_LEN + BUFFER_ENTRY.size * nbuffers
    if start + nbody > len(view):
        raise ValueError(f"value of {len(view)} bytes is too short for its pickle of {nbody}")
    buffers = []
    for k in range(nbuffers):
        offset, length = BUFFER_ENTRY.unpack_from(view, HEAD_LEN + BUFFER_ENTRY.size * k)
        if offset + length > len(view):
            raise ValueError(f"buffer {k} lies outside its value")
        buffers.append(view[offset : offset + length])
    return view[start : start + nbody], buffers


# ---- arguments


def encode_simple_args(args: tuple, kwargs: dict) -> bytes:
    """hot: serialise arguments that are all scalars."""
    body = _dumps((args, kwargs), 5)
    return _pack_head(PICKLE, 0, len(body)) + body


class Portable(tuple):
    """Arguments for a function of another language."""

    __slots__ = ()

    @classmethod
    def of(cls, args: tuple, kwargs: dict) -> Portable:
        """Return arguments without keywords: as openYuanrong sends them, name and value one after the other."""
        return cls((*args, *(part for pair in kwargs.items() for part in pair)))

    def with_arrays_stored(self, put: Callable[[Any], ObjectRef]) -> Portable:
        """Return them with arrays and large bytes as objects of their own, which a worker reads in place."""

        def stored(arg: Any) -> Any:
            if type(arg) in _RAW_KINDS:
                return put(arg) if memoryview(arg).nbytes >= JOINED else arg
            return put(portable.in_c_order(arg)) if portable.is_array(arg) else arg

        return Portable(map(stored, self))


def encode_args(args: tuple, kwargs: dict, is_ref: Callable[[Any], bool]) -> tuple:
    """Serialise arguments; return ``(Serialized, value dependencies, awaited dependencies)``.

    References at the top level become value dependencies, whose place in the arguments is left
    ``None``; references further down are awaited and kept alive only.
    """
    if type(args) is Portable:
        return encode_portable_args(args)
    where: list = []
    ids: list = []
    if any(map(is_ref, args)):
        filled = list(args)
        for k, arg in enumerate(args):
            if is_ref(arg):
                where.append(k)
                ids.append(arg._id)
                filled[k] = None
        args = tuple(filled)
    if kwargs and any(map(is_ref, kwargs.values())):
        kwargs = dict(kwargs)
        for name, arg in kwargs.items():
            if is_ref(arg):
                where.append(name)
                ids.append(arg._id)
                kwargs[name] = None
    try:
        parts, buffers, contains = _pickle((args, kwargs, where, ids) if ids else (args, kwargs))
    except Exception as e:
        named = [(f"argument {k}", arg) for k, arg in enumerate(args, 1)]
        add_location(e, [*named, *((f"argument {name}", arg) for name, arg in kwargs.items())], _pickle)
        raise
    contains = list(dict.fromkeys(contains))
    return _assemble(parts, buffers, ()), ids, contains


def name_blob(args: Serialized, id: bytes) -> Serialized:
    """Return ``args`` with the identifier of the object that will hold them as their last buffer."""
    (_, head), *rest = args.parts
    kind, _, nbody = HEAD.unpack_from(head)
    entries = head[HEAD_LEN:]
    nbuffers = len(entries) // BUFFER_ENTRY.size
    body, pos = [], 0
    while pos < nbody:
        part = rest.pop(0)[1]
        body.append(part)
        pos += len(part)
    assert len(rest) == nbuffers
    return _assemble(body, [*(part for _, part in rest), id], args.contains, kind)


def decode_args(buf: bytes | memoryview, blob: bool, fill: Callable[[list], list]) -> tuple:
    """Return ``(args, kwargs)``. ``fill(ids)`` gives the values of the value dependencies."""
    if buf == NO_PORTABLE_ARGS:
        return (), {}
    if len(buf) < HEAD_LEN:
        raise ValueError(f"arguments of {len(buf)} bytes have no header")
    kind, nbuffers, nbody = HEAD.unpack_from(buf)
    if kind not in (PORTABLE, PICKLE):
        raise ValueError(f"arguments of unknown kind {kind}")
    view = _aligned_copy(buf) if nbuffers and type(buf) is bytes else memoryview(buf)
    body, buffers = _split(view, nbuffers, nbody)
    if kind == PORTABLE:
        return _portable_args(body, fill), {}
    decoded = _loads(body, buffers=buffers[:-1] if blob else buffers)
    args, kwargs = decoded[0], decoded[1]
    if len(decoded) > 2:
        filled = list(args)
        for place, value in zip(decoded[2], fill(decoded[3])):
            if isinstance(place, int):
                filled[place] = value
            else:
                kwargs[place] = value
        args = tuple(filled)
    return args, kwargs


def encode_portable_args(args: tuple) -> tuple:
    """Serialise positional arguments for a function of another language; the result is that of ``encode_args``.

    References at the top level are value dependencies, in their order; those further down are awaited only.
    """
    body, contains = portable.dumps(list(args))
    packed = _assemble([body], [], contains, PORTABLE)
    ids = [arg._id for arg in args if isinstance(arg, ObjectRef)]
    return packed, ids, packed.contains


def _portable_args(body: memoryview, fill: Callable[[list], list]) -> tuple:
    references: list = []

    def reference(id: bytes) -> Any:
        references.append(_restore(id))
        return references[-1]

    args = portable.loads(body, reference)
    if not isinstance(args, list):
        raise ValueError(f"arguments of another language are a {type(args).__name__}, not a list")
    if references:
        places = [k for k, arg in enumerate(args) if type(arg) is type(references[0])]
        for k, value in zip(places, fill([args[k]._id for k in places])):
            args[k] = value
    return tuple(args)


def blob_id(buf: bytes | memoryview) -> bytes:
    """Return the identifier of the object that holds these arguments."""
    if len(buf) < HEAD_LEN:
        raise ValueError(f"arguments of {len(buf)} bytes have no header")
    _, nbuffers, nbody = HEAD.unpack_from(buf)
    buffers = _split(memoryview(buf), nbuffers, nbody)[1]
    if not buffers:
        raise ValueError("arguments in an object do not name it")
    return bytes(buffers[-1])


NONE = _pack_head(PICKLE, 0, len(_dumps(None, 5))) + _dumps(None, 5)
