"""Reading signatures where Python evaluates annotations late."""

import inspect

import pytest
from yr._base import deferred


def test_the_exception_of_a_signals_handler_is_not_taken_for_that_of_an_annotation():
    class InterruptedOnce:
        def __init__(self):
            self.errors = [TimeoutError("the limit")]

        def __call__(self): ...

        @property
        def __signature__(self):
            if self.errors:
                raise self.errors.pop()
            return inspect.Signature()

    with pytest.raises(TimeoutError):
        deferred.signature(InterruptedOnce())
