"""Tells from the bytecode of the running coroutines whether any code follows an ``await``."""

from __future__ import annotations

import dis
import functools
import inspect
from types import CodeType, FrameType

# These instructions finish an await, or move values between the stack and local variables. None of them calls code.
_WITHOUT_EFFECT = frozenset(
    (
        *("YIELD_FROM", "SEND", "YIELD_VALUE", "RESUME", "JUMP_BACKWARD_NO_INTERRUPT", "CLEANUP_THROW", "END_SEND"),
        *("NOP", "POP_TOP", "POP_BLOCK", "LOAD_CONST", "LOAD_COMMON_CONSTANT", "LOAD_FAST", "LOAD_FAST_BORROW"),
        *("STORE_FAST", "STORE_FAST_LOAD_FAST"),
    )
)


def only_returns(frame: FrameType | None, outermost: CodeType | None) -> bool:
    """hot: return whether a frame and its callers, up to a frame of ``outermost``, will return after their awaits."""
    while frame and frame.f_code is not outermost:
        if not _returns_next(frame.f_code, frame.f_lasti):
            return False
        frame = frame.f_back
    return frame is not None


@functools.lru_cache(maxsize=1024)
def _returns_next(code: CodeType, offset: int) -> bool:
    if not code.co_flags & inspect.CO_COROUTINE:  # a generator may yield the value to code that has no frame here
        return False
    instructions = list(dis.get_instructions(code))
    running = sum(one.offset <= offset for one in instructions) - 1  # the offset may be inside of an instruction
    following = (one.opname for one in instructions[max(running, 0) :] if one.opname not in _WITHOUT_EFFECT)
    return next(following, "") in ("RETURN_VALUE", "RETURN_CONST")
