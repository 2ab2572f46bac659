"""Why a request has no result, as the daemon is told."""

from __future__ import annotations

import os
import sys
import traceback

LONGEST = 8 << 10  # characters of a message, and of a traceback


class Failure(Exception):
    """Of a kind that workloads/services/errors.go lists."""

    def __init__(self, kind: str, message: str) -> None:
        super().__init__(message)
        self.kind = kind

    def report(self) -> dict[str, str]:
        """What the daemon reads. The traceback of the cause goes to the instance's log too."""
        cause, lines = self.__cause__, ""
        if cause is not None:
            frames = cause.__traceback__
            while frames and os.path.dirname(frames.tb_frame.f_code.co_filename) == os.path.dirname(__file__):
                frames = frames.tb_next
            lines = _plain("".join(traceback.format_exception(type(cause), cause, frames))[-LONGEST:])
            sys.stderr.write(lines)
        return {"kind": self.kind, "message": _plain(str(self)[:LONGEST]), "traceback": lines}


def _plain(text: str) -> str:
    return text.encode(errors="backslashreplace").decode()


def said(e: BaseException) -> str:
    """What an exception says, whatever its class does."""
    if isinstance(e, SystemExit):
        return "user code sys.exit()"
    try:
        return str(e) or type(e).__name__
    except Exception:
        return type(e).__name__


def located(e: BaseException) -> str:
    """An exception with the file and line of the user's code where it came from."""
    if isinstance(e, SyntaxError) and e.filename:
        return f"{type(e).__name__}: {e.msg} ({_short(e.filename)}, line {e.lineno})"
    others = ("<", os.path.dirname(os.__file__), os.path.dirname(os.path.dirname(__file__)))
    frames = traceback.extract_tb(e.__traceback__)
    own = [f for f in frames if not f.filename.startswith(others) and "site-packages" not in f.filename]
    where = f" ({_short(own[-1].filename)}, line {own[-1].lineno})" if own else ""
    return f"{type(e).__name__}: {said(e)}{where}"


def _short(file: str) -> str:
    return file.removeprefix(os.getcwd() + os.sep)
