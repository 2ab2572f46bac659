"""Chooses the port of a command.

A command may bind its port many seconds after it has started. If another server took the port meanwhile, that server
would pass the readiness probe and get the command's requests. Holding the port itself would block a command that does
not set SO_REUSEADDR.
"""

from __future__ import annotations

import itertools
import random
import socket
from collections.abc import Sequence

LOOPBACK = "127.0.0.1"
_PREFERRED = range(61000, 65536)  # by default, Linux assigns none of these to a socket that asks for any port
_ATTEMPTS = 100


def reserve(preferred: Sequence[int] = _PREFERRED) -> tuple[int, socket.socket]:
    """Return a free port, and a socket that keeps other commands from getting the port while it is open."""
    candidates = random.SystemRandom().sample(preferred, min(_ATTEMPTS, len(preferred)))
    for port in itertools.chain(candidates, (_probe(0) for _ in range(_ATTEMPTS))):
        reservation = socket.socket(socket.AF_UNIX)
        try:
            reservation.bind(f"\0yr-command-port-{port}")  # first, or the probe could disturb the port's own command
            return _probe(port), reservation
        except OSError:
            reservation.close()
    raise OSError(f"no port of {LOOPBACK} is free for the command; run fewer services on this node")


def _probe(port: int) -> int:
    with socket.socket() as probe:
        probe.bind((LOOPBACK, port))
        return int(probe.getsockname()[1])
