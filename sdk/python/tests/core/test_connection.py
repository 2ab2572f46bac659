"""The first frames of a session."""

from __future__ import annotations

import socket

from yr._core.protocol import control, wire
from yr._core.transport import connection


class Overtaken(socket.socket):
    """A socket whose agent answers and hangs up before the thread that sent HELLO runs again."""

    def sendmsg(self, *args):
        sent = super().sendmsg(*args)
        self.agent.sendall(wire.frame(wire.WELCOME, control.encode(control.WELCOME, {"node": "quick"})))
        self.agent.shutdown(socket.SHUT_RDWR)
        return sent


def test_a_worker_reads_the_answer_of_an_agent_that_has_hung_up():
    ours, agent = socket.socketpair()
    with agent, Overtaken(fileno=ours.detach()) as sock:
        sock.agent = agent
        assert connection.handshake(sock, {"role": 2}, progress_fd=0)["node"] == "quick"
