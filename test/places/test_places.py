"""The matrix of the Python SDK: every behavior, from every place where code runs, in every kind of host.

app/behaviors.py, app/places.py and app/hosts.py have the three axes. A cell must give the right values, or an error
that docs/threads-and-processes.md lists. A seed draws the cells that run without `-m long`; SEED=n draws others.
"""

from __future__ import annotations

import json
import os
import random
import re
import shutil
import socket
import urllib.request
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import yr
from node import ROOT, TIMEOUT, Node, until
from yr import actors, tasks
from yr.datasystem import KVClient

APP = Path(__file__).with_name("app")
TENANT = "team"
PYTHONS = ("places", "free-threaded")  # folders of build/tools, and arguments of scripts/setup.sh
HOSTS = ("program", "command", "function", "service", "async-service", "task", "step", "actor")
# The places, with the number of copies of the behaviors that each runs.
IN_PROCESS = {"directly": 1, "threads": 2, "shared-pool": 2, "thread-pool": 2, "asyncio": 2, "uvloop": 2}
HANDLERS = {"signal-handler": 1, "signal-to-thread": 1, "exit-handler": 1}
CHILDREN = {
    **dict.fromkeys(("fork", "fork-unconnected", "spawn", "spawn-unconnected", "forkserver", "process-pool"), 2),
    "fork-asyncio": 4,
    "gevent": 4,
    "gevent-late": 4,
    "gevent-fork": 8,
    "notebook": 3,
}
PLACES = {**IN_PROCESS, **HANDLERS, **CHILDREN}
FAILED_ONCE = [
    *(("program", place) for place in ("spawn", "fork-asyncio", "gevent-late")),
    *((host, "fork") for host in ("task", "step", "actor")),
    ("command", "directly"),
    *((host, "signal-to-thread") for host in ("service", "async-service")),
]

# Parts of the messages of the errors that the manual lists.
NOT_CONNECTED = ("system not initialized", "runtime not enable")
NO_METHOD = ("belongs to no running method",)
NEED_CONNECTION = ("calls", "objects", "streams", "tasks", "actor_calls", "actor_messages")
NEED_METHOD = ("tasks", "actor_calls", "actor_messages")

PROJECT = """
[project]
name = "places"
version = "1"
dependencies = []

[tool.yr]
edition = "0.6"
modules = ["hosts", "behaviors"]
env = {{ COLOR = "green", OUTCOMES = "{port}" }}
secrets = ["PIN"]

[tool.yr.services]
service = {{ entry = "hosts:in_service", timeout = 150 }}
async-service = {{ entry = "hosts:in_async_service", timeout = 150 }}
identity = {{ entry = "hosts:identity", min = 1 }}
gunicorn = {{ command = "{gunicorn} web:app", public = true }}
preloaded = {{ command = "{gunicorn} --preload web:app", public = true }}
"""


