"""A program that is paused while its daemon restarts loses its session, but not the bytes that it can see."""

import os
import signal
import subprocess
import sys

import yr
from node import pause, until
from yr.exception import YRError

from .test_spill import MEMORY, check, node, put  # noqa: F401 (a fixture)

READER = """
import sys
import numpy as np
import yr

yr.init()
make = yr.invoke(lambda value: np.full(1 << 20, value, dtype=np.int64))
own, result = yr.put(np.full(1 << 20, 1, dtype=np.int64)), make.invoke(2)
views = yr.get([own, result])
print("reading", flush=True)
sys.stdin.readline()
print(*(np.unique(view) for view in views), flush=True)
"""


def fits(mebibytes):
    try:
        check(put(mebibytes))
    except YRError:
        return False
    return True


def test_views_keep_their_bytes_until_their_process_ends(node):  # noqa: F811
    started = node(spill=("values.ds_worker.spill=false",))
    env = {**os.environ, "YR_MASTER_INFO_PATH": started.master_info}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", READER], env=env, **pipes) as reader:
        try:
            assert reader.stdout.readline() == "reading\n"
            pause(reader.pid)
            started.crash()
            assert yr.get(yr.invoke(lambda: 3).invoke(), 60) == 3  # no call runs before the recovery has ended
            for first in range(0, 2 * MEMORY, 8):
                check(put(8, first), first)
        finally:
            reader.send_signal(signal.SIGCONT)
        assert reader.communicate("\n")[0] == "[1] [2]\n"
    until(lambda: fits(MEMORY * 7 // 8))
