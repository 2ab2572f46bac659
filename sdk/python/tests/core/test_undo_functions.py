"""Which undo functions count as referring to UNKNOWN."""

import enum
import functools

import pytest
import yr
from yr._workloads.tasks.data.references import refers_to
from yr.tasks import UNKNOWN as NO_ANSWER

Status = enum.Enum("Status", "UNKNOWN PAID")
UNKNOWN = "the program's own constant"


def direct(result):
    return result is yr.tasks.UNKNOWN


def imports_the_name(result):
    from yr.tasks import UNKNOWN, step_key

    return result is UNKNOWN and step_key()


def imports_the_module(result):
    import yr.tasks as durable

    return any(one is durable.UNKNOWN for one in [result])


def imports_from_the_package(result):
    from yr import actors, tasks

    return result is tasks.UNKNOWN and actors


def decorated(function):
    return lambda *args: function(*args)


def recursive(result):
    """It does not handle yr.tasks.UNKNOWN."""
    return recursive(result)


class Bank:
    def careful(self, result):
        return result is NO_ANSWER

    def careless(self, result):
        return self


class Refund(Bank):
    def __call__(self, result):
        return self.careful(result)


other_step = yr.step(undo=direct)(recursive)


@pytest.mark.parametrize(
    "undo",
    [
        direct,
        imports_the_name,
        imports_the_module,
        imports_from_the_package,
        lambda result: not direct(result),
        lambda result, missing=NO_ANSWER: result is missing,
        decorated(direct),
        functools.partial(direct),
        yr.step(direct),
        Refund(),
        Bank().careful,
    ],
)
def test_a_reference_is_found(undo):
    assert refers_to(undo, NO_ANSWER)


@pytest.mark.parametrize(
    "undo",
    [
        print,
        recursive,
        lambda result: result is Status.UNKNOWN and yr.tasks.step_key(),
        lambda result: result.UNKNOWN or UNKNOWN,
        lambda result: other_step(result) and yr.tasks.transaction,
        Bank().careless,
    ],
)
def test_the_same_word_or_a_call_of_yr_is_no_reference(undo):
    assert not refers_to(undo, NO_ANSWER)


@pytest.mark.parametrize("options", [{"undo_interrupted": True}, {"undo": print, "undo_interrupted": "no"}])
def test_the_option_needs_an_undo_function_and_a_boolean(options):
    with pytest.raises(TypeError, match="give True or False, together with undo"):
        yr.step(**options)
