"""scripts/apt.sh with the real apt-get, whose state and locks are in a folder of the test."""

import fcntl
import os
import shutil
import subprocess
from pathlib import Path

import pytest

SCRIPT = Path(__file__).parents[1] / "apt.sh"
pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("apt-get"), reason="needs apt-get and root")


def start(root, command, limit):
    for folder in "etc/apt/apt.conf.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "var/lib/dpkg":
        (root / folder).mkdir(parents=True, exist_ok=True)
    (root / "var/lib/dpkg/status").touch()
    (root / "apt.conf").write_text(f'Dir "{root}"; Dir::State::status "{root}/var/lib/dpkg/status";')
    env = {**os.environ, "APT_CONFIG": str(root / "apt.conf"), "YR_APT_WAIT": str(limit)}
    return subprocess.Popen([SCRIPT, *command], env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


@pytest.mark.parametrize(
    ("command", "lock"), [("update", "var/lib/apt/lists/lock"), ("install", "var/lib/dpkg/lock-frontend")]
)
def test_it_waits_for_another_apt_and_says_so(tmp_path, command, lock):
    (tmp_path / lock).parent.mkdir(parents=True)
    with open(tmp_path / lock, "w") as held:
        fcntl.lockf(held, fcntl.LOCK_EX)
        impatient = start(tmp_path, [command], limit=0)
        assert "still installing packages after 0 s" in impatient.communicate()[1]
        assert impatient.returncode == 1
        waiting = start(tmp_path, [command], limit=600)
        said = waiting.stdout.readline()
        assert "waiting" in said and f"held by process {os.getpid()}" in said
    errors = waiting.communicate()[1]
    assert waiting.returncode == 0, errors


def test_another_error_ends_it_at_once(tmp_path):
    failing = start(tmp_path, ["install", "no-such-package"], limit=600)
    said, errors = failing.communicate()
    assert (failing.returncode, said) == (1, "") and "Unable to locate package no-such-package" in errors
