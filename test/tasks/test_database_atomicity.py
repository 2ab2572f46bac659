"""Database steps that nest, conflict, run out of connections or lack privileges, on PostgreSQL and SQLite."""

import asyncio
import concurrent.futures
import contextlib
import functools
import os

import psycopg
import pytest
import sqlalchemy
import yr
from node import TIMEOUT, until
from sqlalchemy import orm
from test_database_steps import INSERT, blocked, database, execute, hold, ledger
from yr import tasks, testing

pytestmark = pytest.mark.long

CONFLICT = "do 'begin raise sqlstate ''40001''; end'"


@pytest.fixture
def sim():
    with testing.Simulator() as simulator:
        yield simulator


@pytest.fixture
def source(request, server, db, tmp_path):
    """A function that makes a new engine or pool for each transaction, on a database with an empty ledger."""
    kind, _, autocommit = request.param.partition(" with ")
    make = functools.partial(database, kind, server)
    if kind == "sqlite":
        make = functools.partial(sqlite, tmp_path / "db")
    return (lambda: make().execution_options(isolation_level="AUTOCOMMIT")) if autocommit else make


def sources(*kinds):
    return pytest.mark.parametrize("source", kinds, indirect=True)


def sqlite(path):
    engine = sqlalchemy.create_engine(f"sqlite:///{path}", poolclass=sqlalchemy.NullPool, connect_args={"timeout": 0})
    if not os.path.exists(path):
        column(engine, "create table ledger (cents int)", "select 1")
    return engine


def column(source, *statements):
    """Run statements without yr, and return the sorted first column of the last."""
    source = source() if callable(source) else source
    is_engine = isinstance(source, sqlalchemy.Engine)
    with source.begin() if is_engine else psycopg.connect(getattr(source, "conninfo", source)) as connection:
        results = [execute(connection, sql) for sql in statements or ["select cents from ledger"]]
        return sorted(row[0] for row in results[-1])


def start(step, *args, **options):
    return yr.task(lambda: step(*args), **options).start()


def run_sql(source, **options):
    @tasks.transaction(source, **options)
    def run(handle, *statements):
        for sql in statements:
            execute(handle, sql)

    return run


@sources("psycopg", "pool", "sqlalchemy", "sqlite", "sqlalchemy with autocommit", "sqlite with autocommit")
@pytest.mark.parametrize("in_task", [True, False])
def test_inner_steps_commit_and_roll_back_with_the_outer_step(sim, source, in_task):
    failures = [OSError]

    @tasks.transaction(source)
    def add(handle, cents):
        execute(handle, f"insert into ledger values ({cents})")
        if cents < 0:
            raise ValueError

    @yr.step
    def ordinary():
        add(2)

    @tasks.transaction(source)
    def outer(handle):
        add(1)
        ordinary()
        with contextlib.suppress(ValueError):
            add(-1)
        execute(handle, "insert into ledger select sum(cents) from ledger")
        if failures:
            raise failures.pop()

    run = start(outer) if in_task else None
    with pytest.raises(tasks.Failed if run else OSError):
        run.result() if run else outer()
    assert column(source) == []
    if run:
        sim.crash_after(outer, recorded=False)
        run.retry()
        run.result()
        assert column(source, "select count(*) from yr_step_results") == [1]
        assert all("outer()" in one.call for one in sim.steps(run))
    else:
        outer()
    assert column(source) == [1, 2, 3]


@sources("async psycopg", "async sqlalchemy", "async sqlalchemy with autocommit")
@pytest.mark.parametrize("catches", [True, False])
def test_concurrent_inner_steps_have_their_own_savepoints(node, source, db, catches):
    @tasks.transaction(source)
    async def add(handle, cents):
        await execute(handle, f"insert into ledger values ({cents})")
        await asyncio.sleep(0)
        if cents % 2:
            raise ValueError

    @tasks.transaction(source)
    async def outer(handle):
        await asyncio.gather(*map(add, range(6)), return_exceptions=catches)

    @yr.task(strict=True)
    async def body():
        with contextlib.suppress(ValueError):
            await outer()
        await add(10)

    body.start().result(TIMEOUT)
    assert ledger(db) == ([0, 2, 4, 10] if catches else [10])


