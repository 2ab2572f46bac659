"""What a program inherits in a submitted job: its functions get the job's ``runtime_env``, on every node."""

from __future__ import annotations

import json
import os
import sys
from typing import Any

from yr._base import edition as _edition

_VARIABLE = "YR_SUBMISSION"


def variables(submission_id: str, runtime_env: dict[str, Any]) -> dict[str, str]:
    """Return the environment variables that a job's driver passes to the programs that it starts."""
    submission = {"runtime_env": runtime_env, "prefix": sys.prefix, "dir": os.getcwd()}
    return {_VARIABLE: json.dumps(submission), "YR_SUBMISSION_ID": submission_id}


def runtime_env(own: str) -> str:
    """Return the program's encoded ``runtime_env``, with the job's as defaults."""
    job = _submission().get("runtime_env")
    if not job:
        return own
    given = json.loads(own or "{}")
    if "conda" in given:
        job.pop("pip", None)
    job.get("env_vars", {}).pop(_edition.VARIABLE, None)  # workers get the program's edition, which may be another
    both = {**job, **given, "env_vars": {**job.get("env_vars", {}), **given.get("env_vars", {})}}
    return json.dumps(both, sort_keys=True)


def interpreter() -> str:
    """Return the workers' interpreter. In a job's environment it is "", because its path differs between nodes."""
    return "" if _submission().get("prefix") == sys.prefix else sys.executable or ""


def code_paths(paths: list[str]) -> list[str]:
    """Return the paths. Those in the job's working directory are repeated as relative paths, for other nodes."""
    top = _submission().get("dir")
    return paths + [os.path.relpath(path, top) for path in paths if top and path.startswith(top + os.sep)]


def _submission() -> dict[str, Any]:
    submission: dict[str, Any] = json.loads(os.environ.get(_VARIABLE) or "{}")
    return submission
