"""Running one task: arguments in, user code, results out.

Whatever user code does, exactly one RESULT leaves for each task that was started.
"""

from __future__ import annotations

import inspect
import sys
from collections import deque
from typing import Any, Callable

from yr import log
from yr._base.switching import RLock
from yr._core.encoding import portable, serialization
from yr._core.encoding.serialization import HEAD_LEN, PLAIN_PICKLE, Serialized
from yr._core.process import tracing
from yr._core.protocol import wire
from yr._core.protocol.wire import Failure, Place
from yr._core.services.execution import Mismatch, bound_method, spread
from yr._core.services.runtime import Runtime, too_large
from yr._programs import code as _code
from yr.exception import YRError, YRValueError
from yr.generator import _End as End

from .answers import encoder, is_portable, user_exception
from .code import Definition, LoadError, definition, show_program
from .ending import ExitInsteadOfResult, exit_now
from .giver import Giver, Unsendable
from .interrupts import Cancelled
from .program import note_differences
from .state import State

USER_CODE_LOAD, USER_EXCEPTION, INTERNAL, DESERIALIZATION = 2001, 2002, 3003, 4003
# The results of a call share one frame of 16 MiB: so many inline bytes, and so many references inside the values.
MAX_INLINE, MAX_NESTED = 7 << 20, 400_000
MAX_FRAMED = 14 << 20  # bytes of a workload's single result, if shared memory has no room
STORE_FULL = 4202
KEPT_SMALL = 256  # bytes: KEPT_BYTES holds 4096 of these
KEPT_BYTES = 1 << 20
MAX_AHEAD = 1024  # unanswered tasks that the agent lets a worker have

_PACK_RESULT = wire.RESULT_HEAD.pack
_NONE_TAIL = serialization.NONE
_NONE_LEN = len(_NONE_TAIL)
_loads = serialization._loads
_PLAIN_PORTABLE = serialization.HEAD.pack(serialization.PORTABLE, 0, 0)[:8]
_SHORT_LISTS = range(0x91, 0xA0)  # how MessagePack begins 1 to 15 arguments


