"""Opens a transaction with SQLAlchemy or psycopg, behind one interface. It imports neither until it is given one."""

from __future__ import annotations

import contextlib
import dataclasses
import importlib
import inspect
import re
import sys
from collections.abc import AsyncIterator, Iterator
from typing import Any

from yr.exception import YRTypeError

from . import errors


def is_a(value: Any, module: str, name: str) -> bool:
    """``isinstance`` for a class of a module that may not be imported."""
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


@dataclasses.dataclass
class Transaction:
    """An open transaction."""

    handle: Any  # a session of SQLAlchemy, or a connection of psycopg
    dialect: str = "postgresql"

    def execute(self, sql: str, **parameters: Any) -> Any:
        """Run a statement with ``:name`` parameters. Await the result if the handle is asynchronous."""
        if hasattr(self.handle, "get_bind"):
            return self.handle.execute(sys.modules["sqlalchemy"].text(sql), parameters)
        cursor = self.handle.cursor(row_factory=sys.modules["psycopg.rows"].tuple_row)
        return cursor.execute(re.sub(r":(\w+)", r"%(\1)s", sql), parameters)


def _of_session(session: Any) -> Transaction:
    dialect = session.get_bind().dialect.name
    if dialect not in ("postgresql", "sqlite"):
        raise YRTypeError(errors.INVALID, message=f"a transaction step needs PostgreSQL or SQLite, not {dialect}")
    getattr(session, "sync_session", session).expire_on_commit = False  # a returned object equals its stored copy
    return Transaction(session, dialect)


def _unsupported(source: Any, kind: str) -> YRTypeError:
    text = (
        f"the database of this transaction step is a {type(source).__name__}; give a PostgreSQL URL, {kind} engine or"
        f" session factory of SQLAlchemy, {kind} pool of psycopg, or a function that returns one of them"
    )
    return YRTypeError(errors.INVALID, message=text)


@contextlib.contextmanager
def begin(source: Any) -> Iterator[Transaction]:
    """Run a block in a new transaction, which commits unless the block raises."""
    while callable(source):
        source = source()
    if is_a(source, "sqlalchemy", "Engine"):
        source = importlib.import_module("sqlalchemy.orm").Session(source)
    if is_a(source, "sqlalchemy.orm", "Session"):
        with source, source.begin():
            yield _of_session(source)
    elif isinstance(source, str) or is_a(source, "psycopg_pool", "ConnectionPool"):
        opened = importlib.import_module("psycopg").connect(source) if isinstance(source, str) else source.connection()
        with opened as connection, connection.transaction():
            yield Transaction(connection)
    else:
        raise _unsupported(source, "a synchronous")


@contextlib.asynccontextmanager
async def begin_async(source: Any) -> AsyncIterator[Transaction]:
    """``begin`` for a coroutine."""
    while callable(source):
        source = await resolved(source())
    if is_a(source, "sqlalchemy.ext.asyncio", "AsyncEngine"):
        source = sys.modules["sqlalchemy.ext.asyncio"].AsyncSession(source)
    if is_a(source, "sqlalchemy.ext.asyncio", "AsyncSession"):
        async with source, source.begin():
            yield _of_session(source)
    elif isinstance(source, str) or is_a(source, "psycopg_pool", "AsyncConnectionPool"):
        connect = importlib.import_module("psycopg").AsyncConnection.connect
        opened = await connect(source) if isinstance(source, str) else source.connection()
        async with opened as connection, connection.transaction():
            yield Transaction(connection)
    else:
        raise _unsupported(source, "an asynchronous")


async def resolved(value: Any) -> Any:
    """Await a value if it is awaitable."""
    return await value if inspect.isawaitable(value) else value
