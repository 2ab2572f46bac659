"""Starts of tasks that wait for the commit of Django's transactions."""

from __future__ import annotations

import functools
import logging
import sys
from typing import Any, Callable, NoReturn

from yr._base import django as _django, edition as _edition
from yr._workloads.tasks.data import client, errors, standby
from yr._workloads.tasks.handles.run import Run

# Stores a start's standby and returns its ID. The arguments are the database's alias, its server and the transaction.
StoreStandby = Callable[[str, str, "int | None"], str]


def awaited(on_commit: bool | None) -> list[Any]:
    """hot: return the connections whose transactions a start must wait for. ``on_commit`` is the task's option."""
    if on_commit is False or not (found := _in_transactions()):
        return []
    if on_commit or _edition.has(_edition.Rule.START_ON_COMMIT):
        return found
    _edition.notice(_edition.Rule.START_ON_COMMIT)
    return []


def _in_transactions() -> list[Any]:
    return list(filter(_will_commit, _django.connections()))


def _will_commit(connection: Any) -> bool:
    """The blocks of a ``TestCase`` never commit, and without autocommit Django calls nothing at the commit."""
    blocks = getattr(connection, "atomic_blocks", [None])  # since Django 4.1
    is_users = any(not getattr(block, "_from_testcase", False) for block in blocks)
    return bool(connection.in_atomic_block and connection.commit_on_exit and is_users)


async def in_callers_transaction() -> Callable[..., Any] | None:
    """Return ``sync_to_async`` if the coroutine runs in ``async_to_sync`` for a thread that has a transaction."""
    asgiref = sys.modules.get("asgiref.sync")
    if not (asgiref and _django.is_ready() and getattr(asgiref.AsyncToSync.executors, "current", None)):
        return None
    return asgiref.sync_to_async if await asgiref.sync_to_async(_in_transactions)() else None


def needs_standby() -> bool:
    """Return whether a start that waits for a commit gets a standby."""
    if client.local:
        return False
    if not (has_rule := _edition.has(_edition.Rule.COMMIT_STANDBY)):
        _edition.notice(_edition.Rule.COMMIT_STANDBY)
    return has_rule


def defer(
    name: str,
    connections: list[Any],
    count: int,
    start: Callable[[], list[Run[Any]]],
    store_standby: StoreStandby | None = None,
) -> list[Run[Any]]:
    """Call ``start`` once the transactions of all connections have committed. Return the handles of its runs.

    ``store_standby`` is called just before the last of these commits.
    """
    pending = _PendingStart(name, connections, count, start)
    pending.store_standby = store_standby
    for connection in connections:
        connection.on_commit(pending.committed)
        if store_standby and not vars(connection).get("_yr_stores_standbys"):  # Django has no hook before a commit
            connection.commit = functools.partial(_commit, connection, connection.commit)
            connection._yr_stores_standbys = True
    return list(pending.runs)


def _commit(connection: Any, commit: Callable[[], None]) -> None:
    """Store the standbys, and commit. Django has already dropped the hooks of savepoints that were rolled back."""
    if connection.in_atomic_block:
        return commit()  # which Django refuses
    owners = (getattr(hook[1], "__self__", None) for hook in connection.run_on_commit)
    if due := [one for one in owners if isinstance(one, _PendingStart) and one.awaits_standby()]:
        try:
            server, transaction = standby.transaction_of(connection)
            for pending in due:
                pending.prepare(connection.alias, server, transaction)
        except BaseException:  # Django rolls back only after errors of the database
            try:
                connection.rollback()
            except Exception:
                connection.close()
            raise
    return commit()


class _PendingStart:
    def __init__(self, name: str, connections: list[Any], count: int, start: Callable[[], list[Run[Any]]]) -> None:
        self.name, self._connections, self._start = name, connections, start
        self.runs: list[Run[Any]] = [_PendingRun(self) for _ in range(count)]
        self._uncommitted = len(connections)
        self._failure = ""
        self.store_standby: StoreStandby | None = None
        self._standby = ""  # its ID

    def awaits_standby(self) -> bool:
        return self.store_standby is not None and self._uncommitted == 1

    def prepare(self, database: str, server: str, transaction: int | None) -> None:
        """Store the standby."""
        assert self.store_standby
        try:
            self._standby = self.store_standby(database, server, transaction)
        except (errors.Cancelled, errors.TimedOut):  # of the task that has the transaction
            raise
        except Exception as e:
            self._failure = (
                f"the transaction on the database {database!r} was rolled back, because the start of task {self.name}"
                f" could not be stored: {e}"
            )
            raise errors.TaskError(getattr(e, "code", errors.RAISED), message=self._failure) from e

    def committed(self) -> None:
        self._uncommitted -= 1
        if self._uncommitted:
            return
        try:
            started = self._start()
        except (errors.Cancelled, errors.TimedOut):  # of the task that has the transaction
            raise
        except Exception as e:
            advice = "start these tasks again"
            if self._standby:
                advice = f"do not repeat the starts, because standbys such as task {self._standby} will try them again"
            self._failure = (
                f"the transaction has committed, but the start of task {self.name} has failed: {e}. Django skips the"
                f" transaction's later starts and on_commit functions too; {advice}"
            )
            logging.getLogger(__name__).error(self._failure)  # the caller may take the exception for a rollback
            raise errors.TaskError(getattr(e, "code", errors.RAISED), message=self._failure) from e
        for handle, run in zip(self.runs, started):
            handle.__class__, handle.__dict__ = Run, vars(run)

    def refuse_use(self) -> NoReturn:
        """Raise the reason why the runs do not exist."""
        hooks = [hook[1] for connection in self._connections for hook in connection.run_on_commit]
        if self._failure:
            text = self._failure
        elif hooks.count(self.committed) == self._uncommitted:
            text = (
                f"task {self.name} starts when the transaction commits, and has no ID or result until then. Use its run"
                " after the atomic block (in a TestCase, after captureOnCommitCallbacks(execute=True)), name the run"
                " with options(key=...), or start it at once with options(on_commit=False)"
            )
        elif self._standby:
            text = (
                f"task {self.name} has not started: its commit or an on_commit function has failed. Its standby, task"
                f" {self._standby}, starts it if the transaction has committed"
            )
        else:
            text = f"task {self.name} has not started: its transaction was rolled back, or an on_commit function failed"
        raise errors.TaskError(errors.CONFLICT, message=text)


class _PendingRun(Run[Any]):
    """Becomes a plain ``Run`` at the commit. The cluster chooses the ID, which every use of a run needs."""

    def __init__(self, pending: _PendingStart) -> None:
        self._pending = pending

    def __repr__(self) -> str:
        return f"<run of {self._pending.name}, not started>"

    @property
    def id(self) -> str:  # type: ignore[override]
        self._pending.refuse_use()

    def __reduce__(self) -> NoReturn:
        self._pending.refuse_use()
