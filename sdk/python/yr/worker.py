"""Lets a library control the worker process that runs its code.

A worker whose environment has ``YR_WORKER_SETUP=module:function`` calls that function before it loads any code.
Only functions with equal environments share workers, so such a function is the place to call :func:`configure`.

If that function raises, calls fail with code 2001. The worker of an async instance awaits the method
``__yr_async_init__``, if there is one, between the constructor and the first call.

Each of these variables applies if it is on in a worker's ``env``:

* ``YR_WORKER_END_CHILDREN``: the worker's function calls, and its instances that are not detached, end with its
  process. With the value ``unused``, only those end that nothing else refers to at that time. A function's worker that
  ends between calls keeps its children.
* ``YR_WORKER_OWN_CHILDREN``: with the previous one, a detached instance's function calls outlive the job, and so do its
  instances that end with their handles.
* ``YR_WORKER_EXPENDABLE``: an instance without restarts ends, and frees its name, as soon as its node or its creator's
  node is unreachable.
* ``YR_WORKER_EXPAND_VARIABLES``: ``$NAME`` and ``${NAME}`` are expanded in its variables, except those that start with
  ``YR_``.
* ``YR_WORKER_THREADS_PER_GROUP``: with ``0``, the concurrency groups of an instance share their threads.
* ``YR_WORKER_LOOP_PER_GROUP``: each concurrency group of an async instance has its own event loop.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Callable

from yr._base.booleans import variable_is_on
from yr._core.encoding import serialization
from yr._core.services.execution import resume
from yr._core.services.runtime import current
from yr.exception import YRRuntimeError

if TYPE_CHECKING:
    from typing import Protocol

    from yr._core.services.runtime import Runtime

    class _Tasks(Protocol):
        """What this module sets and asks in a worker. ``yr._worker.tasks.Tasks`` explains each member."""

        runtime: Runtime
        keep_results: bool
        methods_of_class: bool
        reuse_after_error: bool
        exit_is_crash: bool
        failed: bool
        yield_value: Callable[[float], Any] | None
        convert_error: Callable[[BaseException], Exception] | None
        current_call: Callable[[], bytes | None]
        cancel_requests: set[bytes]
        noticed_cancels: set[bytes]

        def exit_after_call(self) -> None: ...

        def call_target(self) -> tuple[Any, str] | None: ...

        def requested_memory(self) -> float | None: ...


__all__ = [
    "call_id",
    "call_target",
    "configure",
    "convert_base_exceptions",
    "exit_after_call",
    "is_async",
    "is_cancelled",
    "is_worker",
    "reply_to_yields",
    "requested_memory",
    "resume",
    "retire",
    "variable_is_on",
]  # fmt: skip


def is_worker() -> bool:
    """Return whether this process is a worker. In local mode, no process is."""
    return getattr(current(), "assignment", None) is not None


def configure(
    *,
    exact_results: bool = False,
    reuse_after_error: bool = False,
    exit_is_crash: bool = False,
    keep_results: bool = False,
    methods_of_class: bool = False,
) -> None:
    """Change how this worker treats the outcome of all later calls.

    Args:
        exact_results: store results as ``yr.put(value, exact=True)`` does.
        reuse_after_error: keep a function's worker after an exception. By default a new process replaces it.
        exit_is_crash: let ``SystemExit`` end the process without answering the call, so that retries and restarts
            apply as after a crash.
        keep_results: send each result or copy it to shared memory before the next call starts, so that a crash in
            that call cannot lose it. This is for workers that run one call at a time, and send results in batches.
        methods_of_class: call the class's method even if the instance has an attribute of the same name.

    Raises:
        YRRuntimeError: this process is not a worker.
    """
    tasks = _tasks("configure")
    tasks.keep_results, tasks.methods_of_class = keep_results, methods_of_class
    tasks.runtime.encode_result = serialization.encode_exact if exact_results else serialization.encode
    tasks.reuse_after_error, tasks.exit_is_crash = reuse_after_error, exit_is_crash


def reply_to_yields(reply: Callable[[float], Any]) -> None:
    """Make ``reply(seconds)`` the value of each ``yield`` in this worker's calls, given the time to store the item.

    Raises:
        YRRuntimeError: this process is not a worker.
    """
    _tasks("reply_to_yields").yield_value = reply


def convert_base_exceptions(convert: Callable[[BaseException], Exception]) -> None:
    """Report ``convert(error)`` for a call that raises a ``BaseException`` which is no exit and no cancellation.

    Raises:
        YRRuntimeError: this process is not a worker.
    """
    _tasks("convert_base_exceptions").convert_error = convert


def exit_after_call() -> None:
    """End the process when the running call ends, with its exit handlers and without sending that call's result.

    Raises:
        YRRuntimeError: this process is not a worker.
    """
    _tasks("exit_after_call").exit_after_call()


def retire() -> None:
    """End a function's worker after its running calls. Later calls get another process. Instances are not affected.

    Raises:
        YRRuntimeError: this process is not a worker.
    """
    _tasks("retire").failed = True


def call_id() -> str | None:
    """Return the ID of the running call, which is also the ID of its first result, or None outside of a call."""
    running = _tasks("call_id").current_call() if is_worker() else None
    return running.decode() if running else None


def call_target() -> tuple[Any, str] | None:
    """Return the running call's function and "", or its class and its method's name, or None outside of a call."""
    return _tasks("call_target").call_target() if is_worker() else None


def is_async() -> bool:
    """Return whether this process is an instance whose methods run on an event loop."""
    assignment = getattr(current(), "assignment", None)
    return bool(assignment and assignment["instance_id"] and assignment["options"]["is_async"])


def is_cancelled() -> bool:
    """Return whether the running call was asked to stop. After True, it ends as cancelled even if it returns a value.

    This is for methods that run in threads, which cannot be interrupted. A coroutine gets a ``CancelledError`` instead.

    Raises:
        YRRuntimeError: this process is not a worker.
    """
    tasks = _tasks("is_cancelled")
    running = tasks.current_call()
    if running is None or running not in tasks.cancel_requests:
        return False
    tasks.noticed_cancels.add(running)
    return True


def requested_memory() -> float | None:
    """Return the running function's ``memory`` in MB, which can differ between the calls of one worker.

    It is None outside of a function, and with a ``concurrency`` above 1.
    """
    return _tasks("requested_memory").requested_memory() if is_worker() else None


def _tasks(function: str) -> _Tasks:
    runtime = current()
    if runtime is None or not is_worker():
        raise YRRuntimeError(f"yr.worker.{function} was called outside of a worker; call it in a function or a method")
    tasks: _Tasks = runtime.tasks
    return tasks
