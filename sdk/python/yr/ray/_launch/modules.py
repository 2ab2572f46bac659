"""The ``py_modules`` of a job. A job has one upload, so they travel in a folder of its working directory."""

from __future__ import annotations

import contextlib
import io
import subprocess
import tempfile
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from yr.ray._launch import machine
from yr.ray._unsupported import message
from yr.ray.runtime_env import MODULES_VARIABLE

_FOLDER = ".py_modules"
# Precedes the job's command. The folder that serves `import ray` is already on PYTHONPATH.
EXPORT = f'export {MODULES_VARIABLE}="$PWD/{_FOLDER}" PYTHONPATH="$PWD/{_FOLDER}:$PYTHONPATH"; '


@contextlib.contextmanager
def packed(env: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Give a ``runtime_env`` without ``py_modules``, whose ``working_dir`` is a temporary zip that includes them."""
    if not env.get("py_modules"):
        yield env
        return
    excludes = env.get("excludes", ())
    with tempfile.NamedTemporaryFile(suffix=".zip") as file:
        with zipfile.ZipFile(file.name, "w") as upload:
            if "working_dir" in env:
                _add(upload, "", env["working_dir"], excludes)
            for module in env["py_modules"]:
                package = f"{Path(module).name}/" if Path(module).is_dir() else ""
                _add(upload, f"{_FOLDER}/{package}", module, excludes)
        yield {**env, "working_dir": file.name, "py_modules": [], "excludes": []}


def _add(upload: zipfile.ZipFile, prefix: str, source: str, excludes: list[str]) -> None:
    """Add a file, or the contents of a folder, a zip or a wheel. Of two files with one name, the first counts."""
    if "://" in source:
        raise NotImplementedError(message(f"the URI {source} in the runtime_env of a job with py_modules"))
    path, present = Path(source), set(upload.namelist())
    if path.is_file() and path.suffix not in (".zip", ".whl"):
        if prefix + path.name not in present:
            upload.writestr(zipfile.ZipInfo(prefix + path.name), path.read_bytes())
        return
    with zipfile.ZipFile(_pack(source, excludes) if path.is_dir() else path) as archive:
        for entry in archive.infolist():
            renamed = zipfile.ZipInfo(prefix + entry.filename)
            renamed.external_attr = entry.external_attr
            if renamed.filename not in present:
                upload.writestr(renamed, archive.read(entry), zipfile.ZIP_DEFLATED, 1)


def _pack(folder: str, excludes: list[str]) -> io.BytesIO:
    command = [machine.program(), "pack", *(f"--exclude={pattern}" for pattern in excludes), folder]
    done = subprocess.run(command, stdout=subprocess.PIPE, check=False)
    if done.returncode:
        raise RuntimeError(f"the folder {folder} cannot be uploaded; standard error has the reason")
    return io.BytesIO(done.stdout)