@pytest.mark.parametrize("other", ["library", "schema", "thread"])
@pytest.mark.parametrize("strict", [True, False])
def test_a_step_that_cannot_join_is_refused_or_reported(server, db, other, strict):
    different = {"library": database("sqlalchemy", server), "schema": f"{server}&options=-csearch_path%3Dx,public"}
    inner = run_sql(different.get(other, server))
    outcomes = ["select 1", CONFLICT]

    @tasks.transaction(server)
    def outer(connection):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(inner, INSERT).result() if other == "thread" else inner(INSERT)
        connection.execute(outcomes.pop())

    with testing.Simulator(strict=strict):
        run = start(outer)
        with pytest.raises(tasks.Failed, match="NotAtomic") if strict else contextlib.nullcontext():
            run.result()
        assert strict or run.status().warnings[0].startswith("NotAtomic")
    assert ledger(db) == ([] if strict else [10])


def test_an_inner_step_that_has_committed_separately_is_not_repeated(server, db):
    """0.3.0 ran every inner step as this test's first attempt does."""
    inner = run_sql(lambda: database("sqlalchemy", server) if tasks.current().number == 1 else server)

    @tasks.transaction(server)
    def outer(connection):
        inner(INSERT)
        assert tasks.current().number > 1
        inner(INSERT)

    with testing.Simulator(strict=False):
        start(outer, retries=1).result()
    assert ledger(db) == [10, 10]


def test_an_inner_step_never_runs_below_its_isolation_level(sim, server, db):
    inner = run_sql(server, isolation="repeatable read")
    with pytest.raises(tasks.Failed, match="lower isolation"):
        start(tasks.transaction(server)(lambda _: inner(INSERT))).result()
    start(tasks.transaction(server, isolation="serializable")(lambda _: inner(INSERT))).result()
    assert ledger(db) == [10]


@sources("sqlalchemy", "sqlite", "sqlalchemy with autocommit", "psycopg")
def test_a_commit_inside_of_a_step_commits_nothing(sim, source):
    @tasks.transaction(source)
    def add(handle):
        execute(handle, INSERT)
        handle.commit()

    with pytest.raises(tasks.Failed, match=r"its own transaction|commit\(\) forbidden"):
        start(add).result()
    assert column(source) == column(source, "select 1 from yr_step_results") == []


def test_an_engine_that_cannot_roll_back_is_refused(sim, server, db):
    url = database("sqlalchemy", server).url
    engine = sqlalchemy.create_engine(
        url, poolclass=sqlalchemy.NullPool, isolation_level="AUTOCOMMIT", skip_autocommit_rollback=True
    )
    with pytest.raises(tasks.Failed, match="autocommit mode"):
        start(run_sql(engine), INSERT).result()
    assert ledger(db) == []


async def in_thread(step, *args):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return await asyncio.get_running_loop().run_in_executor(pool, step, *args)


@yr.task(worker_concurrency=8, concurrency=8, strict=True)
async def increment(url, how):
    serializable = {"isolation_level": "SERIALIZABLE"}
    source = database("psycopg" if how == "psycopg" else "sqlalchemy", url)
    if how == "engine":
        source = source.execution_options(**serializable)

    @tasks.transaction(source, isolation={"psycopg": "serializable", "sqlalchemy": "REPEATABLE READ"}.get(how))
    def add(handle):
        if how == "session":
            handle.connection(execution_options=serializable)
        ((cents,),) = execute(handle, "select cents from ledger")
        execute(handle, "select pg_advisory_xact_lock_shared(1)")
        execute(handle, f"update ledger set cents = {cents + 1}")
        return cents

    return await in_thread(add)


