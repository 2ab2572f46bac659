"""Where the interpreter switches threads.

Python 3.9 does so between any two instructions, also inside a step that is marked "At once". Most steps run under a
lock or a turn anyway; the few that do not take a slower way there.
"""

from __future__ import annotations

import sys

SWITCHES_ANYWHERE = sys.version_info < (3, 10)


class _Turns(dict[str, int]):
    def __missing__(self, turn: str) -> None:
        return None


def new_turns() -> dict[str, int]:
    """Return a table in which ``turn in turns and turns[turn] == me`` is safe while another thread ends its turn."""
    return _Turns() if SWITCHES_ANYWHERE else {}
