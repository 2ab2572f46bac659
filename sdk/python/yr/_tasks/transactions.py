"""Steps that return inside of a database transaction. Their records are true only if the transaction commits."""

from __future__ import annotations

import contextlib
import functools
import sys
from typing import TYPE_CHECKING, Any

from .journal import Record

if TYPE_CHECKING:
    from .calls import Steps

# The values of Record.transaction; it is empty once the step's writes are known to stay.
OPEN, ROLLED_BACK = "open", "rolled back"


class Transactions:
    """The open transactions of one attempt, each with the steps that ran in it."""

    def __init__(self, steps: Steps) -> None:
        self._steps = steps
        self._open: dict[int, tuple[Any, list[Record]]] = {}  # by the id of the connection

    def track(self, record: Record, closable: list[Any]) -> None:
        """After a step returns, check its connections and Django's for open transactions."""
        django = sys.modules.get("django.db")
        for given in [*closable, *(django.connections.all() if django and _has_settings() else ())]:
            connection = getattr(given, "connection", given) if _is_sqlite(given, "Cursor") else given
            if _in_transaction(connection):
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
            if not _in_transaction(connection):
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
            self._steps.enqueue(record)


def _has_settings() -> bool:
    return bool(sys.modules["django.conf"].settings.configured)


def _is_sqlite(value: Any, name: str = "Connection") -> bool:
    return isinstance(value, getattr(sys.modules.get("sqlite3"), name, ()))


def _in_transaction(connection: Any) -> bool:
    """Ask a connection of sqlite3, SQLAlchemy, Django, asyncpg or psycopg."""
    with contextlib.suppress(Exception):  # it is closed
        for name in ("in_transaction", "in_atomic_block", "is_in_transaction"):
            if (state := getattr(connection, name, None)) is not None:
                return (state() if callable(state) else state) is True
        return connection.info.transaction_status in (2, 3)  # libpq: in a transaction, in a failed one
    return False
