"""C++ and Java workers finish more results than they can keep, and then the daemon crashes."""

import os
import signal

import pytest
import yr
from node import pause, until
from peers import Callee, PeerNode

CALLS = 100


@pytest.fixture(scope="module")
def own(node, tmp_path_factory):
    """A node that no other test uses."""
    with PeerNode(tmp_path_factory.mktemp("crash")) as own, own.driver():
        yield own


@pytest.mark.parametrize("language", ["cpp", "java"])
def test_finished_calls_do_not_run_again(own, language, tmp_path):
    started, finished = tmp_path / "started", tmp_path / "finished"
    started.touch()
    finished.touch()
    instance = Callee(language).counter(0, concurrency=CALLS)
    results = [instance.hold.invoke(str(tmp_path)) for _ in range(CALLS)]
    until(lambda: started.stat().st_size == CALLS)
    daemon = pause(own.daemon())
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
