"""Finds the files of a uv project. The members of a workspace share one lock and one environment at its root."""

from __future__ import annotations

import os
import re
import sys


def lock_folder(project: str) -> str:
    """Return the root of the workspace whose lock has the project in this folder, or else the folder itself."""
    for root in _upwards(project):
        lock = os.path.join(root, "uv.lock")
        if os.path.isfile(lock):
            with open(lock, encoding="utf-8") as file:
                text = file.read()
            source = rf'^source = {{ (editable|virtual) = "{re.escape(os.path.relpath(project, root))}" }}'
            return root if "\nmembers = [" in text and re.search(source, text, re.MULTILINE) else project
    return project


def project_of_run() -> str:
    """Return the pyproject.toml for which `uv run` has started this program, or ""."""
    if "UV_RUN_RECURSION_DEPTH" not in os.environ:
        return ""
    folder = os.path.dirname(sys.prefix)
    nearest = next(filter(_pyproject, _upwards(os.getcwd())), os.getcwd())
    if "UV_PROJECT_ENVIRONMENT" in os.environ or os.path.samefile(lock_folder(nearest), folder):
        folder = nearest
    return _pyproject(folder)


def _pyproject(folder: str) -> str:
    path = os.path.join(folder, "pyproject.toml")
    return path if os.path.isfile(path) else ""


def _upwards(folder: str) -> list[str]:
    parent = os.path.dirname(folder)
    return [folder] if parent == folder else [folder, *_upwards(parent)]
