"""Starts of tasks that wait for the commit of Django's transactions."""

from __future__ import annotations

import logging
import sys
from typing import Any, Callable, NoReturn

from yr._base import django as _django, edition as _edition
from yr._workloads.tasks.data import errors
from yr._workloads.tasks.handles.run import Run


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


def defer(name: str, connections: list[Any], count: int, start: Callable[[], list[Run[Any]]]) -> list[Run[Any]]:
    """Call ``start`` once the transactions of all connections have committed. Return the handles of its runs."""
    pending = _PendingStart(name, connections, count, start)
    for connection in connections:
        connection.on_commit(pending.committed)
    return list(pending.runs)


class _PendingStart:
    def __init__(self, name: str, connections: list[Any], count: int, start: Callable[[], list[Run[Any]]]) -> None:
        self.name, self._connections, self._start = name, connections, start
        self.runs: list[Run[Any]] = [_PendingRun(self) for _ in range(count)]
        self._uncommitted = len(connections)
        self._failure = ""

    def committed(self) -> None:
        self._uncommitted -= 1
        if self._uncommitted:
            return
        try:
            started = self._start()
        except (errors.Cancelled, errors.TimedOut):  # of the task that has the transaction
            raise
        except Exception as e:
            self._failure = (
                f"the transaction has committed, but the start of task {self.name} has failed: {e}. Django skips the"
                " transaction's later starts and on_commit functions too; start these tasks again"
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
