"""The edition of this process, which chooses defaults. Code asks for a rule by name, and an explicit option wins."""

from __future__ import annotations

import contextlib
import functools
import os
import sys
from typing import Callable

from yr._base import context
from yr._base.edition_table import CHANGES, EDITIONS, Rule as Rule

VARIABLE = "YR_EDITION"
OLDEST, NEWEST = EDITIONS[0], EDITIONS[-1]

_RULES = {
    name: frozenset(rule for rule, (since, _, _) in CHANGES.items() if EDITIONS.index(since) <= position)
    for position, name in enumerate(EDITIONS)
}
_folder = ""  # see use_project_of
met: set[str] = set()  # the rules whose old default this process has met
on_met: Callable[[str], None] | None = None  # reports such a rule to the node


class Kept:
    """The edition of a client, which outlasts ``yr.finalize`` and a later ``yr.init``."""

    def __init__(self, name: str) -> None:
        self.name = name

    def has(self, rule: str) -> bool:
        """hot: return whether the edition has a rule's new default."""
        return rule in _RULES[self.name or current()]


_undecided = Kept("")  # shared by the clients that wait for yr.init to name an edition


def check(name: object, source: str = "") -> str:
    """Return the name of an edition, or raise ``ValueError``. ``source`` says where the name was written."""
    where = f" in {source}" if source else ""
    if not isinstance(name, str):
        raise ValueError(f'the edition{where} must be a string such as "{NEWEST}", not {name!r}')
    if name not in EDITIONS:
        raise ValueError(f'edition "{name}"{where} is unknown; name one of {", ".join(EDITIONS)}, or upgrade yr')
    return name


def choose(name: str) -> None:
    """Fix the edition of this process. With "", it follows the variable and the project again."""
    global _undecided
    context.edition = "" if name == "" else check(name)
    if name:
        _undecided.name, _undecided = name, Kept("")


def keep() -> Kept:
    """Return the edition for a new client. If nothing names one yet, the client gets that of the next ``yr.init``."""
    name = _named()
    return Kept(name) if name else _undecided


def current() -> str:
    """Return the edition that applies: of ``yr.init`` here or in a parent, the variable, the project, or the oldest."""
    return context.edition or _named() or OLDEST


def _named() -> str:
    return context.edition or context.of_parent()[0] or of_variable() or _of_program()


def has(rule: str, edition: str | None = None) -> bool:
    """Return whether an edition, by default this process's, has a rule's new default. "" is the oldest."""
    if edition is None:
        return rule in _RULES[context.edition or current()]
    return rule in _RULES[check(edition or OLDEST)]


def of_variable() -> str:
    """Return the edition in the environment, or ""."""
    name = os.environ.get(VARIABLE, "").strip()
    return name and check(name, VARIABLE)


def of_project(folder: str | os.PathLike[str]) -> str:
    """Return the edition in the nearest pyproject.toml at or above a folder, or ""."""
    from yr._base import project as _project

    path = _project.nearest(folder)
    name = _project.read_edition(path) if path else None
    return "" if name is None else check(name, path)


def use_project_of(folder: str) -> None:
    """Look for the project from a folder instead of the main script, which for a test is only the test runner."""
    global _folder
    if folder != _folder:
        _folder = folder
        _of_program.cache_clear()


@functools.cache
def _of_program() -> str:
    from yr._base import project as _project

    try:
        return of_project(_folder or _project.program_folder())
    except FileNotFoundError:  # the working directory was deleted
        return ""


def advice(rule: str) -> str:
    """Return the sentence that follows a warning about a rule's old default."""
    since, _, new = CHANGES[rule]
    return f"In edition {since}, {new} (rule {rule}; see `yr edition`)"


def report(rule: str) -> bool:
    """Tell the node that the program has met a rule's old default. Return whether this is the first time."""
    if rule in met:
        return False
    met.add(rule)
    if on_met is not None:
        on_met(rule)
    return True


def notice(rule: str, what: str = "") -> None:
    """Report a rule, and tell the user once what has happened. It is no warning, since warnings may be errors."""
    if report(rule) and sys.stderr is not None:
        with contextlib.suppress(OSError, ValueError, RuntimeError):  # closed, or interrupted by a destructor
            sys.stderr.write(f"yr: {what or CHANGES[rule][1]}. {advice(rule)}\n")
