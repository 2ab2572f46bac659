"""Stores what 0.2.0 has added to tasks and services, and reads it back with today's version.

python repairs.py write|read|resume

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import sys
import urllib.request
from typing import Any

import yr

from workloads import TEN_YEARS, cli, folder, until, when


def refund(*arguments: Any) -> None:
    print("refunded", *arguments, when())


@yr.step(undo=refund)
def charge(cents: int) -> str:
    return f"charged {when()}"


def order(version: str) -> yr.tasks.Task[..., list[str]]:
    """Return one version of a task that sleeps after a step with an undo call."""

    def body(cents: int) -> list[str]:
        receipt = charge(cents)
        yr.tasks.wait_for("go")
        return [version, receipt, yr.tasks.wait_for("note"), yr.tasks.wait_for("note")]

    return yr.task(project="repairs", name="order", cpu=300)(body)


def run(key: str) -> yr.tasks.Run[Any]:
    (found,) = (task for task in yr.tasks.search(project="repairs") if task.key == key)
    return yr.tasks.Run(found.id)


def write() -> None:
    for key in "undone", "moved", "paused":
        started = order("first").options(key=key).start(12)
        until(lambda run=started: run.status().attempts and run.status().state == "waiting")
        started.send("note", "sent then", key="once")
    cli("tasks", "retain", "repairs", "--for", TEN_YEARS)
    order("second").deploy()
    run("moved").move()
    cli("tasks", "pause", run("paused").id)
    run("paused").send("go")

    code = folder({"index.html": "pears"})
    options = ["--name", "shop/window", "--affinity", "cookie", "--queue-length", "7", "--cpu", "300"]
    cli("deploy", "--command", "python3 -m http.server --bind $HOST $PORT", "--working-dir", code, *options)


def read() -> None:
    """Read what every version of Python can."""
    frontend = cli("status").partition("frontend: ")[2].split()[0]
    assert urllib.request.urlopen(f"http://{frontend}/apps/shop/window/").read() == b"pears"
    assert 'event "note"' in cli("tasks", "show", run("moved").id)
    assert run("paused").status().attempts == 1


def resume() -> None:
    """See unfinished work go on. Its code is pickled, and needs the version of Python that wrote it."""
    run("moved").send("go")
    cli("tasks", "resume", run("paused").id)
    for key, version in {"moved": "second", "paused": "first"}.items():
        run(key).send("note", "a duplicate", key="once")
        run(key).send("note", "sent now")
        assert run(key).result() == [version, "charged then", "sent then", "sent now"]

    run("undone").cancel()
    until(lambda: run("undone").status().state == "cancelled")
    assert run("undone").logs() == "refunded charged then 12 now\n", run("undone").logs()


yr.init()
{"write": write, "read": read, "resume": resume}[sys.argv[1]]()
yr.finalize()
