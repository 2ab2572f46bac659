"""Steps that own a database transaction, and so take effect exactly once.

The transaction first inserts a row under the step's key, and stores the step's result in that row before it commits.
A later try finds the row and returns the result. If the earlier transaction is still open, the insert waits for it.

The protocol is written once, as coroutines. For a plain function they never suspend, and need no event loop.
"""

from __future__ import annotations

import asyncio
import contextlib
import datetime
import functools
import hashlib
import inspect
import threading
import time
import warnings
from collections.abc import Awaitable, Coroutine
from typing import Any, Callable

from yr._base import units as _units
from yr._base.backoff import Backoff
from yr._workloads.tasks.data import (
    database_nesting as nesting,
    database_results as results,
    database_slots,
    databases,
    errors,
    values,
)
from yr._workloads.tasks.data.databases import Isolation, Transaction
from yr._workloads.tasks.steps import streams
from yr._workloads.tasks.steps.calls import Call, running_call
from yr._workloads.tasks.steps.steps import Exceptions, step
from yr._workloads.tasks.steps.undo import UNKNOWN, undone_step_key
from yr.exception import YRTypeError, YRValueError

_LOOKUPS = 60  # one a second, for the outcome of a commit whose connection was lost
_MAX_TRIES = 100  # of a transaction that conflicts with others, or gets no connection
_FIRST_DELAY, _MAX_DELAY = 0.01, 1.0  # seconds between those tries
_RETENTION, _MAX_RETENTION = 30 * 86400.0, 3650 * 86400.0  # seconds
_ALREADY_BEGUN = "25001"  # the SQLSTATE of a statement that must come first, or outside of a transaction
_BEGIN_AGAIN = object()  # the result of a transaction that has only created or swept the table


class _NotCommitted(Exception):
    """Rolls back the row that a lookup has inserted."""


