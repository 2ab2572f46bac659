"""A program that runs for months reuses the numbers and IDs of what has ended."""

from typing import Any

import pytest
import yr
from yr._core.process import current
from yr._core.protocol import ids
from yr._core.services import target_numbers

TIMEOUT = 60


def test_ended_instances_give_their_numbers_back(connected: Any) -> None:
    @yr.instance
    class Echo:
        def __init__(self, text: str) -> None:
            if not text:
                raise ValueError("no text was given")
            self.text = text

        def say(self) -> str:
            return self.text

    named = Echo.options(yr.InvokeOptions(name="long-session", get_if_exists=True))
    too_large = Echo.options(yr.InvokeOptions(custom_resources={"absent": 1}))  # it ends without a process
    live, say_of_failed = named.invoke("live"), Echo.invoke("").say
    yr.wait([say_of_failed.invoke()], timeout=TIMEOUT)
    numbers = set()
    for _ in range(2 * target_numbers.SWEEP_AT):
        alias, ended = named.invoke("alias"), too_large.invoke("ended")
        numbers |= {int(alias._target), int(ended._target)}
        ended.terminate(is_sync=True)
        assert yr.get(alias.say.invoke(), TIMEOUT) == "live"

    assert len(numbers) <= 2 * target_numbers.SWEEP_AT
    assert yr.get([live.say.invoke(), Echo.invoke("new").say.invoke()], TIMEOUT) == ["live", "new"]
    with pytest.raises(Exception, match="no text was given"):
        yr.get(say_of_failed.invoke(), TIMEOUT)
    live.terminate()


def test_a_finished_generator_uses_few_ids(connected: Any) -> None:
    @yr.invoke
    def once(value: int) -> Any:
        yield value

    current.require()._sequence.left.clear()
    items = []
    for value in range(20):
        items += once.invoke(value)
    assert yr.get(items, TIMEOUT) == list(range(20))
    offsets = [int(item._id[ids.PREFIX_LEN :], 16) % ids.Sequence.ROOM for item in items]
    assert 1 < max(offsets) < ids.Sequence.ROOM_GAP