class Cluster:
    """A node on which the application of the matrix is deployed. This process reads the effects as its tenant."""

    def __init__(self, node: Node, python: Path, folder: Path, listener: socket.socket) -> None:
        self.node, self.python = node, python
        self.listener, self.port = listener, listener.getsockname()[1]  # for the outcomes of exit handlers
        listener.settimeout(TIMEOUT)
        self.scripts = shutil.copytree(APP, folder / "scripts")  # without a project, which would name an edition
        self.project = shutil.copytree(APP, folder / "project")
        gunicorn = f"{python} -m gunicorn -k gevent -b $HOST:$PORT"
        (self.project / "pyproject.toml").write_text(PROJECT.format(port=self.port, gunicorn=gunicorn))
        self.yr("secrets set", "PIN", stdin="1234")
        self.yr("deploy", ".")

    def yr(self, command: str, *arguments: object, **options: Any) -> str:
        """Run a command in the project's folder. The first argument has the words of its name."""
        return self.node.yr(*command.split(), "--tenant", TENANT, *arguments, cwd=self.project, **options)

    def visit(self, host: str, place: str, name: str) -> list[dict[str, Any]]:
        """Return the outcomes of a cell."""
        outcomes = self._call(host, place, name)
        if place != "exit-handler":
            return outcomes
        if host not in ("program", "command", "function"):  # those end with their program
            yr.kill_instance(outcomes[0]["instance"])
        connection = self.listener.accept()[0]
        connection.settimeout(TIMEOUT)
        with connection, connection.makefile() as sent:
            received: list[dict[str, Any]] = json.load(sent)
        until(lambda: not Path("/proc", str(outcomes[0]["pid"]), "cwd").exists(), TIMEOUT)
        return received

    def request(self, service: str, name: str) -> dict[str, Any]:
        """Return the outcomes of one request to a web service."""
        [url] = re.findall(rf"{service}\b.*?(http://\S+)", self.yr("apps show"))
        with urllib.request.urlopen(f"{url}?{name}", timeout=TIMEOUT) as response:
            return json.load(response)

    def _call(self, host: str, place: str, name: str) -> Any:
        if host.endswith("service"):
            response = self.yr("invoke", f"places/{host}", json.dumps({"place": place, "name": name}))
            return json.loads(response)["outcomes"]
        if host in ("task", "step"):
            return tasks.find(f"in_{host}", project="places").start(place, name).result(2 * TIMEOUT)
        if host == "actor":
            return actors.ref("places.Visitor", name).visit(place, name)
        if host == "command":
            output = self.yr("apps run", "--", "python", "hosts.py", host, place, name, timeout=2 * TIMEOUT)
        else:
            env = {"YR_EDITION": "", "YR_APPLICATION": "places", "OUTCOMES": str(self.port)}
            argv = self.python, self.scripts / "hosts.py", host, place, name
            output = self.node.run(*argv, env=env, cwd=self.scripts, timeout=2 * TIMEOUT)
        return json.loads(output.splitlines()[-1])


@pytest.fixture(scope="module")
def cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    python = ROOT / "build" / "tools" / request.param / "bin" / "python"
    if not python.exists():
        pytest.skip(f"there is no {python}; `scripts/setup.sh {request.param}` installs it")
    # An extension that is not made for free threading would turn the GIL on again.
    variables = {"PYTHON_GIL": "0"} if request.param == "free-threaded" else {}
    node = Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=str(python), **variables)
    with pytest.MonkeyPatch.context() as patch, node.start(cpu=32000, memory=32768):
        patch.setenv("YR_TENANT_ID", TENANT)
        with node.driver(), socket.create_server(("127.0.0.1", 0)) as listener:
            yield Cluster(node, python, tmp_path_factory.mktemp("places"), listener)


def right_values(has_release: bool) -> dict[str, Any]:
    color, pin = ("green", "1234") if has_release else (None, None)
    return {
        "edition": "0.6",
        "calls": [[2, "0.6", TENANT, color, pin], pin],
        "objects": True,
        "keys": True,
        "locks": True,
        "streams": [[], ["one"]],
        "steps": 42,
        "tasks": "counted",
        "actor_calls": "added",
        "actor_messages": None,
    }


def listed_errors(place: str, lacks_method: bool) -> dict[str, tuple[str, ...]]:
    """Return the behaviors that must fail in a cell, with the messages that they may have."""
    errors = dict.fromkeys(NEED_CONNECTION, NOT_CONNECTED) if place.endswith("-unconnected") else {}
    if lacks_method:
        errors.update({behavior: NO_METHOD + errors.get(behavior, ()) for behavior in NEED_METHOD})
    return errors


def check(name: str, outcomes: list[dict[str, Any]], right: dict[str, Any], errors: dict[str, tuple[str, ...]]) -> None:
    """Compare each copy's outcomes with the right ones, and count the effects of all copies."""
    for outcome in outcomes:
        for behavior, messages in errors.items():
            error = outcome.pop(behavior)
            assert any(message in str(error) for message in messages), f"{behavior} gave {error}"
        wrong = {behavior: value for behavior, value in outcome.items() if value != right[behavior]}
        assert not wrong and {*outcome, *errors} == set(right), json.dumps(wrong, indent=1)
    keys = KVClient()
    keys.init()
    assert [keys.increment(f"{name}-keys", 0), int(keys.get([f"{name}-locks"])[0])] == [len(outcomes)] * 2
    effects = {} if "tasks" in errors else dict.fromkeys(("tasks", "calls", "messages"), len(outcomes))
    tally = actors.ref("places.Tally", name)
    until(lambda: tally.read().get("messages", 0) >= effects.get("messages", 0), TIMEOUT)
    assert tally.read() == effects


