"""Programs that start while their node cannot reach the master, which stores their code."""

import contextlib
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from machines import command
from node import pause

OUTAGE = 23  # seconds; the node gives up a request to the master after 10 s, and Python sends two
PYTHON = """if True:
    import sys, yr
    yr.init(yr.Config(load_paths=sys.argv[1:]))
    where = yr.cpp_function("Where", "sn:cn:yrk:default:function:0-defaultservice-cpp:$latest")
    print("=", yr.get(where.options(yr.InvokeOptions(custom_resources={"stale": 1})).invoke()))
"""


@pytest.mark.long
def test_an_upload_waits_for_the_master(machines):
    commands = {language: command(language, machines.install(language)) for language in ("java", "cpp", "go")}
    commands["python"] = [sys.executable, "-c", PYTHON, machines.install("cpp")]
    node, master = machines.nodes["bare"], machines.nodes["home"].daemon()
    with contextlib.ExitStack() as running, ThreadPoolExecutor(len(commands)) as threads:
        answers = {}
        pause(master)
        try:
            for language, argv in commands.items():
                program = running.enter_context(machines.run(argv, YR_MASTER_INFO_PATH=node.master_info))
                answers[language] = threads.submit(program, "where", "stale")  # Java uploads at its first call
            time.sleep(OUTAGE)
        finally:
            os.kill(master, signal.SIGCONT)
        for language, answer in answers.items():
            assert answer.result() == "build-new on stale", language
