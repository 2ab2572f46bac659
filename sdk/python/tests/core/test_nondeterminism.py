"""The profile function that watches a replay."""

import os
import subprocess
import sys
from pathlib import Path

import yr

# CPython 3.11 borrows the profile function and then allocates a frame. That can start a collection, in whose finalizers
# the watch ends. Each round ends the watch at another event.
ENDS_IN_A_FINALIZER = """
import gc, sys, types
from yr._tasks import nondeterminism

class Cycle:
    def __del__(self):
        pass

def call():
    pass

attempt = types.SimpleNamespace(waking=True, work={}, journal=None)
for threshold in range(1, 8):
    gc.set_threshold(threshold)
    for nondeterminism._MAX_EVENTS in range(50):
        nondeterminism.watch(attempt)
        for _ in range(50):
            cycle = Cycle()
            cycle.itself = cycle
            del cycle
            call()
        assert not sys.getprofile()
print("done")
"""


def test_the_watch_may_end_during_a_garbage_collection():
    env = {**os.environ, "PYTHONPATH": str(Path(yr.__file__).parent.parent), "PYTHONMALLOC": "debug"}
    done = subprocess.run([sys.executable, "-c", ENDS_IN_A_FINALIZER], env=env, capture_output=True, text=True)
    assert (done.returncode, done.stdout, done.stderr) == (0, "done\n", "")
