"""``ray.runtime_env``: checks a runtime environment, and converts it to yr's."""

from __future__ import annotations

import json
import os
import warnings
from typing import Any

from yr.ray._ignored import ignored_in
from yr.ray._strict import follows_ray, reject
from yr.ray._tuning import warn
from yr.ray._unsupported import message

JOB_VARIABLE = "YR_WORKER_RAY_JOB"  # the runtime_env of a submitted job, as JSON
MODULES_VARIABLE = "YR_RAY_JOB_MODULES"  # the folder with its py_modules
_KEYS = (
    "env_vars", "working_dir", "excludes", "py_modules", "pip", "uv", "conda", "image_uri", "worker_process_setup_hook",
)  # fmt: skip
_TUNING_KEYS = ("config", "preload_modules")
_INSTALLER_TUNING_KEYS = ("pip_check", "pip_version", "uv_check", "uv_version")
# Ray's other keys. It keeps any further key without acting on it, and Prefect's tests pass one.
_UNSUPPORTED_KEYS = ("container", "java_jars", "nsight", "py_executable", "rocprof_sys")
_TYPES: dict[str, tuple[type, ...]] = {
    **dict.fromkeys(("pip", "uv"), (list, dict, str, os.PathLike)),
    **dict.fromkeys(("py_modules", "excludes"), (list,)),
    "conda": (dict, str),
    "config": (dict,),
    "working_dir": (str, os.PathLike),
}
# By key: the types of the fields, where its value is a dict.
_FIELDS: dict[str, dict[str, type | tuple[type, ...]]] = {
    "pip": {"packages": (list, str), "pip_check": bool, "pip_version": str, "pip_install_options": list},
    "uv": {"packages": (list, str), "uv_check": bool, "uv_version": str, "uv_pip_install_options": list},
    "config": {"setup_timeout_seconds": int, "eager_install": bool, "log_files": list},
}


def _check_fields(key: str, given: dict[str, Any]) -> None:
    types = _FIELDS[key]
    if key != "config" and ("packages" not in given or given.keys() - types.keys()):
        reject(
            ValueError(f"runtime_env[{key!r}] needs 'packages', and takes only {tuple(types)}, but is {given!r:.80}")
        )
    for name, value in given.items():
        if value is not None and not isinstance(value, types.get(name, object)):
            error = ValueError if name == "packages" else TypeError
            reject(error(f"runtime_env[{key!r}][{name!r}] cannot be {value!r:.80}; see the types in Ray's manual"))
        elif name == "setup_timeout_seconds" and isinstance(value, int) and value <= 0 and value != -1:
            reject(ValueError(f"runtime_env[{key!r}][{name!r}] must be above 0, or -1 for no limit, but is {value}"))


def _has_right_type(key: str, value: Any) -> bool:
    if key in ("pip", "uv", "excludes") and isinstance(value, list):
        return all(isinstance(item, str) for item in value)
    return isinstance(value, _TYPES.get(key, object))


class RuntimeEnvConfig(dict[str, Any]):
    """The value of the key ``config``, which has no effect."""


class RuntimeEnv(dict[str, Any]):
    """The packages, files and variables of workers, as a checked dictionary."""

    def __init__(self, **fields: Any) -> None:
        super().__init__({key: value for key, value in fields.items() if value is not None})
        for key, value in self.items():
            if value and key.lstrip("_") in _UNSUPPORTED_KEYS:
                raise NotImplementedError(message(f"runtime_env[{key!r}]"))
            if not _has_right_type(key, value):
                reject(TypeError(f"runtime_env[{key!r}] cannot be {value!r:.80}; see the types in Ray's manual"))
            if key in _FIELDS and isinstance(value, dict):
                _check_fields(key, value)
            if value and key in _TUNING_KEYS:
                warn(f"runtime_env[{key!r}]")
            elif value and key not in _KEYS:
                warnings.warn(f"runtime_env[{key!r}] is unknown, and has no effect", RuntimeWarning, stacklevel=1)
        if sum(key in self for key in ("pip", "uv", "conda")) > 1:
            raise ValueError("a runtime_env can have only one of 'pip', 'uv' and 'conda'")
        variables = self.env_vars()
        if not isinstance(variables, dict) or not all(isinstance(s, str) for s in (*variables, *variables.values())):
            raise TypeError("runtime_env['env_vars'] must be a dict whose keys and values are strings")

    def env_vars(self) -> Any:
        """Return the environment variables."""
        return self.get("env_vars", {})

    def working_dir(self) -> str:
        """Return the working directory, or an empty string."""
        return str(self.get("working_dir", ""))

    def py_modules(self) -> list[Any]:
        """Return the modules that are uploaded."""
        return list(self.get("py_modules", ()))

    def to_dict(self) -> dict[str, Any]:
        """Return a plain dictionary."""
        return dict(self)

    def serialize(self) -> str:
        """Return the environment as JSON."""
        return json.dumps(self, sort_keys=True)

    @classmethod
    def deserialize(cls, serialized_runtime_env: str) -> RuntimeEnv:
        """Return the environment for a result of :meth:`serialize`."""
        return cls(**json.loads(serialized_runtime_env))


