"""``runtime_env``: what a user wants around the code of a worker, checked and written for the wire.

The daemon makes the environment (``agent/launch``); what can be wrong without looking at a node is
said here, where the call is made.
"""

from __future__ import annotations

import json
import os
import re
from typing import Any

from yr._base import edition as _edition, small_file as _small_file

_KEYS = ("pip", "conda", "uv", "py_modules", "working_dir", "excludes", "env_vars", "shared_dir", "image", "container")
_SNAPSHOT_KEYS = ("snapshot", "working_dir_excludes")
_CONTAINER_KEYS = ("runtime", "readonly", "workdir", "user", "mounts", "block_network", "disk_mb")
_SHARED_NAME = re.compile(r"[A-Za-z0-9_-]{1,64}")
_TOP_LEVEL = re.compile(r"[A-Za-z_][\w-]*\s*:(\s|$)")  # a key of a YAML mapping
_DEFAULT_QUOTA_MB = 512
_MAX_QUOTA_MB = 1 << 20  # one TB


def on_wire(runtime_env: Any, extensions: dict[str, str] | None = None, working_dir: str = "") -> str:
    """The JSON that the daemon reads; "" if nothing is asked for.

    Args:
        runtime_env: the user's dictionary, or None.
        extensions: ``custom_extensions``, two of which ask for a directory of the worker's own.
        working_dir: used if ``runtime_env`` has none.

    Raises:
        TypeError: a value has the wrong type.
        ValueError: an unknown key, keys that exclude each other, or a value that cannot be.
    """
    given = checked(runtime_env)
    wire: dict[str, Any] = {}
    if given.get("pip"):
        wire["pip"] = _strings("pip", given["pip"])
    if "conda" in given:
        wire["conda"] = _conda(given["conda"])
    if given.get("uv"):
        wire["uv"] = _uv(given["uv"])
    if given.get("py_modules"):
        wire["py_modules"] = _py_modules(given["py_modules"])
    directory = given.get("working_dir") or working_dir
    if not isinstance(directory, str):
        raise TypeError(f"invalid type for runtime_env['working_dir'], actual: {type(directory)}, expect: {str}")
    if directory:
        wire["working_dir"] = directory if is_package(directory) else os.path.abspath(directory)
    names_folder = bool(given.get("working_dir")) and not is_package(directory)
    if names_folder and given.get("snapshot", _edition.has(_edition.Rule.WORKING_DIR_SNAPSHOT)):
        wire["snapshot"] = True
    wire.update({key: _strings(key, given[key]) for key in ("excludes", "working_dir_excludes") if given.get(key)})
    if given.get("env_vars"):
        wire["env_vars"] = _variables(given["env_vars"])
    if "shared_dir" in given:
        wire["shared_dir"] = _shared_dir(given["shared_dir"])
    wire.update({key: given[key] for key in ("image", "container") if given.get(key)})
    if extensions and "DELEGATE_DIRECTORY_INFO" in extensions:
        wire["own_dir"] = _own_dir(extensions)
    return json.dumps(wire, sort_keys=True) if wire else ""


def over(own: str, base: dict[str, Any] | None) -> str:
    """What ``on_wire`` gave, with what ``base`` has where that says nothing."""
    if not base:
        return own
    both = {**base, **json.loads(own or "{}")}
    if "conda" in both:
        both.pop("pip", None)
    return json.dumps(both, sort_keys=True)


def is_package(working_dir: str) -> bool:
    """Whether it names a zip that nodes unpack, such as ``ds://code.zip``, and not a directory."""
    scheme, found, _ = working_dir.partition("://")
    return bool(found) and "/" not in scheme


def checked(runtime_env: Any) -> dict[str, Any]:
    """The dictionary, if its keys are known and go together."""
    if runtime_env is None:
        return {}
    if not isinstance(runtime_env, dict):
        raise TypeError(f"invalid type for 'runtime_env', actual: {type(runtime_env)}, expect: {dict}")
    for key in runtime_env:
        if key not in _KEYS + _SNAPSHOT_KEYS:
            raise ValueError(f"runtime_env.get('{key}') is not supported.")
    for key in runtime_env.get("container") or ():
        if key not in _CONTAINER_KEYS:
            raise ValueError(f"runtime_env['container'] has {key!r}; the keys are {', '.join(_CONTAINER_KEYS)}")
    if len(installers := [key for key in ("pip", "conda", "uv") if key in runtime_env]) > 1:
        raise ValueError(f"runtime_env: '{installers[0]}' and '{installers[1]}' cannot be used together.")
    return runtime_env


def _uv(project: Any) -> str:
    if project is not True and not isinstance(project, (str, os.PathLike)):
        raise TypeError(f"invalid type for runtime_env['uv'], actual: {type(project)}, expect: True or a folder")
    start = folder = os.path.abspath("." if project is True else project)
    while not os.path.isfile(path := os.path.join(folder, "pyproject.toml")):
        if project is not True or folder == os.path.dirname(folder):
            raise ValueError(f"runtime_env['uv']: there is no pyproject.toml in {start}; name the project's folder")
        folder = os.path.dirname(folder)
    return path


