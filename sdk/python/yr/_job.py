"""What a program inherits in a submitted job: its functions get the job's ``runtime_env``, on every node."""

from __future__ import annotations

import json
import os
import sys
from typing import Any

_VARIABLE = "YR_SUBMISSION"


def variables(submission_id: str, runtime_env: dict[str, Any]) -> dict[str, str]:
    """What the driver of a job, which runs in that environment, tells the programs that it starts."""
    told = {"runtime_env": runtime_env, "prefix": sys.prefix, "dir": os.getcwd()}
    return {_VARIABLE: json.dumps(told), "YR_SUBMISSION_ID": submission_id}


def runtime_env(own: str) -> str:
    """The program's ``runtime_env`` on the wire, with the job's where it says nothing."""
    job = _told().get("runtime_env")
    if not job:
        return own
    given = json.loads(own or "{}")
    if "conda" in given:
        job.pop("pip", None)
    both = {**job, **given, "env_vars": {**job.get("env_vars", {}), **given.get("env_vars", {})}}
    return json.dumps(both, sort_keys=True)


def interpreter() -> str:
    """What runs the program's workers. "" leaves it to each node: the job's environment lies elsewhere there."""
    return "" if _told().get("prefix") == sys.prefix else sys.executable or ""


def code_paths(paths: list[str]) -> list[str]:
    """The paths, and those in the job's working directory once more from there, as other nodes find them."""
    top = _told().get("dir")
    return paths + [os.path.relpath(path, top) for path in paths if top and path.startswith(top + os.sep)]


def _told() -> dict[str, Any]:
    told: dict[str, Any] = json.loads(os.environ.get(_VARIABLE) or "{}")
    return told