class Tasks:
    """What every executor needs: the code, the instance, and the way results leave."""

    def __init__(self, runtime: Runtime, assignment: dict, page: memoryview) -> None:
        self.runtime = runtime
        self.page = page  # the progress page, which the agent reads
        self.successor: Any = None  # an executor that takes over when the running task has ended
        self.out = runtime.session.out
        self.decode_argument: Callable[[Any], Any] = runtime.decode_value  # for those that are objects
        self.instance: Any = None
        self.stateless = not assignment["instance_id"]
        self.serial = False  # one task runs at a time
        self.failed = False  # stateless: user code raised, this worker takes no more work
        self._retired = False
        self.reuse_after_error = self.exit_is_crash = False  # see yr.worker.configure
        self.yield_value: Callable[[float], Any] | None = None  # see yr.worker.reply_to_yields
        self.current_call: Callable[[], bytes | None] = lambda: None  # the executor replaces this
        self.current_target: Callable[[], tuple | None] = lambda: None  # and this: a function's number and a method
        self.cancel_requests: set[bytes] = set()  # IDs of calls that were running when their CANCEL came
        self.noticed_cancels: set[bytes] = set()  # of the running calls that know it; their results are dropped
        runtime.tasks = self
        self.keep_results = self.methods_of_class = False  # see yr.worker.configure
        self.convert_error: Callable[[BaseException], Exception] | None = None  # see yr.worker
        self.fatal = False  # an instance's code asked the process to end (SystemExit and the like)
        self.interrupted = False  # the worker is ending, and has raised SystemExit in the running task
        self._definitions: dict = {}
        self._loaded: dict = {}
        self._load_lock = RLock()
        # The last results, to be said again to an agent that was restarted. Small ones are bounded by number.
        self._kept: deque = deque(maxlen=KEPT_BYTES // KEPT_SMALL)
        self._kept_large: deque = deque()
        self._kept_bytes = 0  # of the large ones; changed under _keep_lock
        self._keep_lock = RLock()
        # Delivery and ID of the last tasks whose large results are not kept.
        self.dropped: deque[tuple[int, bytes]] = deque(maxlen=MAX_AHEAD)
        self._kept_placed: dict = {}  # place -> frame, as long as the place is in use
        self._siblings: dict[Place, list[Place]] = {}  # all places of a kept frame with several, by each of them
        self._freed = runtime.session.handlers[wire.FREED]
        runtime.session.handlers[wire.FREED] = self._on_freed
        self._givers: dict = {}  # id of a task that gives items -> Giver
        self._own_methods: dict = {}  # of every instance, whatever its class
        if not self.stateless:
            runtime.state = State(runtime, self, assignment)
            self._own_methods = runtime.state.methods
        show_program(self._loaded)
        runtime.session.handlers[wire.DEFINE] = self._on_define
        runtime.session.handlers[wire.TAKEN] = self._on_taken

    # ---- code

    def _on_define(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        number, found = definition(bytes(buf[pos:end]), self.runtime)
        self._definitions[number] = found

    def code(self, number: int) -> Callable[..., Any]:
        """hot: return the function or class with this number, loading it first if need be."""
        found: Definition | None = self._definitions.get(number)
        if found is None:
            raise LoadError(f"function number {number} was never defined in this worker")
        return found.code or self._load(found)

    def _load(self, found: Definition) -> Callable[..., Any]:
        with self._load_lock:
            return found.load(self._loaded)

    def requested_memory(self) -> float | None:
        """Return the option ``memory`` of the function that runs in the main thread."""
        task = self.runtime.session.busy()
        found = self._definitions.get(task[2]) if task and self.stateless else None
        return found.memory if found else None

    def call_target(self) -> tuple[Any, str] | None:
        """Return the running call's function and "", or its class and the name of its method."""
        target = self.current_target()
        if target is None:
            return None
        if target[1]:
            return type(self.instance), target[1].decode()
        found = self._definitions.get(target[0])
        if found is None or found.code is None:  # it is being loaded
            return None
        return found.code, "" if self.stateless else "__init__"

    def method(self, name: bytes) -> Callable[..., Any]:
        """Return a bound method of the instance."""
        instance = self.instance
        if instance is None:
            raise LoadError("the instance was not constructed")
        if name in self._own_methods:
            return self._own_methods[name]
        text = name.decode()
        if self.methods_of_class and text in getattr(instance, "__dict__", ()):
            cls = type(instance)
            hidden: Callable[..., Any] = inspect.getattr_static(cls, text).__get__(instance, cls)
            return hidden
        return bound_method(instance, text)

    def arguments(self, task: tuple) -> tuple:
        """Return ``(args, kwargs)`` of a task. Views among them pin their blobs by themselves."""
        _, _, _, _, data, values, _, flags = task
        blob = bool(flags & wire.FLAG_ARGS_BLOB)
        if blob:
            value = values[-1]
            if isinstance(value, Place):
                id = serialization.blob_id(self.runtime.peek(value))
                data = self.runtime.view(id, value)
            else:
                data = value
        if not data:
            return (), {}
        return serialization.decode_args(data, blob, lambda ids: [self._value(i, v) for i, v in zip(ids, values)])

    def _value(self, id: bytes, value: Any) -> Any:
        if isinstance(value, Place):
            return self.decode_argument(self.runtime.view(id, value))
        if isinstance(value, Failure):
            raise self.runtime.failure(value)
        return self.decode_argument(value)

    # ---- giving tasks back

    def unqueue(self) -> int:
        """Drop every task that was not started, and those that arrive until YIELDED; return the last that was.

        Tasks are taken from the far end, so that it does not matter which thread starts others meanwhile.
        """
        session = self.runtime.session
        session.expect_yielded()
        after = session.last_task
        while True:
            try:
                after = session.tasks.pop()[0] - 1
            except IndexError:
                return after

    def drop_unstarted(self) -> int:
        """Forget the tasks that were not started: whoever sent them sends them again. Return the last that was.

        For a worker whose agent is gone: what it went on to run from its queue would be run twice.
        """
        session = self.runtime.session
        after = session.last_task
        while True:
            try:
                after = session.tasks.pop()[0] - 1
            except IndexError:
                break
        session.last_task = after
        return after

    def give_back(self, reason: int) -> None:
        """Send every task that was not started back to the agent."""
        self.out.append(wire.yield_frame(self.unqueue(), reason))
        self.runtime.session.arm()

    def retire(self) -> None:
        """After a failure: a stateless worker takes no more work, so that what user code left behind dies."""
        with self._load_lock:
            if self._retired or not self.stateless:
                return
            self._retired = True
        self.give_back(wire.YIELD_RETIRING)

    # ---- results

    def run(self, task: tuple) -> None:
        """hot: run a task in this thread and queue its RESULT."""
        delivery, id, target, method, data, values, returns, flags = task
        try:
            if flags & 130:  # CONSTRUCT, TRACED
                return self._traced(task) if flags & 128 else self._construct(task)
            function = self.method(method) if method else self.code(target)
            if not data and not values:
                value = function()
            elif not values and data[:8] == PLAIN_PICKLE:
                args, kwargs = _loads(data[HEAD_LEN:])[:2]
                value = function(*args, **kwargs) if kwargs else function(*args)
            elif not values and not flags and data[:8] == _PLAIN_PORTABLE and data[HEAD_LEN] in _SHORT_LISTS:
                return self.returned(task, function(*portable.loads(data[HEAD_LEN:])), serialization.encode_portable)
            else:
                args, kwargs = self.arguments(task)
                value = function(*args, **kwargs)
                del args, kwargs
                if is_portable(task, self.runtime):
                    return self.give(task, value) if flags & 4 else self.returned(task, value)
        except BaseException as e:
            self.raised(task, e)
            return None
        if self.noticed_cancels and id in self.noticed_cancels:
            self.cancelled(task, "running")
        elif value is None and returns == 1:
            frame = _PACK_RESULT(32 + _NONE_LEN, 18, 0, 0, delivery, id, 1, 0, 0, 0, _NONE_LEN) + _NONE_TAIL
            self.out.append(frame)
            self._kept.append(frame)
        elif flags & 4:  # ITEMS
            self.give(task, value)
        else:
            self.returned(task, value, self.runtime.encode_result)
        return None

    def _traced(self, task: tuple) -> None:
        """Run a task that is part of a trace: the logger shows its name, and calls are children of its span."""
        flags = task[-1]
        token = log.trace.set(getattr(flags, "trace", ""))
        try:
            with tracing.Scope(getattr(flags, "span", b""), self.serial):
                self.run((*task[:-1], flags & ~wire.FLAG_TRACED))
        finally:
            log.trace.reset(token)

    def construct(self, task: tuple) -> Any:
        """Return the instance of this worker: new, or as an earlier worker saved it."""
        code = self.code(task[2])

        def new() -> Any:
            args, kwargs = self.arguments(task)
            return code(*args, **kwargs)

        return self.runtime.state.recovered(code, new)

    def _construct(self, task: tuple) -> None:
        self.instance = self.construct(task)
        self._queue(wire.result(task[1], [], task[0]))

    def constructed(self, task: tuple, instance: Any) -> None:
        """Record an instance that an event loop built, and answer the CONSTRUCT."""
        self.instance = instance
        self._queue(wire.result(task[1], [], task[0]))

    def returned(self, task: tuple, value: Any, encode: Callable[[Any], Any] | None = None) -> None:
        """Queue the RESULT of a task that returned ``value``."""
        delivery, id, _, _, _, _, returns, _ = task
        try:
            encode = encode or encoder(task, self.runtime)
            if returns == 1:
                data = encode(value)
                if type(data) is bytes and len(data) <= self.runtime.result_max:
                    n = len(data)
                    frame = _PACK_RESULT(32 + n, 18, 0, 0, delivery, id, 1, 0, 0, 0, n) + data
                    if 48 + n <= KEPT_SMALL:
                        self._kept.append(frame)
                    else:
                        self.keep(frame)
                    self.out.append(frame)
                    return
                encoded = [data]
            else:
                encoded = [encode(v) for v in spread(value, returns)]
            if task[7] & wire.FLAG_DIRECT:
                _check_direct(encoded)
            results = self._carry_all(encoded)
        except BaseException as e:
            if inspect.iscoroutine(value):
                self._run_coroutine(task, value)
            else:
                self._unsent(task, e)
            return
        places = _places_of(results)
        if len(places) > 1:
            self._siblings.update(dict.fromkeys(places, places))
        self._queue(wire.result(id, results, delivery), places[0] if places else None)
        if nested := [inner for _, contains in results for inner in contains]:
            self.runtime.session.pin_until_read(nested)

    def _run_coroutine(self, task: tuple, coroutine: Any) -> None:
        """Finish a task whose function is asynchronous behind a decorator that is not."""
        import asyncio

        try:
            value = asyncio.run(coroutine)
        except BaseException as e:
            self.raised(task, e)
        else:
            self.returned(task, value)

    # ---- items

    def give(self, task: tuple, generator: Any) -> None:
        """Give the items of a generator, and queue the RESULT that ends them."""
        giver = self._givers[task[1]] = Giver(self, task)
        try:
            self._given(task, giver.run(generator))
        except BaseException as e:
            self._not_given(task, e)
        finally:
            del self._givers[task[1]]

    async def give_async(self, task: tuple, generator: Any) -> None:
        """Give the items of a generator on the event loop that runs."""
        giver = self._givers[task[1]] = Giver(self, task)
        try:
            self._given(task, await giver.run_async(generator))
        except BaseException as e:
            self._not_given(task, e)
        finally:
            del self._givers[task[1]]

    def _given(self, task: tuple, count: int) -> None:
        end = count if is_portable(task, self.runtime) else End(count, task[1])
        data = encoder(task, self.runtime)(end)
        self._queue(wire.result(task[1], [self.carry(data, self.runtime.result_max)], task[0]))

    def _not_given(self, task: tuple, e: BaseException) -> None:
        if isinstance(e, Unsendable) and e.__cause__ is not None:
            self._unsent(task, e.__cause__)
        else:
            self.raised(task, e)

    def _on_taken(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> None:
        id, count = wire.decode_fields(wire.TAKEN_FIELDS, buf, pos, end)
        giver = self._givers.get(id)
        if giver is not None:
            giver.told(count)

    # ---- how they travel

    def carry(self, data: Any, most: int) -> tuple:
        """Return ``(value, references inside)``: bytes if there are at most ``most``, else a place."""
        if type(data) is bytes:
            data = Serialized([(0, data)], len(data), [])
        if len(data.contains) > wire.MAX_CONTAINS:
            raise ValueError(f"a value may hold {wire.MAX_CONTAINS} references, this one has {len(data.contains)}")
        if data.size <= most:
            return data.to_bytes(), data.contains
        try:
            return self.runtime.place(data), data.contains
        except YRError as e:  # the failure of a workload's call would repeat work that has run
            if not self.runtime.hosts_workload or int(e.code) != STORE_FULL or data.size > MAX_FRAMED:
                raise
            return data.to_bytes(), data.contains

    def _carry_all(self, encoded: list) -> list[tuple]:
        """Like :meth:`carry` for all results of a task. If one fails, the places of the others are freed."""
        results: list[tuple] = []
        inline_max = min(self.runtime.result_max, MAX_INLINE // max(1, len(encoded)))
        try:
            for data in encoded:
                results.append(self.carry(data, inline_max))
            if len(results) > 1 and sum(len(contains) for _, contains in results) > MAX_NESTED:
                raise ValueError(f"the results of a call may hold {MAX_NESTED} references in total")
        except BaseException:
            self.runtime.discard(_places_of(results))
            raise
        return results

    def _unsent(self, task: tuple, e: BaseException) -> None:
        """The task returned something that cannot be sent."""
        self.failed = True
        if isinstance(e, Mismatch):
            self._fail(task, USER_EXCEPTION, *user_exception(task, self.runtime, e.error))
            return
        code = int(e.code) if isinstance(e, YRError) else INTERNAL
        text = str(e) if isinstance(e, YRError) else f"the result cannot be serialised: {type(e).__name__}: {e}"
        self._fail(task, code, False, text.encode(errors="replace"))

    def raised(self, task: tuple, e: BaseException) -> None:
        """Queue the RESULT of a task that raised. A stateless worker takes no more work after it."""
        if self.interrupted:
            return  # This is no error of user code. At the worker's exit, the daemon repeats the call or fails it.
        if self.exit_is_crash and isinstance(e, SystemExit):
            self.runtime.catch_up()  # sends the results of earlier calls
            exit_now(e.code if isinstance(e.code, int) else 1)
        if "django.db" in sys.modules:
            from yr._base import django as _django

            _django.close_lost_connections()
        if not self.reuse_after_error:
            self.failed = True
        if isinstance(e, Cancelled):
            self.cancelled(task, "running")
            return
        cancelled = getattr(sys.modules.get("asyncio"), "CancelledError", ())
        if self.convert_error and not isinstance(e, (Exception, SystemExit, KeyboardInterrupt, cancelled)):
            original, e = _without_our_frames(e), self.convert_error(e)
            e.__cause__ = original
        if not isinstance(e, Exception) and not self.stateless and not isinstance(e, cancelled):
            self.fatal = True
        note_differences(self.runtime.assignment, e)
        if isinstance(e, LoadError):
            self._fail(task, USER_CODE_LOAD, False, str(e).encode(errors="replace"))
        else:
            with serialization.noted() as held:
                serialized, payload = user_exception(task, self.runtime, _without_our_frames(e))
            self._fail(task, USER_EXCEPTION, serialized, payload, list(dict.fromkeys(held)), self._retryable(task, e))

    def exit_after_call(self) -> None:
        """See ``yr.worker.exit_after_call``."""
        if call := self.current_call():
            self.out = ExitInsteadOfResult(self.out, call, self.runtime.catch_up)  # type: ignore[assignment]

    def _retryable(self, task: tuple, e: BaseException) -> bool:
        """Return whether ``retry_on`` covers an error. An argument that was lost with its node counts as a crash."""
        found = self._definitions.get(task[2])
        if found is None or found.retry_on is None:
            return False
        return isinstance(e, found.retry_on) or any(isinstance(value, Failure) for value in task[5])

    def note_cancel(self, id: bytes, running: list[bytes]) -> None:
        """Record a CANCEL for ``yr.worker.is_cancelled``, and forget those of calls that have ended."""
        self.cancel_requests = {id, *self.cancel_requests}.intersection(running)
        self.noticed_cancels.intersection_update(self.cancel_requests)

    def cancel_queued(self, queue: deque, id: bytes) -> bool:
        """Cancel a task if it is in a queue, from which other threads may take tasks meanwhile."""
        for task in queue.copy():
            if task[1] == id:
                try:
                    queue.remove(task)
                except ValueError:  # it has just started
                    return False
                self.cancelled(task)
                return True
        return False

    def cancelled(self, task: tuple, state: str = "queued") -> None:
        """Queue the RESULT of a task that its caller has cancelled."""
        name = task[3].decode() or "the call"
        text = f"invalid get obj, the obj has been cancelled. {name} was cancelled while it was {state}"
        self._fail(task, INTERNAL, False, text.encode())
        self.runtime.session.arm()

    def _fail(
        self, task: tuple, code: int, serialized: bool, payload: bytes, held: list | tuple = (), retryable: bool = False
    ) -> None:
        if len(payload) > wire.MAX_BODY // 2:
            serialized, payload = False, b"the exception is too large to be sent"
        failure = (wire.RetryableFailure if retryable else Failure)(code, serialized, payload)
        self._queue(wire.result(task[1], [(failure, held[: wire.MAX_CONTAINS])], task[0]))

    def _queue(self, frame: bytes, place: Place | None = None) -> None:
        self.keep(frame, place)
        self.out.append(frame)

    def keep(self, frame: bytes, place: Place | None = None) -> None:
        """Remember a RESULT, to say it again to an agent that was restarted.

        One with a ``place`` is forgotten when that is free: something else may lie there then.
        """
        if place is not None:
            self._kept_placed[place] = frame
            return
        if len(frame) <= KEPT_SMALL:
            self._kept.append(frame)
            return
        with self._keep_lock:
            self._kept_large.append(frame)
            self._kept_bytes += len(frame)
            # Nothing is dropped while the session resumes, because the agent awaits the results of the running tasks.
            while self._kept_bytes > KEPT_BYTES and not self.runtime.session.resuming:
                oldest = self._kept_large[0]
                _, _, flags, _, delivery = wire.HEADER.unpack_from(oldest)
                if not flags & wire.FLAG_ITEM:
                    self.dropped.append((delivery, bytes(oldest[16:36])))  # the ID follows the header
                if self.runtime.session.resuming:  # another thread may just have sent a HELLO without this ID
                    break
                self._kept_bytes -= len(self._kept_large.popleft())

    @property
    def idle(self) -> bool:
        """Whether this worker has never had any user code."""
        return not self._loaded

    def forget(self) -> None:
        """Let go of the instance and of all code: the process ends."""
        self.instance = None
        self._definitions.clear()
        self._loaded.clear()
        self._own_methods.clear()
        _code.forget()

    def answered(self, delivery: int) -> bool:
        """Say whether the RESULT of a task was queued."""
        for frame in (*self.out, *self._kept, *self._kept_large, *self._kept_placed.values()):
            _, kind, flags, _, corr = wire.HEADER.unpack_from(frame)
            if kind == wire.RESULT and corr == delivery and not flags & wire.FLAG_ITEM:
                return True
        return False

    def say_again(self, out: list) -> None:
        """Resuming: the agent may have missed the last results."""
        frames = [*self._kept, *self._kept_large, *self._kept_placed.values()]
        items = [frame for frame in frames if frame[5] & wire.FLAG_ITEM]
        out.extend(sorted(items, key=wire.item_index))  # a call's items in their order, and before its end
        out.extend(frame for frame in frames if not frame[5] & wire.FLAG_ITEM)

    def _on_freed(self, buf: bytes, pos: int, end: int, flags: int, corr: int) -> tuple:
        for place in wire.decode_freed(buf, pos, end):
            for sibling in self._siblings.get(place, (place,)):
                self._kept_placed.pop(sibling, None)
                self._siblings.pop(sibling, None)
        return self._freed(buf, pos, end, flags, corr)


def _places_of(results: list[tuple]) -> list[Place]:
    return [value for value, _ in results if type(value) is Place]


def _check_direct(encoded: list) -> None:
    size = sum(len(data) if type(data) is bytes else data.size for data in encoded)
    if size > wire.DIRECT_MAX:
        raise YRValueError(code=1001, message=too_large("results", size))


def _without_our_frames(e: BaseException) -> BaseException:
    """Drop the executor's own frame from the traceback that the caller will read."""
    if e.__traceback__ is not None and e.__traceback__.tb_next is not None:
        return e.with_traceback(e.__traceback__.tb_next)  # an assignment is refused by frozen data classes
    return e
