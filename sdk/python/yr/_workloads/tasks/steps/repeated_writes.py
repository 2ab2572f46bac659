"""Detects writes through Django outside of steps, which a task repeats each time that it wakes."""

from __future__ import annotations

import os
import re
import traceback
from typing import Any, Callable

from yr._base import django as _django, edition as _edition, modules
from yr._workloads.tasks.steps import branches

_WRITE = re.compile(r"\s*((?:(?:insert|replace|merge)[a-z ]* into|update|delete from)\s+[^\s(]+)", re.IGNORECASE)


def watch() -> None:
    """hot: check the queries of this process from now on."""
    if _django.is_ready():
        _django.wrap_queries(_check)


def _check(execute: Callable[..., Any], sql: Any, *rest: Any) -> Any:
    branch = branches.outside_steps()
    if branch and branch.attempt.waking and (write := _WRITE.match(str(sql))):
        own = [frame for frame in traceback.extract_stack() if modules.is_own(frame.filename)]
        where = f", at {os.path.basename(own[-1].filename)}:{own[-1].lineno}" if own else ""
        text = (
            f"RepeatedWrite: the task runs {write[1]} outside of a step{where}, and so again each time that it wakes."
            " Move the write into a function with @yr.step."
        )
        if _edition.has(_edition.Rule.STRICT_TASKS):
            branch.attempt.report(text)
            branch.attempt.check()
        else:  # a task with strict=True has passed in earlier releases
            branch.attempt.warn(text)
    return execute(sql, *rest)
