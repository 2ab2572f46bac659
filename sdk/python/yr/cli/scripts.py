"""``python -m yr.cli.scripts`` is ``yrcli``: the yr binary, called by that name."""

from __future__ import annotations

import os
import sys
from typing import NoReturn

from yr._programs.temporary import find_program

__all__ = ["main"]


def main() -> NoReturn:
    """Become ``yrcli``, with the arguments of this process."""
    program = find_program()
    if program is None:
        sys.exit("yrcli: there is no yr binary on PATH or beside this Python; install the wheel, which has it")
    os.execv(program, ["yrcli", *sys.argv[1:]])


if __name__ == "__main__":
    main()
