"""An error of pickling says where in the program the thing is that cannot travel."""

from __future__ import annotations

import threading

import pytest
from yr._core.encoding import serialization
from yr._programs import code as _code

numbers = (n for n in range(3))


class Service:
    def __init__(self):
        self.lock, self.itself = threading.Lock(), self


def helper():
    return next(numbers)


def outer():
    lines = (line for line in "ab")

    def inner():
        return next(lines)

    return inner


class Counter:
    def count(self):
        return helper()


def arguments(*args, **kwargs):
    return serialization.encode_args(args, kwargs, lambda arg: False)


@pytest.mark.parametrize(
    "send, what, where",
    [
        (lambda: serialization.encode({"a": [1, Service()]}), "lock", r"the value\['a'\]\[1\]\.lock"),
        (lambda: arguments(1, Service()), "lock", r"argument 2\.lock"),
        (lambda: arguments(1, by=(threading.Lock(),)), "lock", r"argument by\[0\]"),
        (lambda: _code.encode(outer()), "generator", r"outer\.<locals>\.inner -> lines"),
    ],
    ids=["a value", "an object among the arguments", "a named argument", "a variable of a closure"],
)
def test_the_way_to_it_is_named(send, what, where):
    with pytest.raises(TypeError, match=rf"cannot pickle '.*{what}' object: {where}\. Make it where it is used"):
        send()


def test_the_way_through_functions_of_the_program(monkeypatch):
    for part in helper, Counter, Counter.count:
        monkeypatch.setattr(part, "__module__", "__main__")
    with pytest.raises(TypeError, match=r"'generator' object: Counter\.count -> helper -> numbers\. "):
        _code.encode(Counter)


def test_other_errors_stay_as_they_are():
    class Own:
        def __reduce__(self):
            raise ValueError("not now")

    with pytest.raises(ValueError, match=r"^not now(\nwhen serializing .*)?$"):
        serialization.encode([Own()])
