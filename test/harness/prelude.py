# What every driver of a test begins with; harness puts it in front of the test's program.
import contextlib
import os
import sys
import time

import yr


@contextlib.contextmanager
def fails(kind, *words):
    """The body must raise ``kind``, with all ``words`` in its text."""
    try:
        yield
    except BaseException as e:
        assert isinstance(e, kind), f"expected {kind}, came {type(e)}: {e}"
        missing = [w for w in words if w not in str(e)]
        assert not missing, f"the text lacks {missing}: {e}"
    else:
        raise AssertionError(f"expected {kind}, nothing was raised")


def say(*words):
    # One write, also where Python does not buffer: other processes may speak into the same pipe.
    print(" ".join(map(str, words)) + "\n", end="", flush=True)
