"""A restarted daemon may lack items of a generator. Their caller must not take the others for all."""

import pytest
from yr._core.encoding import serialization
from yr._core.protocol import wire
from yr._core.services.runtime import Code
from yr.exception import YRRuntimeError
from yr.generator import _End

COUNT = 4
ENDS = {
    "python": lambda call: serialization.encode(_End(COUNT, call)).to_bytes(),
    "exact": lambda call: serialization.encode_exact(_End(COUNT, call)).to_bytes(),
    "other languages": lambda call: serialization.encode_portable(COUNT),
}


def generate(runtime, agent, indexes, end):
    def answer(peer, call):
        items = [wire.item(call.id, index, serialization.encode(index)) for index in indexes]
        return b"".join([*items, wire.result(call.id, [(end(call.id), [])])])

    agent.on_call = answer
    return runtime.generate(runtime.define(Code(b"c" * 20, "m.f", b"blob"), {}), (), {})


@pytest.mark.parametrize("end", ENDS)
def test_a_complete_generator_ends_without_an_error(runtime, agent, end):
    generator = generate(runtime, agent, range(COUNT), ENDS[end])
    assert runtime.get(list(generator), 60) == [0, 1, 2, 3]
    assert generator.exhausted()


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.parametrize("missing", range(COUNT))
def test_a_missing_item_is_an_error_and_the_last_reference(runtime, agent, end, missing):
    generator = generate(runtime, agent, [index for index in range(COUNT) if index != missing], ENDS[end])
    assert runtime.get([next(generator) for _ in range(missing)], 60) == list(range(missing))
    assert not generator.exhausted()
    [last] = generator
    with pytest.raises(YRRuntimeError, match=f"items {missing} to {missing} .* were lost"):
        runtime.get([last], 60)
