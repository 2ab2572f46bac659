"""Which classes and globals a task's code sees, when several runs of a program work on one task."""

import sys

import pytest
import yr
from node import TIMEOUT, until
from yr import tasks

SCRIPT = """
import dataclasses, enum, sys, yr

class Size(enum.Enum):
    SMALL = 1

@dataclasses.dataclass
class Parcel:
    size: Size

@yr.task
def compare():
    return yr.tasks.wait_for("parcel") == Parcel(Size.SMALL)

yr.init()
if sys.argv[1:]:
    yr.tasks.Run(sys.argv[1]).send("parcel", Parcel(Size.SMALL))
else:
    print(compare.start().id, compare.start().id)
"""

MODULE = """
import yr

numbers = (n for n in range(7, 100))  # cannot be pickled

@yr.task
def draw():
    return next(numbers)
"""


def run_script(node, folder, text, *args):
    (folder / "parcels.py").write_text(text)
    return node.run(sys.executable, folder / "parcels.py", *args).split()


def test_a_class_equals_itself_across_runs_of_a_script_or_the_task_says_why_not(node, tmp_path):
    same, changed = run_script(node, tmp_path, SCRIPT)
    run_script(node, tmp_path, SCRIPT, same)
    run_script(node, tmp_path, SCRIPT.replace("SMALL = 1", "SMALL = 2"), changed)
    assert tasks.Run(same).result(TIMEOUT) is True
    with pytest.raises(tasks.Failed, match="SMALL was 2, and is 1"):
        tasks.Run(changed).result(TIMEOUT)


def test_a_task_uses_a_global_that_cannot_be_pickled(node, tmp_path):
    (tmp_path / "lottery.py").write_text(MODULE)
    assert run_script(node, tmp_path, "import lottery, yr; yr.init(); print(lottery.draw.start().result())") == ["7"]


def test_a_program_is_told_once_that_its_task_keeps_an_earlier_value(node, tmp_path):
    script = """
import sys, yr
sys.stderr = sys.stdout
price = 1
quote = yr.task(name="quote")(lambda: price)
yr.init()
for price in (1, 2, 3):
    quote.start()
"""
    assert run_script(node, tmp_path, script).count("OutdatedCode:") == 1


@pytest.mark.usefixtures("node")
def test_a_moved_task_says_that_its_undo_is_outdated():
    def version(number):
        @yr.task(name="moving")
        def moving():
            yr.step(undo=lambda *_: None, undo_interrupted=False)(abs)(1)
            tasks.wait_for("go")
            raise tasks.Fatal(f"version {number}")

        return moving

    run = version(1).start()
    until(lambda: "sleeps" in run.status().reason)
    version(2).deploy()
    run.move()
    run.send("go")
    with pytest.raises(tasks.Failed, match="version 2"):
        run.result(TIMEOUT)
    assert run.status().warnings[0].startswith("OutdatedCode: the undo of abs")
