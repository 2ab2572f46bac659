"""Steps that own a transaction, and the detection of open transactions, on a real PostgreSQL."""

import contextlib
import functools
import os
import signal

import psycopg
import psycopg_pool
import pytest
import sqlalchemy
import yr
from node import TIMEOUT, pause, until
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import create_async_engine
from yr import tasks, testing

pytestmark = pytest.mark.long

KINDS = ["psycopg", "pool", "sqlalchemy", "async psycopg", "async sqlalchemy"]
INSERT = "insert into ledger values (10)"


def ledger(db):
    return sorted(cents for (cents,) in db.execute("select cents from ledger"))


def database(kind, url):
    if kind == "pool":
        return psycopg_pool.NullConnectionPool(url, open=True, kwargs={"row_factory": psycopg.rows.dict_row})
    if "psycopg" in kind:
        return url
    create = create_async_engine if "async" in kind else sqlalchemy.create_engine
    return create(url.replace("postgresql:", "postgresql+psycopg:"), poolclass=sqlalchemy.NullPool)


def execute(handle, sql):
    return handle.execute(sqlalchemy.text(sql) if "sqlalchemy" in type(handle).__module__ else sql)


@yr.task
async def deposit(kind, url, sql=INSERT):
    """Returns the attempt whose transaction has committed."""
    declare = tasks.transaction(functools.partial(database, kind, url))
    tasks.emit(os.getpid())

    @declare
    def plain(handle):
        execute(handle, sql)
        return tasks.current().number

    @declare
    async def awaited(handle):
        await execute(handle, sql)
        return tasks.current().number

    return await awaited() if "async" in kind else plain()


def hold(db, moment):
    """Make a transaction wait for lock 1, in its insert or in its commit."""
    db.execute(
        "create function hold() returns trigger language plpgsql as"
        " 'begin perform pg_advisory_xact_lock(1); return null; end';"
        f"create constraint trigger t after insert on ledger initially {moment} for each row execute function hold();"
        "select pg_advisory_lock(1)"
    )


def blocked(db):
    return [pid for (pid,) in db.execute("select pid from pg_locks where not granted")]


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("moment", ["before", "during", "after"])
def test_a_kill_around_the_commit_has_one_effect(node, server, db, kind, moment):
    hold(db, "immediate" if moment == "before" else "deferred")
    run = deposit.start(kind, server)
    worker = (next(iter(run.stream()), None) or run.result()).value
    until(lambda: blocked(db))
    if moment == "after":
        pause(worker)
        db.execute("select pg_advisory_unlock_all()")
        until(lambda: ledger(db))
    os.kill(worker, signal.SIGKILL)
    if moment != "after":
        until(lambda: len(blocked(db)) == 2)  # the next attempt waits for the transaction of the dead worker
        db.execute("select pg_advisory_unlock_all()")
    assert run.result(TIMEOUT) == (2 if moment == "before" else 1)
    assert (ledger(db), run.status().attempts) == ([10], 2)


@pytest.mark.parametrize(("moment", "expected"), [("immediate", []), ("deferred", [-10, 10])])
def test_an_interrupted_step_is_undone_only_if_it_committed(node, server, db, moment, expected):
    @tasks.transaction(server)
    def refund(connection, cents):
        connection.execute("insert into ledger values (%s)", [-cents])

    @tasks.transaction(server, undo=refund)
    def charge(connection):
        connection.execute("insert into ledger values (10)")
        return 10

    @yr.task(crashes=0)
    def order():
        tasks.emit(os.getpid())
        charge()

    hold(db, moment)
    run = order.start()
    worker = (next(iter(run.stream()), None) or run.result()).value
    until(lambda: blocked(db))
    os.kill(worker, signal.SIGKILL)
    until(lambda: len(blocked(db)) == 2)
    db.execute("select pg_advisory_unlock_all()")
    with pytest.raises(tasks.Failed):
        run.result(TIMEOUT)
    assert (ledger(db), run.status().warnings) == (expected, ())


