"""Files in memory, whatever the interpreter was built against.

``os.memfd_create`` is missing from a Python that was built for a glibc before 2.27, as conda's and many of uv's are.
"""

from __future__ import annotations

import ctypes
import os

_CLOEXEC = 1
_SYSCALLS = {"x86_64": 319, "aarch64": 279, "ppc64le": 360, "s390x": 350}  # the machines that have so old a glibc


def memfd(name: str) -> int:
    """Return the descriptor of a new, empty file in memory, which is closed on exec."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name, _CLOEXEC)
    libc = ctypes.CDLL(None, use_errno=True)
    if hasattr(libc, "memfd_create"):
        fd: int = libc.memfd_create(name.encode(), _CLOEXEC)
    else:
        fd = libc.syscall(ctypes.c_long(_SYSCALLS[os.uname().machine]), name.encode(), ctypes.c_long(_CLOEXEC))
    if fd < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return fd
