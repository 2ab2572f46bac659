"""Whole programs, compiled and started as users do."""

from __future__ import annotations

import ctypes
import os
import re
import select
import shutil
import subprocess
from pathlib import Path

import pytest
from node import BRIEF_JVM, ROOT

PIDFD_OPEN = 434  # conda's Python has no os.pidfd_open
EXAMPLES = {
    "CounterExample": "counter: 1 2 3\n",
    "ResourcesExample": "first: 1\nsecond waits for the ssd: true\nsecond: 10\n",
    "HandleExample": "total: 55\n",
    "FunctionsExample": "squares: [1, 4, 9, 16]\nsum: 30\ncaught: java.lang.ArithmeticException: / by zero\n",
}


@pytest.fixture(scope="module")
def examples(node):
    classes, jar = node.prefix / "examples", node.prefix / "jars" / "examples.jar"
    sources = sorted(ROOT.glob("examples/java/*.java"))
    assert {file.stem for file in sources} == {"Counter", *EXAMPLES}
    javac = ("javac", *(f"-J{option}" for option in BRIEF_JVM), "--release", "8")
    node.run(*javac, "-cp", ROOT / "build/java/yr-api-sdk-1.0.0.jar", "-d", classes, *sources)
    Path(shutil.make_archive(str(jar), "zip", classes)).rename(jar)
    return jar


@pytest.mark.parametrize("name", EXAMPLES)
def test_example(node, examples, name):
    command = node.java(f"-Dyr.codePath={examples.parent}", "-Djava.library.path=", name, class_path=examples)
    assert node.run(*command) == EXAMPLES[name]


def test_a_program_needs_only_the_binary(node, examples):
    """No node runs, no code path is named, and no jar is installed with the binary."""
    alone = node.prefix / "bin"
    alone.mkdir()
    shutil.copy(shutil.which("yr", path=node.env["PATH"]), alone)
    env = {"YR_MASTER_INFO_PATH": str(alone / "none"), "PATH": f"{alone}:{node.env['PATH']}"}
    assert node.run(*node.java("CounterExample", class_path=examples), env=env) == EXAMPLES["CounterExample"]


def test_a_killed_driver_leaves_no_worker(node):
    command = node.java("org.yuanrong.test.Tally")
    with subprocess.Popen(
        command, env=node.env, cwd=node.prefix, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as driver:
        worker = ctypes.CDLL(None).syscall(PIDFD_OPEN, int(driver.stdout.readline()), 0)
        driver.kill()
    ended, _, _ = select.select([worker], [], [], 120)
    os.close(worker)
    assert ended


def run_waiters(node, threads: str, interrupts: str) -> None:
    command = node.java("-Djdk.virtualThreadScheduler.maxPoolSize=1", "org.yuanrong.test.Waiters", threads, interrupts)
    if threads == "virtual":
        command[0] = java_at_least(21, command[0])
    assert re.search(r"^\(pid=\d+\) the worker waits$", node.run(*command), re.MULTILINE)


def java_at_least(least: int, default: str) -> Path:
    installed = [*sorted(Path("/usr/lib/jvm").glob("*/bin/java")), ROOT / "build/tools/java25/lib/jvm/bin/java"]
    for java in (Path(shutil.which(default) or default).resolve(), *installed):
        release = java.parents[1] / "release"
        version = release.exists() and re.search(r'JAVA_VERSION="(\d+)', release.read_text())
        if version and int(version[1]) >= least:
            return java
    pytest.skip(f"it needs Java {least}; type `scripts/setup.sh java25`, or name one with YR_TEST_JAVA")


@pytest.mark.parametrize(("unsafe", "same_worker"), [("warn", True), ("deny", True), ("deny", False)])
def test_java_25_runs_without_warnings(node, unsafe, same_worker):
    """A worker on the default Java may use Unsafe, and must write the same bytes."""
    default = node.java()[0]
    java, option = java_at_least(25, default), f"--sun-misc-unsafe-memory-access={unsafe}"
    worker = (java, f"{option} {BRIEF_JVM[0]}") if same_worker else (shutil.which(default), BRIEF_JVM[0])
    _, *arguments = node.java("--enable-native-access=ALL-UNNAMED", option, "org.yuanrong.test.NewJvm", *worker)
    output = node.run("sh", "-c", '"$@" 2>&1', "sh", java, *arguments)
    version = re.fullmatch(r"worker: ([\d.]+)\n", output)
    assert version, output
    assert not same_worker or int(version[1]) >= 25


@pytest.mark.parametrize("threads", ["platform", "virtual"])
def test_a_wait_frees_its_carrier_and_obeys_interrupts(node, threads):
    run_waiters(node, threads, "obeys")


@pytest.mark.edition("")
@pytest.mark.parametrize("threads", ["platform", "virtual"])
def test_without_an_edition_a_wait_ignores_interrupts(node, threads):
    run_waiters(node, threads, "ignores")
