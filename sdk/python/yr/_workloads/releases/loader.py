"""The instance that imports a release's modules, and describes their tasks, schedules and actor classes.

workloads/parts creates it, and defines the JSON that it takes and returns.
"""

from __future__ import annotations

import base64
import json
import os
import sys
import traceback
from collections.abc import Iterator
from types import ModuleType
from typing import Any

from yr._base import edition as _edition, modules, python_version as _python_version, records as _records
from yr._programs import release as _release
from yr._workloads.releases import scheduled
from yr._workloads.tasks.data import schedules
from yr._workloads.tasks.handles.task import Task
from yr._workloads.tasks.steps import steps, undo
from yr.actors import _classes
from yr.exception import YRError

_MAX_ERROR = 16_000  # characters


class Loader:
    """Describes one release."""

    def __init__(self) -> None:
        _python_version.check()

    def describe(self, request: str) -> str:
        """Return the description, or an object with an ``error``."""
        given = json.loads(request)
        try:
            return json.dumps(describe(given["entries"] or [], given["schedules"] or []), allow_nan=False)
        except (TypeError, ValueError, YRError) as e:
            return json.dumps({"error": (getattr(e, "message", "") or str(e))[:_MAX_ERROR]})


def describe(entries: list[dict[str, Any]], configured: list[dict[str, Any]]) -> dict[str, Any]:
    """Describe the parts that the entries name, and those in the project's modules that they import."""
    found = _Parts()
    for entry in sorted(entries, key=lambda entry: ":" in entry["name"]):  # a part's options replace its module's
        found.add_listed(**entry)
    configured = [{**schedule, "task": found.task_name(schedule["task"])} for schedule in configured]
    for name in _project_modules():
        if name in steps.without_undo_interrupted and _edition.has(_edition.Rule.EXPLICIT_UNDO):
            raise ValueError(undo.missing_option(f"{name}:{steps.without_undo_interrupted[name]}"))
        for where, part in _parts_of(name):
            found.add(where, part)
    described: dict[str, list[Any]] = {"tasks": [], "actors": [], "schedules": [], "warnings": []}
    for name, (where, origin) in sorted(found.tasks.items()):
        options = _merged(_task_options(origin), found.listed.get(id(origin), {}))
        policy = origin.policy_in_edition({**os.environ, **options["env"]})
        described["tasks"].append({"name": name, "entry": where, "policy": policy, **options})
        if not origin.cron or any(schedule["name"] == name for schedule in configured):
            continue
        if id(origin) in found.listed:
            args, kwargs = origin.cron_arguments
            configured.append({"name": name, "task": name, "cron": origin.cron, "args": args, "kwargs": kwargs})
        else:
            module = where.partition(":")[0]
            described["warnings"].append(f"task {name} has a cron and no schedule; add {module} to [tool.yr] modules")
    for _, (where, cls) in sorted(found.classes.items()):
        options = _merged(_classes.options_of(cls), found.listed.get(id(cls), {}))
        described["actors"].append({**_classes.describe(cls, []), "entry": where, **options})
    described["tasks"] += [found.command_task(one) for one in configured if "command" in one]
    described["tasks"].sort(key=lambda task: task["name"])
    described["schedules"] = [found.schedule(**one) for one in sorted(configured, key=lambda one: one["name"])]
    return {**described, "classes": {_records.name_of(kind): _records.describe(kind) for kind in _project_records()}}


def _project_records() -> list[type]:
    """Return the dataclasses and models that the project's imported modules define, also inside of classes."""
    names, found = _project_modules(), dict[int, type]()
    scopes: list[Any] = [sys.modules[name] for name in names]
    while scopes:
        for value in list(vars(scopes.pop()).values()):
            if issubclass(type(value), type) and value.__module__ in names and id(value) not in found:
                found[id(value)] = value
                scopes.append(value)
    return list(filter(_records.is_record, found.values()))


