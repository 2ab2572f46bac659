"""The table ``yr_step_results`` in the user's database: its definition, its rows, and the deletion of old rows."""

from __future__ import annotations

import asyncio
import dataclasses
import importlib
import os
import sys
import time
from typing import Any

from yr._workloads.tasks.data import client, databases, errors
from yr._workloads.tasks.data.databases import Transaction
from yr.exception import YRError

_NAME = "yr_step_results"
_CREATE = (
    f"create table if not exists {_NAME} (step_key text primary key, task_id text not null, result bytea,"
    " created timestamptz not null default current_timestamp)"
)
_FIND = (
    "select (pg_identify_object(cast('pg_class' as regclass), found, 0)).identity"
    f" from to_regclass('{_NAME}') as found where found is not null"
)
_CANNOT_CREATE = ("42501", "3F000")  # the SQLSTATE of a missing privilege, and of a missing schema

# A sweep examines the rows behind a random key, so it needs neither an index by age nor a stored position.
# It can delete more rows than the steps between two sweeps add.
_STEPS_PER_SWEEP, _SECONDS_PER_SWEEP = 100, 3600.0
_MAX_EXAMINED, _MAX_DELETED = 2000, 200
_REQUEST_TIMEOUT = 5.0  # seconds
_next_sweeps: dict[tuple[str, str, float], tuple[int, float]] = {}  # steps left and time, by URL, table and retention


def step_results_table(metadata: Any) -> Any:
    """Add the table of ``yr.tasks.transaction`` to a ``MetaData`` of SQLAlchemy, and return the ``Table``.

    Alembic and ``create_all`` then create the table, and Alembic does not propose to drop it.
    """
    sql = importlib.import_module("sqlalchemy")
    return sql.Table(
        _NAME,
        metadata,
        sql.Column("step_key", sql.Text, primary_key=True),
        sql.Column("task_id", sql.Text, nullable=False),
        sql.Column("result", sql.LargeBinary),
        sql.Column("created", sql.DateTime(timezone=True), nullable=False, server_default=sql.func.current_timestamp()),
        keep_existing=True,
    )


async def find(transaction: Transaction) -> Table | None:
    """Return the table, if the transaction's search path or the connection's default path has it."""
    if transaction.dialect == "sqlite":
        found = await transaction.rows("select name from sqlite_master where name = :name", name=_NAME)
    elif not (found := await transaction.rows(_FIND)):  # an earlier user of a pooled connection may have set the path
        ((path,),) = await transaction.rows("show search_path")
        await transaction.rows(f"select set_config('search_path', {databases.DEFAULT_SEARCH_PATH}, true)")
        found = await transaction.rows(_FIND)
        await transaction.rows("select set_config('search_path', :path, true)", path=path)
    return Table(transaction, found[0][0]) if found else None


async def create(transaction: Transaction) -> None:
    """Create the table, unless a concurrent transaction has done so."""
    if transaction.dialect == "sqlite":  # with the types that Alembic expects of step_results_table
        sql = _CREATE.replace("bytea", "blob").replace("timestamptz", "datetime").replace("primary", "not null primary")
        await transaction.rows(sql)
        return
    await transaction.rows(f"select pg_advisory_xact_lock(hashtext('{_NAME}'))")
    try:
        await transaction.rows(_CREATE)
    except Exception as e:
        if databases.sqlstate(e) not in _CANNOT_CREATE:
            raise
        raise errors.Fatal(
            f"step {transaction.step} did not run, because the table {_NAME} is missing and its role cannot create it."
            f" Run this in a migration: {_CREATE}; grant select, insert, update, delete on {_NAME} to ROLE"
        ) from e


@dataclasses.dataclass
class Table:
    """The table, as one open transaction sees it."""

    transaction: Transaction
    name: str  # with its schema, because the step's function may change the search path

    def _insert(self) -> str:
        return f"insert into {self.name} (step_key, task_id) values (:key, :task) on conflict (step_key)"

    async def claim(self, key: str, task: str) -> bytes:
        """Return the result of the committed transaction with this key, or else insert the key."""
        if await self.transaction.rows(f"{self._insert()} do nothing returning 1", key=key, task=task):
            return b""
        if not (result := await self.read(key)):
            raise self.transaction.ended_early()
        return result

    async def read(self, key: str) -> bytes:
        """Return the result under a key; empty if there is none."""
        rows = await self.transaction.rows(f"select result from {self.name} where step_key = :key", key=key)
        return bytes(rows[0][0] or b"") if rows else b""

    async def store(self, key: str, task: str, result: bytes) -> None:
        """Add the result to a claimed row. A plain update would make unrelated serializable transactions conflict."""
        sql = f"{self._insert()} do update set result = :result returning length(result)"
        if not (await self.transaction.rows(sql, key=key, task=task, result=result))[0][0]:
            raise self.transaction.ended_early()

    def is_sweep_due(self, retention: float) -> bool:
        """Count a step, and return whether the step has to call ``sweep``."""
        table, now = (self.transaction.address(), self.name, retention), time.monotonic()
        steps, due = _next_sweeps.get(table, (0, now))
        is_due = steps == 0 or now >= due
        _next_sweeps[table] = (_STEPS_PER_SWEEP, now + _SECONDS_PER_SWEEP) if is_due else (steps - 1, due)
        return is_due

    async def sweep(self, retention: float) -> None:
        """Delete some rows that are older than ``retention`` seconds, and whose tasks can never run again."""
        rows = await self._old_rows(retention)
        if not (tasks := {task for _, task in rows}):
            return
        finished = await asyncio.to_thread(_finished, tasks) if self.transaction.is_async else _finished(tasks)
        if keys := {f"key{n}": key for n, (key, task) in enumerate(rows) if task in finished}:
            marks = ", ".join(f":{name}" for name in keys)
            try:
                async with self.transaction.savepoint():
                    await self.transaction.rows(f"delete from {self.name} where step_key in ({marks})", **keys)
            except Exception as e:
                if not databases.sqlstate(e) or databases.is_conflict(e):
                    raise
                print(f"yr: warning: old rows stay in {self.name}: {getattr(e, 'orig', e)}", file=sys.stderr)

    async def _old_rows(self, retention: float) -> list[Any]:
        if self.transaction.dialect == "sqlite":
            cutoff = f"datetime('now', '-{retention:f} seconds')"
        else:
            cutoff = f"current_timestamp - make_interval(secs => {retention:f})"
        behind, before = (
            f"select * from (select step_key, task_id, created from {self.name} where step_key {side} :start"
            f" order by step_key limit {_MAX_EXAMINED}) as part"
            for side in (">=", "<")
        )
        return await self.transaction.rows(
            f"select step_key, task_id from ({behind} union all {before} limit {_MAX_EXAMINED}) as examined"
            f" where created < {cutoff} limit {_MAX_DELETED}",
            start=os.urandom(16).hex(),
        )


def _finished(tasks: set[str]) -> set[str]:
    """Return the tasks that the cluster has deleted after their retention."""
    finished, deadline = set(), time.monotonic() + _REQUEST_TIMEOUT
    for task in tasks:
        try:
            client.post("/wait", {"ids": [task], "seconds": 0}, _REQUEST_TIMEOUT)
        except errors.NotFound:
            finished.add(task)
        except YRError as e:  # the task is of another tenant, or the cluster does not answer
            if isinstance(e, errors.TaskError):  # the attempt has to stop
                raise
        if time.monotonic() > deadline:
            break
    return finished
