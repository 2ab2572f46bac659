"""old_kernel.py RELEASE COMMAND...: runs a command under a seccomp filter that refuses what that Linux lacks.

The filter refuses every newer system call, and the newer flags of the calls for memory and processes.
"4.18-strict" is 4.18 in a sandbox that also forbids membarrier, and answers yr's newer calls with EPERM.
"""

from __future__ import annotations

import ctypes
import os
import platform
import struct
import sys
from errno import EINVAL, ENOSYS, EPERM
from typing import NamedTuple

COLUMN = ("x86_64", "aarch64").index(platform.machine())
CLONE = (56, 220)[COLUMN]
FCNTL = (72, 25)[COLUMN]
MADVISE = (28, 233)[COLUMN]
MEMBARRIER = (324, 283)[COLUMN]
MEMFD_CREATE = (319, 279)[COLUMN]
PRCTL = (157, 167)[COLUMN]
RSEQ = (334, 293)[COLUMN]  # the last call of 4.18
STATX = (332, 291)[COLUMN]
WAITID = (247, 95)[COLUMN]
PIDFD_OPEN, CLOSE_RANGE = 434, 436
PROCESS_MADVISE = 440  # the last call of 5.10

LOAD, RETURN, EQUALS, ABOVE, HAS_BITS = 0x20, 0x06, 0x15, 0x25, 0x45  # BPF instructions
NUMBER, FIRST, SECOND, THIRD = 0, 16, 24, 32  # offsets of a call's number and arguments
FAIL, ALLOW = 0x50000, 0x7FFF0000
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, MODE_FILTER = 22, 38, 2


class Rule(NamedTuple):
    error: int
    conditions: list[tuple[int, int, int]]  # an offset, a comparison and a value; all must hold


def refuse(call: int, error: int, *conditions: tuple[int, int, int]) -> Rule:
    return Rule(error, [(NUMBER, EQUALS, call), *conditions])


LINUX_5_10 = [
    Rule(ENOSYS, [(NUMBER, ABOVE, PROCESS_MADVISE)]),
    refuse(CLOSE_RANGE, EINVAL, (THIRD, ABOVE, 2)),  # CLOSE_RANGE_CLOEXEC
    refuse(MADVISE, EINVAL, (THIRD, ABOVE, 21)),  # from MADV_POPULATE_READ on
    refuse(MEMFD_CREATE, EINVAL, (SECOND, HAS_BITS, 0x18)),  # MFD_NOEXEC_SEAL and MFD_EXEC
    refuse(PRCTL, EINVAL, (FIRST, ABOVE, 58)),
]
LINUX_4_18 = [
    Rule(ENOSYS, [(NUMBER, ABOVE, RSEQ)]),
    refuse(CLONE, EINVAL, (FIRST, HAS_BITS, 0x1000)),  # CLONE_PIDFD
    refuse(FCNTL, EINVAL, (SECOND, EQUALS, 1033), (THIRD, ABOVE, 15)),  # F_ADD_SEALS from F_SEAL_FUTURE_WRITE on
    refuse(MADVISE, EINVAL, (THIRD, ABOVE, 19)),  # from MADV_COLD on
    refuse(PRCTL, EINVAL, (FIRST, ABOVE, 53)),
    refuse(STATX, ENOSYS),  # 4.18 has it, but a filter cannot remove the newer attributes from its result
    refuse(WAITID, EINVAL, (FIRST, ABOVE, 2)),  # P_PIDFD
    *LINUX_5_10,
]
RELEASES = {
    "5.10": LINUX_5_10,
    "4.18": LINUX_4_18,
    "4.18-strict": [*(refuse(call, EPERM) for call in (PIDFD_OPEN, CLOSE_RANGE, MEMBARRIER)), *LINUX_4_18],
}


def install(rules: list[Rule]) -> None:
    """Applies the first matching rule to each call of this process and its descendants."""
    program = []
    for error, conditions in rules:
        for index, (offset, comparison, value) in enumerate(conditions):
            to_next_rule = 2 * (len(conditions) - index) - 1
            program += [(LOAD, 0, 0, offset), (comparison, 0, to_next_rule, value)]
        program.append((RETURN, 0, 0, FAIL | error))
    program.append((RETURN, 0, 0, ALLOW))
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each) for each in program))
    header = struct.pack("HP", len(program), ctypes.addressof(code))
    prctl = ctypes.CDLL(None, use_errno=True).prctl
    if prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or prctl(PR_SET_SECCOMP, MODE_FILTER, header):
        raise OSError(ctypes.get_errno(), "cannot install the seccomp filter")


if __name__ == "__main__":
    install(RELEASES[sys.argv[1]])
    os.execvp(sys.argv[2], sys.argv[2:])
