"""Adds a program's uploads and requirements to the ``runtime_env`` of its functions and classes.

Functions share workers only if their options are equal, so the description changes as rarely as possible.
"""

from __future__ import annotations

import json
import os
import sys
import time
from typing import Any

import msgpack

from yr._base import modules
from yr._core.transport.session import Session
from yr._programs.reads import reloads
from yr._programs.runtime_env import is_package
from yr._programs.shipping import imports, uv
from yr.exception import YRValueError
from yr.log import get_logger

_MAX_ENTRIES = 2000  # files and folders of one package; a larger one is data, or a library's checkout
_NODES_TTL = 10.0  # seconds for which a cluster is assumed to still have one node


class Description:
    """The uploads of one session. Threads may race, because an upload can be repeated.

    Args:
        session: of a driver or a worker.
        tenant: whose workers may use the uploads.
        inherited: a worker's own ``runtime_env``, or the job's in a driver.
        automatic: whether to upload more than ``py_modules`` and ``uv``, because other machines may take part.
    """

    def __init__(self, session: Session, tenant: str, inherited: str, automatic: bool) -> None:
        self._session, self._tenant, self._automatic = session, tenant, automatic
        self._inherited = json.loads(inherited or "{}")
        # URIs by a path and its excluded patterns; "" after a failure.
        self._uploads: dict[tuple[str, ...], str] = {}
        self._program: dict[str, Any] = self._inherited.get("program", {})
        self._program.pop("imports", None)
        self._sources: imports.Sources = {}
        self._known_modules: set[str] = set()
        self._reloads: dict[str, int] = {}
        self._several_nodes, self._nodes_expire = session.hello["apart"], 0.0
        self._completed: dict[tuple[Any, ...], str] = {}
        self._native_code: list[dict[str, Any]] | None = None

    def complete(self, runtime_env: str, imported: frozenset[str]) -> str:
        """Return an encoded ``runtime_env`` with what other nodes need for code that imports some modules."""
        key = runtime_env, imported, len(sys.modules), sum(reloads.values())
        if (completed := self._completed.get(key)) is None:
            if len(self._completed) > 1000:
                self._completed.clear()
            completed = self._completed[key] = self._complete(json.loads(runtime_env or "{}"), imported)
        return completed

    def _complete(self, env: dict[str, Any], imported: frozenset[str]) -> str:
        if self._automatic and self._has_changed():
            self._describe()
        if self._program:
            env["program"] = dict(self._program)
            if self._automatic and (required := imports.required(imported, self._sources)) and self._has_other_nodes():
                env["program"]["imports"] = required
        return self._with_uploads(env)

    def with_native_code(self, runtime_env: str, load_paths: list[str]) -> str:
        """Return an encoded ``runtime_env`` with the uploads for a call to Java or C++."""
        if self._native_code is None:
            from yr._programs.shipping import native

            self._native_code = native.upload(self._session, self._tenant, load_paths)
        if not self._native_code:
            return runtime_env
        return json.dumps({**json.loads(runtime_env or "{}"), "code": self._native_code})

    def for_tasks(self) -> str:
        """Return what a durable task keeps of the job's ``runtime_env``. Its version holds the program's modules."""
        env = {key: self._inherited[key] for key in ("uv", "py_modules", "snapshot") if key in self._inherited}
        if self._automatic and (project := uv.project_of_run()):
            env["program"] = {"interpreter": sys.executable, "uv": project}
        return self._with_uploads(env)

    def _with_uploads(self, env: dict[str, Any]) -> str:
        named = {"uv": env.get("program", {}).get("uv"), **self._inherited, **env}
        paths = [("uv", named.get("uv"))]
        paths += [("py_modules", path) for path in named.get("py_modules", ())]
        stored = env.get("uploads", {})  # the options of a checkpoint name the paths of an earlier program
        excludes = named.get("excludes", [])
        uploads = {path: stored.get(path) or self._upload(key, path, excludes) for key, path in paths if path}
        if self._inherited.get("snapshot"):  # the calls that a worker makes may fall back to the program's folder
            uploads = {**self._inherited.get("uploads", {}), **self.upload_working_dir(self._inherited), **uploads}
        named["snapshot"] = (env if "working_dir" in env else self._inherited).get("snapshot")
        folder = named.get("working_dir")
        uploads.update({folder: stored[folder]} if folder in stored else self.upload_working_dir(named))
        if uploads := {path: uri for path, uri in uploads.items() if uri}:
            env["uploads"] = uploads
        return json.dumps(env, sort_keys=True) if env else ""

    def upload_working_dir(self, env: dict[str, Any]) -> dict[str, str]:
        """Return the URI of an environment's folder by its path, if there is a folder. Only the first call reads it."""
        path, excludes = env.get("working_dir"), [*env.get("working_dir_excludes", ()), *env.get("excludes", ())]
        return {path: self._upload("working_dir", path, excludes, bool(env.get("snapshot")))} if path else {}

    def _has_changed(self) -> bool:
        """Return whether the program has imported or reloaded a module of its own since it was described."""
        new = set(sys.modules) - self._known_modules - self._sources.keys()
        paths = (imports.attribute(name, "__file__") for name in new)
        return (
            not self._program
            or self._reloads != reloads
            or any(isinstance(path, str) and modules.is_own(path) for path in paths)
        )

    def _describe(self) -> None:
        known, reloaded = set(sys.modules), dict(reloads)
        in_job = "YR_SUBMISSION" in os.environ and is_package(self._inherited.get("working_dir", ""))
        sources = modules.own_sources(os.getcwd() if in_job else "", _MAX_ENTRIES)
        if sources != self._sources or not self._program:
            self._program = {
                "node": "" if self._session.hello["apart"] else self._session.welcome["node"],
                "interpreter": sys.executable,
                "modules": self._upload_sources(sources) if sources else "",
                "uv": uv.project_of_run(),
                "versions": imports.versions(),
            }
        self._sources, self._known_modules, self._reloads = sources, known, reloaded

    def _upload_sources(self, sources: imports.Sources) -> str:
        from yr._programs.shipping import uploads  # its imports are slow, and a single script needs none

        bundle = msgpack.packb(dict(sorted(sources.items())), unicode_errors="surrogateescape")
        try:
            return uploads.store(self._session.node_path(), self._tenant, uploads.zip_files({"sources": bundle}))
        except (OSError, NotImplementedError) as e:  # a container may lack the HTTP API
            get_logger().warning("the program's modules were not uploaded, so other nodes need its folders: %s", e)
            return ""

    def _upload(self, key: str, path: str, excludes: list[str], snapshot: bool = False) -> str:
        """Return the URI for a path in a ``runtime_env``, or "" if nodes must have the path."""
        if inherited := self._inherited.get("uploads", {}).get(path):
            return str(inherited)
        optional = key == "working_dir" and not (snapshot and os.path.isdir(path))
        source = (path,) if key == "uv" else (path, *excludes)
        if source in self._uploads or is_package(path) or (optional and not (self._automatic and os.path.isdir(path))):
            return self._uploads.get(source, "")
        from yr._programs.shipping import uploads

        try:
            packed = uploads.PACKERS[key](*source)
            self._uploads[source] = uploads.store(
                self._session.node_path(), self._tenant, packed, required=not optional
            )
        except OSError as e:
            if not optional:
                raise YRValueError(f"runtime_env['{key}']: {path} cannot be uploaded: {e}") from None
            get_logger().warning("working_dir %s was not uploaded, so other nodes need that folder: %s", path, e)
            self._uploads[source] = ""
        return self._uploads[source]

    def _has_other_nodes(self) -> bool:
        from yr._core.transport import http

        if not self._several_nodes and time.monotonic() > self._nodes_expire:
            try:
                self._several_nodes = len(http.items(self._session.node_path(), "/yr/v1/nodes", 2)) > 1
            except (TimeoutError, http.DaemonSilent):
                self._several_nodes = True
            self._nodes_expire = time.monotonic() + _NODES_TTL
        return bool(self._several_nodes)
