"""User code that runs in the middle of ours: signal handlers that raise, destructors that ask for objects."""

from __future__ import annotations

import dis
import functools
import random
import signal
import sys
from pathlib import Path

import pytest
from yr._core.protocol import wire
from yr._core.services.runtime import Code

CODE = Code(b"c" * 20, "m.f", b"blob")
LARGE = bytes(2 << 20)
TRIES = 10


class Interruption(ConnectionResetError):
    """What a handler raises; of the class of a socket's own errors, to make it hard."""


@pytest.fixture
def echo(runtime):
    """Return the number of a function whose result is its (encoded) arguments."""
    return runtime.define(CODE, {})


@pytest.fixture
def freeing(agent):
    """Have the agent say that the memory of released objects is free, as a real one does."""
    places = {}
    answer = agent._answer

    def also(peer, kind, flags, corr, body):
        if kind == wire.PUT:
            id, value, _ = wire.decode_object(body, 0, len(body))
            places[id] = value
        if kind == wire.RELEASE:
            gone = [places.pop(id, None) for id in wire.decode_ids(body, 0, len(body))]
            peer.send(wire.freed([place for place in gone if isinstance(place, wire.Place)]))
        answer(peer, kind, flags, corr, body)

    agent._answer = also


def call(runtime, echo):
    return runtime.get([runtime.invoke(echo, (1,), {})], 60) == [((1,), {})]


def calls(runtime, echo):
    refs = [runtime.invoke(echo, (k,), {}) for k in range(3)]
    runtime.wait(refs, 2, 10)
    return runtime.get(refs, 60) == [((k,), {}) for k in range(3)]


def small_object(runtime, echo):
    ref = runtime.put(b"small")
    runtime.session.flush()  # else the background thread mostly does
    return runtime.get([ref], 60) == [b"small"]


def large_object(runtime, echo):
    return runtime.get([runtime.put(LARGE)], 60) == [LARGE]


def argument(runtime, echo):
    ref = runtime.put("value")
    return runtime.get([runtime.invoke(echo, (ref,), {})], 60) is not None


def at_rest(runtime, agent):
    """Wait until nothing is left of anything: no call, no object, no memory, no thread that waits."""
    session, objects, arena = runtime.session, runtime.session.objects, runtime._memory._arena

    def nothing():
        session.flush()
        session.poll()
        arena.free([])
        slabs = [slab.live for slab in arena.slabs.values()]
        left = objects.values, objects.extra, objects.lent, objects.watch, objects.news, session._turns
        return not any((*left, session.calls, session.requests, session.pins, session._sleepers, *slabs))

    try:
        agent.until(nothing)
    except AssertionError:
        slabs = [slab.live for slab in arena.slabs.values()]
        raise AssertionError(f"{objects.values=} {objects.extra=} {objects.watch=} {session.calls=} {slabs=}") from None
    assert objects.inline_bytes == 0


class At:
    """Raises at the n-th moment at which the interpreter would run a signal handler, within the SDK."""

    def __init__(self, n):
        self.left = n
        self.where = None
        self._before = {}

    def __enter__(self):
        sys._getframe().f_trace_opcodes = True  # 3.12 traces instructions only if a frame has asked before
        sys.settrace(self._function)
        return self

    def __exit__(self, *exception):
        sys.settrace(None)
        self._before.clear()  # the frames hold references

    def _function(self, frame, event, argument):
        if not frame.f_globals["__name__"].startswith("yr._core"):
            return None
        frame.f_trace = self._instruction  # from 3.13 on, the next line does nothing without it
        frame.f_trace_opcodes, frame.f_trace_lines = True, False
        return self._instruction

    def _instruction(self, frame, event, argument):
        if event != "opcode":
            return self._instruction
        code, at = frame.f_code, frame.f_lasti
        before = self._before.get(frame)
        self._before[frame] = at
        if before is None or _listens(code, before, at):
            self.left -= 1
            if self.left < 0:
                self.where = f"{code.co_filename}:{frame.f_lineno}"
                raise Interruption(104, "in between")
        return self._instruction


@functools.cache
def _listens(code, before, at):
    """Whether signal handlers run between two instructions.

    What they raise belongs to the first one, and what we raise to the second: where one is protected and the other
    is not, that would be another thing.
    """
    handlers = [
        next((e.target for e in reversed(dis._parse_exception_table(code)) if e.start <= offset < e.end), None)
        for offset in (before, at)
    ]
    name = dis.opname[code.co_code[before]]
    listens = name.startswith(("CALL", "RESUME", "JUMP_BACKWARD", "POP_JUMP_BACKWARD"))
    return listens and handlers[0] == handlers[1]


def interrupt(n, action, runtime, echo, agent):
    """Raise at the n-th moment of an action and say where that was; None if it has fewer.

    How many it has depends on whether its frames leave at once and its answer is there already, so a short way is
    not taken for the end.
    """
    for _ in range(TRIES):
        raised = None
        with At(n) as at:
            try:
                action(runtime, echo)
            except Interruption as e:
                raised = e
        del raised
        if at.where:
            return at.where
        at_rest(runtime, agent)
    return None


def spin_until(filled):
    """In a frame of its own: on Python 3.13 what is raised at a loop's jump back passes the `try` around it."""
    while not filled:
        pass


@pytest.mark.skipif(sys.version_info < (3, 11), reason="the names of instructions are those of Python 3.11")
@pytest.mark.parametrize("action", [call, calls, small_object, large_object, argument])
def test_an_exception_at_any_moment_costs_nothing(runtime, echo, agent, freeing, action):
    assert action(runtime, echo)
    reached = []
    while where := interrupt(len(reached), action, runtime, echo, agent):
        reached.append(where)
        try:
            assert runtime.session.dead is None
            assert call(runtime, echo)
            at_rest(runtime, agent)
        except BaseException as e:
            raise AssertionError(f"after an exception in {where}: {e}") from None
    assert {"values.py", "session.py", "serialization.py"} <= {Path(where).name.split(":")[0] for where in reached}


RAISED = (TimeoutError, KeyboardInterrupt, ConnectionResetError, BlockingIOError, OSError, ValueError, SystemExit)


@pytest.mark.skipif(sys.version_info < (3, 11), reason="older Pythons run signal handlers inside our steps")
@pytest.mark.parametrize("seed", range(3))
def test_what_a_signal_handler_raises_reaches_the_caller(runtime, echo, agent, freeing, seed):
    chance = random.Random(seed)
    actions = [call, calls, small_object, argument, large_object]
    sent = []

    def handler(number, frame):
        sent.append(chance.choice(RAISED)("the limit"))
        raise sent[-1]

    before = signal.signal(signal.SIGALRM, handler)
    caught = 0
    try:
        for _ in range(400):
            sent.clear()
            got = None
            try:
                signal.setitimer(signal.ITIMER_REAL, chance.uniform(1e-6, 4e-4))
                chance.choice(actions)(runtime, echo)
                spin_until(sent)
            except BaseException as e:
                got = e
            assert [got] == sent
            caught += 1
            del got
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)
    sent.clear()  # their tracebacks refer to what was under way
    assert runtime.session.dead is None
    assert call(runtime, echo)
    at_rest(runtime, agent)
