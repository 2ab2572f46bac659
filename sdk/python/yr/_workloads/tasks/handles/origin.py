"""Where a task's function comes from: a declaration in this program, or a name in the cluster."""

from __future__ import annotations

import contextlib
import dataclasses
import importlib
import json
import os
import sys
from collections.abc import Mapping
from typing import Any, Callable

from yr._base import context as _context, edition as _edition, modules
from yr._base.booleans import variable_is_on
from yr._core.services.runtime import require
from yr._programs import code as _code, options as _options
from yr._programs.options import check_containers
from yr._programs.reads import Reads
from yr._programs.runtime_env import is_package
from yr._workloads.tasks.data import client, errors, schedules, values
from yr._workloads.tasks.steps import attempt, variables
from yr._workloads.tasks.worker import execution
from yr.exception import YRValueError

_DEFAULT_NEEDS = {"cpu": 500, "memory": 128, "resources": {}}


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
    env_values: dict[str, str] | None = None
    cron_arguments: tuple[Any, Any] = ((), {})
    found: tuple[Any, dict[str, Any]] | None = None  # client.node(), and the cached response
    reads: Reads | None = None  # what the function's globals were when it was declared
    nested_steps: bool | None = None  # the option, which the edition completes
    accepts_warnings: bool = False  # the task has an explicit strict=False

    def __getstate__(self) -> dict[str, Any]:
        needs = {**_DEFAULT_NEEDS, **self.needs}  # a worker of 0.2.0 adds no defaults
        return {**self.__dict__, "needs": needs, "found": None, "reads": None}

    def policy_in_edition(self, worker_variables: Mapping[str, str]) -> dict[str, Any]:
        """Return the policy with the edition's defaults. The decorator cannot add them: it runs before ``yr.init``."""
        policy = {**self.policy, "nested_steps": bool(self.nested_steps_in_edition())}
        if _edition.has(_edition.Rule.STRICT_TASKS) and not policy.get("strict"):
            policy["strict"] = not (self.accepts_warnings or variables.accept_warnings(worker_variables))
        return policy

    def nested_steps_in_edition(self) -> bool | None:
        """Return the option ``nested_steps``, or the edition's default. ``None`` is the old default, which warns."""
        return True if self.nested_steps is None and _edition.has(_edition.Rule.NESTED_STEPS) else self.nested_steps

    def follows_latest(self) -> bool:
        """Return whether each start must get the version that is the latest then."""
        return self.function is None or (self._is_released() and not self.find().get("in_release"))

    def forget_outdated(self) -> None:
        """If a global of the function has changed, have ``find`` declare it again in a notebook, or else warn once."""
        if not (self.reads and self.reads.changed()):
            return
        self.reads = None
        if _is_interactive():
            self.found = None
        else:
            print(
                f"OutdatedCode: a global that task {self.name} reads has changed, and new tasks still get its earlier"
                " value. Pass the value as an argument, or call the task's deploy() to store a new version.",
                file=sys.stderr,
            )

    def is_found(self) -> bool:
        """Return whether ``find`` needs no request."""
        return bool(self.found and self.found[0] == client.node())

    def find(self) -> dict[str, Any]:
        """Return ``queue`` and ``runner``."""
        node, found, host = client.node(), self.found, attempt.host
        if found and found[0] == node:
            return found[1]
        if self.function is None:
            response: dict[str, Any] = client.get("/functions", project=self._project(), name=self.name)
        elif self._is_released():
            project, release = _context.application(), _context.release_sequence()
            response = client.get("/functions", project=project, name=self.name, release=release)
        elif host and self._is_running_task(host):
            response = {"queue": host.function["queue"], "runner": "native"}
        else:
            return self.declare(deploy=False)
        self.found = node, response
        return response

    def _is_running_task(self, host: Any) -> bool:
        """Return whether the task starts itself. One function can also be several tasks, each with its own options."""
        if self.function is not getattr(host.runner, "function", None):
            return False
        names = (self.name, f"{self.module}.{self.name}")  # The second is used if another module has taken the first.
        project = host.function["project"].partition("@")[0]
        return host.function["name"] in names and self._project().partition("@")[0] == project

    def declare(self, deploy: bool) -> dict[str, Any]:
        """Store the function as it is now."""
        if self.function is None:
            raise YRValueError(errors.INVALID, message=f"task {self.name} was found by its name; deploy its definition")
        if self._is_released():
            text = f"task {self.name} belongs to the application {_context.application()}; deploy it with `yr deploy`"
            raise YRValueError(errors.INVALID, message=text)
        schedule: dict[str, Any] = {"cron": self.cron}
        if deploy and self.cron:
            encoded = schedules.encode(self.name, self.function, *self.cron_arguments)
            schedule["cron_input"], schedule["cron_arguments"] = encoded
        if client.local:
            self.found = client.node(), client.post("/functions", {"origin": self, "deploy": deploy})
            return self.found[1]
        environment = {**_inherited(), **_DEFAULT_NEEDS, **self.needs}
        if environment.get("image"):
            check_containers({"image"})
        own_variables = {**variables.named(self.name, self.env), **(self.env_values or {})}
        inherited = {k: v for k, v in environment.get("variables", {}).items() if k != _edition.VARIABLE}
        environment["variables"] = {**inherited, **variables.of_edition(own_variables), **own_variables}
        policy = self.policy_in_edition(environment["variables"])
        if variables.is_strict():
            policy["strict"] = True
        names = {"project": self._project(), "name": self.name, "module": self.module}
        function, what = {**names, "policy": policy, "environment": environment}, f"the code of task {self.name}"
        uploaded = os.getcwd() if is_package(environment.get("working_dir", "")) else ""
        own = modules.installed if attempt.host else modules.pack(uploaded)
        pickled, has_globals = self._pickle(what)
        code = values.bounded(pickled + own, what, values.MAX_VALUE)
        body = {"function": function, "code": code, "deploy": deploy, "by_task": bool(attempt.host), **schedule}
        body["replaces_deployed"] = variable_is_on("YR_START_REPLACES_DEPLOYED")
        if deploy:
            self._check_deployment(body)
        response: dict[str, Any] = client.post("/functions", body)
        self.found = client.node(), response
        self.reads = _code.reads(self.function) if has_globals else None
        return response

    def _pickle(self, what: str) -> tuple[bytes, bool]:
        """Return the function's pickle, and whether that holds its globals. If it cannot, a worker imports them."""

        def dumps(function: Any) -> bytes:
            wrap = execution.NestedStepsNeedRelease040 if self.nested_steps else execution.WithOptions
            wrapped = wrap(function, self.no_retry, self.nested_steps_in_edition())
            if self.accepts_warnings or variables.accept_warnings():
                wrapped.accepts_warnings = True
            has_options = self.no_retry or wrapped.nested_steps is not None or wrapped.accepts_warnings
            return values.dumps(wrapped if has_options else function, what, values.MAX_VALUE)

        try:
            return dumps(self.function), True
        except YRValueError:
            raise
        except Exception:
            if not _is_importable(self.function):
                raise
        return dumps(_Imported(self.function)), False

    def _check_deployment(self, declaration: dict[str, Any]) -> None:
        if not variable_is_on("YR_SKIP_CODE_CHECK"):
            with contextlib.suppress(errors.NotFound):  # a node of 0.2.0 cannot check code
                client.check_code(declaration)
        if declaration.get("cron_input"):
            try:
                client.get("/schedules", project=self._project(), limit=1)
            except errors.NotFound:  # that master would ignore the arguments
                text = f"the master of task {self.name} is too old for a schedule with arguments; upgrade it"
                raise YRValueError(errors.INVALID, message=text) from None

    def _is_released(self) -> bool:
        return bool(_context.application()) and not client.local

    def _project(self) -> str:
        host = attempt.host
        return self.project or _context.application() or (host.function["project"] if host else client.tenant())


class _Imported:
    """Unpickles as the function of a task at the top of a module."""

    def __init__(self, function: Any) -> None:
        self._place = function.__module__, function.__qualname__

    def __reduce__(self) -> tuple[Any, ...]:
        return _import_function, self._place


def _import_function(module: str, name: str) -> Any:
    return getattr(importlib.import_module(module), name)._origin.function


def _is_importable(function: Any) -> bool:
    try:
        is_script = function.__module__ in ("__main__", "__mp_main__")
        return not is_script and _import_function(function.__module__, function.__qualname__) is function
    except (AttributeError, ImportError):
        return False


def _is_interactive() -> bool:
    """Only notebooks and shells follow redefinitions. In a server, each change of a global would store a version."""
    return hasattr(sys, "ps1") or "ipykernel" in sys.modules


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
    """Return the worker environment of the program, service or task that declares a task."""
    if attempt.host:
        return dict(attempt.host.function["environment"])
    hello = client.session().hello
    given = json.loads(hello["runtime_env"] or "{}") or _options.inherited.get("runtime_env") or {}
    of_service = json.loads(os.environ.get("RUNTIME_USERDATA") or "{}")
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
        "variables": {**of_service, **hello["env_vars"], **given.get("env_vars", {})},
    }
