"""Uploads the jars, classes and libraries that a Python program calls. pkg/code finds and packs them."""

from __future__ import annotations

import glob
import json
import os
import subprocess
from typing import Any

from yr._base import edition as _edition
from yr._base.booleans import variable_is_on
from yr._base.edition_table import Rule
from yr._core.transport.session import Session
from yr._programs.shipping import uploads
from yr._programs.temporary import find_program
from yr.exception import YRValueError


def upload(session: Session, tenant: str, load_paths: list[str]) -> list[dict[str, Any]]:
    """Return the value of ``code`` in a ``runtime_env``."""
    paths = [path for path in session.hello["code_paths"] if path in load_paths or _has_native_code(path)]
    node_ignores_uploads = not session.welcome.get("edition")
    if not paths or node_ignores_uploads or not variable_is_on("YR_UPLOAD_CODE", default=True):
        return []
    try:
        return _pack_and_store(session, tenant, paths)
    except (OSError, NotImplementedError) as e:  # a container may lack the HTTP API
        remedy = "if every node has this build at the same paths, set YR_UPLOAD_CODE=0"
        failure = f"the program's code cannot be uploaded: {e}; {remedy}"
    if _edition.has(Rule.CODE_FOLLOWS):
        raise YRValueError(failure)
    _edition.notice(Rule.CODE_FOLLOWS, failure)
    return []


def _has_native_code(folder: str) -> bool:
    """Look only at the top of a folder from ``sys.path``, which may be a whole home directory."""
    patterns = (os.path.join(glob.escape(folder), name) for name in ("*.jar", "*.class", "*.so"))
    return not folder.endswith("-packages") and any(map(glob.glob, patterns))


def _pack_and_store(session: Session, tenant: str, paths: list[str]) -> list[dict[str, Any]]:
    parts = []
    command = [find_program() or "yr", "pack", "--native", *paths]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as packer:
        while packer.stdout and (line := packer.stdout.readline()):
            part = json.loads(line)
            packed = packer.stdout.read(part.pop("size"))
            uploads.store(session.node_path(), tenant, packed, required=_edition.has(Rule.CODE_FOLLOWS))
            parts.append(part)
        _, message = packer.communicate()
    if packer.returncode:
        raise OSError(message.decode(errors="replace").strip())
    return parts
