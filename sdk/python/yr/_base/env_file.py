"""Reads a ``.env`` file by the rules that python-dotenv and Docker Compose share. Variables are not expanded."""

from __future__ import annotations

import codecs
import re

from yr._base import small_file as _small_file
from yr._base.warn import warn

_BLANK = re.compile(r"(?:[^\S\n]*(?:#.*)?(?:\n|\Z))*")
_NAME = re.compile(r"[^\S\n]*(?:export[^\S\n]+)?([^=\n]*?)[^\S\n]*=")
_QUOTED = re.compile(r"""[^\S\n]*(?:"((?:[^"\\]|\\[\s\S])*)"|'([^']*)')""")
_END = re.compile(r"(?:[^\S\n]+#.*|[^\S\n]*)(?:\n|\Z)")
_ESCAPES = {"n": "\n", "r": "\r", "t": "\t", '"': '"', "\\": "\\"}
# The mark of UTF-32 begins with that of UTF-16, so it comes first.
_MARKS = {
    "utf-32": (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE),
    "utf-16": (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE),
}


def read(path: str) -> dict[str, str]:
    """Return the variables of a file. Of two entries with one name the last counts, with a warning.

    Raises:
        ValueError: the file cannot be read, or has a line that is no entry.
    """
    text = _text(path)
    variables: dict[str, str] = {}
    at = 0
    while True:
        if blank := _BLANK.match(text, at):
            at = blank.end()
        if at == len(text):
            return variables
        line = 1 + text.count("\n", 0, at)
        where = f"env_file {path!r}, line {line}"  # without the line's text, which may be a secret
        start = _NAME.match(text, at)
        if not start or not start[1]:
            raise ValueError(f"invalid {where}: it is not KEY=VALUE")
        name = start[1]
        if name in variables:
            warn(f"{where}: {name} is set again, and this value counts")
        elif re.search(r"\s", name):
            warn(f"{where}: the name {name!r} has a space")
        variables[name], at = _value(text, start.end(), where)


def _text(path: str) -> str:
    try:
        raw = _small_file.read(path)
        text = raw.decode(next((name for name, marks in _MARKS.items() if raw.startswith(marks)), "utf-8-sig"))
    except OSError as e:
        raise ValueError(f"invalid env_file {path!r}: {e.strerror}") from None
    except UnicodeError:
        text = "\0"
    if "\0" in text:
        raise ValueError(f"invalid env_file {path!r}: it is neither UTF-8 nor UTF-16 with a byte order mark")
    return re.sub(r"\r\n?", "\n", text)


def _value(text: str, at: int, where: str) -> tuple[str, int]:
    """Return the value that begins at an offset, without its quotes and its comment, and the offset behind it."""
    quoted = _QUOTED.match(text, at)
    if quoted and (end := _END.match(text, quoted.end())):
        if quoted[1] is None:
            return quoted[2], end.end()
        return re.sub(r"\\(.)", lambda escape: _ESCAPES.get(escape[1], escape[0]), quoted[1]), end.end()
    rest = text[at:].partition("\n")[0]
    if rest.lstrip().startswith(("'", '"')) and (not quoted or "\n" in quoted[0]):
        raise ValueError(f"invalid {where}: the value's quote is not closed")
    return re.split(r"\s#", rest)[0].strip(), at + len(rest)
