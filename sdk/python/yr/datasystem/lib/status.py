"""What a call of the data system came to: a number, its name, and a text for people.

The numbers are the interface's. The daemon has public codes of its own (``pkg/yr/errors.go``);
:func:`of_code` says which number each of them is here.
"""

from __future__ import annotations

import threading

OK, DUPLICATED, INVALID, NOT_FOUND = 0, 1, 2, 3
RUNTIME_ERROR, OUT_OF_MEMORY, IO_ERROR, NOT_READY, NOT_AUTHORIZED, UNKNOWN_ERROR = 5, 6, 7, 8, 9, 10
NO_SPACE, TRY_AGAIN, NOT_SUPPORTED = 13, 19, 36
DEADLINE_EXCEEDED, UNAVAILABLE = 1001, 1002
ALREADY_SEALED, KEY_EXISTS, BUFFER_DEPRECATED = 2000, 2004, 2006
KEY_LOST = 2900
FUTURE_TIMEOUT = 5002

_NAMES = {
    0: "OK",
    1: "Key duplicated",
    2: "Invalid parameter",
    3: "Key not found",
    4: "KV store error",
    5: "Runtime error",
    6: "Out of memory",
    7: "IO error",
    8: "Not ready",
    9: "Not authorized",
    10: "Unknown error",
    11: "Interrupt detected",
    12: "Out of range",
    13: "No space available",
    14: "Not leader master",
    15: "Recovery error",
    16: "Recovery in progress",
    17: "File name is too long",
    18: "open file limit",
    19: "Try again",
    20: "master/worker inconsistent",
    21: "Shutting down",
    22: "The worker status is abnormal",
    23: "Client and Worker disconnect",
    24: "The worker timeout",
    25: "The master may timeout/dead",
    26: "Key not found in l2 cache",
    27: "The replica not ready",
    28: "Client and worker version mismatch",
    29: "The server fd has been closed",
    30: "Try again when worker is leaving",
    31: "The worker is exiting",
    32: "The cluster is scaling",
    33: "The client timeout",
    34: "Lru hard limit",
    35: "Lru soft limit",
    37: "No available worker for routing",
    38: "Request routed to non-owner worker",
    1000: "RPC cancelled",
    1001: "RPC deadline exceeded",
    1002: "RPC unavailable",
    1003: "RPC stream finished",
    1011: "RPC peer dead",
    1012: "RPC network blip",
    2000: "Object already sealed error",
    2002: "Size on the remote node has changed",
    2003: "The write back queue is full",
    2004: "Object already exist error",
    2005: "Worker pull object not found error",
    2006: "Buffer deprecated",
    2900: "Key lost",
    3000: "Stream name not found",
    3001: "Producer not found",
    3002: "Consumer not found",
    3003: "End of page reached",
    3004: "Stream is currently in reset state",
    3005: "Worker crashed or restarted",
    3006: "Stream is still in use",
    3007: "Stream is getting deleted",
    3008: "Stream resource error",
    3009: "Producer or consumer already closed",
    3010: "Notifications are pending",
    5000: "Acl api error",
    5001: "Hccl api error",
    5002: "The future is timeout",
    5003: "Cuda api error",
}

# Public codes of the daemon that have a number of their own here.
_OF_CODE = {
    0: OK,
    1001: INVALID,
    1014: NOT_AUTHORIZED,
    3002: UNAVAILABLE,
    4001: NOT_READY,
    4002: UNAVAILABLE,
    4005: DEADLINE_EXCEEDED,
    4202: OUT_OF_MEMORY,
    4203: IO_ERROR,
    4204: NO_SPACE,
    4206: KEY_EXISTS,
    4299: NOT_FOUND,
    9000: NOT_READY,
    9010: DEADLINE_EXCEEDED,
}
_OWN_CODES = 420_000  # + a number of this interface: it has no other code


def of_code(code: int) -> int:
    """Return the number that the daemon's public ``code`` is in this interface."""
    if code >= _OWN_CODES:
        return code - _OWN_CODES
    return _OF_CODE.get(code, RUNTIME_ERROR)


class Status:
    """The outcome of a call. Without arguments it is a good one."""

    __slots__ = ("code", "msg")

    def __init__(self, code: int = OK, msg: str = "") -> None:
        self.code = code
        self.msg = msg

    def is_ok(self) -> bool:
        """Say whether the call did what it was asked to."""
        return self.code == OK

    def is_error(self) -> bool:
        """Say whether the call failed."""
        return self.code != OK

    def get_msg(self) -> str:
        """Return the text alone."""
        return self.msg

    def to_string(self) -> str:
        """Return ``code: [<name>], msg: [<text>]``, with the trace id of this thread if it has one."""
        name = _NAMES.get(self.code, "UNKNOWN_TYPE")
        if self.code == OK:
            return f"code: [{name}]"
        trace = trace_id()
        return f"code: [{name}], msg: [{self.msg}{', traceId: ' + trace if trace else ''}]"

    __str__ = __repr__ = to_string


GOOD = Status()  # what every call that succeeds returns: nobody changes it


class Failed(Exception):
    """A call failed; the edge of the native interface turns it into its :class:`Status`."""

    def __init__(self, code: int, msg: str) -> None:
        super().__init__(code, msg)
        self.status = Status(code, msg)


class _Thread(threading.local):
    trace = ""


_thread = _Thread()


def trace_id() -> str:
    """Return what this thread's calls are traced as; empty if it has not said so."""
    return _thread.trace


class Context:
    """What goes along with the calls of a thread."""

    @staticmethod
    def set_trace_id(trace_id: str) -> Status:
        """Name the calls that this thread makes from now on, in logs and in the texts of errors."""
        if len(trace_id.encode()) > 255 or not all(33 <= ord(c) < 127 and c != "|" for c in trace_id):
            text = "a trace id has at most 255 letters, digits and punctuation marks other than the vertical bar"
            return Status(INVALID, text)
        _thread.trace = trace_id
        return GOOD