def test_a_commit_that_the_server_aborts_fails_the_step(node, server, db):
    hold(db, "deferred")
    run = deposit.start("psycopg", server)
    db.execute("select pg_terminate_backend(%s)", until(lambda: blocked(db)))
    with pytest.raises(tasks.Failed, match=r"AdminShutdown|OperationalError"):
        run.result(TIMEOUT)
    assert ledger(db) == []


@pytest.mark.parametrize("outage", [2, 60])
def test_a_commit_whose_confirmation_is_lost_is_no_failure(server, db, outage):
    sessions, refusals = orm.sessionmaker(database("sqlalchemy", server)), []

    def connect():
        if refusals:
            raise refusals.pop()
        return sessions

    def lose_confirmation(connection):
        connection.connection.commit()
        refusals.extend([ConnectionError()] * outage)
        raise ConnectionError

    @tasks.transaction(connect)
    def add(session):
        execute(session, INSERT)
        sqlalchemy.event.listen(session.connection(), "commit", lose_confirmation)
        return "added"

    with testing.Simulator():
        run = yr.task(lambda: add()).start()
        if outage == 60:
            with pytest.raises(tasks.Failed, match="UnknownCommit"):
                run.result()
            run.retry()
        assert (run.result(), ledger(db)) == ("added", [10])


def test_equal_transactions_in_a_retried_step_each_take_effect_once(server, db):
    add, failures = tasks.transaction(server)(lambda connection: connection.execute(INSERT).rowcount), [OSError]

    @yr.step(retries=1)
    def twice():
        add(), add()
        if failures:
            raise failures.pop()

    with testing.Simulator() as simulator:
        simulator.crash_after(twice, recorded=False)
        yr.task(lambda: twice()).start().result()
    assert ledger(db) == [10, 10]
    assert (add(), ledger(db)) == (1, [10, 10, 10]), "outside of a task it is a plain transaction"


def test_sqlite_commits_once_and_a_step_may_not_commit_itself(tmp_path):
    engine = sqlalchemy.create_engine(f"sqlite:///{tmp_path}/db", poolclass=sqlalchemy.NullPool)
    run_sql = tasks.transaction(engine)(lambda session, sql: execute(session, sql).rowcount)
    commit = tasks.transaction(engine)(lambda session: session.commit())
    run_sql("create table ledger (cents int)")
    with testing.Simulator() as simulator:
        simulator.crash_after(recorded=False)
        yr.task(lambda: run_sql(INSERT)).start().result()
        with pytest.raises(tasks.Failed, match="its own transaction"):
            yr.task(lambda: commit()).start().result()
    assert run_sql("delete from ledger") == 1


@pytest.mark.parametrize("kind", ["connection", "cursor", "session", "scoped session", "sqlalchemy connection"])
@pytest.mark.parametrize("commits", [False, True])
def test_only_uncommitted_writes_are_an_open_transaction(server, db, kind, commits):
    @yr.step
    def write(handle):
        execute(handle, INSERT)
        if commits:
            (handle.connection if kind == "cursor" else handle).commit()
        execute(handle, "select * from ledger")

    @yr.task
    def sleeper():
        engine = database("sqlalchemy", server)
        sessions = orm.sessionmaker(engine)
        opens = {
            "session": sessions,
            "scoped session": lambda: orm.scoped_session(sessions),
            "sqlalchemy connection": engine.connect,
        }
        with contextlib.closing(opens.get(kind, lambda: psycopg.connect(server))()) as handle:
            write(handle.cursor() if kind == "cursor" else handle)
            tasks.sleep(1)

    outcome = contextlib.nullcontext() if commits else pytest.raises(tasks.Failed, match="OpenTransaction")
    with testing.Simulator(), outcome:
        sleeper.start().result()
    assert ledger(db) == [10] * commits
