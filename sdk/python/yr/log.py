"""The SDK's logger: one line per record, on standard output, apart from the root logger.

The format is openYuanrong's:
``[2026-01-02 03:04:05.678 WARNING function file.py:12 MainThread] message``. In a function that was called with
``InvokeOptions.trace_id``, that id follows the thread.
"""

from __future__ import annotations

import contextvars
import logging
import sys

trace: contextvars.ContextVar[str] = contextvars.ContextVar("yr_trace", default="")  # of the call that runs here

_FORMAT = (
    "[%(asctime)s.%(msecs)03d %(levelname)s %(funcName)s %(filename)s:%(lineno)d %(threadName)s%(trace)s] %(message)s"
)
_DATE = "%Y-%m-%d %H:%M:%S"

DEFAULT_FILE_MB, DEFAULT_FILES = 40, 20  # of Config.log_file_size_max and log_file_num_max

_own = logging.getLogger("yr")
_chosen: logging.Logger | None = None


class _Stdout(logging.StreamHandler):  # type: ignore[type-arg]
    """Writes to whatever sys.stdout is when a record comes."""

    def emit(self, record: logging.LogRecord) -> None:
        self.stream = sys.stdout
        super().emit(record)


class _Format(logging.Formatter):
    """Adds the trace of the call that runs."""

    def format(self, record: logging.LogRecord) -> str:
        record.trace = f" {trace.get()}" if trace.get() else ""
        return super().format(record)


def stdout_handler() -> logging.Handler:
    """A handler that writes in this format."""
    handler = _Stdout(sys.stdout)
    handler.setFormatter(_Format(_FORMAT, _DATE))
    return handler


def get_logger() -> logging.Logger:
    """The logger of the SDK: ``Config.logger`` if one was given, else the logger ``yr``."""
    return _chosen or _own


def get_trace_id() -> str:
    """The ``trace_id`` that the caller of the running function gave, or the empty text."""
    return trace.get()


def init_logger(level: str | int, logger: logging.Logger | None = None) -> None:
    """Set the level, and the logger to use.

    Args:
        level: name in any case, or number.
        logger: used as it is instead of the SDK's own.

    Raises:
        ValueError: no such level.
    """
    global _chosen
    _chosen = logger
    value = level.upper() if isinstance(level, str) else level
    if isinstance(value, str) and value.isdigit():
        value = int(value)
    if isinstance(value, str) and not isinstance(logging.getLevelName(value), int):
        raise ValueError(f"invalid log level {level!r}, expect DEBUG, INFO, WARNING, ERROR or CRITICAL")
    if not _own.handlers:
        _own.addHandler(stdout_handler())
    _own.propagate = False
    _own.setLevel(value)


def open_file(directory: str, job: str, size_mb: int = 0, files: int = 0) -> logging.Handler:
    """Write what the SDK logs to ``<directory>/<job>-driver.log`` too, until :func:`close_file`.

    The file appears with the first line. It is rolled at ``size_mb``; 0 is the default.

    Raises:
        OSError: the directory cannot be made.
    """
    import os
    from logging.handlers import RotatingFileHandler

    os.makedirs(directory, exist_ok=True)
    handler = RotatingFileHandler(
        os.path.join(directory, f"{job}-driver.log"),
        maxBytes=(size_mb or DEFAULT_FILE_MB) << 20,
        backupCount=files or DEFAULT_FILES,
        encoding="utf-8",
        delay=True,
    )
    handler.setFormatter(_Format(_FORMAT, _DATE))
    _own.addHandler(handler)
    return handler


def close_file(handler: logging.Handler) -> None:
    """End what :func:`open_file` began."""
    _own.removeHandler(handler)
    handler.close()
