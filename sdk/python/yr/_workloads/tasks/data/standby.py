"""A delayed task that makes a start if the starting process dies after its commit; see "Django" in the tasks' design.

The standby is a run of the same function, because that function's workers can reach the database. A worker recognizes
it by its only argument, and does not call the function.
"""

from __future__ import annotations

import asyncio
import sys
import time
from typing import Any, NamedTuple

from yr._base import django as _django
from yr._base.backoff import Backoff
from yr._workloads.tasks.data import client, errors

_MAX_WAIT = 60.0  # seconds for which a standby waits for the end of its transaction

# After a restart or a failover, an ID may be another transaction's. The server's start time tells of both.
_SERVER = "extract(epoch from pg_postmaster_start_time())::text"
_CURRENT = f"select {_SERVER}, case when not pg_is_in_recovery() then txid_current() end"
_STATUS = f"select case when {_SERVER} = %s then txid_status(%s) end"


def _query(connection: Any, sql: str, *parameters: Any) -> Any:
    """Return one row. The query bypasses Django's wrappers and its count of queries."""
    connection.ensure_connection()
    with connection.wrap_database_errors, connection.connection.cursor() as cursor:
        cursor.execute(sql, parameters)
        return cursor.fetchone()


def transaction_of(connection: Any) -> tuple[str, int | None]:
    """Return the server and the ID of a connection's transaction. Only a primary of PostgreSQL has an ID."""
    return _query(connection, _CURRENT) if connection.vendor == "postgresql" else ("", None)


class Standby(NamedTuple):
    """A start, and the transaction on which it depends. Stored inputs name this class."""

    request: dict[str, Any]
    database: str  # Django's alias
    server: str
    transaction: int | None

    async def run(self, own_id: str) -> str:
        """Make the start if the transaction has committed. Return what has happened."""
        return await asyncio.to_thread(self._run, own_id)

    def _run(self, own_id: str) -> str:
        if not self._has_committed():
            return "the transaction was rolled back, so nothing has started"
        # The standby's own queue has the values of the request.
        body = {**self.request, "queue": int(own_id[4:12], 16), "latest": False, "standby": own_id, "again": True}
        ids = client.post("/send-or-start" if "event" in body else "", body)
        return f"the transaction has committed, and has started {', '.join(ids)}"

    def _has_committed(self) -> bool:
        if self.transaction is None:
            raise self._unknown("only a primary server of PostgreSQL can tell")
        if not _django.is_ready() or self.database not in sys.modules["django.db"].connections:
            raise self._unknown("this task's worker has no such database in Django's settings")
        connection = sys.modules["django.db"].connections.create_connection(self.database)
        deadline, backoff = time.monotonic() + _MAX_WAIT, Backoff(0.01, 1.0)
        try:
            while (status := _query(connection, _STATUS, self.server, self.transaction)[0]) == "in progress":
                if time.monotonic() > deadline:
                    raise self._unknown("the transaction is still open, and `yr tasks retry` asks again")
                time.sleep(backoff.next())
        except sys.modules["django.db"].Error as e:
            raise self._unknown(f"the database has not answered ({e}), and `yr tasks retry` asks again") from e
        finally:
            connection.close()
        if status is None:
            raise self._unknown("the server has restarted, is another one, or has forgotten the transaction")
        return bool(status == "committed")

    def _unknown(self, why: str) -> errors.TaskError:
        text = (
            f"UnknownCommit: a process has not confirmed its start of this task with {'; '.join(self.request['shown'])}"
            f" after its transaction on the database {self.database!r}. It is unknown whether that has committed:"
            f" {why}. If the transaction's data exists and the task has no such run, start the task again"
        )
        return errors.TaskError(errors.CONFLICT, message=text)
