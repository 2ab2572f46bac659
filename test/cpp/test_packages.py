"""The SDK as it is shipped: programs are built against each package, and run with nothing but that package."""

import os
import platform
import re
import shlex
import sys
from pathlib import Path

import pytest
from cpp_node import ROOT, YR, run

JAR = "java/yr-runtime-1.0.0.jar"  # is packed if it was built
PROGRAM = """
#include <msgpack.hpp>
#include <iostream>
#include "yr/yr.h"
int Twice(int n) { return 2 * n; }
YR_INVOKE(Twice)
int main(int argc, char **argv) {
    YR::Init(argc, argv);
    std::cout << *YR::Get(YR::Function(Twice).Invoke(21));
}
"""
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


def test_the_wheel_brings_all_that_a_program_needs(tmp_path):
    pip = [sys.executable, "-m", "pip", "install", "--no-deps", "--no-build-isolation", "--ignore-installed"]
    run(*pip, "--no-compile", "--prefix", tmp_path, ROOT, env={**os.environ, "YR_WHEEL_CPP": "yes"}, timeout=None)
    assert (tmp_path / "lib/yr" / JAR).exists() == (ROOT / "build" / JAR).exists()
    (sdk,) = tmp_path.glob("lib/*/*-packages/yr/cpp")
    (wheel,) = sdk.parents[1].glob("*.dist-info/WHEEL")
    glibc = platform.libc_ver()[1].replace(".", "_")
    assert re.findall("Tag: (.*)", wheel.read_text()) == [f"py3-none-manylinux_{glibc}_{platform.machine()}"]

    library = sdk / "lib" / "libyr-api.so"
    assert not re.findall(r"\b(?:grpc|protobuf|boost|absl|etcd)::", run("nm", "-C", library))
    needed = set(re.findall(r"NEEDED +lib([^.]+)", run("objdump", "-p", library)))
    assert needed <= {"c", "m", "dl", "pthread", "stdc++", "gcc_s"}

    (tmp_path / "twice.cpp").write_text(PROGRAM)
    run("c++", "-c", "-fPIC", "twice.cpp", *flags(sdk, "--cflags"), cwd=tmp_path)
    run("c++", "twice.o", "-o", "twice", *flags(sdk, "--libs"), cwd=tmp_path)
    run("c++", "twice.o", "-shared", "-o", "libtwice.so", *flags(sdk, "--libs"), cwd=tmp_path)
    assert run(tmp_path / "twice", f"--codePath={tmp_path}/libtwice.so", env=alone(tmp_path), cwd=tmp_path) == "42"


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    folder = tmp_path_factory.mktemp("packages")
    run(ROOT / "scripts" / "cpp.sh", "package", folder, env={**os.environ, "YR_BIN": YR}, timeout=None)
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