class _Parts:
    """The origins of tasks, and the actor classes. Each is stored by its name, with its ``module:name``."""

    def __init__(self) -> None:
        self.tasks: dict[str, tuple[str, Any]] = {}
        self.classes: dict[str, tuple[str, Any]] = {}
        self.listed: dict[int, dict[str, Any]] = {}  # the options of the parts that an entry names, by their id

    def add(self, where: str, part: Any) -> Any:
        """Add a task or a class, and return what is stored for it."""
        if isinstance(part, Task):
            known, part, name = self.tasks, part._origin, part._origin.name
        else:
            known, name = self.classes, part.__name__
        first, same = known.setdefault(name, (where, part))
        if same is not part:
            raise ValueError(f"{first} and {where} are both called {name}; give one of them another name")
        return part

    def add_listed(self, name: str, **options: Any) -> None:
        """Import an entry, and add its parts."""
        loaded = _import(name)
        if ":" in name and not _is_part(loaded):
            raise ValueError(f"{name} is a {type(loaded).__name__}; name a task, an actor class or a module")
        for where, part in [(name, loaded)] if ":" in name else _parts_of(name):
            key = id(self.add(where, part))
            self.listed[key] = _merged(self.listed.get(key, {}), options)

    def task_name(self, named: str) -> str:
        """Return the name of a schedule's task. If that is given as ``module:name``, add the task."""
        if ":" in named and named not in self.tasks and isinstance(task := _import(named), Task) and _is_part(task):
            return str(self.add(named, task).name)
        return named

    def command_task(self, schedule: dict[str, Any]) -> dict[str, Any]:
        """Add and describe the task that runs a schedule's command, and make the schedule start that task."""
        name, origin = schedule["name"], scheduled.run._origin
        if name in self.tasks:
            raise ValueError(f"schedule {name} has a command, and the name of a task; give the schedule another name")
        self.tasks[name] = scheduled.ENTRY, origin
        schedule.update(task=name, args=[schedule.pop("command")])
        policy = {**origin.policy_in_edition(os.environ), "timeout": schedule.pop("timeout", 0)}
        return {"name": name, "entry": scheduled.ENTRY, "policy": policy}

    def schedule(self, name: str, task: str, args: Any = None, kwargs: Any = None, **times: Any) -> dict[str, Any]:
        """Describe a schedule. ``times`` has its ``cron``, and may have ``overlap``."""
        if task not in self.tasks:
            known = ", ".join(sorted(self.tasks)) or "none"
            raise ValueError(f"schedule {name} starts {task}, which is not among the release's tasks: {known}")
        data, shown = schedules.encode(name, self.tasks[task][1].function, args or (), kwargs or {})
        return {"name": name, "task": task, "input": base64.b64encode(data).decode(), "arguments": shown, **times}


def _import(entry: str) -> Any:
    try:
        return _release.load(entry)
    except BaseException as e:
        frames = [frame for frame in traceback.extract_tb(e.__traceback__) if not modules.is_builtin(frame.filename)]
        where = "".join(traceback.format_list(frames))
        raise ValueError(f"{entry} cannot be loaded: {type(e).__name__}: {e}\n{where}".rstrip()) from e


def _project_modules() -> list[str]:
    """Return the names of the imported modules that are in the upload."""
    root = os.path.join(os.environ["ENV_DELEGATE_DOWNLOAD"], "")
    plain = {name: module for name, module in list(sys.modules.items()) if type(module) is ModuleType}
    return sorted(name for name, module in plain.items() if str(vars(module).get("__file__")).startswith(root))


def _parts_of(module: str) -> Iterator[tuple[str, Any]]:
    for name, value in list(vars(sys.modules[module]).items()):
        if _is_part(value):
            yield f"{module}:{name}", value


def _is_part(value: Any) -> bool:
    """Look only at the value's type, because ``isinstance`` would evaluate a lazy proxy such as Flask's request."""
    if type(value) is Task:
        return value._origin.function is not None
    return issubclass(type(value), type) and _classes.Actor in value.__mro__ and bool(_classes.methods(value))


def _task_options(origin: Any) -> dict[str, Any]:
    if origin.needs.get("pip"):
        raise ValueError(f"task {origin.name} has pip, but a release has one environment; use its dependencies")
    if missing := [name for name in origin.env if name not in os.environ]:
        raise ValueError(f"task {origin.name} needs the variable {missing[0]}; add it to env or secrets of [tool.yr]")
    return {**origin.needs, "env": origin.env_values or {}}


def _merged(options: dict[str, Any], overrides: dict[str, Any]) -> dict[str, Any]:
    if _edition.VARIABLE in options.get("env", {}):
        raise ValueError(
            f"the env of a task or an actor class has {_edition.VARIABLE}; set edition in [tool.yr] instead"
        )
    return {**options, **overrides, "env": {**options.get("env", {}), **overrides.get("env", {})}}