def _complete(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Run a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as done:
        return done.value
    raise AssertionError("a synchronous driver has returned an awaitable")


class _DatabaseStep:
    """A function with its database. Stored code holds instances of this class, so later options have defaults."""

    isolation: Isolation | None = None
    retention: float | None = _RETENTION
    no_retry: Exceptions = ()

    def __init__(self, function: Callable[..., Any], database: Any) -> None:
        self._function, self._database, self._name = function, database, function.__qualname__
        self.is_async = inspect.iscoroutinefunction(function)

    async def run(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        return await _Execution(self, args, kwargs).run()


class _Execution:
    """One call of a database step, with all the transactions that it tries."""

    def __init__(self, declared: _DatabaseStep, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        self._step, self._name, self._args, self._kwargs = declared, declared._name, args, kwargs
        self._call = running_call()  # None outside of a task
        self._outer = nesting.current(self._call)
        self._level: nesting.Level | None = None  # of the latest try, once its function has been called
        self._owns_call = False  # the call is this step's, and not that of a step around it
        self._committing = False  # the latest try has stored _value, and only its commit is left
        self._value: Any = None

    async def run(self) -> Any:
        call, outer = self._call, self._outer
        if outer and outer.thread == threading.get_ident():
            own = await self._new_transaction()
            if own.is_async == outer.transaction.is_async:
                async with outer.turn(self._name):
                    if await outer.transaction.can_replace(own):
                        return await self._join(outer)
        if outer:
            self._report_separate(outer)
        if not call:
            return await self._transact(self._call_function, _MAX_TRIES if self._step.isolation else 1)
        key = self._key(call)
        try:
            return await self._transact(functools.partial(self._run_once, call, key), _MAX_TRIES)
        except Exception:
            if not (self._committing and await self._committed_despite_error(call, key)):
                raise
        return self._value

    def _key(self, call: Call) -> str:
        """Return the step's key. Inside of another step, extend that step's key by the call and its ordinal."""
        if call.record.function == self._name and not call.transactions_of_try:
            call.transactions_of_try[b""], self._owns_call = 1, True
            return call.key()
        digest = call.steps.request_digest(call.key(), (self._name, self._args, self._kwargs), call.attempt.begun)
        count = call.transactions_of_try[digest] = call.transactions_of_try.get(digest, 0) + 1
        return hashlib.sha256(ascii((call.key(), digest, count)).encode()).hexdigest()[:32]

    async def _new_transaction(self) -> Transaction:
        return await databases.of(self._step._database, self._step.is_async, self._name)

    async def _transact(self, work: Callable[[Transaction], Awaitable[Any]], tries: int) -> Any:
        """Run ``work`` in a transaction. Repeat it after a conflict, or when no connection was free."""
        options: dict[str, Any] = {}
        backoff = Backoff(_FIRST_DELAY, _MAX_DELAY)
        while True:
            self._level, self._committing, connected = None, False, False
            transaction, requests = await self._new_transaction(), self._count_requests()
            try:
                async with self._slot(transaction), transaction.begin(self._step.isolation, options):
                    connected = True
                    value = await work(transaction)
                if value is not _BEGIN_AGAIN:
                    return value
            except databases.NeedsOptions as e:
                if not self._rewind(requests):
                    raise self._isolation_too_late() from None
                options.update(e.options)
            except Exception as e:
                if databases.sqlstate(e) == _ALREADY_BEGUN and "ISOLATION LEVEL" in str(e):
                    raise self._isolation_too_late() from e
                tries -= 1
                is_transient = databases.is_conflict(e) or (not connected and databases.lacks_connection(e))
                if not (is_transient and tries) or isinstance(e, self._step.no_retry) or not self._rewind(requests):
                    raise
                await self._pause(backoff.next())

    def _slot(self, transaction: Transaction) -> contextlib.AbstractAsyncContextManager[Any]:
        """Return the wait for a connection. An inner step does not wait, since outer steps may hold all of them."""
        if self._call and not self._outer and isinstance(transaction.source, str):
            return database_slots.slot(transaction.source, transaction.is_async)
        return contextlib.AsyncExitStack()

    def _count_requests(self) -> int:
        """Return how many starts, events and actor calls have taken an idempotency key from the running step."""
        return sum(self._call.scope.counts.values()) if self._call and self._call.scope else 0

    def _rewind(self, requests_before: int) -> bool:
        """Prepare another try. Return false if that could repeat an effect under a new idempotency key."""
        if not self._level:
            return True
        if not (self._call and self._owns_call):
            return not self._level.has_separate_step and self._count_requests() == requests_before
        self._call.begin_try()
        streams.begin_try(self._call)
        self._call.transactions_of_try[b""] = 1
        return True

    async def _pause(self, seconds: float) -> None:
        if self._step.is_async:
            await asyncio.sleep(seconds)
        else:
            (self._call.steps.host.pause if self._call else time.sleep)(seconds)

    async def _run_once(self, call: Call, key: str, transaction: Transaction) -> Any:
        """Return the stored result of a key, or else call the function and store its result."""
        if not (table := await results.find(transaction)):
            await results.create(transaction)
            return _BEGIN_AGAIN
        if (retention := self._step.retention) and table.is_sweep_due(retention):
            await table.sweep(retention)
            return _BEGIN_AGAIN
        if stored := await table.claim(key, call.attempt.id):
            return values.loads(stored)
        transaction.stores_result = True
        self._value = await self._call_function(transaction)
        result = values.dumps(self._value, f"the result of step {self._name}", values.MAX_OUTPUT)
        await table.store(key, call.attempt.id, result)
        self._committing = True
        return self._value

    async def _call_function(self, transaction: Transaction) -> Any:
        self._level = nesting.Level(transaction, self._outer)
        async with (
            transaction.guarded(self._report_not_atomic),
            self._level.running(self._call if self._owns_call else None),
        ):
            value = self._step._function(transaction.handle, *self._args, **self._kwargs)
            return await value if self._step.is_async else value

    async def _join(self, outer: nesting.Level) -> Any:
        """Run the function in a savepoint of the outer transaction, and store nothing."""
        transaction, wanted = outer.transaction, self._step.isolation
        if wanted and wanted > await transaction.isolation():
            raise errors.Fatal(
                f"step {self._name} did not run, because it would join a transaction with a lower isolation level."
                f" Give step {transaction.step} isolation={wanted.sql!r}."
            )
        if stored := await self._separate_result(transaction):
            return values.loads(stored)
        async with transaction.savepoint():
            return await self._call_function(transaction)

    async def _separate_result(self, transaction: Transaction) -> bytes:
        """Return what this inner step has committed in an earlier attempt. In 0.3.0 it had its own transaction."""
        call = self._call
        if not (call and call.attempt.number > 1 and nesting.is_whole_step(call)):
            return b""
        table = await results.find(transaction)
        return await table.read(self._key(call)) if table else b""

    async def look_up(self, call: Call, key: str, tries: int) -> bytes:
        """Return the result of the transaction with this key; empty if it has not committed."""

        async def read(transaction: Transaction) -> bytes:
            table = await results.find(transaction)
            if table and (stored := await table.claim(key, call.attempt.id)):
                return stored
            raise _NotCommitted

        with contextlib.suppress(_NotCommitted):
            return bytes(await self._transact(read, tries))
        return b""

    async def _committed_despite_error(self, call: Call, key: str) -> bool:
        """Ask the database about a commit that raised. The task must not take a committed step for a failed one."""
        tries = 0
        while True:
            try:
                return bool(await self.look_up(call, key, 1))
            except Exception as e:
                tries += 1
                if tries == _LOOKUPS or call.attempt.stop:
                    call.attempt.halt(
                        f"UnknownCommit: the database has not said whether step {self._name} committed: {e}."
                        " Retry the task when the database is back; the step then takes effect once.",
                    )
            await self._pause(1)

    def _report_separate(self, outer: nesting.Level) -> None:
        self._report_not_atomic(
            f"step {self._name} cannot join the transaction of step {outer.transaction.step}, because it has another"
            " database, role, library or thread, or only one of them is asynchronous"
        )
        outer.note_separate_step()

    def _report_not_atomic(self, cause: str) -> None:
        """Stop a strict task, and warn anywhere else."""
        text = f"NotAtomic: {cause}. Those writes commit separately. Make them a step that the task calls itself."
        if self._call:
            self._call.attempt.report(text)
            self._call.attempt.check()
        else:
            warnings.warn(text, RuntimeWarning, stacklevel=1)

    def _isolation_too_late(self) -> errors.Fatal:
        return errors.Fatal(
            f"step {self._name} was rolled back, because it set the isolation level or other options"
            " too late. Write @yr.tasks.transaction(database, isolation=...). If the engine runs a query at the"
            " beginning of each transaction, set them on the engine."
        )


class _Undo:
    """Calls an undo function, after asking the database for the outcome of an interrupted step."""

    step: Any  # the decorated function, which is pickled by name where its engine could not be pickled at all
    _yr_takes_unknown = True  # on the class, so that it also holds for the undo calls that 0.3.0 has stored

    def __init__(self, undo: Callable[..., Any]) -> None:
        self.__wrapped__ = undo  # which gives this object the function's signature

    def __call__(self, result: Any, /, *args: Any, **kwargs: Any) -> Any:
        call, this = running_call(), self.step._yr_database_step
        assert call
        if result is UNKNOWN:
            run = call.steps.host.run_coroutine if this.is_async else _complete
            if not (stored := run(_Execution(this, (), {}).look_up(call, undone_step_key(), _MAX_TRIES))):
                return None
            result = values.loads(stored)
        return call.steps.host.substitute(self.__wrapped__)(result, *args, **kwargs)


def transaction(
    database: Any,
    *,
    isolation: str | None = None,
    retention: float | datetime.timedelta | None = _RETENTION,
    retries: int = 0,
    backoff: float | datetime.timedelta = 1.0,
    key: Callable[..., Any] | None = None,
    no_retry: Exceptions = (),
    undo: Callable[..., Any] | None = None,
) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Make a function a step that runs in a database transaction, and takes effect exactly once.

    The function gets a session of SQLAlchemy or a connection of psycopg before its caller's arguments. The transaction
    commits when the function returns, and is rolled back when it raises. Outside of a task it is a plain transaction.
    Inside of another database step it joins that transaction. After a serialization failure it runs again.

    A conflict is raised at once if it matches ``no_retry``, or if the call is outside of a task and has no
    ``isolation``. So it is if the call is part of a step or undo call that started a task, sent an event, called an
    actor or committed separately during the try. A server or an engine without a free connection counts as a conflict.

    For a URL, a worker opens at most 10 connections for plain functions and 10 for each event loop, and further steps
    wait. An inner step with another source can open one more. On an ``AUTOCOMMIT`` engine, yr begins a transaction with
    psycopg 3 and SQLite, and refuses other drivers that could not roll back. A session with ``binds`` uses its
    ``bind``, or else its only engine. ``session.connection(execution_options=...)`` rolls back and calls the function
    again with those options. ``SET TRANSACTION ISOLATION LEVEL`` with another level fails the step.

    A worker deletes up to 200 old rows before its first database step, and again after every 100 steps or an hour.
    ``retention`` is from 1 s to ten years.

    Args:
        database: a PostgreSQL URL or a pool for psycopg, an engine or a session factory of SQLAlchemy, or a function
            that returns one of them. A coroutine function needs their asynchronous kinds.
        isolation: "read committed", "repeatable read" or "serializable". By default it is that of the connection.
        retention: seconds after which rows of ``yr_step_results`` are deleted, if the cluster no longer has their
            tasks. The default is 30 days. With ``None`` this step deletes no rows.
        retries: as for ``yr.step``. Each try is a new transaction.
        backoff: as for ``yr.step``.
        key: as for ``yr.step``. It gets the caller's arguments.
        no_retry: as for ``yr.step``.
        undo: as for ``yr.step``, but called only if the transaction has committed, and always with its result.
    """
    level, seconds = Isolation.named(isolation), _units.seconds(retention)
    if isolation is not None and not level:
        text = f"isolation is {isolation!r:.80}; give 'read committed', 'repeatable read' or 'serializable'"
        raise YRValueError(errors.INVALID, message=text)
    if seconds is not None and not (isinstance(seconds, (int, float)) and 1 <= seconds <= _MAX_RETENTION):
        raise YRValueError(errors.INVALID, message=f"retention is {retention!r:.80}; give 1 s to ten years, or None")

    def declare(function: Callable[..., Any]) -> Callable[..., Any]:
        if not inspect.isfunction(function):
            raise YRTypeError(errors.INVALID, message="write @yr.tasks.transaction(database) above a function")
        this = _DatabaseStep(function, database)
        this.isolation, this.retention, this.no_retry = level, seconds, no_retry

        def plain(*args: Any, **kwargs: Any) -> Any:
            return _complete(this.run(args, kwargs))

        async def awaited(*args: Any, **kwargs: Any) -> Any:
            return await this.run(args, kwargs)

        body: Any = functools.wraps(function, updated=())(awaited if this.is_async else plain)
        signature = inspect.signature(function)
        body.__signature__ = signature.replace(parameters=list(signature.parameters.values())[1:])
        checked = _Undo(undo) if callable(undo) else undo
        decorate = step(retries=retries, backoff=backoff, key=key, no_retry=no_retry, undo=checked)
        declared: Callable[..., Any] = decorate(body)
        if checked:
            checked.step, vars(declared)["_yr_database_step"] = declared, this
        return declared

    return declare
