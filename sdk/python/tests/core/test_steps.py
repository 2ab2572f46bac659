"""What is marked "At once" is: the interpreter lets neither a signal handler nor another thread in between."""

from __future__ import annotations

import dis
import importlib
import sys
import types
from pathlib import Path

import pytest
import yr

ROOT = Path(yr.__file__).parent
MARK = "# At once: "
EFFECTS = ("STORE_SUBSCR", "STORE_ATTR", "STORE_GLOBAL", "STORE_DEREF", "DELETE_", "BINARY_OP", "STORE_SLICE")
ENDS = ("RETURN", "JUMP_BACKWARD", "POP_JUMP_BACKWARD", "RAISE", "RERAISE")
BUILTIN_METHODS = {"append"}

pytestmark = pytest.mark.skipif(sys.version_info < (3, 11), reason="the names of instructions are those of Python 3.11")


def steps():
    """Yield (file, first line, last line) of every step: from its mark to an empty line, another remark or its end."""
    for path in sorted(path for layer in ("_base", "_core", "_worker") for path in (ROOT / layer).rglob("*.py")):
        lines = path.read_text().splitlines()
        for number, line in enumerate(lines, 1):
            if not line.strip().startswith(MARK):
                continue
            indent = len(line) - len(line.lstrip())
            last = number
            for follower in lines[number:]:
                if not follower.strip() or len(follower) - len(follower.lstrip()) < indent:
                    break
                last += 1
            yield path, number, last


def functions(code):
    yield code
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from functions(constant)


def interruption(code, first, last):
    """Return what in these lines lets others in before an effect, if anything does."""
    instructions = list(dis.get_instructions(code))
    at = {i.offset: k for k, i in enumerate(instructions)}
    inside = [first <= (i.positions.lineno or 0) <= last for i in instructions]
    method = ""
    for k, i in enumerate(instructions):
        if not inside[k]:
            continue
        if i.opname in ("LOAD_METHOD", "LOAD_ATTR"):
            method = i.argval
        if not i.opname.startswith(("CALL", "BUILD_")):
            continue
        if i.opname.startswith("CALL") and method not in BUILTIN_METHODS:
            return f"{method}() is called in line {i.positions.lineno}"
        behind, seen = [k + 1], set()
        while behind:
            n = behind.pop()
            if n in seen or n >= len(instructions) or not inside[n]:
                continue
            seen.add(n)
            name = instructions[n].opname
            if name.startswith(EFFECTS) or name.startswith("CALL"):
                return f"line {instructions[n].positions.lineno} changes something after line {i.positions.lineno}"
            if "JUMP" in name and not name.startswith(ENDS):
                behind.append(at[instructions[n].argval])
            if not name.startswith((*ENDS, "JUMP_")):
                behind.append(n + 1)
    return None


@pytest.mark.parametrize("step", list(steps()), ids=lambda step: f"{step[0].stem}:{step[1]}")
def test_nothing_comes_between_the_parts_of_a_step(step):
    path, first, last = step
    module = importlib.import_module(".".join(path.relative_to(ROOT.parent).with_suffix("").parts))
    code = compile(path.read_text(), module.__file__, "exec")
    found = [interruption(f, first, last) for f in functions(code)]
    assert not any(found), "; ".join(filter(None, found))
