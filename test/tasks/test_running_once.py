"""Services with `once`. Each copy takes a file lock, so the kernel notices any overlap."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from node import Node, pause, until
from test_application_health import start
from test_refused_releases import WEB, Project, project  # noqa: F401

# ruff: noqa: F811

# The child leaves the process group, as a daemon does, and shares the lock.
CLOCK = """
import fcntl, http.server, os, pathlib, signal, sys, time
marks = pathlib.Path(os.environ["MARKS"])
log = open(marks / "log", "a", buffering=1)
try:
    fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
except OSError:
    log.write("overlap\\n")
if (marks / "forks").exists() and not os.fork():
    os.setsid()
    time.sleep(600)

def finish(*_):
    time.sleep(float(os.environ.get("LAST_JOB", 0.3)))
    log.write("finished ANSWER\\n")
    os._exit(0)

signal.signal(signal.SIGTERM, finish)
log.write(f"started ANSWER {os.environ['NODE_ID']} {os.getpid()}\\n")
assert "ANSWER" != "broken"
http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), http.server.SimpleHTTPRequestHandler).serve_forever()
"""
COMMAND = f"{sys.executable} shop.py"
SERVER = f'[tool.yr.services.clock]\ncommand = "{COMMAND}"\n'
WORKER = SERVER + "no-port = true\nmin-uptime = 2\n"
ONCE = "once = true\n"


def events(project: Project, kind: str = "started") -> list[list[str]]:
    lines = (project.marks / "log").read_text().splitlines()
    assert "overlap" not in lines, lines
    return [line.split()[1:] for line in lines if line.startswith(kind)]


def versions(project: Project, kind: str = "started") -> str:
    return " ".join(event[0] for event in events(project, kind))


def has_ready_copy(node: Node) -> bool:
    with contextlib.suppress(OSError):  # the daemon restarts
        status, text = node.ask("GET", "/yr/v1/services")
        return status == 200 and any(service["instances"] for service in json.loads(text)["items"])
    return False


@contextlib.contextmanager
def replaced(project: Project) -> Iterator[int]:
    """Yields the pid of the running copy, and then waits for the next copy."""
    before = events(project)
    yield int(before[-1][2])
    until(lambda: len(events(project)) > len(before))


@pytest.mark.parametrize("service", [SERVER, pytest.param(WORKER, marks=pytest.mark.long)], ids=["server", "worker"])
def test_releases_and_rollbacks_stop_the_old_copy_first(project: Project, service: str) -> None:
    project.deploy(service + "min = 1", code=CLOCK, answer="plain")
    project.deploy(service + ONCE, code=CLOCK, answer="one")
    (project.marks / "forks").touch()
    project.deploy(service + ONCE, code=CLOCK, answer="two")
    refusal = project.deploy(service.replace("= 2", "= 60") + ONCE, code=CLOCK, answer="broken", status=1)
    assert "AssertionError" in refusal and "not undone: the command of service clock" in refusal
    project.node.yr("apps", "rollback", project.name)
    with replaced(project) as pid:
        os.kill(os.getpgid(pid), signal.SIGKILL)  # the worker
    (project.marks / "forks").unlink()
    project.node.yr("apps", "rollback", project.name, "--to", 1)
    until(lambda: versions(project) == "plain one two broken two one one plain")
    assert versions(project, "finished") == "plain one two two one"


def test_a_single_service_runs_once(project: Project) -> None:
    def deploy(version: str, *flags: str, status: int = 0) -> str:
        project.write("", version, CLOCK)
        flags += "--once", "--name=demo/clock", "-e", f"MARKS={project.marks}"
        return project.node.yr("deploy", "--command", COMMAND, *flags, cwd=project.folder, status=status)

    deploy("one")
    deploy("two")
    deploy("broken", status=1)
    assert "shop.py" in project.node.http("/apps/demo/clock/")
    project.node.yr("rollback", "demo/clock")
    assert versions(project) == "one two broken two one"
    assert "has one copy" in deploy("more", "--max=2", status=1)
    assert "a version would be a second copy" in project.node.yr("publish", "demo/clock", status=1)
    assert "once needs a command" in project.deploy(WEB + ONCE, status=1)
    project.node.yr("undeploy", "demo/clock")


@pytest.mark.long
def test_the_last_job_may_take_longer_than_the_lock_lasts(project: Project) -> None:
    project.deploy(SERVER + ONCE + 'pre-stop-timeout = 90\nenv.LAST_JOB = "25"', code=CLOCK, answer="one")
    project.deploy(SERVER + ONCE, code=CLOCK, answer="two")
    assert (versions(project), versions(project, "finished")) == ("one two", "one")


@pytest.mark.long
def test_faults_of_nodes_never_leave_two_copies(tmp_path_factory: pytest.TempPathFactory, tmp_path: Path) -> None:
    service = WORKER + ONCE + "resources.far = 1\n"
    with contextlib.ExitStack() as stack:
        master = stack.enter_context(start(tmp_path_factory.mktemp("a"), "a"))
        nodes = {
            name: stack.enter_context(start(tmp_path_factory.mktemp(name), name, "--resource=far=9", join=master))
            for name in "bc"
        }
        project = Project(master, tmp_path)
        (project.marks / "forks").touch()
        project.deploy(service, code=CLOCK, answer="one")

        def place() -> str:
            return events(project)[-1][1]

        with replaced(project):
            master.yr("drain", drained := place())
        assert place() != drained and versions(project, "finished") == "one"
        master.yr("uncordon", drained)

        with replaced(project):
            nodes[place()].crash()

        paused = pause(nodes[place()].daemon())
        try:
            until(lambda: len(events(project)) == 4)
        finally:
            os.kill(paused, signal.SIGCONT)
        until(lambda: "its node has not renewed its lock" in master.yr("logs", f"{project.name}/clock"))

        until(lambda: has_ready_copy(master))
        master.crash()  # it owns the service
        until(lambda: has_ready_copy(master))
        project.node = stack.enter_context(start(tmp_path_factory.mktemp("d"), "d", join=master))
        with ThreadPoolExecutor() as threads:
            slow = service.replace("min-uptime = 2", "min-uptime = 200")
            threads.submit(project.deploy, slow, code=CLOCK, answer="two", status=1)
            until(lambda: "two" in versions(project))
            project.node.power_off()
        until(lambda: "release 1, ready" in master.yr("apps", "show", project.name))
        until(lambda: versions(project) == "one one one one two one")


@pytest.mark.long
def test_the_copy_returns_after_a_restart(tmp_path_factory: pytest.TempPathFactory, tmp_path: Path) -> None:
    with Node(tmp_path_factory.mktemp("a"), YR_PYTHON=sys.executable).start() as node:
        project = Project(node, tmp_path)
        project.deploy(SERVER + ONCE + "pre-stop-timeout = 180", code=CLOCK, answer="one")
        with replaced(project):
            node.stop()
            node.start()


@pytest.mark.long
def test_the_copy_moves_with_its_lasting_folders(tmp_path_factory: pytest.TempPathFactory, tmp_path: Path) -> None:
    with start(tmp_path_factory.mktemp("a"), "a") as node:
        project = Project(node, tmp_path)
        project.deploy('lasting = ["media"]\n' + SERVER + ONCE, code=CLOCK, answer="one")
        with start(tmp_path_factory.mktemp("b"), "b", join=node), replaced(project):
            node.yr("apps", "relocate", project.name, "--to", "b")
        assert [event[1] for event in events(project)] == ["a", "b"]
