"""C++ and Java workers finish more results than they can keep, and then the daemon crashes."""

import json
import os
import signal
from pathlib import Path

import pytest
import yr
from peers import Callee, Node, until

CALLS = 100


@pytest.fixture(scope="module")
def parent(node, tmp_path_factory):
    """Starts a node that no other test uses, and returns the process that restarts its daemon."""
    own = Node(tmp_path_factory.mktemp("crash"))
    own.start()
    yr.init(yr.Config(server_address=own.address))
    yield json.loads(next(own.prefix.glob("*/session.json")).read_text())["cluster_info"]["daemon"]["pid"]
    yr.finalize()
    own.yr("stop")


def daemon_of(parent):
    for children in Path(f"/proc/{parent}/task").glob("*/children"):
        for pid in children.read_text().split():
            try:
                if b"daemon" in Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0"):
                    return int(pid)
            except OSError:
                continue  # a worker has just ended
    raise AssertionError("the node has no daemon")


@pytest.mark.parametrize("language", ["cpp", "java"])
def test_finished_calls_do_not_run_again(parent, language, tmp_path):
    started, finished = tmp_path / "started", tmp_path / "finished"
    started.touch()
    finished.touch()
    instance = Callee(language).counter(0, concurrency=CALLS)
    results = [instance.hold.invoke(str(tmp_path)) for _ in range(CALLS)]
    until(lambda: started.stat().st_size == CALLS)
    daemon = daemon_of(parent)
    os.kill(daemon, signal.SIGSTOP)
    try:
        (tmp_path / "go").touch()
        until(lambda: finished.stat().st_size == CALLS)
    finally:
        os.kill(daemon, signal.SIGKILL)
    errors = []
    for result in results:
        try:
            assert len(yr.get(result)) == 60_000
        except RuntimeError as error:
            errors.append(str(error))
    assert all("before the result was read" in error for error in errors), errors
    assert started.stat().st_size == CALLS
