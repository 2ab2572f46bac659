"""Where a task's function comes from: a declaration in this program, or a name in the cluster."""

from __future__ import annotations

import dataclasses
import json
import os
import sys
from typing import Any, Callable

from yr._core.current import require
from yr._options import check_containers
from yr._runtime_env import is_package
from yr.exception import YRValueError

from . import attempt, client, errors, execution, modules, values, variables


@dataclasses.dataclass
class Origin:
    """Finds the queue of a function, once for each session."""

    name: str
    project: str
    function: Callable[..., Any] | None = None
    policy: dict[str, Any] = dataclasses.field(default_factory=dict)
    needs: dict[str, Any] = dataclasses.field(default_factory=dict)
    cron: str = ""
    module: str = ""  # the defining module; empty if the task has an explicit name
    env: tuple[str, ...] = ()  # names of variables
    no_retry: Any = ()
    found: tuple[Any, dict[str, Any]] | None = None  # client.node(), and the cached response

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, "found": None}

    def find(self) -> dict[str, Any]:
        """Return ``queue`` and ``runner``."""
        node, found, host = client.node(), self.found, attempt.host
        if found and found[0] == node:
            return found[1]
        if self.function is None:
            response: dict[str, Any] = client.get("/functions", project=self._project(), name=self.name)
        elif host and self.function is getattr(host.runner, "function", None):  # the task starts itself
            response = {"queue": host.function["queue"], "runner": "native"}
        else:
            return self.declare(deploy=False)
        self.found = node, response
        return response

    def declare(self, deploy: bool) -> dict[str, Any]:
        """Store the function as it is now."""
        if self.function is None:
            raise YRValueError(errors.INVALID, message=f"task {self.name} was found by its name; deploy its definition")
        if client.local:
            self.found = client.node(), client.post("/functions", {"origin": self, "deploy": deploy})
            return self.found[1]
        environment = {**_inherited(), **self.needs}
        if environment.get("image"):
            check_containers({"image"})
        environment["variables"] = {**environment.get("variables", {}), **variables.named(self.name, self.env)}
        policy = {**self.policy, "strict": True} if variables.is_strict() else self.policy
        stored = execution.WithOptions(self.function, self.no_retry) if self.no_retry else self.function
        names = {"project": self._project(), "name": self.name, "module": self.module}
        function, what = {**names, "policy": policy, "environment": environment}, f"the code of task {self.name}"
        uploaded = os.getcwd() if is_package(environment.get("working_dir", "")) else ""
        own = modules.installed if attempt.host else modules.pack(uploaded)
        code = values.bounded(values.dumps(stored, what, values.MAX_VALUE) + own, what, values.MAX_VALUE)
        body = {"function": function, "code": code, "deploy": deploy, "cron": self.cron, "by_task": bool(attempt.host)}
        response: dict[str, Any] = client.post("/functions", body)
        self.found = client.node(), response
        return response

    def _project(self) -> str:
        host = attempt.host
        return self.project or (host.function["project"] if host else client.tenant())


def module_of(function: Any) -> str:
    """Return the name of a function's module, or of its script; empty if there is none."""
    name = getattr(function, "__module__", None) or ""
    if name not in ("__main__", "__mp_main__"):
        return name
    main = sys.modules.get(name)
    path = "" if attempt.host else getattr(main, "__file__", None) or ""
    spec = getattr(main, "__spec__", None)
    return spec.name if path and spec else os.path.splitext(os.path.basename(path))[0]


def _inherited() -> dict[str, Any]:
    """Return the worker environment of the program, or of the task, that declares a task."""
    if attempt.host:
        return dict(attempt.host.function["environment"])
    hello = client.session().hello
    given = json.loads(hello["runtime_env"] or "{}")
    if "conda" in given:
        raise YRValueError(errors.INVALID, message="tasks cannot have the conda of runtime_env; name packages with pip")
    if "container" in given:
        raise YRValueError(errors.INVALID, message="tasks cannot have the container of runtime_env; name only an image")
    pip = given.get("pip", [])
    return {
        "tenant": client.tenant(),
        "interpreter": "" if hello["apart"] else hello["interpreter"],
        "runtime": "python{}.{}".format(*sys.version_info),
        "code_paths": hello["code_paths"],
        "working_dir": given.get("working_dir", ""),
        "runtime_env": require().description.for_tasks(),
        "pip": pip.get("packages", []) if isinstance(pip, dict) else pip,
        **({"image": given["image"]} if "image" in given else {}),
        "program_variables": variables.of_program(),
        "variables": {**hello["env_vars"], **given.get("env_vars", {})},
    }
