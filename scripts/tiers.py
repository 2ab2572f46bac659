"""Which tests each tier runs, and what they need. test/README.md says where a new test goes.

Within a tier the longest steps come first, so that no core is idle at the end.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

import gotests
from commands import Command
from outcomes import ROOT, read_go, read_gtest, read_pytest

JOBS = len(os.sched_getaffinity(0)) + 1  # tests often wait for timers, so one command for each core leaves cores idle
GO_SECONDS = 2400  # less than a command's timeout, so that Go names the test that hangs and prints its stacks
STARTS_GOROUTINES = r"(?m)^\s*go [\w.]+\(|\.Go\(|\bAfterFunc\("
# The tests of these folders are no unit tests: most run the binary.
GO_END_TO_END = ("test/", "cmd/", "sdk/go/", "examples/", "bench/")
GO_SLOWEST = ("pkg/durable/engine", "pkg/cluster", "agent/launch/pyenv", "agent/keys", "agent/route", "agent/launch")
PYTHON_UNITS = ["sdk/python/tests/api", "sdk/python/tests/core", "sdk/python/tests/bench", "scripts"]
TYPE_CHECKERS = "sdk/python/tests/api/test_types.py::test_a_checker_reports_exactly_the_wrong_lines"
UPGRADE = "^TestLongAnUpgradeNodeByNodeLosesNothing$"
LOST_NODE = "^TestNothingWaitsForANodeThatIsGone$"
LAST_RELEASE = f"YR_TEST_RELEASED={ROOT}/build/releases/last/build/yr"  # `make last-release` builds it
SDKS = ["scripts/setup.sh java", "scripts/cpp.sh build", "scripts/java.sh build"]

# `make test` runs these programs, and `make test-more` the rest of their suites.
GO_PROGRAMS = [
    "TestServicesAnswer",
    "TestHostsOfActorsComeAndGo",
    "TestTheExampleOfActorsOnATemporaryCluster",
    "TestJobsFromTheCommandLine",
    "TestSandboxesWithYrcli",
]
PYTEST_PROGRAMS = {
    "test/languages": [
        "test_calls.py::test_a_cpp_driver_calls_other_languages",
        "test_calls.py::test_a_java_driver_calls_other_languages",
        "test_calls.py::test_go_calls_cpp_and_java",
        "test_services.py::test_a_handler_gets_its_event_and_context",
    ],
    "test/tasks": [
        "test_multinode.py::test_the_library_from_deploy_to_undeploy",
        "test_shop.py::test_one_command_releases_it",
    ],
    "sdk/python/tests": ["datasystem/test_keys.py", "ray_api/test_programs.py::test_ways_to_run_a_program"],
}
FIRST_SEED = "^TestFaults$/^seed=1$"  # of the simulation; `make test` runs it

# These tests handle so much data that each takes over 10 s under the race detector. `make test` runs them without the
# detector, and `make test-long` with it.
SLOW_UNDER_RACE = [
    "TestABacklogBeyondMemoryRunsByPriorityAndAge",
    "TestABacklogOfEventsKeepsItsOrderThroughRunsAndOwners",
    "TestABackupOfSeveralTableFilesIsWhole",
    "TestAFullCacheOfSeveralNodesTakesEveryBatch",
    "TestAFullDiskAndAFullMemoryAreExchanged",
    "TestAHistoryKeepsItsNewestPart",
    "TestAPageCostsWhatItReturns",
    "TestARunCostsTheSameAmongFewAndManySchedules",
    "TestASecondProgramGetsItsShareOfEveryNode",
    "TestAnIndexThatHasFallenOutOfHistoryIsLoadedAgain",
    "TestAnOnlyMasterAndDamage",
    "TestAnUnusedKeyExpires",
    "TestAnotherNodeUnpacksOnceAndThenNeedsNoRecords",
    "TestLimitsOfAFunction",
    "TestMoreObjectsThanMemoryHolds",
    "TestNeverTwoHomes",
    "TestNoProgramStarvesAndNothingThatFitsWaits",
    "TestReadsOfACopyKeepAValueFromEviction",
    "TestReplacedMachinesLeaveNothingInTheRegistry",
    "TestSlowWatchReadsHistory",
    "TestSmallEvictableValuesGoToDiskUntilTheirIndexIsFull",
    "TestSmallValuesThatMayEndMakeRoom",
    "TestSmallValuesThatMustStayAreRefusedInTheEnd",
    "TestSpaceComesBackWithoutFurtherWrites",
    "TestTheSurveyTellsWhetherAZipCanFit",
    "TestWhoDoesNotAnswerKeepsWhatItHas",
    "TestWritesGoOnWhileCompactionsHaveNoRoom",
]


@dataclass
class Step:
    """Tests that are chosen, counted and logged together."""

    name: str
    commands: list[Command]
    needs: list[str] = field(default_factory=list)  # command lines that install or build; all run before any test
    binaries: list[tuple[str, str]] = field(default_factory=list)  # the variants and packages of its Go tests
    runs_alone: bool = False  # the tests run compilers or many workers, which would delay the tests of other steps
    skip: str = ""  # why this machine cannot run the step

    def needing(self, *lines: str) -> Step:
        """Returns the step with more to install or build."""
        return replace(self, needs=[*self.needs, *lines])

    def under(self, *prefix: str) -> Step:
        """Returns the step with a program such as `env` before each command."""
        return replace(self, commands=[replace(each, argv=[*prefix, *each.argv]) for each in self.commands])

    def with_last_release(self) -> Step:
        """Returns the step with the last release's binary in its environment."""
        return self.needing("make -s last-release").under("env", LAST_RELEASE)

    def alone(self) -> Step:
        """Returns the step marked as one beside which no other runs."""
        return replace(self, runs_alone=True)


