"""`pip install git+URL` of the repository, as people type it who have neither a checkout nor a wheel."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[4]
GO_1_19 = """#!/bin/sh
echo "go: errors parsing go.mod:
go.mod:3: invalid go version '1.26.0'" >&2
exit 1
"""


def install(source: str, target: Path, **environment: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "pip", "install", "--disable-pip-version-check", "--no-deps"]
    command += ["--no-build-isolation", "--target", str(target), source]
    return subprocess.run(
        command, env={**os.environ, **environment}, cwd=target.parent, capture_output=True, text=True, timeout=500
    )


@pytest.mark.long
def test_the_url_is_enough(tmp_path):
    target = tmp_path / "here"
    done = install(f"git+file://{ROOT}", target, CXX="/no/compiler")  # Go and Python are all that it takes
    assert done.returncode == 0, done.stdout + done.stderr
    version = (ROOT / "VERSION").read_text().strip()
    for name in ("yr", "yrcli", "dscli"):
        said = subprocess.run([target / "bin" / name, "--version"], capture_output=True, text=True, timeout=30)
        assert version in said.stdout.split(), said  # dscli adds the commit
    assert (target / "yr" / "py.typed").exists()
    assert not (target / "yr" / "cpp").exists()


@pytest.mark.parametrize(
    ("go", "says"),
    [(None, "there is no `go` in PATH"), (GO_1_19, "`go` says: go: errors parsing go.mod: go.mod:3: invalid")],
    ids=["no Go", "an old Go"],
)
def test_one_line_says_what_is_missing(tmp_path, go, says):
    if go:
        (tmp_path / "go").write_text(go)
        (tmp_path / "go").chmod(0o755)
    done = install(str(ROOT), tmp_path / "here", PATH=str(tmp_path))
    assert done.returncode == 1
    assert "[1 lines of output]" in done.stdout + done.stderr
    assert f"or newer (https://go.dev/dl), and {says}" in done.stdout + done.stderr
