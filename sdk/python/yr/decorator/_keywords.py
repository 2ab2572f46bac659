"""Options that are given as keywords. Each keyword takes effect, is refused, or gets a warning that names it."""

from __future__ import annotations

import copy
from dataclasses import fields
from typing import Any, Literal

from yr._base import edition as _edition
from yr._base.booleans import variable_is_on
from yr._base.edition import Rule
from yr._base.warn import no_effect, warn
from yr.config import InvokeOptions

Kind = Literal["function", "class"]

_FIELDS = tuple(field.name for field in fields(InvokeOptions))
_NAMES = {*_FIELDS, "lifetime", "resources", "preferred_priority", "required_priority", "preferred_anti_other_labels"}
_DEFAULTS = vars(InvokeOptions())
_NOT_FOR: dict[Kind, frozenset[str]] = {
    "class": frozenset((
        "retry_times", "retry_on", "min_instances", "max_instances", "trace_id", "retry_items", "max_items_ahead",
    )),
    "function": frozenset((
        "name", "namespace", "lifetime", "get_if_exists", "recover_retry_times", "need_order", "idle_timeout",
        "group_name", "concurrency_groups", "end_with_handles", "method_retry_times",
    )),
}  # fmt: skip
_NAMING = ("lifetime", "get_if_exists")


def applied(base: InvokeOptions, keywords: dict[str, Any], kind: Kind) -> InvokeOptions:
    """Return a checked copy of the options with the keywords applied. An unknown keyword raises TypeError."""
    options = copy.deepcopy(base)
    for name, value in keywords.items():
        if name not in _NAMES:
            raise TypeError(f"{name!r} is not an option; {_advice(name)}")
        if name in _NOT_FOR[kind] and not _is_default(name, value):
            no_effect(name, f"a {kind} does not have this option; see help(yr.InvokeOptions)")
        if name != "lifetime":
            setattr(options, "custom_resources" if name == "resources" else name, copy.deepcopy(value))
    options.check_options_valid()
    options.check_options_range()
    if (lifetime := keywords.get("lifetime")) is not None:
        if lifetime != "detached":
            raise ValueError(f"invalid lifetime: {lifetime!r}, expect detached")
        options.custom_extensions = {**(options.custom_extensions or {}), "lifecycle": lifetime}
    return options


def applied_leniently(base: InvokeOptions, keywords: dict[str, Any], kind: Kind) -> InvokeOptions:
    """Like ``applied``, for the forms that openYuanrong lets take any keyword. Without changes, nothing is copied."""
    for name in keywords:
        if name not in _NAMES:
            no_effect(name, f"it is not an option; {_advice(name)}")
    known = {name: value for name, value in keywords.items() if name in _NAMES and value is not None}
    return applied(base, known, kind) if known else base


def are_ignored() -> bool:
    """Return whether the program asks to ignore the keywords that 0.2.0 ignored."""
    return variable_is_on("YR_IGNORE_KEYWORDS")


def of_decorator(base: InvokeOptions, keywords: dict[str, Any], kind: Kind) -> InvokeOptions:
    """Return the options of ``@yr.invoke`` or ``@yr.instance``."""
    return base if are_ignored() else applied_leniently(base, keywords, kind)


def check_for_method(options: InvokeOptions) -> None:
    """Warn about the fields that were set in the options of a method's call, where they mean nothing."""
    given = vars(options)
    names = [name for name in _FIELDS if name in given and not _is_default(name, given[name])]
    if names := [name for name in names if name != "bypass_datasystem"]:
        no_effect(f"{', '.join(names)} of a method's call", "an instance gets its options when it is created")


def _is_default(name: str, value: Any) -> bool:
    return bool(value == _DEFAULTS.get(name)) or (name == "end_with_handles" and not value)


def _advice(name: str) -> str:
    import difflib  # only a mistake pays for the import

    similar = difflib.get_close_matches(name.removeprefix("num_"), _NAMES, n=1)
    return f"did you mean {similar[0]!r}?" if similar else "help(yr.InvokeOptions) lists them"


class ClassOptions:
    """The options of a class: those of its decorator, and the keywords that ``C.options(...)`` has left behind.

    In openYuanrong six keywords change the class, and programs rely on that. They still do, with a warning at each
    instance that inherits one. Only a name is dropped once it was used, or all later instances would be the same one.
    """

    def __init__(self, declared: InvokeOptions) -> None:
        self.declared = declared
        self.kept: dict[str, Any] = {}
        self._kept_for_named: dict[str, Any] = {}  # came with a name that was used, so only named instances get them

    @property
    def options(self) -> InvokeOptions:
        """The options of a plain ``invoke``."""
        return applied_leniently(self.declared, self.kept, "class")

    def keep(self, keywords: dict[str, Any]) -> dict[str, Any]:
        """Keep the keywords for later instances. Return the earlier keywords that apply together with them."""
        earlier = {**self._kept_for_named, **self.kept} if "name" in keywords else self.kept
        self.kept = {**earlier, **keywords}
        if "runtime_env" in keywords:
            del self.kept["runtime_env"]
            if variables := keywords["runtime_env"].get("env_vars"):
                self.kept["runtime_env"] = {"env_vars": variables}
        return {name: value for name, value in earlier.items() if name not in keywords}

    def name_used(self, name: str) -> None:
        """Drop a kept name, because the result of ``C.options(name=...)`` creates that instance."""
        kept = self.kept
        if kept.get("name") == name:
            self._kept_for_named = {key: kept[key] for key in _NAMING if key in kept}
            self.kept = {key: value for key, value in kept.items() if key not in ("name", *_NAMING)}


def warn_inherited(class_name: str, inherited: dict[str, Any], options: InvokeOptions) -> None:
    """Warn that a new instance gets keywords of an earlier ``C.options(...)``."""
    if names := [name for name in inherited if name != "namespace" or options.name]:
        _edition.report(Rule.OPTIONS_COPY)
        warn(
            f"this instance gets {', '.join(names)} from an earlier {class_name}.options(...), which changed the "
            f"class; use {class_name}.with_options(...), which returns a copy. {_edition.advice(Rule.OPTIONS_COPY)}"
        )
