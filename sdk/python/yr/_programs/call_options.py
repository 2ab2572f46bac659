"""Checks ``retry_on``, ``concurrency_groups`` and the options of generators, and converts them for the wire."""

from __future__ import annotations

import math
from typing import Any

from yr._base.pickling import recipe as _recipe
from yr._base.warn import no_effect
from yr._core.protocol.wire import MAX_ITEMS, TAG_RETRY_ITEMS, TAG_WINDOW
from yr._core.services.runtime import current

MAX_GROUP_CALLS = 1000  # that the named groups of an instance run at once, in total
MAX_GROUP_NAME = 64  # bytes


def retry_fields(retry_on: Any) -> dict[str, Any]:
    """Return the fields that limit retries to crashes and to some exceptions."""
    if retry_on is None:
        return {}
    if retry_on == "crash":
        retry_on = ()
    classes = tuple(retry_on) if isinstance(retry_on, (list, tuple)) else (retry_on,)
    if not all(isinstance(cls, type) and issubclass(cls, BaseException) for cls in classes):
        raise TypeError(f"retry_on is {retry_on!r:.80}; give 'crash', an exception class, or a tuple of such classes")
    _require("retry_on")
    return {"selective_retries": True, "retry_exceptions": _recipe._dumps(classes) if classes else b""}


def item_tail(is_generator: bool, retry_items: object, max_items_ahead: Any) -> dict[int, Any]:
    """Return the fields of a CALL's tail for the options of a generator."""
    if not isinstance(retry_items, (bool, type(None))):
        raise TypeError(f"retry_items is {retry_items!r:.80}; give True or False")
    tail: dict[int, Any] = {TAG_RETRY_ITEMS: b""} if retry_items else {}
    if max_items_ahead is not None:
        if not isinstance(max_items_ahead, int) and max_items_ahead != math.inf:
            raise TypeError(f"max_items_ahead is {max_items_ahead!r:.80}; give an int or math.inf")
        if max_items_ahead < 1:
            raise ValueError(f"max_items_ahead is {max_items_ahead}; give 1 or more")
        tail[TAG_WINDOW] = min(max_items_ahead, MAX_ITEMS + 1)
    option = "max_items_ahead" if TAG_WINDOW in tail else "retry_items"
    if tail and not is_generator:
        no_effect(option, "only a function or method that yields has items")
        return {}
    if tail and (runtime := current()):
        runtime.require_call_control(option)
    return tail


def group_fields(groups: Any, default_limit: int) -> dict[str, Any]:
    """Return the fields of an instance with concurrency groups. Its worker gets the slots of all groups."""
    if not groups:
        return {}
    if not isinstance(groups, dict) or not all(isinstance(limit, int) for limit in groups.values()):
        raise TypeError(f"concurrency_groups is {groups!r:.80}; give a dict of names and numbers, such as {{'io': 2}}")
    for name in groups:
        check_group_name(name)
    total = sum(groups.values())
    if min(groups.values()) < 1 or total > MAX_GROUP_CALLS:
        raise ValueError(f"concurrency_groups is {groups!r:.80}; give each 1 or more, and {MAX_GROUP_CALLS} in total")
    _require("concurrency_groups")
    return {"concurrency_groups": {**groups, "": default_limit}, "concurrency": total + default_limit}


def method_groups(wanted: dict[str, str], groups: dict[str, int] | None) -> dict[str, str]:
    """Check the groups that methods name against those of their instance, and return the ones that apply."""
    if not groups:  # openYuanrong accepts and ignores the keyword
        no_effect(f"concurrency_group of {', '.join(wanted)}", "give the class concurrency_groups={name: limit}")
        return {}
    for method, name in wanted.items():
        if name not in groups:
            raise ValueError(f"method {method} is in the concurrency group {name!r}; add that to concurrency_groups")
    return wanted


def check_group_name(name: object) -> None:
    """Raise TypeError or ValueError unless ``name`` can name a concurrency group."""
    if not isinstance(name, str):
        raise TypeError(f"a concurrency group is named {name!r:.80}; give a str")
    if not 0 < len(name.encode()) <= MAX_GROUP_NAME:
        raise ValueError(f"a concurrency group is named {name!r:.80}; give a name of 1 to {MAX_GROUP_NAME} bytes")


def _require(option: str) -> None:
    if runtime := current():
        runtime.require_extended_calls(option)