@pytest.mark.parametrize("how", ["psycopg", "sqlalchemy", "engine", "session"])
def test_no_concurrent_increment_fails_or_is_lost(node, server, db, how):
    db.execute("insert into ledger values (0); select pg_advisory_lock(1)")
    runs = increment.map([server] * 8, [how] * 8)
    until(lambda: len(blocked(db)) == 8)  # all have read 0
    db.execute("select pg_advisory_unlock_all()")
    assert (sorted(tasks.results(runs, TIMEOUT)), ledger(db)) == (list(range(8)), [8])


def test_sql_can_only_repeat_the_isolation_level(sim, server, db):
    statements = INSERT, "set transaction isolation level serializable"
    with pytest.raises(tasks.Failed, match="isolation="):
        start(run_sql(server), *statements).result()
    start(run_sql(server, isolation="serializable"), *statements).result()
    assert ledger(db) == [10]


@pytest.mark.parametrize(("no_retry", "tries"), [((), 100), (psycopg.errors.SerializationFailure, 1)])
def test_conflicts_are_retried_up_to_a_limit_and_repeat_no_start(sim, server, db, no_retry, tries):
    child, children = yr.task(lambda: None, name="child"), []

    @tasks.transaction(server, no_retry=no_retry)
    def conflicts(connection):
        children.append(child.start().id)
        connection.execute(CONFLICT)

    with pytest.raises(tasks.Failed, match="SerializationFailure"):
        start(conflicts).result()
    assert children == children[:1] * tries


def test_a_conflict_in_the_commit_is_retried(sim, server, db):
    db.execute(
        "create sequence tries; create function f() returns trigger language plpgsql as"
        " $$begin if nextval('tries') < 3 then raise deadlock_detected; end if; return null; end$$;"
        "create constraint trigger t after insert on ledger initially deferred for each row execute function f()"
    )
    start(run_sql(server), INSERT).result()
    assert (ledger(db), column(server, "select last_value from tries")) == ([10], [3])


@sources("sqlite")
def test_a_locked_file_is_tried_again(sim, source):
    with source().begin() as connection:
        execute(connection, INSERT)
        run = start(run_sql(source), INSERT)
        sim.skip(1)
    run.result()
    assert column(source) == [10, 10]


@pytest.mark.parametrize("is_async", [False, True])
def test_a_worker_has_ten_connections_to_a_url(node, server, db, is_async):
    sql = "insert into ledger select count(*) from pg_locks where relation = 'ledger'::regclass"

    async def add(connection):
        await connection.execute(sql)

    async def awaited(_):
        await tasks.transaction(server)(add)()

    async def plain(_):
        await in_thread(run_sql(server), sql)

    hold(db, "immediate")
    runs = yr.task(awaited if is_async else plain, worker_concurrency=120, concurrency=120).map(range(120))
    until(lambda: len(blocked(db)) >= 10 and runs[-1].status().state == "running")
    db.execute("select pg_advisory_unlock_all()")
    tasks.results(runs, TIMEOUT)
    assert len(ledger(db)) == 120
    assert max(ledger(db)) <= 10


@pytest.fixture
def restricted(server, db):
    """The URL of a role that may only insert into the ledger."""
    db.execute("create role app login; grant usage on schema public to app; grant insert on ledger to app")
    yield server.replace("yr@", "app@")
    db.execute("drop owned by app; drop role app")


def test_a_step_waits_for_a_connection_of_a_full_server(sim, restricted, db):
    db.execute("alter role app connection limit 0; grant create on schema public to app")
    run = start(run_sql(restricted), INSERT)
    sim.skip(1)
    assert run.status().state == "running"
    db.execute("alter role app connection limit -1")
    run.result()
    assert ledger(db) == [10]


def migrate(engine):
    tasks.step_results_table(metadata := sqlalchemy.MetaData())
    metadata.create_all(engine)


def test_a_role_without_create_and_delete_uses_the_table_of_a_migration(sim, server, restricted, db, capsys):
    run = start(run_sql(restricted, retention=1), INSERT)
    with pytest.raises(tasks.Failed, match="Run this in a migration: create table"):
        run.result()
    migrate(database("sqlalchemy", server))
    db.execute("grant select, insert, update on yr_step_results to app")
    db.execute("insert into yr_step_results values ('old', 'inv-gone', '', '2000-01-01')")
    run.retry()
    run.result()
    assert ledger(db) == [10]
    assert "old rows stay in public.yr_step_results: permission denied" in capsys.readouterr().err


