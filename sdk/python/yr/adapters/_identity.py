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


def _hash_file(path: Path) -> str:
    hashed = hashlib.sha256()
    with path.open("rb") as file:
        while data := file.read(1 << 20):
            hashed.update(data)
    return hashed.hexdigest()
