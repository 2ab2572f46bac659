"""The same programs give the same results as default and as a tenant, on a packaged node whose machine changes.

test/ml, test/ray and test/tasks/test_existing_project.py do the same with the libraries that they install.
"""

from __future__ import annotations

import json
import runpy
from collections.abc import Iterator
from pathlib import Path

import pytest
from node import BRIEF_JVM, ROOT, build, until
from packaged import LANDLOCK_ABI, PROTECTIONS, Machine

ORDINARY = Path(__file__).resolve().with_name("programs") / "ordinary"
EXAMPLES = runpy.run_path(str(ROOT / "examples/python/test_examples.py"))
QUICK_EXAMPLES = ("01_tour.py",)
JAR = "/usr/lib/yr/java/yr-runtime-1.0.0.jar"
JAVA = ("java", *BRIEF_JVM)
BEHAVIORS = ROOT / "build" / "behaviors"
LANGUAGES = {  # the programs of test/languages/test_behaviors.py
    "python": ["python", ROOT / "test/languages/behaviors/python/main.py"],
    "java": [*JAVA, "-cp", f"{JAR}:{BEHAVIORS}/java", "Main"],
    "cpp": [BEHAVIORS / "cpp/main", f"--codePath={BEHAVIORS}/cpp"],
    "go": [BEHAVIORS / "go/main"],
}


@pytest.fixture(scope="module", params=PROTECTIONS)
def machine(request: pytest.FixtureRequest) -> Iterator[Machine]:
    with Machine(request.param, PLACE="here").serving("--resource=ssd=1", "--resource=here=20") as machine:
        yield machine


def test_doctor_names_the_protection_and_has_no_advice(machine: Machine) -> None:
    [finding] = machine.findings()
    assert finding["status"] == "ok"
    assert {"users": "its own user ID", "landlock": "Landlock (ABI"}[machine.protection] in finding["found"]


def test_a_program_uses_the_system(machine: Machine) -> None:
    results = machine.same_job(ORDINARY, "python", "system.py")
    assert results.count("accounts: True") == 2 and "abstract socket: Success" in results


SIGNAL = """
import os, yr
yr.init()
options = yr.InvokeOptions(env_vars={"LD_LIBRARY_PATH": "/opt/lib"})  # the worker then comes from another template
try:
    os.kill(yr.get(yr.invoke(lambda: os.getpid()).options(options).invoke()), 0)
    print("> sent")
except PermissionError:
    print("> refused")
"""
SCOPES = [pytest.mark.known_fault("landlock-refuses-signals")] if LANDLOCK_ABI >= 6 else []


@pytest.mark.parametrize("machine", ["users", pytest.param("landlock", marks=SCOPES)], indirect=True)
def test_a_job_signals_its_worker(machine: Machine) -> None:
    assert machine.same_job(ORDINARY, "python", "-c", SIGNAL) == ["sent"]


@pytest.mark.usefixtures("java_sdk")
def test_a_jvm_has_a_temporary_folder_and_a_home(machine: Machine) -> None:
    machine.run("javac", f"-J{BRIEF_JVM[0]}", "-proc:none", "-cp", JAR, "-d", "/srv/scratch", ORDINARY / "Scratch.java")
    assert machine.same_job(Path("/srv/scratch"), *JAVA, "-cp", f"{JAR}:.", "Scratch") == ["written"] * 2


@pytest.mark.usefixtures("cpp_sdk")
@pytest.mark.parametrize(
    "program",
    [pytest.param(name, marks=() if name in QUICK_EXAMPLES else pytest.mark.long) for name in EXAMPLES["OUTPUT"]],
)
def test_an_example(machine: Machine, program: str) -> None:
    if program == "word_count.py":  # its workers read the driver's temporary files, so both must have one user
        lines = machine.same_job(ROOT / "examples/python", "sh", "-c", f"python {program} | sed 's/^/> /'")
        outputs = ["\n".join(lines)]
    else:
        outputs = list(machine.both("python", ROOT / "examples/python" / program))
    for printed in outputs:
        EXAMPLES["assert_prints"](printed, EXAMPLES["OUTPUT"][program])


@pytest.fixture(scope="module")
def behaviors(java_sdk: None) -> None:
    build("behaviors")


@pytest.mark.usefixtures("behaviors")
@pytest.mark.parametrize("language", LANGUAGES)
def test_a_language(machine: Machine, language: str) -> None:
    commands = [
        "relay here here",
        "move here here",
        "squares here 4",
        "wrap text",
        "unwrap",
        "set key value",
        "get key",
    ]
    commands += [f"create here {language}", "next", "next", "collect"]
    printed = machine.both(*LANGUAGES[language], stdin="\n".join(commands) + "\n")
    of_default, of_tenant = ([line[1:].strip() for line in each.splitlines() if line[:1] == "="] for each in printed)
    assert of_tenant == of_default
    assert {"build-new on here", "3000000", "0 1 4 9", "text", "value", "1 2"} <= set(of_tenant)


def test_a_worker_keeps_its_machine_while_the_daemon_is_paused_and_after_its_crash(machine: Machine) -> None:
    def daemon() -> int:
        return int(json.loads(machine.run("yr", "health", "-o", "json"))["components"][0]["pid"])

    first = daemon()
    machine.run("sh", "-c", f"kill -STOP {first}")
    machine.change()
    machine.run("sh", "-c", f"kill -KILL {first}")
    until(lambda: daemon() != first)
    machine.check_witness()
    with machine.changing():
        pass
