"""The node that the tests of a file share, and PostgreSQL."""

import contextlib
import glob
import os
import shutil
import signal
import subprocess
import sys
import tempfile

import pytest
from node import Node, until
from yr._base import edition as _edition


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """One with room for four workers, and this process as its program."""
    with Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=sys.executable).start(cpu=2000) as node, node.driver():
        _edition.choose("")  # the tasks that a test declares follow its mark `edition`
        yield node


@pytest.fixture(scope="session")
def server():
    """The URL of a PostgreSQL server that listens on a Unix socket."""
    import psycopg  # not every environment of these tests has it

    initdb = max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default=None) or shutil.which("initdb")
    assert initdb, "PostgreSQL is missing; `scripts/setup.sh postgres` installs it"
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:  # PostgreSQL refuses root, and "nobody" can reach /tmp
        how = {"user": "nobody" if os.geteuid() == 0 else None, "cwd": folder, "env": {"LC_ALL": "C"}}
        if how["user"]:
            shutil.chown(folder, how["user"])
        subprocess.run([initdb, "-N", "-E", "UTF8", "-U", "yr", "-D", "data"], check=True, **how)
        postgres = os.path.join(os.path.dirname(initdb), "postgres")
        url = f"postgresql://yr@/postgres?host={folder}"

        def answers():
            with contextlib.suppress(psycopg.OperationalError), psycopg.connect(url):
                return True

        with subprocess.Popen([postgres, "-F", "-D", "data", "-h", "", "-k", folder], **how) as process:
            try:
                until(answers)
                yield url
            finally:
                process.send_signal(signal.SIGINT)


@pytest.fixture
def db(server):
    import psycopg

    with psycopg.connect(server, autocommit=True) as connection:
        connection.execute("drop schema public cascade; create schema public; create table ledger (cents int)")
        yield connection
