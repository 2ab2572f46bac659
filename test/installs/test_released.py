"""Programs that were built against a released SDK run on today's node.

They run with today's libraries, as after an upgrade in place. With YR_LONG=1 the released libraries are built too,
and the programs also run with those.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from machine import HERE, LONG, ROOT, Machine

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800), pytest.mark.usefixtures("java_sdk")]

RELEASES = ["d82a33a", "7e3a5e4", "5aa3c9e", "9f2d69f", "6a98b5f", "db4bfe2"]  # those that have these SDKs
BUILD = ROOT / "build"
SDK = BUILD / "cpp" / "sdk"
JAR = "java/yr-api-sdk-1.0.0.jar"
JAVAC = ("javac", "-J-XX:TieredStopAtLevel=1", "--release", "8", "-encoding", "UTF-8")


@pytest.fixture(scope="module", params=RELEASES)
def released(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The source tree of a release."""
    archive = subprocess.run(["env", "git", "-C", ROOT, "archive", request.param], capture_output=True)
    if archive.returncode:
        pytest.skip(f"this checkout lacks the history with {request.param}; `git fetch --unshallow` brings it")
    tree = tmp_path_factory.mktemp(request.param)
    subprocess.run(["tar", "-xC", tree], input=archive.stdout, check=True)
    for root in (ROOT, tree) if LONG else (ROOT,):
        for script in ("cpp.sh", "java.sh"):
            subprocess.run([root / "scripts" / script, "build"], check=True)
    return tree


def test_cpp(machine: Machine, released: Path) -> None:
    headers = (f"-I{released}/sdk/cpp/include", "-DMSGPACK_NO_BOOST")
    (machine.home / "json.hpp").write_text("#include <nlohmann/json.hpp>\n")  # the SDK's build writes it
    machine.run("c++", "-std=c++17", "-c", "-fPIC", "-I.", *headers, HERE / "programs" / "released.cpp")
    linked = released / "build/cpp/sdk" if LONG else SDK
    libraries = (f"-L{linked}/lib", "-lyr-api", "-ldatasystem", "-pthread")
    machine.run("c++", "released.o", "-o", "program", *libraries)
    machine.run("c++", "released.o", "-shared", "-o", "functions.so", *libraries)
    machine.run(BUILD / "yr", "cert", "init")
    machine.run(BUILD / "yr", "cert", "issue", "--host", "127.0.0.1", "n1")
    with machine.node(BUILD / "yr", "fs.tls.enable=true", f'fs.tls.base_path="{machine.home}/certs/n1"'):
        for sdk in {linked, SDK}:
            command = ("./program", f"--codePath={machine.home}/functions.so")
            assert machine.run(*command, LD_LIBRARY_PATH=sdk / "lib", TODAYS_SDK=SDK) == "42 option 2002 666 key"


def test_java(machine: Machine, released: Path) -> None:
    libraries = f"{BUILD}/java/lib/compile/*:{BUILD}/java/lib/provided/*"
    lombok = next(BUILD.glob("java/lib/provided/lombok-*.jar"))
    sources = released.glob("sdk/java/src/main/java/**/*.java")
    machine.run(*JAVAC, "-cp", libraries, "-processorpath", lombok, "-d", "sdk", *sources)
    machine.run(*JAVAC, "-proc:none", "-cp", f"sdk:{libraries}", "-d", "app", *released.glob("examples/java/*.java"))
    with machine.node(BUILD / "yr"):
        for build in (BUILD, released / "build") if LONG else (BUILD,):
            java = ("java", "-XX:TieredStopAtLevel=1", "-cp", f"{build / JAR}:app")
            assert machine.run(*java, "HandleExample") == "total: 55\n"
            assert "sum: 30\ncaught: java.lang.ArithmeticException" in machine.run(*java, "FunctionsExample")


def test_go(machine: Machine, released: Path) -> None:
    program = machine.home / "detect"
    machine.run("go", "build", "-C", released, "-trimpath", "-o", program, "./examples/go/detect", CGO_ENABLED="0")
    machine.env["YR_PYTHON"] = sys.executable
    with machine.node(BUILD / "yr"):
        assert "German" in machine.run(program, "Ich möchte heute nicht zur Schule gehen.")


if LONG:

    @pytest.mark.parametrize("library", ["yr-api", "yr-core", "datasystem", "functionsdk"])
    def test_no_symbol_is_gone(machine: Machine, released: Path, library: str) -> None:
        def exported(sdk: Path, kinds: str) -> set[str]:
            rows = map(str.split, machine.run("nm", "-DP", sdk / "lib" / f"lib{library}.so").splitlines())
            return {name for name, kind, *_ in rows if kind in kinds}

        gone = exported(released / "build/cpp/sdk", "TDBR") - exported(SDK, "TDBRWV")
        assert {name for name in gone if "Collective6Socket" not in name} == set()  # it is in no public header