def joined(name: str, *steps: Step) -> Step:
    commands = [command for step in steps for command in step.commands]
    return Step(name, commands, binaries=[binary for step in steps for binary in step.binaries])


def setup(*parts: str) -> list[str]:
    return [f"scripts/setup.sh {part}" for part in parts]


def any_of(tests: Sequence[str]) -> str:
    """Returns the pattern that matches these Go tests."""
    return f"^({'|'.join(tests)})$"


def go_test(name: str, packages: Sequence[str], *flags: str, variant: str = "plain") -> Step:
    """Returns a step with one command for each package. The flags are those of `go test`, without the hyphen."""
    options = [f"-test.{flag}" for flag in ("v=test2json", "paniconexit0", f"timeout={GO_SECONDS}s", *flags)]
    step = Step(name, [], binaries=[(variant, package) for package in packages])
    for package in sorted(packages, key=lambda package: package not in GO_SLOWEST):
        argv = [str(gotests.CONVERTER), "-t", "-p", f"yr/{package}", str(gotests.binary(variant, package)), *options]
        step.commands.append(Command(package, argv, read_go, ROOT / package))
    return step


def long_seeds(name: str, package: str, *flags: str) -> Step:
    """Returns the step of a test that takes about ten minutes for each seed. Each seed that has failed is kept."""
    step = go_test(name, [package], *flags, "timeout=0", variant="long")
    step.commands[0].seconds = 4 * 3600
    return step


def pytest(name: str, *arguments: str) -> Step:
    argv = [str(ROOT / ".venv/bin/python"), "-m", "pytest", "-q", "-p", "no:cacheprovider", "--durations=10"]
    return Step(name, [Command(name, [*argv, *arguments], read_pytest)])


def suite(name: str, folder: str, *arguments: str) -> Step:
    """Returns the step of a pytest folder, without the programs that `make test` runs."""
    programs = [f"--deselect={folder}/{test}" for test in PYTEST_PROGRAMS.get(folder, [])]
    return pytest(name, folder, *programs, *arguments)


def compiled_suite(name: str) -> Step:
    """Returns the step of a folder whose programs test/Makefile builds."""
    return suite(name, f"test/{name}").needing(*SDKS, f"make -C test {name}")


def googletest(name: str, command: str) -> Step:
    return Step(name, [Command(name, ["scripts/cpp.sh", command], read_gtest)], setup("cpp"))


