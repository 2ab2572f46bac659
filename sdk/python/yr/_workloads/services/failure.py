"""The errors that a service instance reports to the daemon."""

from __future__ import annotations

import os
import sys
import traceback

MAX_TEXT = 8 << 10  # characters of a message, and of a traceback


class Failure(Exception):
    """A failed start or request. workloads/services/errors.go lists the kinds."""

    def __init__(self, kind: str, message: str) -> None:
        super().__init__(message)
        self.kind = kind

    def report(self) -> dict[str, str]:
        """Return the report for the daemon, and write the cause's traceback to the instance's log."""
        cause, lines = self.__cause__, ""
        if cause is not None:
            frames = cause.__traceback__
            while frames and os.path.dirname(frames.tb_frame.f_code.co_filename) == os.path.dirname(__file__):
                frames = frames.tb_next
            lines = _plain("".join(traceback.format_exception(type(cause), cause, frames))[-MAX_TEXT:])
            sys.stderr.write(lines)
        return {"kind": self.kind, "message": _plain(str(self)[:MAX_TEXT]), "traceback": lines}


def _plain(text: str) -> str:
    return text.encode(errors="backslashreplace").decode()


def message_of(e: BaseException) -> str:
    """Return the message of an exception, even if its ``__str__`` raises."""
    if isinstance(e, SystemExit):
        return "user code sys.exit()"
    try:
        return str(e) or type(e).__name__
    except Exception:
        return type(e).__name__


def describe_with_location(e: BaseException) -> str:
    """Describe an exception, with the file and line of the user's code that raised it."""
    if isinstance(e, SyntaxError) and e.filename:
        return f"{type(e).__name__}: {e.msg} ({_short(e.filename)}, line {e.lineno})"
    others = ("<", os.path.dirname(os.__file__), os.path.dirname(os.path.dirname(os.path.dirname(__file__))))
    frames = traceback.extract_tb(e.__traceback__)
    own = [f for f in frames if not f.filename.startswith(others) and "site-packages" not in f.filename]
    where = f" ({_short(own[-1].filename)}, line {own[-1].lineno})" if own else ""
    return f"{type(e).__name__}: {message_of(e)}{where}"


def _short(file: str) -> str:
    return file.removeprefix(os.getcwd() + os.sep)


def check_reachable() -> None:
    """Fail if the daemon cannot connect to this process. gVisor keeps its sockets out of the node's kernel."""
    if os.environ.get("YR_CONTAINER_RUNTIME") == "runsc":
        raise Failure("load", "web applications are not offered under runsc; deploy a handler, or use runc")
