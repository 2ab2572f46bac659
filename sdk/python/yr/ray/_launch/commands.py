"""The entry points of ``ray`` and ``serve``, and the scripts that put them on the PATH."""

from __future__ import annotations

import argparse
import hashlib
import importlib
import os
import shlex
import sys
import tempfile
from pathlib import Path

import yr.ray
from yr.ray import _strict
from yr.ray._importer import SHIM_FOLDER
from yr.ray._launch import applications, jobs, nodes
from yr.ray._unsupported import message

_EXIT_INTERRUPTED = 130


def shell_lines() -> str:
    """Write the two scripts for this interpreter, and return the lines that make a shell use them and ``yr.ray``."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    folder = cache / "yr" / f"ray-commands-{hashlib.sha256(os.fsencode(sys.executable)).hexdigest()[:12]}"
    folder.mkdir(parents=True, exist_ok=True)
    for name in "ray", "serve":
        # The current directory leaves the search path, as for an installed script.
        code = f"import sys; sys.path[:] = filter(None, sys.path); from {__name__} import {name}; sys.exit({name}())"
        with tempfile.NamedTemporaryFile("w", dir=folder, delete=False) as draft:
            draft.write(f'#!/bin/sh\nexec {shlex.join([sys.executable, "-c", code])} "$@"\n')
        os.chmod(draft.name, 0o755)
        os.replace(draft.name, folder / name)
    first = {"PATH": str(folder), "PYTHONPATH": SHIM_FOLDER}
    lines = [f'export {name}={shlex.quote(path)}"${{{name}:+:${name}}}"' for name, path in first.items()]
    return "\n".join([*lines, f"export {_strict.VARIABLE}=1"])


def ray() -> int | str:
    """Run the ``ray`` command, and return its exit code or its error message."""
    yr.ray.install()
    parser = argparse.ArgumentParser("ray", description="Ray's commands on yr. See docs/from-ray.md.")
    parser.add_argument("--version", action="version", version=f"ray, version {yr.ray.__version__}")
    commands = parser.add_subparsers(required=True, dest="command")
    nodes.add_commands(commands)
    jobs.add_commands(commands)
    commands.add_parser("disable-usage-stats", help="do nothing, since yr sends none").set_defaults(run=lambda _: 0)
    args, unknown = parser.parse_known_args()
    if unknown:
        parser.error(message(f"`ray {args.command} {unknown[0]}`"))
    try:
        return int(args.run(args))
    except (OSError, RuntimeError, TypeError, ValueError) as e:
        return f"ray {args.command}: {e}"
    except KeyboardInterrupt:
        return _EXIT_INTERRUPTED


def serve() -> int | str:
    """Run the installed Ray's ``serve`` command, and return its exit code or its error message."""
    yr.ray.install()
    try:
        scripts = importlib.import_module("ray.serve.scripts")
    except ModuleNotFoundError as e:
        return f"serve: {e}"
    vars(scripts)["ServeSubmissionClient"] = applications.Client
    try:
        return scripts.cli(prog_name="serve") or 0
    except ConnectionError as e:
        return f"serve: {e}"
