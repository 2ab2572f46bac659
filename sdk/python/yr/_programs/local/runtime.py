"""The runtime of local mode: what ``yr.get``, ``.invoke()`` and the rest stand on when there is no cluster.

It has those methods of ``yr._core.runtime.Runtime`` that local mode offers. Whatever else the interface asks
for is not there, and says so.
"""

from __future__ import annotations

import functools
import itertools
import os
import time
from concurrent.futures import FIRST_COMPLETED, TimeoutError, wait  # noqa: A004  of Python before 3.11
from contextlib import AbstractContextManager
from typing import Any, Callable, NoReturn

from yr._base.switching import Lock
from yr._core.encoding.code import Code, Symbol
from yr._core.process import references
from yr._core.process.callbacks import Callbacks
from yr._core.process.references import Local
from yr._core.protocol.ids import Sequence, new_prefix
from yr._core.protocol.wire import TAG_WINDOW
from yr._core.services.runtime import ROLE_DRIVER
from yr._programs.local.calls import FINALIZED, Call, Given, Refused, Result, Value, known, settle
from yr._programs.local.instances import Instance
from yr._programs.local.items import Items
from yr._programs.local.keys import Keys
from yr._programs.local.threads import Threads
from yr.config import Config
from yr.exception import remote_error
from yr.generator import ObjectRefGenerator
from yr.object_ref import ObjectRef

LEAST_THREADS = 32  # functions may sleep or wait for a device: more than there are cores
_UNSUPPORTED = "not support in local mode"
_FOREVER, _LONGEST = float("inf"), 3600.0
CLOSE_TIMEOUT = 10.0  # seconds that instances have to end when the program is finalised


