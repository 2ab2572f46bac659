"""A release that is refused, or only tried, does no real work. Checks need a page, and not only a redirect."""

from __future__ import annotations

import itertools
import json
import sqlite3
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from node import Node, until

SITE = """
import os, pathlib, wsgiref.simple_server
MARKS = pathlib.Path(os.environ["MARKS"])
with open(MARKS / "imports", "a") as log:
    print(os.getpid(), file=log)

def app(environ, start_response):
    status, _, location = str(ANSWER).partition(" ")
    start_response(f"{status} -", [("Location", location)] if location else [])
    return [str(os.getpid()).encode()]

if __name__ == "__main__":
    wsgiref.simple_server.make_server("127.0.0.1", int(os.environ["PORT"]), app).serve_forever()
"""
DJANGO = """
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import re_path

settings.configure(
    ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"], SECRET_KEY="key", SECURE_SSL_REDIRECT=True,
    MIDDLEWARE=["django.middleware.security.SecurityMiddleware"],
)
urlpatterns = [re_path("^(?:health)?$", lambda request: HttpResponse(status=ANSWER))]
app = get_wsgi_application()
"""
MIGRATING = """
import os, sqlalchemy
with sqlalchemy.create_engine(os.environ["DATABASE_URL"]).begin() as connection:
    connection.exec_driver_sql("create table if not exists migrated (n)")
"""
WEB = '[tool.yr.services.web]\nentry = "shop:app"\nconcurrency = 4\nmax = 2\n'
CHECKED_WEB = WEB + 'ready-path = "/health"\n'
NEEDS_WORKER = "200 if list(MARKS.glob('worker-*')) else 503"
_numbers = itertools.count()


def worker(name: str = "worker", then: str = "sleep 600", uptime: int = 1) -> str:
    command = f"echo $$ >$MARKS/{name}-$YR_RELEASE; {then}"
    return f'[tool.yr.services.{name}]\ncommand = "{command}"\nno-port = true\nmin = 1\nmin-uptime = {uptime}\n'


class Project:
    """An application whose code leaves files in the folder `marks`."""

    def __init__(self, node: Node, top: Path) -> None:
        self.node, self.name, self.folder, self.marks = node, f"shop{next(_numbers)}", top / "shop", top / "marks"
        self.folder.mkdir()
        self.marks.mkdir()

    def write(self, tables: str, answer: object = 200, code: str = SITE) -> None:
        (self.folder / "shop.py").write_text(code.replace("ANSWER", str(answer)))
        top = f'[tool.yr]\nname = "{self.name}"\nenv.MARKS = "{self.marks}"\n'
        (self.folder / "pyproject.toml").write_text(top + tables)

    def deploy(self, tables: str, *flags: str, answer: object = 200, code: str = SITE, status: int = 0) -> str:
        """Returns both streams of `yr deploy`."""
        self.write(tables, answer, code)
        command = *self.node.command, "deploy", self.folder, *flags, "--log-dir-prefix", self.node.prefix
        return self.node.run("sh", "-c", '"$@" 2>&1', "sh", *command, status=status)

    def is_running(self, mark: str) -> bool:
        return Path("/proc", (self.marks / mark).read_text().strip(), "cwd").exists()


@pytest.fixture
def project(node: Node, tmp_path: Path) -> Iterator[Project]:
    yield (project := Project(node, tmp_path))
    node.ask("DELETE", f"/yr/v1/applications/{project.name}?delete_data=1")


@pytest.mark.parametrize("edition", ["0.4", pytest.param("0.6", marks=pytest.mark.long)])
def test_workers_and_schedules_wait_for_the_front_page(project: Project, edition: str) -> None:
    tables = WEB + worker() + '[tool.yr.schedules.often]\ncommand = "touch $MARKS/run-$YR_RELEASE"\ncron = "@every 1s"'
    project.deploy(tables, "--edition", edition)
    until((project.marks / "run-1").exists)
    refusal = project.deploy(tables, "--edition", edition, answer=500, status=1)
    assert "were not started: worker" in refusal and "not undone" not in refusal
    assert not list(project.marks.glob("*-2"))


@pytest.mark.long
def test_a_check_that_needs_a_new_worker_needs_start_early(project: Project) -> None:
    refusal = project.deploy(CHECKED_WEB + "initializer-timeout = 5\n" + worker(), answer=NEEDS_WORKER, status=1)
    assert "set start-early = true" in refusal and not list(project.marks.glob("worker-*"))
    project.deploy(CHECKED_WEB + worker() + "start-early = true", answer=NEEDS_WORKER)
    project.deploy(CHECKED_WEB + worker(), answer=NEEDS_WORKER)
    project.deploy(WEB)
    until(lambda: not project.is_running("worker-1") and not project.is_running("worker-2"))
    for mark in project.marks.glob("worker-*"):
        mark.unlink()
    assert "a copy of release 2" in project.node.yr("apps", "rollback", project.name)


