"""The fixed part of Python's program. Its values are given and shown as pickles in hex."""

import dataclasses
import os
import pickle
from dataclasses import dataclass
from typing import Any

import yr


@dataclass
class Nothing:
    unused: int = 0


def show(value: Any) -> str:
    return pickle.dumps(value).hex()


def show_given(*values: Any) -> str:
    (given,) = (value for value in values if value is not None)
    return show(dataclasses.asdict(given))


def make(text: str, classes: Any = None) -> Any:
    """With classes, a tuple of a name and fields becomes a dataclass."""

    def build(value: Any) -> Any:
        if isinstance(value, tuple):
            return classes[value[0]](**build(value[1]))
        if isinstance(value, dict):
            return {key: build(item) for key, item in value.items()}
        return [build(item) for item in value] if isinstance(value, list) else value

    return build(pickle.loads(bytes.fromhex(text)))


def function(language: str, name: str, urn: str) -> Any:
    if language == "java":
        return yr.java_function("values.Generated", name, urn)
    if language == "python":
        return yr.invoke(globals()[name])
    return (yr.cpp_function if language == "cpp" else yr.go_function)(name, urn)


def act(action: str, index: int, language: str, place: str, text: str) -> str:
    if action == "pass":
        return yr.get(function(language, f"show{index}", place).invoke(make(text)))
    return show(yr.get(function(language, f"make{index}", place).invoke(text)))


def put(_: int, text: str) -> list[Any]:
    return [yr.put(make(text))]


class Holder:
    def Keep(self, text: str) -> int:
        self.kept = make(text)
        yr.save_state()
        return os.getpid()

    def Show(self) -> str:
        return show(self.kept)
