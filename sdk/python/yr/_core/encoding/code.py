"""Code as it is sent to workers: Python code by value, code of other languages by name."""

from __future__ import annotations

from typing import Any, Callable, NamedTuple

from yr.object_ref import ObjectRef

LANGUAGE = "python"
INLINE_CODE_MAX = 1 << 20  # larger code travels as an object


class Code(NamedTuple):
    """A pickled function or class."""

    code_id: bytes  # the first 20 bytes of SHA-256 over blob
    name: str  # "module.qualname"
    blob: bytes
    captured: tuple[bytes, ...] = ()  # identifiers of references inside blob
    imports: frozenset[str] = frozenset()  # the modules that loading blob imports


class Symbol(NamedTuple):
    """Code of another language, which its workers find by this name."""

    language: str
    module: str  # Java and C++: the class
    name: str  # within the module or class

    @property
    def code_id(self) -> bytes:
        """A key that is unique within this process."""
        return "\0".join(self).encode()


class Codes:
    """Keeps alive the objects that a session's code refers to, as long as workers may load that code."""

    def __init__(self, put: Callable[[Any], ObjectRef], adopt: Callable[[bytes], Any]) -> None:
        self._put, self._adopt = put, adopt
        self._objects: dict[bytes, ObjectRef] = {}  # code id -> the object that holds the code, if it is large
        self._captured: dict[bytes, list[ObjectRef]] = {}  # code id -> references inside it

    def forget(self, code_ids: set[bytes]) -> None:
        """Release the objects that hold large functions which the session no longer defines."""
        for code_id in code_ids:
            self._objects.pop(code_id, None)

    def fields(self, code: Code | Symbol) -> dict[str, Any]:
        """Return the fields of DEFINE and CREATE that say what the code is."""
        if isinstance(code, Symbol):
            return {"language": code.language, "symbol": {"module": code.module, "name": code.name}}
        if code.captured and code.code_id not in self._captured:
            for id in code.captured:
                self._adopt(id)
            self._captured[code.code_id] = [ObjectRef(id) for id in code.captured]
        fields = {"language": LANGUAGE, "code_id": code.code_id, "name": code.name}
        if len(code.blob) <= INLINE_CODE_MAX:
            return {**fields, "code": code.blob}
        ref = self._objects.get(code.code_id)
        if ref is None:
            ref = self._objects[code.code_id] = self._put(code.blob)
        return {**fields, "code_object": ref._id}
