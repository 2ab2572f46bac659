"""Commands, waiting, and the programs that the tests of packages run."""

import re
import subprocess
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FIRST_PROGRAM = re.findall(r"```python\n(.*?)```", (ROOT / "README.md").read_text(), re.S)[0]
SQUARES = "[0, 1, 4, 9, 16]\n"

# Prints the ID of a durable task that has ended.
STORE = """
import yr

@yr.task
def invoice(order):
    return f"invoice for {order}"

yr.init()
run = invoice.start(7)
run.result()
print(run.id)
"""


def result_of(task: str) -> str:
    """A program that prints the result of a task."""
    return f"import yr; yr.init(); print(yr.tasks.Run({task!r}).result(60))"


def run(*command, **options) -> str:
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=900, **options)
    assert done.returncode == 0, f"{command}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def until(check, seconds: float = 120):
    """Repeats `check` until it asserts nothing wrong and returns something true."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            result = check()
            assert result, "the condition stayed false"
            return result
        except AssertionError:
            if time.monotonic() > deadline:
                raise
        time.sleep(0.3)
