"""Opens a transaction with SQLAlchemy or psycopg, behind one interface. It imports neither until it is given one.

Everything is written once, as coroutines. With a synchronous driver they never suspend, and need no event loop.
"""

from __future__ import annotations

import contextlib
import enum
import importlib
import inspect
import re
import sys
from collections.abc import AsyncIterator
from typing import Any, Callable

from yr._workloads.tasks.data import errors
from yr.exception import YRTypeError

_CONFLICTS = ("40001", "40P01")  # the SQLSTATE of a serialization failure, and of a deadlock
_SERVER_IS_FULL = re.compile("too many clients|too many connections|remaining connection slots")  # has no SQLSTATE
_READS = re.compile(r"\s*(select|show|set|begin|savepoint|release|rollback)\b", re.IGNORECASE)
_STATEMENT = "before_cursor_execute"  # the event of SQLAlchemy
DEFAULT_SEARCH_PATH = "(select reset_val from pg_settings where name = 'search_path')"
_IDENTITY = (
    f"select extract(epoch from pg_postmaster_start_time()), current_database(), session_user, {DEFAULT_SEARCH_PATH}"
)


class Isolation(enum.IntEnum):
    """An isolation level. A worker of 0.3.0 cannot unpickle this class, and so cannot ignore a step's level."""

    READ_COMMITTED, REPEATABLE_READ, SERIALIZABLE = 1, 2, 3

    @classmethod
    def named(cls, name: object) -> Isolation | None:
        """Return the level with a name of SQL or SQLAlchemy, if there is one."""
        return cls.__members__.get(str(name).upper().replace(" ", "_"))

    @property
    def sql(self) -> str:
        """The level's name in SQL."""
        return self.name.lower().replace("_", " ")


class NeedsOptions(BaseException):
    """The function has asked for execution options, which SQLAlchemy applies only before a transaction begins."""

    def __init__(self, options: dict[str, Any]) -> None:
        self.options = options


def is_a(value: Any, module: str, name: str) -> bool:
    """``isinstance`` for a class of a module that may not be imported."""
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


async def resolved(value: Any) -> Any:
    """Await a value if it is awaitable."""
    return await value if inspect.isawaitable(value) else value


@contextlib.asynccontextmanager
async def _entered(manager: Any) -> AsyncIterator[Any]:
    """Enter a synchronous or an asynchronous context manager."""
    if hasattr(manager, "__aenter__"):
        async with manager as value:
            yield value
    else:
        with manager as value:
            yield value


def sqlstate(error: BaseException) -> str | None:
    """Return PostgreSQL's code of an error."""
    original = getattr(error, "orig", error)
    return getattr(original, "sqlstate", None) or getattr(original, "pgcode", None)


def is_conflict(error: BaseException) -> bool:
    """Return whether a transaction has failed only because of concurrent transactions."""
    if is_a(original := getattr(error, "orig", error), "sqlite3", "OperationalError"):
        return "database is locked" in str(original)
    return sqlstate(error) in _CONFLICTS


def lacks_connection(error: BaseException) -> bool:
    """Return whether an error of ``begin`` means that all connections of the server or the engine are in use."""
    return is_a(error, "sqlalchemy.exc", "TimeoutError") or bool(_SERVER_IS_FULL.search(str(error)))


