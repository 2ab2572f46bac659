"""What a history of finished workflows costs in DBOS, for bench/growth. The arguments are its sizes, ascending.

One workflow really runs, and SQL copies its rows. DBOS runs in this process, so its figures include no request to it.
"""

from __future__ import annotations

import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable

import peers
import psycopg
from dbos import DBOS, SetEnqueueOptions

COLUMNS = """
select table_name::text, array_agg(quote_ident(column_name))
from information_schema.columns where table_schema = 'dbos'
group by 1 having bool_or(column_name = 'workflow_uuid') order by table_name::text <> 'workflow_status'
"""
COPIED = {"workflow_uuid": "md5(n::text)::uuid::text", "created_at": "created_at - n"}


def multiply(db: psycopg.Connection[Any], original: str, first: int, last: int) -> None:
    """Store the copies with these numbers of a workflow."""
    for table, columns in db.execute(COLUMNS).fetchall():
        values = ", ".join(COPIED.get(column, column) for column in columns)
        source = f"dbos.{table}, generate_series({first}, {last}) n where workflow_uuid = %s"
        db.execute(f"insert into dbos.{table} ({', '.join(columns)}) select {values} from {source}", [original])
    db.execute("vacuum analyze")
    db.execute("checkpoint")


def start() -> None:
    """Store a delayed workflow."""
    with SetEnqueueOptions(delay_seconds=86400):
        DBOS.enqueue_workflow("later", peers.flow, 7, 0)


def call() -> None:
    """Run a workflow to its result."""
    assert DBOS.start_workflow(peers.flow, 7, 0).get_result() == 7


def page() -> None:
    """List the newest workflows that have succeeded."""
    found = DBOS.list_workflows(status="SUCCESS", limit=50, sort_desc=True, load_input=False, load_output=False)
    assert len(found) == 50


def median_ms(operation: Callable[[], None]) -> float:
    """Time an operation."""
    times = []
    for _ in range(100):
        began = time.perf_counter()
        operation()
        times.append(time.perf_counter() - began)
    return statistics.median(times) * 1000


def main(counts: list[int]) -> None:
    """Print a row for each operation."""
    figures: dict[Callable[[], None], list[float]] = {call: [], page: [], start: []}
    with tempfile.TemporaryDirectory() as folder, peers.dbos(Path(folder)):
        DBOS.register_queue("later")
        original = DBOS.start_workflow(peers.flow, 7, 0)
        original.get_result()
        port = Path(folder, "db", "postmaster.pid").read_text().splitlines()[3]
        with psycopg.connect(f"postgresql://bench@127.0.0.1:{port}/bench", autocommit=True) as db:
            for stored, count in zip([0, *counts], counts):
                multiply(db, original.workflow_id, stored + 1, count)
                for operation, medians in figures.items():
                    medians.append(median_ms(operation))
    for operation, (tenth, whole) in figures.items():
        print(f"  {f'DBOS: {operation.__name__}, median ms':42}{tenth:10.2f}{whole:10.2f}   {whole / tenth:.2f} x")


if __name__ == "__main__":
    main(list(map(int, sys.argv[1:])))