def containers(name: str, *arguments: str) -> Step:
    """Returns a step of test/containers, which is skipped unless this machine lets nodes run containers."""
    usable = os.geteuid() == 0 and (os.access("/sys/fs/cgroup/pids", os.W_OK) or os.path.isdir("/run/systemd/system"))
    step = pytest(name, "test/containers", *arguments).under("test/containers/run.sh")
    step = step.needing(*SDKS, *setup("containers", "multinode"))
    return replace(step, skip="" if usable else "containers need root and writable cgroups")


def below(*folders: str) -> list[str]:
    return [package for package in gotests.packages() if f"{package}/".startswith(folders)]


def outside(*folders: str) -> list[str]:
    return [package for package in gotests.packages() if not f"{package}/".startswith(folders)]


def mentions(package: str, pattern: str, in_tests: bool) -> bool:
    """Says whether the tests, or the other sources, of a Go package match a regular expression."""
    files = (ROOT / package).glob("*.go")
    return any(re.search(pattern, file.read_text()) for file in files if file.name.endswith("_test.go") == in_tests)


def race(name: str, packages: Sequence[str], *flags: str) -> Step:
    """Returns a step that runs the race detector on those of the packages that start goroutines."""
    concurrent = [each for each in packages if each == "test/sim" or mentions(each, STARTS_GOROUTINES, in_tests=False)]
    virtual = [each for each in concurrent if mentions(each, r"\bsynctest\.", in_tests=True)]
    # Its Raft clusters run in real time, and do not keep up on one thread.
    virtual = [each for each in virtual if each != "pkg/durable/engine"]
    return joined(
        name,
        # With several threads, the detector itself can crash under synctest ("ThreadSanitizer: CHECK failed").
        go_test(name, virtual, "short", "cpu=1", "parallel=2", *flags, variant="race"),
        go_test(name, [each for each in concurrent if each not in virtual], "short", *flags, variant="race"),
    )


def quick_steps() -> list[Step]:
    programs = joined(
        "programs",
        go_test("programs", ["test"], f"run={any_of(GO_PROGRAMS)}"),
        *(pytest(folder, *(f"{folder}/{test}" for test in tests)) for folder, tests in PYTEST_PROGRAMS.items()),
    )
    return [
        pytest("python", *PYTHON_UNITS, f"--deselect={TYPE_CHECKERS}"),
        programs.needing(*SDKS, "make -C test languages", *setup("multinode")),
        pytest("examples", "examples/python").needing(*SDKS),
        go_test("sim-short", ["test/sim"], f"run={FIRST_SEED}"),
        go_test("go", outside(*GO_END_TO_END)).under("env", "GOGC=400"),  # more memory, and less time
    ]


def more_steps() -> list[Step]:
    system = go_test("system", ["test", *below("test/mixed/", "test/harness/")], f"skip={any_of(GO_PROGRAMS)}")
    return [
        go_test("nodes", ["test/several"]),
        suite("python-sdk", "sdk/python/tests", *(f"--ignore={folder}" for folder in PYTHON_UNITS)).needing(*SDKS),
        suite("tasks", "test/tasks").needing(*setup("multinode")),
        # This is not beside `nodes`, because both run several tests at a time.
        system.needing(*setup("multinode", "stored")),
        pytest("places", "test/places").needing(*setup("places")),
        pytest("conformance", "test/conformance"),
        containers("containers"),
        go_test("upgrade", ["test/several"], f"run={UPGRADE}", variant="long").with_last_release(),
        pytest("dashboard", "test/dashboard").needing(*setup("browser")),
        pytest("client", "test/client").needing("scripts/client.sh"),
        go_test("commands", below("cmd/")),
        go_test("go-sdk", below("sdk/go/")),
        compiled_suite("cpp"),
        compiled_suite("java").needing(*setup("java25")),
        compiled_suite("devices").needing(*setup("nixl"), "make -C test nixl"),
        compiled_suite("languages").needing("make -C test behaviors upgrades"),
        googletest("native", "test").needing("scripts/cpp.sh build all tests"),
        pytest("tenants", "test/tenants").needing(*SDKS, "make -C test behaviors"),
        pytest("kernels", "test/kernels"),
        pytest("pools", "test/pools"),
        go_test("sim", below("test/sim/"), f"skip={FIRST_SEED}"),
        race("race", outside(*GO_END_TO_END, "cli/", "scripts/"), f"skip={any_of(SLOW_UNDER_RACE)}"),
        pytest("types", TYPE_CHECKERS).needing(*setup("pyright")),
        go_test("trees", ["test/mixed"], "run=^TestTrees$", variant="long").under("env", "YR_TREE_FAULTS=0").alone(),
        go_test("go-example", below("examples/")).alone(),
    ]