class Transaction:
    """One transaction of psycopg. ``of`` creates it, and ``begin`` opens it."""

    dialect = "postgresql"
    handle: Any  # what the step's function gets
    stores_result = False  # yr writes in it, so it cannot be read-only
    schema_map: Any = None  # SQLAlchemy's schema_translate_map

    def __init__(self, source: Any, is_async: bool, step: str) -> None:
        self.source = source  # a URL, a pool or an engine
        self.is_async, self.step = is_async, step

    def address(self) -> str:
        """Return the database's URL, which may contain a password."""
        return str(getattr(self.source, "conninfo", self.source))

    @contextlib.asynccontextmanager
    async def begin(self, isolation: Isolation | None, options: dict[str, Any]) -> AsyncIterator[None]:
        """Run a block in the transaction, which commits unless the block raises. ``options`` are for SQLAlchemy."""
        if isinstance(self.source, str):
            psycopg = importlib.import_module("psycopg")
            opened = await resolved((psycopg.AsyncConnection if self.is_async else psycopg).connect(self.source))
        else:
            opened = self.source.connection()
        async with _entered(opened) as self.handle, self.savepoint():
            await self._set_isolation(isolation)
            yield

    @contextlib.asynccontextmanager
    async def savepoint(self) -> AsyncIterator[None]:
        """Run a block whose writes are rolled back if it raises. In psycopg, the outermost one is the transaction."""
        async with _entered(self.handle.transaction()):
            yield
            return
        raise self.ended_early()  # psycopg has swallowed a Rollback exception

    async def _set_isolation(self, isolation: Isolation | None) -> None:
        if isolation and self.dialect == "postgresql":  # SQLite is always serializable
            await self.rows(f"set transaction isolation level {isolation.sql}")

    async def isolation(self) -> Isolation:
        """Return the level that the open transaction has."""
        if self.dialect == "sqlite":
            return Isolation.SERIALIZABLE
        return Isolation.named((await self.rows("show transaction_isolation"))[0][0]) or Isolation.READ_COMMITTED

    async def rows(self, sql: str, **parameters: Any) -> list[Any]:
        """Run a statement with ``:name`` parameters, and return its rows."""
        cursor = self.handle.cursor(row_factory=sys.modules["psycopg.rows"].tuple_row)
        await resolved(cursor.execute(re.sub(r":(\w+)", r"%(\1)s", sql.replace("%", "%%")), parameters))
        return await resolved(cursor.fetchall()) if cursor.description else []

    @contextlib.asynccontextmanager
    async def guarded(self, not_atomic: Callable[[str], None]) -> AsyncIterator[None]:
        """Run a step's function in this block. ``not_atomic`` is called before a write outside of the transaction."""
        yield

    async def can_replace(self, other: Transaction) -> bool:
        """Return whether this open transaction has the kind of handle and the tables of one that has not begun."""
        if any(
            getattr(self, name) != getattr(other, name) for name in ("__class__", "is_async", "dialect", "schema_map")
        ):
            return False
        if getattr(self.source, "pool", self.source) == getattr(other.source, "pool", other.source):
            return True
        if self.dialect == "sqlite":
            file = self.source.url.database
            return file == other.source.url.database and file not in (None, "", ":memory:")
        async with other.begin(None, {}):  # URLs cannot tell, because engines and pools take further arguments
            return await other.rows(_IDENTITY) == await self.rows(_IDENTITY)

    def ended_early(self) -> errors.Fatal:
        """Return the error for a function that has ended the transaction."""
        return errors.Fatal(
            f"step {self.step} may not commit or roll back its own transaction. If it has done so with SQL, it may have"
            " taken effect in part. Return to commit, raise to roll back, or use a savepoint."
        )


