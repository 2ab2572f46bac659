"""Follows docs/deploy-an-existing-project.md as it is printed, without root, with real PostgreSQL and Redis."""

from __future__ import annotations

import functools
import os
import re
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import pytest
from node import ROOT, YR, Node, until
from packaged import PROTECTIONS, TENANT, Machine
from test_manual import FILE, OWN_TEST, follow, read
from test_new_projects import run_commands

pytestmark = pytest.mark.long

USER: dict[str, Any] = {"user": 65534, "group": 65534, "extra_groups": []} if os.geteuid() == 0 else {}


class UsersNode(Node):
    """Runs every command as an ordinary user, who may be unable to read the checkout."""

    def run(self, *argv: object, **options: Any) -> str:
        home = self.prefix.parent
        if USER:  # the test writes the page's files
            subprocess.run(["chown", "-R", str(USER["user"]), home / "project"], check=True)
        return super().run(*(home / "yr" if word == YR else word for word in argv), **USER, **options)


@pytest.fixture
def home():
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        shutil.copy(YR, Path(name, "yr"))
        shutil.copytree(ROOT / "build" / "tools" / "guide", Path(name, "wheels"))
        Path(name, "project").mkdir()
        os.chown(name, USER.get("user", -1), -1)
        yield Path(name)


@pytest.fixture
def redis(home):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with subprocess.Popen(command, cwd=home, stdout=subprocess.PIPE, text=True, **USER) as process:
        try:
            assert any("Ready to accept connections" in line for line in process.stdout)
            yield f"redis://127.0.0.1:{port}"
        finally:
            process.kill()


UPLOAD_VIEW = """
from django.core.files.storage import default_storage
from django.views.decorators.csrf import csrf_exempt
urlpatterns.append(path("upload", csrf_exempt(lambda r: HttpResponse(default_storage.save("a.jpg", r.FILES["a"])))))
"""


def between_steps(home, command, run):
    """Does what the guide leaves to the site's visitors and to chance."""
    if command.startswith("yr backup"):
        with open(home / "project/mysite/urls.py", "a") as urls:
            urls.write(UPLOAD_VIEW)
        run("yr deploy . && head -c 5000000 /dev/urandom >~/photo && yr apps run python -m pip freeze >~/packages")
        assert run("curl -F a=@$HOME/photo http://127.0.0.1:18000/upload") == "a.jpg"
    elif command.startswith("yr restore"):  # the machine is lost, with the sources
        for folder in "node", ".cache", "project/mysite":
            shutil.rmtree(home / folder)
    elif command.startswith("mkdir api"):
        run("curl http://127.0.0.1:18000/media/a.jpg | cmp - ~/photo")
        run("yr apps run python -m pip freeze | cmp - ~/packages")
        starts = "yr logs mysite/beat --since 1h | grep -c 'release=4 .* beat: Starting'"
        until(lambda: run(starts) == "2\n")  # the backup has the log of the first start
        run("yr schedules run sessions")
        until(lambda: "succeeded" in run("yr tasks list"))
        assert len(list(home.glob(".cache/yr/environments/*-*"))) == 1


@pytest.mark.timeout(1200)
@pytest.mark.usefixtures("db")
def test_the_guide(home, server, redis):
    node = UsersNode(home / "node")
    node.cwd = home
    node.env = {"HOME": str(home), "PATH": f"{home}/own/bin:{os.defpath}", "YR_PYTHON": f"{home}/nodes/bin/python"}
    node.env |= {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": f"{home}/wheels", "PIP_NO_COMPILE": "0"}  # 0 turns it on
    node.env |= {"DATABASE_URL": server, "REDIS_URL": redis, "YR_MASTER_INFO_PATH": node.master_info}
    pip = max(home.glob("wheels/pip-*")) / "pip"
    for name, packages in {"own": ["django", "alembic"], "nodes": ["pip", "cloudpickle", "msgpack"]}.items():
        node.run("/usr/bin/python3", "-m", "venv", "--without-pip", name)
        node.run(home / name / "bin" / "python", pip, "install", *packages)
    assert node.run("id", "-u") != "0\n"
    try:
        follow(node, home / "project", OWN_TEST, functools.partial(between_steps, home))
    finally:
        run_commands(node, home, "yr stop || true")


SERVERS = """
redis-server --bind 127.0.0.1 --save '' --daemonize yes
install -d -o nobody /srv/postgres && cd /srv/postgres
as_nobody() { setpriv --reuid=nobody --regid=nogroup --clear-groups "$@"; }
bin=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
as_nobody $bin/initdb -N -E UTF8 -U yr -D data
as_nobody $bin/pg_ctl start -D data -l log -o '-F -h 127.0.0.1 -k /srv/postgres'
/usr/bin/python3 -m venv /srv/own && /srv/own/bin/pip install django
mkdir /srv/project && /srv/own/bin/django-admin startproject mysite /srv/project
"""
# Celery refuses pickles if it takes its user for root, as it does when the user's group has no name.
WITH_PICKLES = 'app.conf.accept_content = ["json", "pickle"]\n'


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("protection", PROTECTIONS)
def test_a_tenant_gets_what_the_guide_shows(protection):
    """It follows the page up to the backup, which is for administrators."""
    urls = {"DATABASE_URL": "postgresql://yr@127.0.0.1/postgres", "REDIS_URL": "redis://127.0.0.1"}
    wheels = {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str((ROOT / "build/tools/guide").resolve())}
    page = read(OWN_TEST).partition("## Prepare the project")[2].partition("## Back up")[0]
    with Machine(protection, **urls, **wheels).serving() as machine:
        machine.run("sh", "-ec", SERVERS)
        for language, block in re.findall(r"^```(\w*)\n(.*?)^```", page, re.S | re.M):
            if file := FILE.match(block):
                (machine.root / "srv/project" / file[1]).write_text(block + WITH_PICKLES * ("celery" in file[1]))
            elif language == "console":
                with machine.changing():
                    check_commands(machine, block)


def check_commands(machine, block):
    for command, expected in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", block, re.M):
        script = "exec 2>&1; " + ("! " if command.endswith("# fails") else "") + command
        output = machine.run("sh", "-c", script, tenant=TENANT, cwd="/srv/project")
        pattern = ".*".join(re.escape(part.strip()) for part in expected.split("..."))
        assert re.search(pattern, output, re.S), f"$ {command}\nThe page shows:\n{expected}The output is:\n{output}"
