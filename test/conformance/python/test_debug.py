"""The debugger: code that stops elsewhere, and a terminal here."""

from __future__ import annotations

import socket
import sys

import pytest
import yr

pytestmark = [
    pytest.mark.usefixtures("driver"),
    pytest.mark.parametrize("cluster", [3], indirect=True, ids=["three-nodes"]),  # the other one has nothing to add
]


class Terminal:
    """What a person does with ``nc``: reads up to a prompt, and types."""

    def __init__(self, server):
        self._socket = socket.create_connection(("127.0.0.1", server.port), 10)
        self._socket.settimeout(20)

    def prompt(self):
        """Return what is said up to the next prompt, or to the end."""
        said = b""
        while not said.endswith(b"(Pdb) "):
            more = self._socket.recv(1000)
            if not more:
                break
            said += more
        return said.decode()

    def first_stop(self):
        """Return the stop at the line after `set_trace`. From Python 3.13 on, pdb first stops at that call."""
        return self.prompt() if sys.version_info < (3, 13) else self.prompt() and self.type("next")

    def type(self, line):
        """Type a line and return the answer."""
        self._socket.sendall(line.encode() + b"\n")
        return self.prompt()


@pytest.fixture
def server():
    """A debug server of this driver."""
    server = yr.DebugServer("127.0.0.1", 0)
    yield server
    server.close()


def test_a_function_is_debugged_from_a_terminal(server):
    @yr.invoke
    def area(width, height):
        yr.set_trace()
        size = width * height
        return size + 0

    result = area.invoke(3, 4)
    terminal = Terminal(server)
    assert "size = width * height" in terminal.first_stop()
    assert "3" in terminal.type("p width")
    terminal.type("width = 5")
    assert "return size" in terminal.type("next")
    assert terminal.type("continue") == "", "the session ends when the function goes on"
    assert yr.get(result, 20) == 20


def test_who_leaves_lets_the_program_go_on(server):
    @yr.instance
    class Stopper:
        def stop(self):
            yr.set_trace()
            return "went on"

    stopper = Stopper.invoke()
    for last in ("quit", None):
        result = stopper.stop.invoke()
        terminal = Terminal(server)
        assert "went on" in terminal.first_stop()
        if last:
            terminal.type(last)
        else:
            terminal._socket.close()
        assert yr.get(result, 20) == "went on"


def test_options_start_a_function_in_the_debugger(server):
    @yr.invoke
    def plain(x):
        return x + 1

    options = yr.InvokeOptions()
    options.debug.enable = True
    result = plain.options(options).invoke(1)
    terminal = Terminal(server)
    terminal.prompt()
    assert "return x + 1" in terminal.type("next") + terminal.type("list")
    terminal.type("continue")
    assert yr.get(result, 20) == 2
