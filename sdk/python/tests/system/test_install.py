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


@pytest.fixture
def project(tmp_path):
    """A checkout with the real build hook, whose scripts compile nothing. cpp.sh fails where CXX is `false`."""
    root = tmp_path / "project"
    stubs = {
        "scripts/build.sh": "#!/bin/sh\ntouch build/yr\n",
        "scripts/cpp.sh": '#!/bin/sh\n[ "$CXX" != false ] && mkdir "$2"\n',
        "scripts/java.sh": '#!/bin/sh\nmkdir "$2"\n',
        "bin/go": "#!/bin/sh\n",
        "build/cpp/options": "",
        "build/java/pom.xml": "",
        "sdk/python/yr/__init__.py": "",
    }
    copied = ("pyproject.toml", "VERSION", "go.mod", "sdk/python/README.md", "sdk/python/hatch_build.py")
    for name, text in {**stubs, **{name: (ROOT / name).read_text() for name in copied}}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        (root / name).chmod(0o755)
    return root


@pytest.mark.parametrize(
    ("environment", "expected"),
    [
        (
            {},
            [
                "binary",
                "C++ SDK. To leave it out, set YR_WHEEL_CPP=no",
                "Java SDK. To leave it out, set YR_WHEEL_JAVA=no",
            ],
        ),
        ({"YR_WHEEL_CPP": "no"}, ["binary"]),
        ({"YR_WHEEL_JAVA": "no"}, ["binary", "C++ SDK"]),
        ({"CXX": "false"}, ["binary", "C++ SDK", "could not be built; it needs g++"]),
    ],
    ids=["everything", "without C++", "without Java", "no compiler"],
)
def test_the_terminal_shows_each_long_step_without_verbose(project, environment, expected):
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("YR_", "PIP_"))}
    inherited["PATH"] = f"{project / 'bin'}:{os.environ['PATH']}"
    in_terminal = [sys.executable, "-c", "import pty, sys; pty.spawn(sys.argv[1:])"]
    pip = [sys.executable, "-m", "pip", "install", "--no-index", "--no-deps", "--no-build-isolation", "--no-cache-dir"]
    shown = subprocess.run(
        [*in_terminal, *pip, "--target", project.parent / "here", project],
        env={**inherited, **environment},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=120,
    ).stdout
    assert "Successfully installed" in shown, shown
    steps = [line for line in shown.splitlines() if line.startswith("yr: ")]
    assert len(steps) == len(expected), shown
    for step, text in zip(steps, expected):
        assert text in step, shown