def _py_modules(modules: Any) -> list[str]:
    if not isinstance(modules, (list, tuple)):
        raise TypeError(f"invalid type for runtime_env['py_modules'], actual: {type(modules)}, expect: {list}")
    paths = []
    for module in modules:
        path = next(iter(getattr(module, "__path__", ())), None) or getattr(module, "__file__", module)
        if not isinstance(path, (str, os.PathLike)):
            raise TypeError(f"runtime_env['py_modules']: {module!r:.60} is neither a path nor a module with a file")
        path = os.fspath(path)
        paths.append(path if is_package(path) else os.path.abspath(path))
    return paths


def _strings(key: str, value: Any) -> list[str]:
    if not isinstance(value, (list, tuple)) or not all(isinstance(one, str) for one in value):
        raise TypeError(f"invalid type for runtime_env['{key}'], actual: {value!r}, expect: a list of str")
    return list(value)


def _conda(conda: Any) -> dict[str, str]:
    home = os.environ.get("YR_CONDA_HOME") or os.environ.get("CONDA_PREFIX")
    if not home:
        raise ValueError("runtime_env['conda'] needs YR_CONDA_HOME, the directory where conda is installed")
    if isinstance(conda, dict):
        try:
            return {"home": home, "file": json.dumps(conda)}  # JSON is YAML
        except (TypeError, ValueError) as e:
            raise ValueError(f"runtime_env['conda'] cannot be written as an environment file: {e}") from None
    if not isinstance(conda, str):
        raise TypeError(f"invalid type for runtime_env['conda'], actual: {type(conda)}, expect: str or dict")
    if conda.endswith((".yaml", ".yml")):
        return {"home": home, "file": _environment_file(conda)}
    if not conda:
        raise ValueError("runtime_env['conda'] is empty; name an environment, a file, or what it is to have")
    return {"home": home, "name": conda}


def _environment_file(path: str) -> str:
    try:
        text = re.sub(r"\r\n?", "\n", _small_file.read(path).decode())
    except OSError as e:
        raise ValueError(f"runtime_env['conda']: {path} cannot be read: {e.strerror}") from None
    for line in text.splitlines():  # conda reads the rest; a text that is no mapping is refused at once
        if line.strip() and not line.startswith((" ", "\t", "-", "#", "%")) and not _TOP_LEVEL.match(line):
            raise ValueError(f"runtime_env['conda']: {path} is no environment file: {line!r} is not 'key: value'")
    return text


def _variables(env_vars: Any) -> dict[str, str]:
    if not isinstance(env_vars, dict):
        raise TypeError(f"invalid type for runtime_env['env_vars'], actual: {type(env_vars)}, expect: {dict}")
    for key, value in env_vars.items():
        if not isinstance(key, str) or not isinstance(value, str):
            raise TypeError(
                f"invalid type for runtime_env['env_vars'], actual: {{{key!r}: {type(value)}}}, expect: str to str"
            )
    return env_vars


def _shared_dir(shared: Any) -> dict[str, Any]:
    if not isinstance(shared, dict):
        raise TypeError(f"invalid type for runtime_env['shared_dir'], actual: {type(shared)}, expect: {dict}")
    if "name" not in shared:
        raise ValueError("runtime_env['shared_dir'] needs a 'name'")
    name, ttl = shared["name"], shared.get("TTL", 0)
    if not isinstance(name, str):
        raise TypeError(f"invalid type for runtime_env['shared_dir']['name'], actual: {type(name)}, expect: {str}")
    if not isinstance(ttl, int):
        raise TypeError(f"invalid type for runtime_env['shared_dir']['TTL'], actual: {type(ttl)}, expect: {int}")
    if not _SHARED_NAME.fullmatch(name):
        raise ValueError(
            f"runtime_env['shared_dir']: {name!r} is no name: 1 to 64 letters, digits, - and _ are possible"
        )
    return {"name": name, "ttl": ttl}


def _own_dir(extensions: dict[str, str]) -> dict[str, Any]:
    text = extensions.get("DELEGATE_DIRECTORY_QUOTA", str(_DEFAULT_QUOTA_MB))
    try:
        quota = int(text)
    except ValueError:
        quota = 0
    if quota != -1 and not 0 < quota < _MAX_QUOTA_MB:
        raise ValueError(
            f"custom_extensions['DELEGATE_DIRECTORY_QUOTA'] is {text!r}; "
            f"1 to {_MAX_QUOTA_MB - 1} (MB) and -1 are possible"
        )
    return {"parent": extensions["DELEGATE_DIRECTORY_INFO"], "quota_mb": quota}