def of_job() -> dict[str, Any]:
    """Return what a program inherits from its submitted job. yr itself passes on the job's files and packages."""
    env = json.loads(os.environ.get(JOB_VARIABLE, "{}"))
    inherited = {key: env[key] for key in env.keys() & {"env_vars", "worker_process_setup_hook"}}
    if os.path.isdir(folder := os.environ.get(MODULES_VARIABLE, "")):
        inherited["py_modules"] = sorted(entry.path for entry in os.scandir(folder) if entry.name != "__pycache__")
    return inherited


def inherit(parent: dict[str, Any], given: dict[str, Any] | None) -> dict[str, Any]:
    """Return the parent's environment, overridden by another. The result does not depend on the current directory."""
    own = dict(RuntimeEnv(**(given or {})))
    if "env_vars" in own:
        own["env_vars"] = {**parent.get("env_vars", {}), **own["env_vars"]}
    if "working_dir" in own:
        own["working_dir"] = _absolute("working_dir", own["working_dir"])
    if "py_modules" in own:
        own["py_modules"] = [_absolute("py_modules", _path_of(module)) for module in own["py_modules"]]
    for installer in own.keys() & {"pip", "uv"}:
        own[installer] = _requirements(installer, own[installer])
    return {**parent, **own}


def for_yr(env: dict[str, Any]) -> dict[str, Any]:
    """Convert a result of :func:`inherit` to yr's ``runtime_env``."""
    renamed = {"uv": "pip", "image_uri": "image"}
    own = {renamed.get(key, key): env[key] for key in _KEYS if env.get(key) and key != "worker_process_setup_hook"}
    return {**own, **snapshot_of(env)}


def snapshot_of(env: dict[str, Any]) -> dict[str, Any]:
    """Return the part of yr's ``runtime_env`` that copies a ``working_dir`` as Ray does."""
    folder = env.get("working_dir", "")
    if not folder or "://" in folder or not follows_ray("workers use the working_dir in place"):
        return {}
    excludes = env.get("excludes", [])
    return {"working_dir": folder, "snapshot": True, "excludes": excludes, "working_dir_excludes": ignored_in(folder)}


def _path_of(module: Any) -> Any:
    return next(iter(getattr(module, "__path__", ())), None) or getattr(module, "__file__", module)


def _absolute(key: str, location: Any) -> str:
    path: str = os.fspath(location)
    if "://" in path:
        return path
    if not os.path.exists(path):
        raise ValueError(f"runtime_env[{key!r}]: {path} does not exist")
    return os.path.abspath(path)


def _requirements(installer: str, given: Any) -> list[str]:
    if isinstance(given, dict):
        for key, value in given.items():
            if value and key in _INSTALLER_TUNING_KEYS:
                warn(f"runtime_env[{installer!r}][{key!r}]", "yr installs with the node's own pip")
            elif value and key not in ("packages", "pip_install_options"):
                raise NotImplementedError(message(f"runtime_env[{installer!r}][{key!r}]"))
        return [*given.get("pip_install_options", ()), *_requirements(installer, given["packages"])]
    if isinstance(given, (str, os.PathLike)):
        with open(_absolute(installer, given), encoding="utf-8") as file:
            return [requirement for line in file if (requirement := f" {line}".partition(" #")[0].strip())]
    return list(given)
