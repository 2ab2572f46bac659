"""What every pytest suite needs: the binary, an environment for child processes, and the choice of long tests."""

from __future__ import annotations

import gc
import os
import runpy
import signal
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parent
BINARY = Path(os.environ.get("YR_BIN") or ROOT / "build" / "yr").resolve()
os.environ["YR_BIN"] = str(BINARY)  # on import: the conftest.py files of the suites read it
os.environ.setdefault("TEST_POISON_FREED_MEMORY", "1")  # see store/poison.go
os.environ["YR_EDITION"] = runpy.run_path(str(ROOT / "sdk/python/yr/_base/edition_table.py"))["EDITIONS"][-1]
HARNESS = ROOT / "test" / "harness"
sys.path.append(str(HARNESS))  # not in the option `pythonpath`, which the tests of wheels clear


def prepend(variable: str, *folders: Path) -> None:
    """Puts folders at the front of a search path in the environment."""
    os.environ[variable] = os.pathsep.join(filter(None, [*map(str, folders), os.environ.get(variable)]))


def pytest_configure(config: pytest.Config) -> None:
    """Gives child processes the tested binary, interpreter and SDK. Long tests run with `-m long` or YR_LONG=1."""
    prepend("PATH", BINARY.parent, Path(sys.executable).parent, ROOT / "build" / "tools" / "bin")
    prepend("PYTHONPATH", *config.getini("pythonpath"), HARNESS)
    # Without cached bytecode, each of hundreds of drivers and nodes would compile the SDK.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    # A shell's background job ignores SIGINT, which some tests send to themselves or to their children.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    if not config.option.markexpr and not os.environ.get("YR_LONG"):
        config.option.markexpr = "not long"


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Expects a test with the mark `known_fault` to fail, by default with an AssertionError."""
    for item in items:
        for mark in item.iter_markers("known_fault"):
            raises = mark.kwargs.get("raises", AssertionError)
            item.add_marker(pytest.mark.xfail(strict=True, raises=raises, reason=f"known fault: {mark.args[0]}"))


def pytest_collection_finish() -> None:
    """Many tests run the garbage collector, which should not walk pytest's own objects each time."""
    gc.collect()
    gc.freeze()


@pytest.fixture(autouse=True, scope="module")
def edition_of_module(request: pytest.FixtureRequest) -> Iterator[None]:
    """Applies a module's mark `edition` before its own fixtures start programs."""
    yield from marked_edition(request)


@pytest.fixture(autouse=True)
def edition_of_test(request: pytest.FixtureRequest) -> Iterator[None]:
    """Applies a test's mark `edition`. A program that has called yr.init already keeps its edition."""
    yield from marked_edition(request)


def marked_edition(request: pytest.FixtureRequest) -> Iterator[None]:
    """Sets YR_EDITION as the nearest mark says, until the generator is resumed."""
    with pytest.MonkeyPatch.context() as patch:
        if mark := request.node.get_closest_marker("edition"):
            patch.setenv("YR_EDITION", mark.args[0])
        yield


@pytest.fixture(scope="session")
def binary() -> Path:
    """The yr binary that is tested."""
    assert BINARY.exists(), f"{BINARY} is missing; `make build` makes it"
    return BINARY


@pytest.fixture(scope="session")
def cpp_sdk() -> None:
    """Skips the test unless the C++ SDK has been built. The suites bring an existing build up to date."""
    if not (ROOT / "build" / "cpp" / "sdk" / "lib" / "libyr-api.so").exists():
        pytest.skip("the C++ SDK is not built; type `make sdks`")


@pytest.fixture(scope="session")
def java_sdk(cpp_sdk: None) -> None:
    """Skips the test unless the Java SDK has been built."""
    if not (ROOT / "build" / "java" / "pom.xml").exists():
        pytest.skip("the Java SDK is not built; type `make sdks`")