class LocalRuntime:
    """One round of local mode, from ``yr.init`` to ``yr.finalize``.

    ``_results`` has a future for every reference that this process holds; its result is an ``Outcome``.
    """

    role = ROLE_DRIVER

    def __init__(self, conf: Config) -> None:
        self.job = conf.job_id or f"job-{os.urandom(4).hex()}"
        self.keys = Keys()
        self._sequence = Sequence(new_prefix())
        self._numbers = itertools.count(1)
        self._functions: dict[int, Callable[..., Any]] = {}
        self._targets: dict[int, Instance] = {}
        self._instances: dict[str, Instance] = {}
        self._results: dict[bytes, Result] = {}
        self._extra: dict[bytes, int] = {}  # references of one identifier beyond the first
        self._lock = Lock()  # held while references are forgotten
        self._threads = Threads(conf.num_cpus or max(LEAST_THREADS, os.cpu_count() or 1))
        self._callbacks = Callbacks()

    def __getattr__(self, name: str) -> NoReturn:
        if name.startswith("__"):
            raise AttributeError(name)
        raise RuntimeError(_UNSUPPORTED)

    def close(self) -> None:
        """End the instances, whose shutdown hooks run, and refuse what has not begun."""
        instances = list(self._instances.values())
        for instance in instances:
            instance.terminate("has ended: the program was finalised")
        until = time.monotonic() + CLOSE_TIMEOUT
        for instance in instances:
            instance.ended.wait(max(0.0, until - time.monotonic()))
        over = Refused(FINALIZED, "already finalized")
        self._threads.close(over)
        for result in list(self._results.values()):
            settle(result, over)
        self._callbacks.close()

    def abandon(self) -> None:
        """In a forked child: the threads are the parent's."""

    # ---- objects

    def put(self, value: Any, exact: bool = False) -> ObjectRef:
        """Refer to a value."""
        return self.refer(known(Value(value)))

    def get(self, refs: list, timeout: float | None, allow_partial: bool = False) -> list:
        """Return the values themselves; errors and time are as in ``Runtime.get``."""
        results = [self._result(ref) for ref in refs]
        in_time = self._await(results, len(results), timeout)
        if not in_time and not (allow_partial and any(result.done() for result in results)):
            text = f"Get object timeout. allowPartial = {str(allow_partial).lower()}"
            raise remote_error(4005, text.encode(), False, "failed to get object")
        return [result.result().take() if result.done() else None for result in results]

    def wait(self, refs: list, num: int, timeout: float | None) -> list:
        """Wait until ``num`` have an outcome, or the time is over; return the positions of the first ``num``."""
        results = [self._result(ref) if isinstance(ref, ObjectRef) else ref._items.readiness() for ref in refs]
        self._await(results, num, timeout)
        return [k for k, result in enumerate(results) if result.done()][:num]

    wait_mixed = wait

    def is_ready(self, ref: ObjectRef) -> bool:
        """Say whether there is an outcome."""
        return self._result(ref).done()

    def set_local(self, id: bytes, given: Local) -> None:
        """Give a reference an outcome from outside."""
        outcome = Value(given.value) if given.error is None else Given(given.error)
        settle(self._results[id], outcome)
        self._results[id] = known(outcome)

    def when_ready(self, id: bytes, call: Callable[[], None]) -> None:
        """Have ``call()`` run once there is an outcome; it must not block."""
        self.adopt(id)  # for the reference that is made here
        self._result(ObjectRef(id)).add_done_callback(lambda _: call())

    def require_call_control(self, feature: str) -> None:
        """Accept every feature, because there is no node that could be too old."""

    def run_callback(self, call: Callable[[], None]) -> None:
        """Run user code that waited for an object."""
        self._callbacks.run(call)

    def awaiting(self, job: Any, change: int) -> None:
        """An event loop waits for a reference: nobody needs to know here."""

    def adopt(self, id: bytes, ref: ObjectRef | None = None) -> None:
        """Count one more reference with this identifier: it was pickled and loaded again."""
        self._extra[id] = self._extra.get(id, 0) + 1
        if ref is not None:
            ref.__del__ = references.at_end(id)

    def blocked(self) -> AbstractContextManager[None]:
        """Around every wait: others may run meanwhile."""
        return self._threads.waiting()

    # ---- functions and instances

    def define(self, code: Code, options: dict) -> int:
        """Give a function a number."""
        number = next(self._numbers)
        self._functions[number] = self._initialized(code.blob, options.get("initializer"))
        return number

    def invoke(
        self, target: int, args: tuple, kwargs: dict, returns: int = 1, method: bytes = b"", deadline_us: int = 0
    ) -> Any:
        """Call a function or a method; return its reference, a list of them, or ``None``."""
        results = [Result() for _ in range(returns)]
        self._call(target, method, args, kwargs, results, lambda function: function)
        refs = [self.refer(result) for result in results]
        return refs[0] if returns == 1 else refs or None

    def _call(self, target: int, method: bytes, args: tuple, kwargs: dict, results: list, wrap: Callable) -> None:
        instance = self._targets.get(target)
        if instance is None:
            call = Call(wrap(self._functions[target]), args, kwargs, results)
            call.when_ready(self._result, lambda: self._threads.start(call))
        else:
            call = Call(wrap(instance.method(method.decode())), args, kwargs, results)
            instance.submit(call, self._result)

    def generate(
        self, target: int, args: tuple, kwargs: dict, returns: int = 1, method: bytes = b"", tail: dict | None = None
    ) -> ObjectRefGenerator:
        """Call a generator function or method; return its items as they come."""
        items = Items(self, self._sequence.one(), (tail or {}).get(TAG_WINDOW, 0))
        self._call(target, method, args, kwargs, [items.result], items.draining)
        return ObjectRefGenerator(items)

    def invoke_direct(self, target: int, args: tuple, kwargs: dict, returns: int = 1, method: bytes = b"") -> Any:
        """Call like :meth:`invoke`: nothing is more direct than that."""
        return self.invoke(target, args, kwargs, returns, method)

    def invoke_with_tail(self, tail: dict | None, direct: bool, *call: Any) -> Any:
        """Call like :meth:`invoke`; an instance has one thread here."""
        return self.invoke(*call)

    def invoke_traced(self, trace: bytes, target: int, args: tuple, kwargs: dict, returns: int = 1) -> Any:
        """Call like :meth:`invoke`; options have no effect here."""
        return self.invoke(target, args, kwargs, returns)

    def create(self, code: Code | Symbol, args: tuple, kwargs: dict, options: dict, descriptor: bytes) -> tuple:
        """Make an instance; return ``(target number, instance id)`` when its constructor has run."""
        if isinstance(code, Symbol):  # another language runs in workers only
            raise RuntimeError(_UNSUPPORTED)
        number, id = next(self._numbers), self._sequence.one().decode()
        instance = Instance(id, code.name, options["ordered"], options["is_async"])
        self._targets[number] = self._instances[id] = instance
        instance.construct(code.blob, args, kwargs, self._result)
        self._await([instance.made], 1, None)
        return number, id

    def bind(self, instance_id: str) -> int:
        """Return the number of an instance."""
        instance = self._instance(instance_id)
        return next(number for number, known in self._targets.items() if known is instance)

    def instance_ready(self, instance_id: str, timeout: float) -> str:
        """Return the id of an instance, or raise why its constructor failed."""
        self._instance(instance_id).made.result().take()
        return instance_id

    def name_holder(self, instance_id: str, timeout: float) -> tuple[str, bytes]:
        """Return the instance itself, because names have no effect here."""
        return instance_id, b""

    def kill(self, instance_id: str, wait: bool, timeout: float = 30) -> None:
        """End an instance; with ``wait`` return when what it was running has ended."""
        instance = self._instance(instance_id)
        instance.terminate()
        if wait:
            with self.blocked():
                if not instance.ended.wait(timeout):
                    text = f"instance {instance_id} still runs a method after {timeout:g} s; a thread cannot be ended"
                    raise remote_error(4005, text.encode(), False, "failed to kill instance")

    def cancel(self, refs: list, force: bool, recursive: bool, raises: bool = False) -> None:
        """Cancel calls that have not begun, coroutines and generators."""
        for ref in refs:
            if isinstance(ref, ObjectRefGenerator):
                ref._items.cancel()  # type: ignore[attr-defined]  # those of local mode
            elif call := self._result(ref).call:
                call.cancel()

    def _instance(self, id: str) -> Instance:
        instance = self._instances.get(id)
        if instance is None:
            raise remote_error(1003, f"there is no instance {id}".encode(), False, "failed to invoke instance")
        return instance

    def _initialized(self, function: Callable[..., Any], initializer: Callable[[], Any] | None) -> Callable[..., Any]:
        """Return the function, which calls the initializer before it runs for the first time."""
        if initializer is None:
            return function
        lock, pending = Lock(), [initializer]

        @functools.wraps(function)
        def initialized(*args: Any, **kwargs: Any) -> Any:
            with lock:
                if pending:
                    pending[0]()
                    pending.clear()
            return function(*args, **kwargs)

        return initialized

    # ---- references

    def refer(self, result: Result) -> ObjectRef:
        """Return a new reference to a result."""
        if references.dropped:
            self._forget()
        id = self._sequence.one()
        self._results[id] = result
        return ObjectRef(id)

    def _forget(self) -> None:
        """Let go of what nobody refers to any more."""
        gone = []  # what a value's own finalizer does must not happen under the lock
        with self._lock:
            while references.dropped:
                id = references.dropped.popleft()
                if self._extra.get(id):
                    self._extra[id] -= 1
                else:
                    self._extra.pop(id, None)
                    gone.append(self._results.pop(id, None))

    def _result(self, ref: ObjectRef) -> Result:
        result = self._results.get(ref._id)
        if result is None:
            text = f"object {ref} is not known here: it was made in an earlier session, or released"
            raise remote_error(4299, text.encode(), False, "failed to get object")
        return result

    def _await(self, results: list, num: int, timeout: float | None) -> bool:
        """Wait until ``num`` are done; false if they are not in time."""
        least = len(results) - num  # that may be left
        pending = [result for result in results if not result.done()]
        if len(pending) <= least:
            return True
        until = _FOREVER if timeout is None else time.monotonic() + timeout
        with self.blocked():
            while len(pending) > least:
                left = min(until - time.monotonic(), _LONGEST)
                if left <= 0:
                    return False
                if least:
                    wait(pending, left, FIRST_COMPLETED)
                    pending = [result for result in pending if not result.done()]
                    continue
                try:
                    pending[-1].result(left)  # they come in about the order of their calls
                except TimeoutError:
                    continue
                while pending and pending[-1].done():
                    pending.pop()
        return True
