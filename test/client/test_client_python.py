"""The Python SDK under the restrictions of macos/sitecustomize.py."""

import re
from pathlib import Path

import pytest
from node import ROOT

DRIVER = Path(__file__).with_name("client_driver.py")


def test_the_restrictions_apply(laptop):
    """Python only warns if sitecustomize fails."""
    program = (
        "import signal, yr._core.system as s; print(s.RUNS_NODES, hasattr(signal, 'SIGRTMIN')); open('/proc/stat')"
    )
    assert re.match(r"(?s)False False\n.*macOS has no such file", laptop.python("-c", program, status=1))


def test_one_module_asks_for_the_platform():
    files = (ROOT / "sdk/python/yr").rglob("*.py")
    assert [file.name for file in files if "sys.platform" in file.read_text()] == ["system.py"]


def test_the_public_names_can_be_imported(laptop):
    modules = ["yr", *(f"yr.{name}" for name in ("tasks", "actors", "testing", "sandbox", "datasystem", "ray"))]
    laptop.python("-c", "\n".join(f"from {module} import *" for module in modules))


def test_a_driver(logged_in):
    assert logged_in.python(DRIVER) == "done\n"


def test_a_driver_with_tls(logged_in_with_tls):
    assert logged_in_with_tls.python(DRIVER, "calls") == "done\n"


@pytest.mark.parametrize(
    "program",
    [
        "import yr; yr.init()",
        "import yr; yr.init(yr.Config(temporary=False))",
        "import yr.ray; yr.ray.init()",
        "from yr.datasystem import KVClient; KVClient().init()",
    ],
)
def test_without_a_login_a_program_asks_for_one(laptop, program):
    laptop.env["YR_MASTER_INFO_PATH"] = str(laptop.home / "absent")  # this Linux machine may have a node
    assert "nodes run only on Linux; name a cluster with `yr login" in laptop.python("-c", program, fails=True)


def test_device_objects_say_that_they_need_a_node(logged_in, node):
    host, port = node.server_address.split(":")
    logged_in.env["YR_TOKEN"] = node.token
    program = f"from yr.datasystem import HeteroClient as C; c = C({host!r}, {port}); c.init(); c.dev_delete(['a'])"
    assert "device objects need a node on this machine" in logged_in.python("-c", program, fails=True)


def test_a_session_does_not_block_on_a_full_connection(laptop):
    program = """
import socket
from yr._core.system import NOWAIT, configure_tcp
listener = socket.create_server(("127.0.0.1", 0))
sock = socket.create_connection(listener.getsockname())
configure_tcp(sock, 0, is_session=True)
for _ in range(1000):
    sock.send(bytes(1 << 20), NOWAIT)
"""
    assert "BlockingIOError" in laptop.python("-c", program, fails=True)


def test_a_timeout_interrupts_a_step_in_the_main_thread(laptop):
    program = """
import time
from yr._tasks.interpreter.timeouts import call_within
call_within(lambda: time.sleep(3600), "slow", 0.01)
"""
    assert "step slow took longer than its timeout" in laptop.python("-c", program, fails=True)


def test_the_suites_of_local_mode_and_the_simulator(laptop):
    simulated = [f"sdk/python/tests/core/test_simulated_{work}.py" for work in ("tasks", "actors")]
    suites = ["test/conformance/python/test_local_mode.py", *simulated]
    options = ["-q", "-p", "no:cacheprovider", f"--basetemp={laptop.home}/tmp"]
    assert re.search(r"\d+ passed", laptop.python("-m", "pytest", *options, *(ROOT / suite for suite in suites)))
