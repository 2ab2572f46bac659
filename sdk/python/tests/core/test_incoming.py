"""Frames that come by the thousand are filed on paths of their own, to the same effect."""

from __future__ import annotations

import pytest
from yr._core.protocol import wire
from yr._core.transport.incoming import Incoming


@pytest.mark.parametrize("deadline", [False, True])
@pytest.mark.parametrize("trace", ["", "as large", "longer than a deadline"])
def test_a_task_has_its_arguments_and_trace_whatever_its_tail(deadline: bool, trace: str) -> None:
    tail: dict[int, object] = {wire.TAG_DEADLINE: 1 << 50} if deadline else {}
    if trace:
        tail[wire.TAG_TRACE] = trace.encode()
    incoming = Incoming(separate=True)
    incoming._came.append(wire.task(wire.Task(b"i" * 20, 3, 1, [], b"method", b"arguments", tail), 7))
    incoming.file()
    (task,) = incoming.tasks
    assert task[:5] == (7, b"i" * 20, 3, b"method", b"arguments")
    assert getattr(task[-1], "trace", "") == trace
