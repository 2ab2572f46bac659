"""Whether a file is being closed because its writer has failed.

pandas, text wrappers and ``fsspec.open`` call the same ``close`` after a failure as after a success. The exception that
is being handled does not settle it, because ``except StopIteration: file.close()`` ends a good write. What counts is
whether the handler passes the exception on, and only its code shows that.
"""

from __future__ import annotations

import dis
import sys
import traceback
from types import FrameType

_ALWAYS_JUMPS = ("JUMP_FORWARD", "JUMP_ABSOLUTE", "JUMP_BACKWARD", "JUMP_BACKWARD_NO_INTERRUPT")


def propagating_failure(earlier: BaseException | None) -> BaseException | None:
    """Return the exception for which the callers are cleaning up. ``earlier`` was handled when the write began."""
    error = sys.exc_info()[1]
    if error is None or error is earlier:
        return None
    passed = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    is_orderly_exit = isinstance(error, GeneratorExit) or (isinstance(error, SystemExit) and not error.code)
    if is_orderly_exit and len(passed) == 1:  # it has interrupted no call, as a signal's handler would
        return None
    callers = (frame for frame, _ in traceback.walk_stack(sys._getframe()))
    handler = next((frame for frame in callers if frame in passed), None)  # None in an extension module
    return error if handler is None or _passes_on(handler) else None


def _passes_on(frame: FrameType) -> bool:
    """Return whether a frame is leaving ``with``, is in ``finally``, or is in an ``except`` that always raises."""
    code = list(dis.get_instructions(frame.f_code))
    index_at = {instruction.offset: index for index, instruction in enumerate(code)}
    ahead = [max(index for offset, index in index_at.items() if offset <= frame.f_lasti)]
    visited, may_recover = set(), False
    while ahead:
        index = ahead.pop()
        if index in visited or index == len(code):
            continue
        visited.add(index)
        instruction, name = code[index], code[index].opname
        if name == "RERAISE":  # the end of `with` and `finally`
            return True
        if name == "POP_EXCEPT":
            may_recover = True
        elif name != "RAISE_VARARGS":
            if instruction.opcode in dis.hasjrel + dis.hasjabs and not name.startswith("SETUP_"):
                ahead.append(index_at[instruction.argval])
            if name not in _ALWAYS_JUMPS:
                ahead.append(index + 1)
    return not may_recover