def cells() -> list[Any]:
    """Return the cells of one Python. Those that are not long have each place and each host, or have failed."""
    draw = random.Random(int(os.environ.get("SEED") or 1))
    hosts, places = draw.sample(HOSTS, len(HOSTS)), draw.sample(list(PLACES), len(PLACES))
    drawn = {(hosts[turn % len(hosts)], place) for turn, place in enumerate(places)} | set(FAILED_ONCE)
    every = [(host, place) for host in HOSTS for place in PLACES]
    return [pytest.param(*cell, marks=() if cell in drawn else pytest.mark.long) for cell in every]


# The cluster has its own parameter, so that pytest runs all cells of one Python on one cluster.
ON_EACH_PYTHON = pytest.mark.parametrize(
    "cluster", [PYTHONS[0], pytest.param(PYTHONS[1], marks=pytest.mark.long)], indirect=True
)


@pytest.mark.parametrize(("host", "place"), cells())
@ON_EACH_PYTHON
def test_a_cell(cluster: Cluster, host: str, place: str) -> None:
    name = uuid.uuid4().hex
    outcomes = cluster.visit(host, place, name)
    assert len(outcomes) == PLACES[place]
    # An actor's method may run in the main thread. A signal handler that interrupts it is then part of the method.
    is_in_method = place in IN_PROCESS or (place.startswith("signal") and outcomes[0]["actor_calls"] == "added")
    errors = listed_errors(place, lacks_method=host == "actor" and not is_in_method)
    check(name, outcomes, right_values(has_release=host not in ("program", "function")), errors)


@pytest.mark.parametrize("service", ["gunicorn", "preloaded"])
@ON_EACH_PYTHON
def test_gunicorn_with_gevent(cluster: Cluster, service: str) -> None:
    name = uuid.uuid4().hex
    with ThreadPoolExecutor(6) as visitors:
        outcomes = list(visitors.map(cluster.request, [service] * 6, [name] * 6))
    check(name, outcomes, right_values(has_release=True), {})


@pytest.mark.parametrize("cluster", PYTHONS[:1], indirect=True)
def test_a_forked_child_of_a_step_knows_its_task_and_its_key(cluster: Cluster) -> None:
    of_step, of_child = tasks.find("identify", project="places").start().result(TIMEOUT)
    assert of_step == of_child


@pytest.mark.parametrize("cluster", PYTHONS[:1], indirect=True)
def test_a_program_of_another_tenant_does_not_get_the_release_of_a_worker(cluster: Cluster) -> None:
    program = (
        "import os, yr; yr.init(yr.Config(tenant_id=%r)); print(yr.get(yr.invoke(lambda: os.getenv('PIN')).invoke()))"
    )
    worker = json.loads(cluster.yr("invoke", "places/identity", "{}"))
    for tenant, pin in (TENANT, "1234"), ("default", "None"):
        assert cluster.node.run(cluster.python, "-c", program % tenant, env=worker) == f"{pin}\n"


@pytest.mark.long
@pytest.mark.parametrize("cluster", PYTHONS, indirect=True)
def test_threads_that_compete_for_one_session_get_their_own_results(cluster: Cluster) -> None:
    assert cluster.node.run(cluster.python, cluster.scripts / "contention.py") == "right\n"


LEAVING_WAITER = """
import threading
from yr._core.process.references import Objects, Waiter
objects, waiter = Objects.__new__(Objects), Waiter(range(8))
objects.watch = {}
def notify():
    while True:
        waiter.notify(0)
        waiter.pending.add(0)
threading.Thread(target=notify, daemon=True).start()
for _ in range(3_000_000):
    objects.remove_watch(waiter)
"""


@pytest.mark.long
@pytest.mark.parametrize("cluster", ["free-threaded"], indirect=True)
def test_a_thread_can_stop_waiting_while_another_notifies_it(cluster: Cluster) -> None:
    assert cluster.node.run(cluster.python, "-c", LEAVING_WAITER) == ""


def test_the_manual_lists_the_errors() -> None:
    manual = (ROOT / "docs" / "threads-and-processes.md").read_text()
    assert [message for message in NOT_CONNECTED + NO_METHOD if message not in manual] == []