@pytest.mark.edition("")
def test_without_an_edition_a_first_check_may_need_its_worker(project: Project) -> None:
    assert "release 1 is running" in project.deploy(CHECKED_WEB + worker(), answer=NEEDS_WORKER)


def test_a_failing_worker_stops_the_other_and_the_refusal_names_both(project: Project) -> None:
    failing = worker("bad", "until test -s $MARKS/good-1; do sleep 0.1; done; exit 3", 200)
    refusal = project.deploy('release = "true"\n' + worker("good", uptime=200) + failing, status=1)
    assert "not undone: the release command, the command of service bad, the command of service good" in refusal
    until(lambda: not project.is_running("good-1"))


@pytest.mark.long
def test_the_checked_instance_serves_after_a_long_wait_for_a_worker(project: Project) -> None:
    project.deploy(WEB + worker(uptime=35))
    imports = (project.marks / "imports").read_text().split()
    assert project.node.http(f"/apps/{project.name}/web/") == imports[1]


@pytest.mark.long
def test_a_redirect_does_not_pass_a_check(project: Project) -> None:
    assert "warning" not in project.deploy(CHECKED_WEB, code=DJANGO)
    assert "/ answers with status 500" in project.deploy(WEB, code=DJANGO, answer=500, status=1)
    assert "/health answers with status 500" in project.deploy(CHECKED_WEB, code=DJANGO, answer=500, status=1)


@pytest.mark.long
def test_a_command_that_redirects_elsewhere_is_refused(project: Project) -> None:
    tables = CHECKED_WEB.replace('entry = "shop:app"', f'command = "{sys.executable} shop.py"')
    project.deploy(tables, answer="200 if environ['PATH_INFO'] == '/health/' else '301 /health/'")
    refusal = project.deploy(tables, answer="'302 https://login.invalid/'", status=1)
    assert "/health only answers with a redirect to login.invalid" in refusal and "set ready-path" in refusal


@pytest.mark.edition("")
def test_without_an_edition_a_redirect_passes_with_a_warning(project: Project) -> None:
    for tables in CHECKED_WEB, WEB:
        said = project.deploy(tables, code=DJANGO, answer=500)
        assert "answers with status 500" in said and "rule redirected-checks" in said


def is_migrated_by_a_dry_run(project: Project) -> tuple[bool, str]:
    database = project.marks / "real.db"
    project.node.yr("secrets", "set", "--app", project.name, f"DATABASE_URL=sqlite:///{database}")
    top = 'secrets = ["DATABASE_URL"]\nmodules = ["shop"]\nbuild = "env >$MARKS/build"\nrelease = "false"\n'
    said = project.deploy(top + WEB, "--dry-run", "-e", "TOKEN=swordfish", code=MIGRATING + SITE)
    assert "nothing was changed" not in said
    return bool(sqlite3.connect(database).execute("select * from sqlite_master").fetchall()), said


def test_a_dry_run_gets_no_secrets(project: Project) -> None:
    is_migrated, said = is_migrated_by_a_dry_run(project)
    of_build = (project.marks / "build").read_text()
    assert not is_migrated and "real.db" not in of_build and "swordfish" not in of_build
    assert "\nchecked: the build, the import of service web, the import of tasks, schedules and actors\n" in said
    assert "\nnot checked: the release command, the start and the health of service web\n" in said
    assert "placeholders: DATABASE_URL, TOKEN\n" in said


def test_a_dry_run_reports_the_steps_that_fail_without_secrets(project: Project) -> None:
    code, flags = SITE + "assert os.environ['TOKEN'] == 'swordfish'", ("-e", "TOKEN=swordfish")
    project.deploy(WEB, *flags, code=code)
    said = project.deploy(WEB + worker(), "--dry-run", *flags, code=code, status=1)
    assert "+ service worker\nchecked: the packages of service worker\n" in said and "secret TOKEN" not in said
    assert "\nthe import of service web: " in said and "AssertionError" in said and " loads;" not in said
    assert json.loads(project.node.http(f"/apps/{project.name}/web/"))


@pytest.mark.edition("")
def test_without_an_edition_a_dry_run_has_the_secrets_and_says_so(project: Project) -> None:
    is_migrated, said = is_migrated_by_a_dry_run(project)
    assert is_migrated and "with the real secrets DATABASE_URL, TOKEN" in said and "rule dry-run-secrets" in said