class _SessionTransaction(Transaction):
    """One transaction of a session of SQLAlchemy."""

    def __init__(self, session: Any, is_async: bool, step: str) -> None:
        self.handle, self._session = session, getattr(session, "sync_session", session)
        super().__init__(_engine_of(self._session, step), is_async, step)
        self.dialect = self.source.dialect.name
        self.schema_map = self.source.get_execution_options().get("schema_translate_map")
        if self.dialect not in ("postgresql", "sqlite"):
            text = f"a transaction step needs PostgreSQL or SQLite, not {self.dialect}"
            raise YRTypeError(errors.INVALID, message=text)

    def address(self) -> str:
        return str(self.source.engine.url)

    async def _run(self, function: Callable[[], Any]) -> Any:
        """Call a function that uses the synchronous interface."""
        return await self.handle.run_sync(lambda _: function()) if self.is_async else function()

    @contextlib.asynccontextmanager
    async def begin(self, isolation: Isolation | None, options: dict[str, Any]) -> AsyncIterator[None]:
        self._session.expire_on_commit = False  # a returned object equals its stored copy
        self._session.bind = self._session.bind or self.source  # a joined step may lack the session's binds
        self._options = options
        async with _entered(self.handle), _entered(self.handle.begin()):
            await self._run(self._connect)
            if isolation and (requested := Isolation.named(options.get("isolation_level"))):
                isolation = max(isolation, requested)
            await self._set_isolation(isolation)
            yield

    def _connect(self) -> None:
        """Take a connection, and begin a transaction on it where the driver would not."""
        self._connection = self._session.connection({"bind": self.source}, self._options)
        pooled, dialect = self._connection.connection, self.source.dialect
        autocommit = getattr(pooled.dbapi_connection, "autocommit", False) is True
        skips_rollback = getattr(dialect, "skip_autocommit_rollback", False) and dialect.detect_autocommit_setting(
            pooled
        )
        if skips_rollback or (autocommit and dialect.driver != "psycopg"):
            raise errors.Fatal(
                f"step {self.step} did not run, because its engine is in autocommit mode and cannot roll back."
                " Give the step an engine without autocommit."
            )
        if autocommit:
            self._connection.exec_driver_sql("begin")
        elif self.dialect == "sqlite" and not pooled.driver_connection.in_transaction:
            self._connection.exec_driver_sql("begin immediate")

    @contextlib.asynccontextmanager
    async def savepoint(self) -> AsyncIterator[None]:
        async with _entered(self.handle.begin_nested()):
            await self._run(lambda: self._session.connection({"bind": self.source}))  # sends SAVEPOINT now
            yield

    async def rows(self, sql: str, **parameters: Any) -> list[Any]:
        result = await self._run(lambda: self._connection.execute(sys.modules["sqlalchemy"].text(sql), parameters))
        return list(result) if result.returns_rows else []

    @contextlib.asynccontextmanager
    async def guarded(self, not_atomic: Callable[[str], None]) -> AsyncIterator[None]:
        events, cleanup = sys.modules["sqlalchemy.event"], contextlib.ExitStack()

        def listen(target: Any, name: str, listener: Callable[..., None]) -> None:
            events.listen(target, name, listener)
            cleanup.callback(events.remove, target, name, listener)

        def refuse_commit(connection: Any) -> None:
            connection.connection.rollback()
            raise self.ended_early()

        def check_statement(connection: Any, _cursor: Any, statement: str, *_: Any) -> None:
            if not _READS.match(statement):
                not_atomic(f"step {self.step} writes through a second engine, {connection.engine.url.database}")

        def watch(_session: Any, _transaction: Any, connection: Any) -> None:
            if connection is not self._connection and not events.contains(connection, _STATEMENT, check_statement):
                listen(connection, _STATEMENT, check_statement)

        with cleanup:
            if "connection" not in vars(self._session):  # otherwise the step has joined, and these are in place
                listen(self._connection, "commit", refuse_commit)
                listen(self._session, "after_begin", watch)
                self._session.connection = self._connection_with_options
                cleanup.callback(delattr, self._session, "connection")
            yield
            if not self._connection.in_transaction():
                raise self.ended_early()
            await resolved(self.handle.flush())  # the stored result has its generated keys

    def _connection_with_options(self, bind_arguments: Any = None, execution_options: Any = None) -> Any:
        """Replace ``Session.connection``, which ignores options once yr has used the connection."""
        original = type(self._session).connection
        arguments = dict(bind_arguments or {})
        if (arguments.get("bind") or self._session.get_bind(**arguments)) is not self.source:
            return original(self._session, bind_arguments, execution_options)
        wanted = dict(execution_options or {})
        if self.stores_result:
            wanted.pop("postgresql_readonly", None)
        if any(self._options.get(name, value) != value for name, value in wanted.items()):
            raise errors.Fatal(
                f"step {self.step} asks for {wanted} in a transaction that has {self._options}."
                " Use the same options in a step and in the steps that it calls."
            )
        if wanted.keys() - self._options.keys():
            raise NeedsOptions(wanted)
        return original(self._session, bind_arguments)


def _engine_of(session: Any, step: str) -> Any:
    """Return the engine that stores a session's result: its default, or else the only one in its ``binds``."""
    with contextlib.suppress(sys.modules["sqlalchemy.exc"].UnboundExecutionError):
        return session.get_bind()
    binds = session.binds if hasattr(session, "binds") else session._Session__binds  # private before SQLAlchemy 2.1
    if len(engines := set(binds.values())) != 1:
        raise errors.Fatal(
            f"step {step} did not run, because its session has {len(engines)} engines and no default, and a transaction"
            " covers one. Give the session factory the engine that the step writes to as bind=."
        )
    return engines.pop()


async def of(source: Any, is_async: bool, step: str) -> Transaction:
    """Return a transaction that has not begun, for the ``database`` of the step with this name."""
    while callable(source):
        source = await resolved(source()) if is_async else source()
    prefix, sessions = ("Async", "sqlalchemy.ext.asyncio") if is_async else ("", "sqlalchemy.orm")
    if is_a(source, sessions if is_async else "sqlalchemy", f"{prefix}Engine"):
        source = getattr(importlib.import_module(sessions), f"{prefix}Session")(source)
    if is_a(source, sessions, f"{prefix}Session"):
        return _SessionTransaction(source, is_async, step)
    if isinstance(source, str) or is_a(source, "psycopg_pool", f"{prefix}ConnectionPool"):
        return Transaction(source, is_async, step)
    kind = "an asynchronous" if is_async else "a synchronous"
    text = (
        f"the database of this transaction step is a {type(source).__name__}; give a PostgreSQL URL, {kind} engine or"
        f" session factory of SQLAlchemy, {kind} pool of psycopg, or a function that returns one of them"
    )
    raise YRTypeError(errors.INVALID, message=text)