@sources("sqlalchemy", "sqlite")
def test_a_migration_and_a_step_create_the_same_table(sim, source):
    start(run_sql(source), INSERT).result()
    created = repr(sqlalchemy.inspect(source()).get_columns("yr_step_results")).lower()
    column(source, "drop table yr_step_results", "select 1")
    migrate(source())
    assert repr(sqlalchemy.inspect(source()).get_columns("yr_step_results")).lower() == created


@pytest.mark.parametrize("scope", ["local", "session"])
def test_a_step_may_change_the_search_path(sim, server, db, scope):
    db.execute("drop schema if exists shop cascade; create schema shop; create table shop.ledger (cents int)")
    engine = sqlalchemy.create_engine(database("sqlalchemy", server).url)
    sim.crash_after(recorded=False)
    start(run_sql(engine), f"set {scope} search_path to shop", INSERT).result()
    engine.dispose()
    assert (ledger(db), column(server, "select cents from shop.ledger")) == ([], [10])


def test_a_session_with_binds_writes_to_one_engine(sim, server, db, tmp_path):
    main, second = database("sqlalchemy", server), sqlite(tmp_path / "db")
    here, there = (sqlalchemy.Table("ledger", sqlalchemy.MetaData(), sqlalchemy.Column("cents")) for _ in range(2))

    def run(statement, **binds):
        @tasks.transaction(orm.sessionmaker(**binds))
        def add(session):
            session.execute(here.insert().values(cents=1))
            session.execute(statement).close()

        start(add).result()

    run(here.select(), binds={here: main})
    run(there.select(), bind=main, binds={there: second})
    with pytest.raises(tasks.Failed, match="2 engines and no default"):
        run(there.select(), binds={here: main, there: second})
    with pytest.raises(tasks.Failed, match=r"NotAtomic: .* second engine"):
        run(there.insert().values(cents=1), bind=main, binds={there: second})
    assert (ledger(db), column(second)) == ([1, 1], [])


@pytest.mark.parametrize("kind", ["sqlalchemy", "async psycopg", "sqlite"])
def test_only_old_rows_of_deleted_tasks_are_deleted(node, server, db, tmp_path, kind):
    source = functools.partial(sqlite, tmp_path / "db") if kind == "sqlite" else lambda: database(kind, server)

    async def nothing(_):
        pass

    @yr.task
    async def work(steps, **options):
        for _ in range(steps):
            await tasks.transaction(source, **options)(nothing)() if "async" in kind else run_sql(source, **options)()

    engine = source() if kind == "sqlite" else database("sqlalchemy", server)
    migrate(engine)
    known = work.start(0).id
    gone = ["inv-" + "f" * 32, known[:-8] + "0" * 8]  # with and without its version
    rows = [f"('{n:x}', '{gone[n % 2]}', '2000-01-01')" for n in range(250)]
    rows += [f"('known', '{known}', '2000-01-01')", f"('young', '{gone[0]}', current_timestamp)"]
    column(engine, f"insert into yr_step_results (step_key, task_id, created) values {', '.join(rows)}", "select 1")

    def left_after(steps, **options):
        work.start(steps, **options).result(TIMEOUT)
        return column(engine, "select step_key from yr_step_results where result is null")

    assert len(left_after(1, retention=None)) == 252
    if kind == "sqlite":
        assert left_after(101) == ["known", "young"], "the first and the 101st step sweep"
    else:
        assert len(left_after(1)) in (52, 53), "a sweep asks about 200 rows"
        assert left_after(1, retention=3600) == ["known", "young"]


@pytest.mark.parametrize("option", [{"isolation": "autocommit"}, {"retention": 0}, {"retention": 1e10}])
def test_bad_options_are_refused(option):
    with pytest.raises(ValueError, match=next(iter(option))):
        tasks.transaction("postgresql://", **option)
