"""Sandboxes: commands and files somewhere in the cluster, of which nothing is left."""

from __future__ import annotations

import gc
import os
import signal
import time
import urllib.request
from pathlib import Path

import pytest
import yr
from yr.sandbox import CpDirection

pytestmark = [
    pytest.mark.usefixtures("driver"),
    pytest.mark.parametrize("cluster", [1], indirect=True, ids=["one-node"]),  # the other one has nothing to add
]


@pytest.fixture
def sandbox():
    """A sandbox for one test."""
    made = yr.sandbox.create(env={"COLOUR": "blue"})
    assert made is not None
    yield made
    made.terminate()


def gone(pid, seconds=60):
    """Whether a process ends in time."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        try:
            if Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z":
                return True
        except OSError:
            return True
        time.sleep(0.01)
    return False


def test_commands(sandbox):
    done = sandbox.exec("echo $COLOUR $SHAPE && pwd && echo oops >&2; exit 3", env={"SHAPE": "round"})
    assert done == {"returncode": 3, "stdout": f"blue round\n{yr.get(sandbox.get_working_dir())}\n", "stderr": "oops\n"}
    assert "/tmp/yr_sandbox_" in done["stdout"]
    assert sandbox.exec(["printf", "%s|", "a b", "$c"])["stdout"] == "a b|$c|"
    assert sandbox.exec(["no such program"])["returncode"] == -1
    for timeout in (0.3, 3, 30):  # on a busy machine, the shell may not have begun in time
        late = sandbox.exec("echo begun; sleep 600", timeout=timeout)
        if late["stdout"]:
            break
    assert (late["returncode"], late["stdout"]) == (-1, "begun\n")
    assert "timed out" in late["stderr"]


def test_commands_run_side_by_side(sandbox):
    waiting = sandbox.exec_async("while [ ! -e go ]; do sleep 0.01; done; echo went")
    sandbox.exec("touch go")
    assert sandbox.get_exec_result(waiting)["stdout"] == "went\n"


def test_files(sandbox, tmp_path):
    sandbox.write_file("src/deep/a.py", "print(1)\n", "w")
    sandbox.write_file("src/b.txt", os.urandom(100))
    assert sandbox.read_file("src/deep/a.py", "r") == "print(1)\n"
    assert {item["name"] for item in sandbox.list_files("src")["items"]} == {"deep", "b.txt"}
    found = sandbox.list_files("src", recursive=True, include_dirs=False)["items"]
    assert [(item["name"], item["size"], item["type"]) for item in found] == [
        ("b.txt", 100, ".txt"),
        ("a.py", 9, ".py"),
    ]
    assert [item["name"] for item in sandbox.search_files(".", "*.py")["items"]] == ["a.py"]
    assert len(sandbox.list_files(".", recursive=True, max_depth=0)["items"]) == 3, "src, and what it has"

    (tmp_path / "tree" / "sub").mkdir(parents=True)
    large = os.urandom((8 << 20) + 5)
    (tmp_path / "tree" / "sub" / "large").write_bytes(large)
    (tmp_path / "tree" / "run.sh").write_text("#!/bin/sh\necho ran\n")
    (tmp_path / "tree" / "run.sh").chmod(0o755)
    sandbox.cp(str(tmp_path / "tree"), "copied")
    assert sandbox.exec(["./copied/run.sh"])["stdout"] == "ran\n"
    sandbox.cp("copied", str(tmp_path / "back"), CpDirection.DOWNLOAD)
    assert (tmp_path / "back" / "sub" / "large").read_bytes() == large
    yr.get(sandbox.cleanup())
    assert sandbox.list_files()["items"] == []


@pytest.mark.parametrize("how", ["terminate", "drop", "kill"])
def test_everything_ends_with_the_sandbox(how):
    sandbox = yr.sandbox.Sandbox()
    where = yr.get(sandbox.get_working_dir())
    # In a session of its own, without a parent, without the sandbox's environment.
    sandbox.exec("env -i setsid sh -c 'sleep 300 & echo $! > pid' > /dev/null 2>&1 &")
    pid = ""
    while not pid:
        pid = sandbox.exec("cat pid")["stdout"].strip()
    worker = int(sandbox.exec("ps -o ppid= -p $PPID || cut -d' ' -f4 /proc/$PPID/stat")["stdout"])
    assert not gone(pid, 0.05)
    if how == "terminate":
        sandbox.terminate()
    elif how == "kill":
        os.kill(worker, signal.SIGKILL)
    else:
        del sandbox
        gc.collect()
    assert gone(pid)
    end = time.monotonic() + 60
    while os.path.exists(where):
        assert time.monotonic() < end, "its directory is left"
        time.sleep(0.01)


def test_ports_have_an_address():
    sandbox = yr.sandbox.Sandbox(ports=["tcp:18765"])
    sandbox.write_file("index.html", b"served")
    sandbox.exec("python3 -m http.server 18765 > /dev/null 2>&1 &")
    url = sandbox.get_internal_urls()[18765]
    end = time.monotonic() + 60
    while True:
        try:
            assert urllib.request.urlopen(url, timeout=5).read() == b"served"
            break
        except OSError:
            assert time.monotonic() < end
            time.sleep(0.02)
    sandbox.terminate()


def test_a_checkpoint_keeps_the_files(sandbox):
    sandbox.write_file("kept", b"as it was")
    checkpoint = sandbox.checkpoint(leave_running=True)
    sandbox.write_file("kept", b"changed")
    again = yr.sandbox.restore(checkpoint)
    assert again.exec("cat kept; echo $COLOUR")["stdout"] == "as it wasblue\n"
    again.terminate()
    yr.delete_checkpoint(checkpoint)


def test_what_needs_more_says_so(sandbox, capsys):
    for call in (
        lambda: yr.sandbox.Sandbox(upstream="127.0.0.1:80"),
        sandbox.get_tunnel_url,
        lambda: sandbox.get_tunnel(1),
    ):
        with pytest.raises(yr.YRRuntimeError, match="needs a gateway"):
            call()
    with pytest.raises(ValueError, match="invalid port: 'udp:1'"):
        yr.sandbox.Sandbox(ports=["udp:1"])
    assert yr.sandbox.create(extra_config={"a": 1}) is None
    assert "failed to create sandbox: extra_config needs" in capsys.readouterr().out
