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
from collections.abc import Coroutine
from typing import Any, Callable

from yr.exception import YRTypeError

from . import databases, errors, values
from .calls import Call, running_call
from .databases import Transaction, resolved
from .steps import Exceptions, step
from .undo import UNKNOWN, undone_step_key

_CREATE = (
    "create table if not exists yr_step_results (step_key text primary key, task_id text not null, result bytea,"
    " created timestamptz not null default current_timestamp)"
)
_CLAIM = "insert into yr_step_results (step_key, task_id) values (:key, :task) on conflict do nothing returning 1"
_READ = "select result from yr_step_results where step_key = :key"
_STORE = "update yr_step_results set result = :result where step_key = :key returning 1"
_LOOKUPS = 60  # one a second, for the outcome of a commit whose connection was lost


class _NotCommitted(Exception):
    """Rolls back the row that a lookup has inserted."""


async def _row(transaction: Transaction, sql: str, **parameters: Any) -> Any:
    cursor = await resolved(transaction.execute(sql, **parameters))
    rows = await resolved(cursor.fetchall())
    return rows[0] if rows else None


def _complete(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Run a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as done:
        return done.value
    raise AssertionError("a synchronous driver has returned an awaitable")


class _DatabaseStep:
    """A function with its database."""

    def __init__(self, function: Callable[..., Any], database: Any) -> None:
        self._function, self._database, self._name = function, database, function.__qualname__
        self.is_async = inspect.iscoroutinefunction(function)

    async def run(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if not (call := running_call()):
            async with self._begin() as transaction:
                return await self._call(transaction, args, kwargs)
        key, committing = self._key(call, args, kwargs), False
        try:
            async with self._begin() as transaction:
                if stored := await self._claim(transaction, call, key):
                    return values.loads(stored)
                value = await self._call(transaction, args, kwargs)
                result = values.dumps(value, f"the result of step {self._name}", values.MAX_OUTPUT)
                if not await _row(transaction, _STORE, key=key, result=result):
                    raise self._ended_early()
                committing = True
        except Exception:
            if not (committing and await self._committed_despite_error(call, key)):
                raise
        return value

    def _key(self, call: Call, args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
        """Return the step's key. Inside of another step, extend that step's key by the call and its ordinal."""
        if call.record.function == self._name and not call.transactions_of_try:
            call.transactions_of_try[b""] = 1
            return call.key()
        digest = call.steps.request_digest(call.key(), (self._name, args, kwargs), call.attempt.begun)
        count = call.transactions_of_try[digest] = call.transactions_of_try.get(digest, 0) + 1
        return hashlib.sha256(ascii((call.key(), digest, count)).encode()).hexdigest()[:32]

    def _begin(self) -> contextlib.AbstractAsyncContextManager[Transaction]:
        return databases.begin_async(self._database) if self.is_async else _Blocking(databases.begin(self._database))

    async def _call(self, transaction: Transaction, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        handle = transaction.handle
        value = self._function(handle, *args, **kwargs)
        value = await value if self.is_async else value
        if hasattr(handle, "flush"):  # a session
            if not handle.in_transaction():
                raise self._ended_early()
            await resolved(handle.flush())  # the stored result has its generated keys
        return value

    async def _claim(self, transaction: Transaction, call: Call, key: str) -> bytes:
        """Return the result of the committed transaction with this key, or else insert the key."""
        if transaction.dialect == "sqlite":
            await resolved(transaction.execute(_CREATE))
        elif not (await _row(transaction, "select to_regclass('yr_step_results') is not null"))[0]:
            await _row(transaction, "select pg_advisory_xact_lock(hashtext('yr_step_results'))")  # creations conflict
            await resolved(transaction.execute(_CREATE))
        if await _row(transaction, _CLAIM, key=key, task=call.attempt.id):
            return b""
        (result,) = await _row(transaction, _READ, key=key)
        if result is None:
            raise self._ended_early()
        return bytes(result)

    async def look_up(self, call: Call, key: str) -> bytes:
        """Return the result of the transaction with this key; empty if it has not committed."""
        with contextlib.suppress(_NotCommitted):
            async with self._begin() as transaction:
                if stored := await self._claim(transaction, call, key):
                    return stored
                raise _NotCommitted
        return b""

    async def _committed_despite_error(self, call: Call, key: str) -> bool:
        """Ask the database about a commit that raised. The task must not take a committed step for a failed one."""
        tries = 0
        while True:
            try:
                return bool(await self.look_up(call, key))
            except Exception as e:
                tries += 1
                if tries == _LOOKUPS or call.attempt.stop:
                    call.attempt.halt(
                        f"UnknownCommit: the database has not said whether step {self._name} committed: {e}."
                        " Retry the task when the database is back; the step then takes effect once.",
                    )
            if self.is_async:
                await asyncio.sleep(1)
            else:
                call.steps.host.pause(1)

    def _ended_early(self) -> errors.Fatal:
        return errors.Fatal(
            f"step {self._name} has committed or rolled back its own transaction, so it may have taken effect in part."
            " Return to commit, raise to roll back, or use a savepoint."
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
            if not (stored := run(this.look_up(call, undone_step_key()))):
                return None
            result = values.loads(stored)
        return call.steps.host.substitute(self.__wrapped__)(result, *args, **kwargs)


class _Blocking:
    """Lets ``async with`` enter a plain context manager."""

    def __init__(self, manager: contextlib.AbstractContextManager[Transaction]) -> None:
        self._manager = manager

    async def __aenter__(self) -> Transaction:
        return self._manager.__enter__()

    async def __aexit__(self, *error: Any) -> None:
        self._manager.__exit__(*error)


def transaction(
    database: Any,
    *,
    retries: int = 0,
    backoff: float | datetime.timedelta = 1.0,
    key: Callable[..., Any] | None = None,
    no_retry: Exceptions = (),
    undo: Callable[..., Any] | None = None,
) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Make a function a step that runs in a database transaction, and takes effect exactly once.

    The function gets a session of SQLAlchemy or a connection of psycopg before its caller's arguments. The transaction
    commits when the function returns, and is rolled back when it raises. Outside of a task it is a plain transaction.

    Args:
        database: a PostgreSQL URL or a pool for psycopg, an engine or a session factory of SQLAlchemy, or a function
            that returns one of them. A coroutine function needs their asynchronous kinds.
        retries: as for ``yr.step``. Each try is a new transaction.
        backoff: as for ``yr.step``.
        key: as for ``yr.step``. It gets the caller's arguments.
        no_retry: as for ``yr.step``.
        undo: as for ``yr.step``, but called only if the transaction has committed, and always with its result.
    """

    def declare(function: Callable[..., Any]) -> Callable[..., Any]:
        if not inspect.isfunction(function):
            raise YRTypeError(errors.INVALID, message="write @yr.tasks.transaction(database) above a function")
        this = _DatabaseStep(function, database)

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
