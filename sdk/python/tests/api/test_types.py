"""Type checkers infer the results of functions and methods, and report wrong arguments."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import typing
from pathlib import Path

import pytest
import yr
from node import ROOT
from yr.object_ref import ObjectRef

PYRIGHT = ROOT / "build" / "tools" / "pyright" / "bin" / "pyright"
PROGRAM = """\
from collections.abc import Iterator
from typing import Any, Literal, Optional
from typing_extensions import assert_type
import yr
from yr.object_ref import ObjectRef

@yr.invoke
def square(n: int) -> int:
    return n * n

@yr.invoke(cpu=1000)
def label(n: Optional[int], *, loud: bool = False, mode: Literal["a", "b"] = "a") -> str:
    return str(n)

@yr.invoke(return_nums=2)
def divide(a: int, b: int) -> tuple[int, int]:
    return divmod(a, b)

@yr.invoke
def count(n: int) -> Iterator[int]:
    yield n

@yr.invoke
def untyped(n):
    return n

@yr.invoke
def anything(n: int) -> Any:
    return n

@yr.instance(cpu=1000)
class Counter(yr.TypedInstance):
    def __init__(self, start: int) -> None:
        self.n = start

    @yr.method()
    def add(self, amount: int) -> int:
        return self.n + amount

    @yr.method(concurrency_group="io")
    async def show(self) -> str:
        return str(self.add(1) + 1)

    @yr.method()
    def untyped(self, n):
        return n

assert_type(yr.get(square.invoke(3)), int)
assert_type(yr.get([square.invoke(square.invoke(3))]), list[int])
assert_type(yr.get([square.invoke(3)], allow_partial=True), list[Optional[int]])
assert_type(yr.get(square.with_options(cpu=900).options(gpu=1).invoke(n=3)), int)
assert_type(yr.get(label.invoke(square.invoke(3), loud=yr.put(True), mode=yr.put("a"))), str)
assert_type(yr.get(yr.wait([square.invoke(3)], 1, 0.5)[0]), list[int])
assert_type(yr.get(next(count.invoke(3))), int)
quotient, remainder = divide.invoke(7, 2)
number, text = yr.get([square.invoke(3), label.invoke(3)])
yr.get(untyped.invoke(1)).whatever()
yr.get(anything.invoke(1)).whatever()
anything.invoke(1).done()
bare: ObjectRef = untyped.invoke(1)
proxy: yr.FunctionProxy = square
yr.get(yr.put(3)).upper()  # wrong
square.invoke("three")  # wrong
square.with_options(cpu=900).invoke()  # wrong
label.invoke(1, quiet=True)  # wrong
divide.invoke(7)  # wrong
anything.invoke("one")  # wrong

counter = Counter.with_options(name="c").invoke(square.invoke(1))
assert_type(yr.get(counter.add.invoke(1)), int)
assert_type(yr.get(Counter.invoke(1).show.with_options(concurrency_group="io").invoke()), str)
yr.get(counter.untyped.invoke(1)).whatever()
counter.terminate()
Counter.invoke("one")  # wrong
Counter.with_options(name="c").invoke()  # wrong
counter.add.invoke("one")  # wrong
counter.subtract.invoke(1)  # wrong

async def use(handle: Counter) -> None:
    assert_type(await handle.add.invoke(1), int)
"""


@pytest.mark.parametrize("checker", ["mypy", "pyright"])
def test_a_checker_reports_exactly_the_wrong_lines(checker, tmp_path):
    if checker == "mypy":
        pytest.importorskip("mypy")
        flags = ["--follow-imports=silent", "--no-site-packages", f"--cache-dir={os.devnull}"]
        command = [sys.executable, "-m", "mypy", *flags, "program.py"]
    elif PYRIGHT.exists():
        command = [PYRIGHT, "--pythonpath", sys.executable, "program.py"]
    else:
        pytest.skip("pyright is not installed; type `scripts/setup.sh pyright`")
    (tmp_path / "program.py").write_text(PROGRAM)
    (tmp_path / "yr").symlink_to(Path(yr.__file__).parent)
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    reported = {int(line) for line in re.findall(r"program\.py:(\d+):(?:\d+ -)? error", done.stdout)}
    wrong = {number for number, line in enumerate(PROGRAM.splitlines(), 1) if line.endswith("# wrong")}
    assert reported == wrong, done.stdout + done.stderr


def test_the_types_work_at_run_time(runtime):
    @yr.instance
    class Counter(yr.TypedInstance):
        @yr.method()
        def add(self, ref: ObjectRef[int], function: yr.FunctionProxy[[int], ObjectRef[int]]):
            pass

    assert typing.get_args(typing.get_type_hints(Counter.add)["ref"]) == (int,)
    assert list(Counter.user_class_descriptor.methods) == ["add"]
    assert not hasattr(Counter.invoke().add.invoke(1, None), "__dict__")
