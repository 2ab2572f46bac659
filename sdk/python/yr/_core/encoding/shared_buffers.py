"""Stores a large buffer once when many calls of an executor carry it."""

from __future__ import annotations

import collections
import hashlib
import pickle
import weakref
import zlib
from typing import Any, Callable

from yr._core.encoding.serialization import Faithful, _load_faithfully, _pickle
from yr._core.process.references import nested
from yr.object_ref import ObjectRef

_MIN_BYTES = 1 << 20
_SAMPLES = 1024  # bytes of a buffer that its fingerprint covers


class SharedBuffers:
    """Finds buffers by their content, because a program may change an array between two calls. For one thread."""

    def __init__(self, put: Callable[[Any], ObjectRef], get: Callable[..., Any]) -> None:
        self._put, self._get = put, get
        self._fingerprints: collections.deque[tuple[int, int]] = collections.deque(maxlen=256)
        self._stored: weakref.WeakValueDictionary[bytes, ObjectRef] = weakref.WeakValueDictionary()

    def share(self, buffer: Any, held: list[ObjectRef]) -> Any:
        """Return what to pickle in place of a buffer. Later calls reuse its object as long as ``held`` lives."""
        view = pickle.PickleBuffer(buffer).raw()
        if len(view) < _MIN_BYTES:
            return buffer
        fingerprint = len(view), zlib.crc32(bytes(view[:: len(view) // _SAMPLES | 1]))
        if fingerprint not in self._fingerprints:  # a buffer that comes only once is not worth hashing
            self._fingerprints.append(fingerprint)
            return buffer
        digest = hashlib.sha256(view).digest()
        ref = self._stored[digest] = self._stored.get(digest) or self._put(view)
        held.append(ref)
        return _ResultOf(self._get, ref, -1)


class WithSharedBuffers(Faithful):
    """A ``Faithful`` value whose repeated buffers travel as references."""

    __slots__ = ("_buffers", "held")

    def __init__(self, value: Any, buffers: SharedBuffers) -> None:
        super().__init__(value)
        self._buffers = buffers
        self.held: list[ObjectRef] = []

    def __reduce__(self) -> tuple[Any, ...]:
        parts, buffers, contains = _pickle(self.value)
        if nested.ids is not None:
            nested.ids += contains
        parts = [self._buffers.share(part, self.held) for part in parts]  # large bytes are parts of their own
        body = _ResultOf(b"".join, parts) if self.held else pickle.PickleBuffer(b"".join(parts))
        return _load_faithfully, (body, *(self._buffers.share(buffer, self.held) for buffer in buffers))


class _ResultOf:
    """Is unpickled as the result of a call, so that workers of older versions can load it."""

    def __init__(self, function: Callable[..., Any], *args: Any) -> None:
        self._call = function, args

    def __reduce__(self) -> tuple[Any, ...]:
        return self._call
