"""The SDK as it is shipped: programs are built against each package, and run with nothing but that package."""

import os
import re
import shlex
import sys
from pathlib import Path

import pytest
from node import ROOT, YR, run

pytestmark = pytest.mark.long

JAR = "java/yr-runtime-1.0.0.jar"  # is packed if it was built
PROJECT = """
cmake_minimum_required(VERSION 3.16)
project(add C)
find_package(yr REQUIRED)
add_executable(add add.c)
target_link_libraries(add yr::core)
"""


def alone(tmp_path: Path) -> dict[str, str]:
    """An environment without a cluster or a `yr` command."""
    return {"PATH": str(tmp_path), "YR_MASTER_INFO_PATH": str(tmp_path / "none"), "YR_PYTHON": sys.executable}


def flags(prefix: Path, which: str) -> list[str]:
    env = {**os.environ, "PKG_CONFIG_PATH": str(prefix / "lib" / "pkgconfig")}
    return shlex.split(run("pkg-config", which, "yr", env=env))


@pytest.fixture(scope="module")
def packages(cpp_sdk, tmp_path_factory):
    folder = tmp_path_factory.mktemp("packages")
    run(ROOT / "scripts" / "packages.sh", folder, "tar", "deb", env={**os.environ, "YR_BIN": YR}, timeout=None)
    return folder


@pytest.mark.parametrize("kind", ["tar", "deb"])
def test_the_documented_c_program_builds_against_a_package(packages, tmp_path, kind):
    prefix = tmp_path / "usr"
    if kind == "tar":
        prefix.mkdir()
        run("tar", "-xf", next(packages.glob("*.tar.gz")), "-C", prefix, "--strip-components=1")
        assert (prefix / "runtime/sdk/cpp/bin/runtime").is_file()
    else:
        run("dpkg-deb", "-x", next(packages.glob("*.deb")), tmp_path)
    assert (prefix / "lib/yr" / JAR).exists() == (ROOT / "build" / JAR).exists()
    assert all(path.resolve().is_relative_to(prefix) for path in prefix.rglob("*"))

    (tmp_path / "add.c").write_text(re.findall(r"```c\n(.*?)```", (ROOT / "sdk/cpp/DESIGN.md").read_text(), re.S)[0])
    (tmp_path / "CMakeLists.txt").write_text(PROJECT)
    run("cc", "-std=c99", "-Wall", "-Werror", "-fsyntax-only", "add.c", *flags(prefix, "--cflags"), cwd=tmp_path)
    run("cmake", "-B", "build", f"-DCMAKE_PREFIX_PATH={prefix}", cwd=tmp_path)
    run("cmake", "--build", "build", cwd=tmp_path)
    assert run(tmp_path / "build" / "add", env=alone(tmp_path), cwd=tmp_path) == "5\n"