def long_steps() -> list[Step]:
    # One command for all folders would take longer than a command's timeout.
    own_command, own_step = ("languages", "tenants", "cpp", "pools", "conformance"), ("installs", "released", "places")
    left_out = [f"--ignore=test/{folder}" for folder in ("tasks", *own_command, *own_step)]
    python = joined(
        "python-long",
        pytest("python-long", "-m", "long", *left_out),
        pytest("test/tasks from a to e", "-m", "long", "test/tasks", "--ignore-glob=*/tasks/test_[!a-e]*.py"),
        pytest("test/tasks from f to z", "-m", "long", "test/tasks", "--ignore-glob=*/tasks/test_[a-e]*.py"),
        *(pytest(f"test/{folder}", "-m", "long", f"test/{folder}") for folder in own_command),
    )
    python = python.needing(
        *SDKS,
        "make -C test",
        *setup("browser", "frameworks", "postgres", "multinode", "task-libraries"),
        *setup("poetry", "guide", "nixl", "pythons 3.9 3.15"),
    )
    mixed = long_seeds("mixed", "test/mixed", "run=^TestMixed").needing(*SDKS, "make -C test mixed-go mixed-java")
    faults = go_test("faults", ["test/several", "test"], "run=^TestLong", f"skip={UPGRADE}", variant="long")
    faults = faults.needing(*setup("pebble", "stored"))
    old_kernel = pytest("linux-4.18", "examples/python", "test/languages")
    old_kernel = old_kernel.under("python3", "test/kernels/old_kernel.py", "4.18")
    nixl = pytest("devices-nixl", "test/devices").under("env", "YR_LONG=1", "YR_TEST_TRANSPORT=nixl")
    return [
        faults.with_last_release(),
        long_seeds("operator", "test/operator").with_last_release(),
        go_test("aging", ["test/sim"], "run=^Test(AYear|ACensus|ADurable)", "timeout=30m", variant="long"),
        go_test("trees-known", ["test/mixed"], "run=^TestTreesOf(Known|Fixed)Faults$", "parallel=4", variant="long"),
        python.with_last_release(),
        pytest("places-long", "-m", "long", "test/places").needing(*setup("places", "free-threaded")),
        nixl.needing(*SDKS, *setup("nixl"), "make -C test devices nixl").with_last_release(),
        mixed.needing(*setup("containers")).with_last_release(),
        containers("containers-long", "-m", "long").needing(*setup("postgres", "nvidia-hook")).with_last_release(),
        old_kernel.needing(*SDKS, "make -C test languages"),
        go_test("go-sdk-long", ["sdk/go/tests"], f"run={LOST_NODE}").under("env", "YR_LONG=1"),
        # cmd is left out, because its only goroutine calls os.Exit.
        # The test of aging compares allocations, which the detector changes.
        race("race-long", [*below("test/sim/", "sdk/go/"), *outside(*GO_END_TO_END)], "skip=^TestDays"),
        pytest("released", "-m", "long", "test/released").needing(*setup("multinode")).alone(),
        pytest("installs", "-m", "long", "test/installs").needing(*SDKS, *setup("pythons 3.9 3.15")).alone(),
        googletest("sanitizers", "sanitize").alone(),
    ]


def tiers() -> dict[str, list[Step]]:
    """Returns the steps of each tier, by the tier's target in the Makefile."""
    return {"test": quick_steps(), "test-more": more_steps(), "test-long": long_steps()}
