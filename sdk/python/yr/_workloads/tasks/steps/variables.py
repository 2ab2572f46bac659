"""Environment variables: those that a task names, and those that its program had and its worker lacks."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from yr._base import edition as _edition, modules
from yr._base.booleans import variable_is_on
from yr._workloads.tasks.data import errors
from yr._workloads.tasks.steps import attempt as attempts
from yr._workloads.tasks.steps.attempt import RunningAttempt
from yr.exception import YRValueError

# These describe a shell, a terminal or a machine, and say nothing about the program's settings.
_SESSION_VARIABLES = {
    *("_", "COLORTERM", "COLUMNS", "DISPLAY", "EDITOR", "FORCE_COLOR", "HOME", "HOSTNAME", "LANG", "LANGUAGE", "LINES"),
    *("LOGNAME", "LS_COLORS", "MAIL", "NO_COLOR", "OLDPWD", "PAGER", "PATH", "PS1", "PWD", "SHELL", "SHLVL", "TERM"),
    *("TMPDIR", "TMUX", "USER", "VIRTUAL_ENV"),
}
_SESSION_PREFIXES = ("YR_", "PYTHON", "PYTEST_", "LC_", "SSH_", "XDG_", "TERM_", "CONDA_", "DBUS_")

_absent: set[str] = set()  # in a worker: variables that the program had and the worker lacks
# The absent variables that code has read. Never reset, since a module keeps its default for later attempts.
_read: dict[str, None] = {}


def is_strict() -> bool:
    """Return whether this program makes the tasks that it starts strict, whatever their options and editions are."""
    running = None if _edition.has(_edition.Rule.STRICT_TASKS) else attempts.running()
    has_value = bool(os.environ.get("YR_STRICT", "").strip())  # an unknown word must not take the checks away
    return bool(running and running.work.get("strict")) or variable_is_on("YR_STRICT", default=has_value)


def accept_warnings(given: Mapping[str, str] | None = None) -> bool:
    """Return whether ``YR_STRICT`` is turned off in these variables, by default in this process's."""
    return not variable_is_on("YR_STRICT", default=True, variables=given)


def of_edition(own: Mapping[str, str]) -> dict[str, str]:
    """Return what gives this program's edition to the workers of a task or an actor class with ``own`` variables."""
    edition = _edition.current()
    if own.get(_edition.VARIABLE, edition) != edition:
        text = f"env has {_edition.VARIABLE}, but tasks and actors get their program's edition, {edition}; leave it out"
        raise YRValueError(errors.INVALID, message=text)
    added = {}
    if edition != _edition.OLDEST:  # code without an edition keeps the ID of its stored version
        added[_edition.VARIABLE] = edition
    if _edition.has(_edition.Rule.STRICT_TASKS) and "YR_STRICT" in os.environ:  # for the tasks that they declare
        added["YR_STRICT"] = os.environ["YR_STRICT"]
    return added


def of_program() -> list[str]:
    """Return the names of this program's variables, except those of the shell session."""
    names = (name for name in os.environ if name not in _SESSION_VARIABLES and name.isascii())
    return sorted(name for name in names if not name.startswith(_SESSION_PREFIXES))


def named(task: str, names: Iterable[str]) -> dict[str, str]:
    """The values of the variables that a task needs."""
    if missing := [name for name in names if name not in os.environ]:
        where = "name it in the env of the parent task too" if attempts.running() else "set it in this program"
        raise YRValueError(errors.INVALID, message=f"task {task} needs the variable {missing[0]}; {where}")
    return {name: os.environ[name] for name in names}


def watch(names: Iterable[str]) -> None:
    """Detect reads of those of the variables that this worker lacks."""
    _absent.update(name for name in names if name not in os.environ)
    if _absent:
        os.environ.__class__ = _Watched


class _Watched(os._Environ):  # type: ignore[type-arg]
    def __getitem__(self, name: str) -> Any:
        try:
            return super().__getitem__(name)
        except KeyError:
            if name in _absent and _is_read_by_user():
                _record_read(name)
            raise

    def __iter__(self) -> Iterator[Any]:
        if wanted := _names_of_settings():
            for name in sorted(_absent):
                if name.lower() in wanted or name.lower().partition("__")[0] in wanted:
                    _record_read(name)
        return super().__iter__()


def _record_read(name: str) -> None:
    _read[name] = None
    if running := attempts.running():
        report_missing(running)
        running.check()


def _names_of_settings() -> set[str]:
    """If pydantic-settings is copying all variables, return the names that it looks for, in lower case."""
    frame: Any = sys._getframe(2) if "pydantic_settings" in sys.modules else None
    while frame and frame.f_code.co_name != "_load_env_vars":
        frame = frame.f_back
    source = frame and frame.f_locals.get("self")
    fields = getattr(getattr(source, "settings_cls", None), "model_fields", {})
    names: set[str] = set()
    for name, field in fields.items():
        alias = field.validation_alias or getattr(source, "env_prefix", "") + name
        names.update(str(choice).lower() for choice in getattr(alias, "choices", [alias]))
    return names


def _is_read_by_user() -> bool:
    """Reads by Python itself and by this SDK do not count, and neither does ``setdefault``."""
    frame: Any = sys._getframe(2)
    while frame.f_back and frame.f_globals.get("__name__") in ("os", "collections.abc", "_collections_abc"):
        if frame.f_code.co_name in ("setdefault", "pop"):
            return False
        frame = frame.f_back
    return not modules.is_builtin(frame.f_code.co_filename)


def report_missing(attempt: RunningAttempt) -> None:
    """hot: report the absent variables that this worker's code has read."""
    for name in list(_read):
        attempt.report(
            f"MissingVariable: the task's code reads {name}, which the program that declared the task had and its"
            f' worker lacks. Name it in @yr.task(env=["{name}"]).',
        )
