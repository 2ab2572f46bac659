"""Decides whether a second ``yr.init`` asks for what the first has set up, so that it may do nothing."""

from __future__ import annotations

from typing import Any

from yr._base import edition as _edition

_TWICE = "yr.init cannot be called twice"

# The job that yr.init began last, and its options as they were given and as the environment has filled them.
_first: tuple[str, list[dict[str, Any]]] = ("", [])


def options_of(conf: object) -> dict[str, Any]:
    """Return a copy of a ``Config``'s fields without the edition, which can also be given in other ways."""
    return {name: _copy(value) for name, value in vars(conf).items() if name != "edition"}


def remember(job: str, given: dict[str, Any], filled: dict[str, Any]) -> None:
    """Note the options of a first ``yr.init``."""
    global _first
    _first = job, [given, filled]


def check(job: str, options: dict[str, Any], edition: str) -> None:
    """Raise ``RuntimeError`` unless a second ``yr.init`` may do nothing. An empty edition is the present one."""
    first_job, forms = _first
    if first_job != job:
        raise RuntimeError(_TWICE)
    others = [name for name, value in options.items() if all(form.get(name) != value for form in forms)]
    if edition not in ("", _edition.current()):
        others.append("edition")
    if not _edition.has(_edition.Rule.SECOND_INIT):
        if not others:
            _edition.report(_edition.Rule.SECOND_INIT)
        raise RuntimeError(_TWICE)
    if others:
        raise RuntimeError(f"{_TWICE} with other options ({', '.join(others)}); call yr.finalize() first")


def _copy(value: Any) -> Any:
    """Copy lists and dicts. ``copy.deepcopy`` would fail for a module in a ``runtime_env``."""
    if isinstance(value, dict):
        return {key: _copy(item) for key, item in value.items()}
    return [_copy(item) for item in value] if isinstance(value, list) else value
