"""Steps that return inside of a database transaction. Their records are true only if the transaction commits."""

from __future__ import annotations

import contextlib
import functools
import sys
from typing import Any, Callable

from yr._workloads.tasks.data.databases import is_a
from yr._workloads.tasks.data.journal import Record

# The values of Record.transaction; it is empty once the step's writes are known to stay.
OPEN, ROLLED_BACK = "open", "rolled back"
_HAS_WRITTEN = "select 1 where txid_current_if_assigned() is not null"  # PostgreSQL assigns an ID at the first write


class Transactions:
    """The open transactions of one attempt, each with the steps that ran in it."""

    def __init__(self, enqueue: Callable[[Record], None]) -> None:
        self._enqueue = enqueue
        self._open: dict[int, tuple[Any, list[Record]]] = {}  # by the id of the connection

    def track(self, record: Record, closable: list[Any]) -> None:
        """After a step returns, check its connections and Django's for open transactions."""
        django = sys.modules.get("django.db")
        for given in [*closable, *(django.connections.all() if django and _has_settings() else ())]:
            connection = _connection_of(given)
            if _has_uncommitted_writes(connection):
                record.transaction = OPEN
                self._open.setdefault(id(connection), (connection, []))[1].append(record)
                if _is_sqlite(connection):
                    connection.set_trace_callback(functools.partial(self._trace, id(connection)))

    def _trace(self, key: int, sql: str) -> None:
        if sql.lstrip()[:6].upper().startswith(("COMMIT", "END")):
            self._mark(key, "")

    def settle(self) -> None:
        """Forget transactions that have ended in the ordinary course of the task, which a replay repeats."""
        for key, (connection, _) in list(self._open.items()):
            if not _has_uncommitted_writes(connection):
                self._mark(key, "")

    def conclude(self) -> None:
        """Mark as rolled back the SQLite transactions that ended while a sleep or a failure unwound the task."""
        for key, (connection, _) in list(self._open.items()):
            if _is_sqlite(connection) and not _in_transaction(connection):
                self._mark(key, ROLLED_BACK)
        self._open.clear()

    def _mark(self, key: int, state: str) -> None:
        for record in self._open.pop(key, (None, []))[1]:
            record.transaction = state
            self._enqueue(record)


def _has_settings() -> bool:
    return bool(sys.modules["django.conf"].settings.configured)


def _is_sqlite(value: Any) -> bool:
    return is_a(value, "sqlite3", "Connection")


def _connection_of(given: Any) -> Any:
    """Return the connection of a cursor, or the current session of a scoped session."""
    with contextlib.suppress(Exception):  # it is closed, or has no scope here
        if is_a(given, "sqlalchemy.orm", "scoped_session") or is_a(
            given, "sqlalchemy.ext.asyncio", "async_scoped_session"
        ):
            return given() if given.registry.has() else None
        if hasattr(type(given), "fetchone"):
            return given.connection
    return given


def _has_uncommitted_writes(connection: Any) -> bool:
    """Return whether a rollback may lose something. Drivers begin a transaction for a read too."""
    if not _in_transaction(connection):
        return False
    with contextlib.suppress(Exception):  # the driver cannot tell
        return _has_written(connection)
    return True


def _has_written(connection: Any) -> bool:
    connection = getattr(connection, "sync_session", getattr(connection, "sync_connection", connection))
    if is_a(connection, "sqlalchemy.orm", "Session"):
        unflushed = connection.new or connection.dirty or connection.deleted
        in_use = {entry[0] for entry in connection.get_transaction()._connections.values()}
        return bool(unflushed) or any(map(_has_written, in_use))
    if is_a(connection, "sqlalchemy", "Connection"):
        return _has_written(connection.connection.driver_connection)
    if _is_sqlite(connection):
        return bool(connection.in_transaction)
    if (status := connection.info.transaction_status) != 2:  # libpq: idle in a transaction
        return bool(status)  # 0: idle without one
    if is_a(connection, "psycopg", "AsyncConnection"):
        result = connection.pgconn.exec_(_HAS_WRITTEN.encode())
        return bool(result.ntuples or result.error_message)
    with connection.cursor() as cursor:
        cursor.execute(_HAS_WRITTEN)
        return bool(cursor.rowcount)


def _in_transaction(connection: Any) -> bool:
    """Ask a connection of sqlite3, SQLAlchemy, Django, asyncpg or psycopg."""
    with contextlib.suppress(Exception):  # it is closed
        for name in ("in_transaction", "in_atomic_block", "is_in_transaction"):
            if (state := getattr(connection, name, None)) is not None:
                return (state() if callable(state) else state) is True
        return connection.info.transaction_status in (2, 3)  # libpq: in a transaction, in a failed one
    return False
