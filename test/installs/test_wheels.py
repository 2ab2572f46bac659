"""Where the wheels install, and that what is in them runs there."""

from __future__ import annotations

import os
import platform
import re
import shlex
import sys
import zipfile
from pathlib import Path

import pytest
from machine import HERE, PIP, TOOLS, Machine

pytestmark = pytest.mark.long

ARCH = platform.machine()
GCC = TOOLS / "gcc"
TARGET = f"{ARCH}-conda-linux-gnu"
CALLS = {"cpp": "cpp_function('Twice', '{}')", "java": "java_function('Demo', 'twice', '{}')"}

portable = pytest.mark.skipif(
    bool(os.environ.get("CXX")) or not (GCC / "specs").exists(),
    reason="the SDKs are not built with conda-forge's compiler, which `scripts/setup.sh cpp` installs",
)


def audited(machine: Machine, wheel: Path) -> int:
    """The least minor version of glibc that auditwheel allows in the tag."""
    report = machine.run(sys.executable, "-m", "auditwheel", "show", wheel)
    found = re.search(r'following\s+platform\s+tag:\s+"manylinux_2_(\d+)', report)
    assert found, report
    return int(found[1])


def pip_accepts(machine: Machine, wheel: Path, system: str) -> None:
    machine.run(*PIP, "download", "--no-deps", "--no-index", "--platform", f"{system}_{ARCH}", wheel)


def install_and_compile(machine: Machine, wheel: Path, compiler: str | Path) -> Path:
    """Makes `program` and `functions.so` of libc.cpp, and returns the SDK's folder."""
    (sdk,) = machine.install(sys.executable, wheel).parent.glob("lib/*/site-packages/yr/cpp")
    flags = shlex.split(machine.run("pkg-config", "--cflags", "--libs", "yr", PKG_CONFIG_PATH=sdk / "lib/pkgconfig"))
    machine.run(compiler, "-c", "-fPIC", HERE / "programs" / "libc.cpp", *flags)
    machine.run(compiler, "libc.o", "-o", "program", *flags)
    machine.run(compiler, "libc.o", "-shared", "-o", "functions.so", *flags)
    return sdk


def test_the_python_only_wheel_installs_on_any_linux(machine: Machine, python_wheel: Path) -> None:
    assert audited(machine, python_wheel) <= 17
    for system in ("manylinux2014", "musllinux_1_1"):
        pip_accepts(machine, python_wheel, system)
    assert "INTERP" not in machine.run("objdump", "-p", machine.install(sys.executable, python_wheel) / "yr")


@pytest.mark.parametrize("language", CALLS)
def test_the_python_only_wheel_says_what_it_lacks(machine: Machine, python_wheel: Path, language: str) -> None:
    folder = machine.install(sys.executable, python_wheel)
    function = CALLS[language].format(f"sn:cn:yrk:default:function:0-defaultservice-{language}:$latest")
    program = f"import yr; yr.init(yr.Config(load_paths=['{machine.home}'])); yr.get(yr.{function}.invoke(1))"
    assert "Python-only wheel" in machine.run(folder / "python", "-c", program, fails=True)
    assert "Python-only wheel" in machine.run(folder / "yr", "new", language, "app", fails=True)


def test_the_full_wheel_needs_no_more_than_its_tag_says(machine: Machine, full_wheel: Path) -> None:
    tagged = int(re.findall(r"manylinux_2_(\d+)", full_wheel.name)[0])
    assert audited(machine, full_wheel) <= tagged
    with zipfile.ZipFile(full_wheel) as wheel:  # auditwheel does not look into jars
        (name,) = (name for name in wheel.namelist() if name.endswith("lib/yr/java/yr-runtime-1.0.0.jar"))
        with zipfile.ZipFile(wheel.extract(name, machine.home)) as jar:
            needs = machine.run("objdump", "-p", jar.extract(f"native/{ARCH}/libyr-jni.so", machine.home))
    assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", needs))) <= tagged
    assert not re.findall("GLIBCXX|RPATH|RUNPATH", needs)


def test_the_full_wheel_brings_all_that_a_program_needs(machine: Machine, full_wheel: Path) -> None:
    library = install_and_compile(machine, full_wheel, "c++") / "lib" / "libyr-api.so"
    assert not re.findall(r"\b(?:grpc|protobuf|boost|absl|etcd)::", machine.run("nm", "-C", library))
    assert "filesystem" not in machine.run("nm", "-D", "--defined-only", library)
    needs = machine.run("objdump", "-p", library)
    assert set(re.findall(r"NEEDED +lib([^.]+)", needs)) <= {"c", "m", "dl", "pthread", "stdc++", "gcc_s"}
    assert re.findall(r"R(?:UN)?PATH +(.*)", needs) == ["$ORIGIN/../lib"]
    assert machine.run("./program", f"--codePath={machine.home}/functions.so").split() == [platform.libc_ver()[1]] * 2


@portable
def test_driver_and_worker_run_on_an_old_system(machine: Machine, full_wheel: Path) -> None:
    pip_accepts(machine, full_wheel, "manylinux_2_27")
    sdk = install_and_compile(machine, full_wheel, GCC / "bin" / f"{TARGET}-g++")
    glibc = GCC / TARGET / "sysroot" / "lib64"
    for program in (machine.home / "program", sdk / "bin" / "runtime"):
        libraries = ("--force-rpath", "--set-rpath", f"{glibc}:{GCC}/lib:{sdk}/lib")
        machine.run("patchelf", "--set-interpreter", next(glibc.glob("ld-linux*")), *libraries, program)
    assert machine.run("./program", f"--codePath={machine.home}/functions.so") == "2.17 2.17"
