"""Python as people write it: each program gives with yr what it gives without.

The programs are in ``programs``. One is run as a cell of a notebook is, in a ``__main__`` of its own; it leaves what it
got in ``got`` and what is right in ``right``. A version behind its name is the oldest Python that runs it.
"""

from __future__ import annotations

import re
import sys
import types
from pathlib import Path

import pytest

pytestmark = pytest.mark.usefixtures("connected")

IMPORTS = """
import abc, asyncio, contextlib, contextvars, copy, dataclasses, datetime, decimal, enum, functools, inspect, logging
import multiprocessing, operator, os, pathlib, pickle, re, sys, threading, types, typing, weakref, yr
"""
PROGRAMS = {
    f"{file.stem}: {name}": code
    for file in sorted(Path(__file__).with_name("programs").glob("*.txt"))
    for name, code in re.findall(r"^--- (.*)\n((?:(?!---).*\n)*)", file.read_text(), re.MULTILINE)
    if all(sys.version_info.minor >= int(minor) for minor in re.findall(r"\(3\.(\d+)\)$", name))
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_gives_what_it_gives_without_yr(name, monkeypatch):
    main = types.ModuleType("__main__")
    monkeypatch.setitem(sys.modules, "__main__", main)
    exec(IMPORTS, vars(main))
    code = compile(PROGRAMS[name], "<cell>", "exec", dont_inherit=True)
    exec(code, vars(main))
    assert main.got == main.right
