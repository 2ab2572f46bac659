"""Digests that keep the cached blocks of different models apart."""

from __future__ import annotations

import hashlib
import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path


def digest(*facts: object) -> str:
    """Return a digest that is the same in every process. A value that JSON lacks counts as its ``str``."""
    return hashlib.sha256(json.dumps(facts, sort_keys=True, default=str).encode()).hexdigest()


def model_files(path: Path) -> list[Path]:
    """Return the files of a local model or LoRA adapter, except hidden ones."""
    if path.is_file():
        return [path]
    visible = (file for file in path.rglob("*") if "/." not in f"/{file.relative_to(path)}")
    return sorted(filter(Path.is_file, visible))


def weights_id(model: str, revision: str | None = None) -> str:
    """Identify a local model by all its bytes, and a model of Hugging Face by its commit. It uses no network.

    Raises:
        ValueError: the model is neither.
    """
    if files := model_files(Path(model)):
        with ThreadPoolExecutor(8) as pool:
            return digest([file.relative_to(model) for file in files], list(pool.map(_hash_file, files)))
    from huggingface_hub import try_to_load_from_cache

    try:
        config = try_to_load_from_cache(model, "config.json", revision=revision)
    except ValueError:  # not the name of a repository
        config = None
    if not isinstance(config, str):
        raise ValueError(
            f"yr cannot identify the weights of {model!r}, which is neither a local path nor in Hugging Face's cache; "
            'set the option "weights_id" to a name that changes whenever the weights do'
        )
    return f"{model}@{Path(config).parent.name}"


def changed_since(path: Path, moment: float) -> bool:
    """Return whether a local model's path may have led to other bytes at some time after a Unix time.

    It uses the times of the last change of status, which copying a file with its times does not preserve.
    """
    files = model_files(path)
    return any(file.stat().st_ctime > moment or _redirected_since(file.absolute(), moment) for file in files)


def _redirected_since(path: Path, moment: float) -> bool:
    """Return whether a link on the way to a file is newer than a time, or a folder on that way was renamed since."""
    for step in (path, *path.parents):
        status = step.lstat()
        if step.is_symlink():
            if status.st_ctime > moment or _redirected_since(step.parent / step.readlink(), moment):
                return True
        elif status.st_ctime > moment and status.st_ctime_ns != status.st_mtime_ns:  # a new entry sets both times
            return True
    return False


def _hash_file(path: Path) -> str:
    hashed = hashlib.sha256()
    with path.open("rb") as file:
        while data := file.read(1 << 20):
            hashed.update(data)
    return hashed.hexdigest()
