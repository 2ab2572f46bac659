"""Reads an engine's whole configuration into the identity of its blocks.

A setting is left out only if a table says that it is harmless. Whatever cannot be identified prevents sharing.
"""

from __future__ import annotations

import dataclasses
import enum
import logging
import os
import uuid
from collections.abc import Mapping
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, NamedTuple

import torch

from ._identity import changed_since, digest, weights_id

SCHEME = 2  # part of every identity; raise it when blocks may have been stored under an ambiguous one
# These loaders read the weights that the model's path names. Others get them from a server or from another engine.
_FILE_LOADERS = """
    auto bitsandbytes dummy fastsafetensors gguf hf instanttensor layered mistral npcache pt runai_streamer
    runai_streamer_sharded safetensors sharded_state
"""
# Addresses, logs and timeouts of any engine. Kubernetes also sets such variables for a service with the engine's name.
_HARMLESS_VARIABLES = "*_HOST *_IP *_PORT *_PORT_* *_API_KEY *_CACHE_DIR *_TIMEOUT* *_LOGGING* VLLM_LOG_* SGLANG_LOG_*"

_log = logging.getLogger(__name__)


class Fields(NamedTuple):
    """The fields of one class of configuration. Each string has names, separated by white space."""

    identity: str = ""  # must be equal; a nested configuration is read with its own Fields
    files: str = ""  # paths whose contents must be equal
    unshared: str = ""  # an engine that sets one shares nothing
    harmless: str = ""  # change at most the rounding of a block, as the other requests of a batch do

    def kinds(self) -> dict[str, str]:
        """Return the kind of each field."""
        return {name: kind for kind, names in self._asdict().items() for name in names.split()}


class Settings:
    """Collects what decides the bytes of one engine's blocks.

    Args:
        table: the fields of the engine's classes of configuration, by the name of the class.
        started: a Unix time before the engine read any file.
    """

    def __init__(self, table: Mapping[str, Fields], started: float) -> None:
        self._table = table
        self._started = started
        self._facts: dict[str, object] = {}  # by the setting's path
        self.obstacles: list[str] = []  # reasons why the engine cannot share

    def identity(self) -> str:
        """Return a digest of the settings, or a private identity if there are obstacles."""
        if self.obstacles:
            return private_identity("; ".join(self.obstacles))
        for path, value in sorted(self._facts.items()):
            _log.debug("the identity has %s = %.8s", path, digest(value))  # a value may have a credential
        return digest(SCHEME, self._facts)

    def add(self, path: str, value: Any) -> None:
        """Add a value with everything in it."""
        if value is None or isinstance(value, (str, int, float, enum.Enum, Path, torch.dtype)):
            self._facts[path] = repr(value)
        elif hasattr(value, "to_diff_dict"):  # the model's configuration, of transformers
            self._facts[path] = {**value.to_dict(), "_name_or_path": None}
        elif dataclasses.is_dataclass(value):
            fields = {field.name: getattr(value, field.name, None) for field in dataclasses.fields(value)}
            known = [base.__name__ for base in type(value).__mro__ if base.__name__ in self._table]
            if known:
                self.add_fields(path, known[0], fields)
            else:
                self.add(path, {type(value).__name__: fields})
        elif isinstance(value, (set, frozenset)):
            self.add(path, sorted(value, key=repr))
        elif isinstance(value, (Mapping, list, tuple)):
            self._facts[path] = len(value)
            for key, item in value.items() if isinstance(value, Mapping) else enumerate(value):
                self.add(f"{path}[{key!r}]", item)
        else:
            self.obstacles.append(f"yr cannot compare the {type(value).__name__} in {path} (use plain values)")

    def add_fields(self, path: str, class_name: str, fields: Mapping[str, Any]) -> None:
        """Add the fields of a configuration, each as the table says."""
        kinds = self._table[class_name].kinds()
        for name, value in fields.items():
            kind, setting = kinds.get(name), f"{path}.{name}"
            if kind is None:
                self.obstacles.append(f"yr does not know the setting {setting} (upgrade yr, or use a tested engine)")
            elif kind == "identity" and value is not None:  # so that None equals a configuration of harmless fields
                self.add(setting, value)
            elif kind == "files" and value:
                self.add_files(setting, value)
            elif kind == "unshared" and value:
                self.obstacles.append(f"{setting} lets the model differ from its files")

    def add_weights(self, path: str, model: str, revision: str | None = None, loader: str = "auto") -> None:
        """Add a model's weights. Raises ``ValueError`` if they are neither local nor in Hugging Face's cache."""
        self.add(path, weights_id(model, revision))
        if changed_since(Path(model), self._started):
            self.obstacles.append(f"{model} changed while the engine started (restart it)")
        if loader not in _FILE_LOADERS.split():
            self.obstacles.append(f'the loader {loader} may not read {model} (set the option "weights_id")')

    def add_files(self, path: str, location: str, revision: str | None = None) -> None:
        """Add the contents of a file, a folder or a repository of Hugging Face."""
        try:
            self.add_weights(path, location, revision)
        except (OSError, ValueError):
            self.obstacles.append(f"yr cannot read {location} (give {path} a local path)")


def variables(patterns: str, harmless: str) -> dict[str, str]:
    """Return the environment variables that match a pattern and are not known to be harmless."""

    def matches(name: str, patterns: str) -> bool:
        return any(fnmatchcase(name, pattern) for pattern in patterns.split())

    harmless = f"{harmless} {_HARMLESS_VARIABLES}"
    return {
        name: value for name, value in os.environ.items() if matches(name, patterns) and not matches(name, harmless)
    }


def private_identity(reason: str) -> str:
    """Warn, and return an identity that no other engine has."""
    _log.warning("this engine shares no cached blocks with others, because %s; see docs/llm-cache.md", reason)
    return uuid.uuid4().hex
