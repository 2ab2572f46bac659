"""The wheel on the Pythons that people have, each in an environment of uv. `make test-pythons` is the long form."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import pytest
from machine import LONG, ROOT, TOOLS, Machine

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

CONDA = ["3.9", "3.10", "3.11", "3.12", "3.13", "3.14", "3.15"] if LONG else ["3.9", "3.15"]
PYTEST = ("-m", "pytest", "-q", "-p", "no:cacheprovider")
ON_WHEEL = (*PYTEST, "-o", "pythonpath=")  # import the installed SDK, not that of the checkout
SUITE = ROOT / "sdk" / "python" / "tests"


def interpreter(name: str) -> Path:
    python = Path("/usr/bin/python3") if name == "system" else TOOLS / f"python{name}" / "bin" / "python"
    if not python.exists():
        pytest.skip(f"there is no {python}; `scripts/setup.sh pythons VERSION` installs those of conda-forge")
    return python


@pytest.mark.parametrize("name", [*CONDA, "system"])
def test_the_first_program_of_the_readme(machine: Machine, python_wheel: Path, name: str) -> None:
    python = machine.install(interpreter(name), python_wheel) / "python"
    program = re.findall(r"```python\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)[0]
    (machine.home / "first.py").write_text(program)
    assert machine.run(python, "-W", "error", "first.py") == "[0, 1, 4, 9, 16]\n"


def test_the_first_commands_of_the_readme(machine: Machine, python_wheel: Path) -> None:
    folder = machine.install(sys.executable, python_wheel)
    readme = (ROOT / "README.md").read_text()
    commands, program = (re.findall(f"```{kind}\n(.*?)```", readme, re.DOTALL)[0] for kind in ("sh", "python"))
    (machine.home / "examples").mkdir()
    (machine.home / "examples/first.py").write_text(program)
    # The function keeps this cluster apart from others on the machine.
    script = f"""yr() {{
    case $1 in
    new) command yr "$@" ;;
    start) command yr "$@" --log-dir-prefix "$PWD/node" -s values.frontend.port=0 ;;
    *) command yr --log-dir-prefix "$PWD/node" "$@" ;;
    esac
}}
trap 'yr stop || true' EXIT
{commands}"""
    output = machine.run("sh", "-ec", script, PATH=f"{folder}:{machine.env['PATH']}")
    for text in ("[0, 1, 4, 9, 16]", '"hello Ada"', "order 7 shipped", " stopped"):
        assert text in output


@pytest.mark.parametrize("name", CONDA)
def test_the_examples_and_the_forms_of_the_language(machine: Machine, full_wheel: Path, name: str) -> None:
    # The example of device objects needs a library that only the full wheel has.
    python = machine.install(interpreter(name), full_wheel, "numpy", "pytest", "pytest-timeout") / "python"
    machine.run(python, *ON_WHEEL, ROOT / "examples" / "python", "-k", "running_cluster or named_instance")
    machine.run(python, *ON_WHEEL, SUITE / "system/test_written.py", SUITE / "system/test_switching.py")


if LONG:

    @pytest.mark.parametrize("name", [*CONDA, "system"])
    def test_the_whole_suite(machine: Machine, name: str) -> None:
        folder = machine.install(interpreter(name), "pip", "-r", ROOT / "scripts" / "requirements.txt")
        machine.run(folder / "python", *PYTEST, SUITE)
