"""Finds the project that a program belongs to, and reads the edition in its pyproject.toml."""

from __future__ import annotations

import codecs
import contextlib
import os
import re
import sys

from yr._base import small_file as _small_file

_STRING_OR_COMMENT = r'''(?s)"""(?:\\.|[^\\])*?"{3,5}|\'\'\'.*?'{3,5}|"(?:\\.|[^"\\\n])*"|'[^'\n]*'|#[^\n]*'''


def program_folder() -> str:
    """Return the folder of the main script, or the working directory for a notebook or an installed command."""
    script = getattr(sys.modules.get("__main__"), "__file__", None)
    script = script or getattr(sys.modules.get("__mp_main__"), "__file__", None)  # while a spawned child imports it
    if not script:
        return os.getcwd()
    folder = os.path.dirname(os.path.realpath(script))
    is_library = not {"site-packages", "dist-packages"}.isdisjoint(folder.split(os.sep))
    is_standard = (folder + os.sep).startswith(os.path.dirname(os.path.realpath(os.__file__)) + os.sep)
    is_command = os.path.basename(folder) == "bin" and not script.endswith(".py")
    return os.getcwd() if is_library or is_standard or is_command else folder


def nearest(folder: str | os.PathLike[str]) -> str:
    """Return the path of the first pyproject.toml at or above a folder, or ""."""
    here = os.path.abspath(folder)
    while not os.path.isfile(path := os.path.join(here, "pyproject.toml")):
        if here == os.path.dirname(here):
            return ""
        here = os.path.dirname(here)
    return path


def read_edition(path: str) -> object:
    """Return the value of ``tool.yr.edition``, or None. A file without the word need not be valid TOML."""
    try:
        data = _small_file.read(path)
    except PermissionError:  # another user's project
        return None
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    text = data.decode("utf-16" if is_utf16 else "utf-8-sig", "replace")
    if "edition" not in text:
        return None
    if sys.version_info >= (3, 11):
        import tomllib

        with contextlib.suppress(tomllib.TOMLDecodeError, AttributeError):  # a fault elsewhere, or a newer syntax
            return tomllib.loads(text).get("tool", {}).get("yr", {}).get("edition")
    return scan_edition(text)


def scan_edition(text: str) -> object:
    """Find ``tool.yr.edition`` without a parser of TOML, which Python has only from 3.11 on."""

    def simplify(match: re.Match[str]) -> str:
        """Drop comments, and empty the strings that could be mistaken for syntax."""
        content = match[0].strip("\"'")
        return "" if match[0].startswith("#") else f'"{content}"' if re.fullmatch(r"[\w.-]*", content) else '""'

    table = ""
    for line in re.sub(r"[ \t\r]", "", re.sub(_STRING_OR_COMMENT, simplify, text)).split("\n"):
        key, _, value = line.partition("=")
        key = key.replace('"', "")
        if re.fullmatch(r"\[+[\w.-]+\]+", key):
            table = key.strip("[]") + "."
        elif table + key == "tool.yr" and (inline := re.search(r'[{,]"?edition"?=([^,}]*)', value)):
            return _value(inline[1])
        elif table + key == "tool.yr.edition":
            return _value(value)
    return None


def _value(text: str) -> object:
    return float(text) if re.fullmatch(r"\d+\.\d+", text) else text.strip('"')
