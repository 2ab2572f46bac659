"""The one table of private modules that have moved since 0.5.0, and the import hook that keeps their released names.

Pickles, nodes and stored records name these modules, and processes of earlier releases must read what this one writes.
So a moved file is loaded under its released name, which its classes and functions take for their ``__module__``. The
name of its path, which the SDK's own imports use, is an alias of the same module. A new file needs no entry here.

The hook in ``yr/__init__.py`` loads this file under the global import lock. So it may import only what that file has
imported: any other module could be half loaded by a thread that waits for the lock, and both threads would hang.
"""

from __future__ import annotations

import importlib.machinery
import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec, SourceFileLoader
    from types import ModuleType
    from typing import Any
else:  # from Python 3.14 on, `from importlib.machinery import` also imports `warnings`
    ModuleSpec, SourceFileLoader = importlib.machinery.ModuleSpec, importlib.machinery.SourceFileLoader
    ModuleType = type(sys)

# Today's package, the prefix of the released names, and the modules.
_MOVES = (
    ("yr._base", "yr._", "booleans django edition edition_table env_file idempotency login project python_version"),
    ("yr._base", "yr._", "records signature small_file units"),
    ("yr._base", "yr._core.", "backoff deferred ending generics origin switching system warn"),
    ("yr._base", "yr._tasks.", "modules"),
    ("yr._base.pickling", "yr._", "recipe"),
    ("yr._base.pickling", "yr._core.", "arrays class_hash copying definitions unpicklable"),
    ("yr._core.protocol", "yr._core.", "control fields ids keyframes stream_frames wire"),
    ("yr._core.process", "yr._core.", "callbacks current identity references tracing unread"),
    ("yr._core.transport", "yr._core.", "actor_frames background checksums connection exchange http incoming line"),
    ("yr._core.transport", "yr._core.", "old_rules remote session spinner"),
    ("yr._core.encoding", "yr._core.", "code portable serialization shared_buffers"),
    ("yr._core.shared_memory", "yr._core.", "forks memfd memory remote_driver shm views"),
    ("yr._core.services", "yr._core.", "durable execution explain function_table groups inbox instances items keys"),
    ("yr._core.services", "yr._core.", "measures peek requests runtime streams target_numbers values wait_list"),
    ("yr._programs", "yr._", "bypass call_options checkpoints code discovery foreign forked inspection job members"),
    ("yr._programs", "yr._", "named nodes options output placement pools reads release runtime_env settings temporary"),
    ("yr._programs.local", "yr._local.", "calls code instances items keys options runtime threads"),
    ("yr._programs.shipping", "yr._program.", "description imports native uploads uv"),
    ("yr._workloads", "yr._", "needs"),
    ("yr._workloads.jobs", "yr._job_", "attached driver"),
    ("yr._workloads.releases", "yr._release.", "loader scheduled"),
    ("yr._workloads.services", "yr._service.", "codec command disconnects djangomedia djangostatic entries events"),
    ("yr._workloads.services", "yr._service.", "failure files frames greenlets host mainthread ports relay sessions"),
    ("yr._workloads.services", "yr._service.", "stop tail watchdog web wsgi"),
    ("yr._workloads.tasks.data", "yr._tasks.", "classes client database_nesting database_results database_slots"),
    ("yr._workloads.tasks.data", "yr._tasks.", "databases door errors exceptions fingerprint histories journal"),
    ("yr._workloads.tasks.data", "yr._tasks.", "json_arguments move_check nesting outbox output protocol references"),
    ("yr._workloads.tasks.data", "yr._tasks.", "rematch rows schedules shapes step_keys stored_fields transactions"),
    ("yr._workloads.tasks.data", "yr._tasks.", "values"),
    ("yr._workloads.tasks.interpreter", "yr._tasks.interpreter.", "blocked retained timeouts"),
    ("yr._workloads.tasks.steps", "yr._tasks.", "attempt branches calls database_steps futures jobs legacy_steps"),
    ("yr._workloads.tasks.steps", "yr._tasks.", "loops nondeterminism operations outputs plain_steps repeated_writes"),
    ("yr._workloads.tasks.steps", "yr._tasks.", "replies sequencer steps stops streams undo variables waits"),
    ("yr._workloads.tasks.worker", "yr._tasks.", "execution host worker"),
    ("yr._workloads.tasks.worker.runners", "yr._tasks.runners.", "native stock"),
    ("yr._workloads.tasks.handles", "yr._tasks.", "commits messages origin run task"),
)
# Today's name of each released module, and the reverse.
MODULES = {prefix + name: f"{package}.{name}" for package, prefix, names in _MOVES for name in names.split()}
_RELEASED_NAMES = {today: released for released, today in MODULES.items()}
# Today's name of each released package. Its released name is an empty package that forwards to the attributes.
PACKAGES = {
    "yr._local": "yr._programs.local",
    "yr._program": "yr._programs.shipping",
    "yr._service": "yr._workloads.services",
    "yr._tasks": "yr._workloads.tasks",
    "yr._tasks.interpreter": "yr._workloads.tasks.interpreter",
    "yr._tasks.runners": "yr._workloads.tasks.worker.runners",
}
# The packages that 0.5.0 lacks, and the name under which each is pickled.
_NEW_PACKAGES = {package: "yr" for package, _, _ in _MOVES} | {today: old for old, today in PACKAGES.items()}
_PACKAGES_WITH_CODE = {"yr._programs.local", "yr._workloads.tasks.interpreter"}
EMPTY_PACKAGES = {"yr._core", "yr.common", "yr.decorator", "yr.functionsdk", *PACKAGES, *_NEW_PACKAGES}
EMPTY_PACKAGES -= _PACKAGES_WITH_CODE
_HAS_SOURCES = __file__.endswith(".py") and os.path.isfile(__file__)  # false in a zip file or a frozen program
_SDK_PARENT = os.path.dirname(os.path.dirname(__file__))


def load_empty_packages() -> None:
    """Load the packages that have no code of their own, so that no later import locks one of them.

    From Python 3.15 on, a package's first import keeps the package locked until the requested submodule is loaded too.
    Threads that begin with different modules would then wait for each other, and Python would fail one of them.
    """
    for name in sorted(EMPTY_PACKAGES):
        importlib.import_module(name)


def find_spec(name: str) -> ModuleSpec | None:
    """Return how to load a moved module or a new package, or None for any other name."""
    if name in PACKAGES:
        return ModuleSpec(name, _ReleasedPackageLoader(), is_package=True)  # type: ignore[arg-type]
    if name in MODULES:
        return _released_module(name, MODULES[name])
    if not _HAS_SOURCES:
        return None
    if name in _RELEASED_NAMES:
        return ModuleSpec(name, _AliasLoader(_RELEASED_NAMES[name]))  # type: ignore[arg-type]
    if name in _NEW_PACKAGES:
        folder = _path(name)
        return _source_spec(_NewPackageLoader(name, f"{folder}{os.sep}__init__.py"), [folder])
    return None


def _released_module(name: str, today: str) -> ModuleSpec:
    search_path: list[str] | None = [] if name == "yr._release" else None  # it had the modules of _workloads/releases
    if _HAS_SOURCES and today not in sys.modules:
        return _source_spec(SourceFileLoader(name, _path(today) + ".py"), search_path)
    # Another importer loads the file under today's name, such as that of zip files or that of pytest.
    return ModuleSpec(name, _AliasLoader(today), is_package=search_path is not None)  # type: ignore[arg-type]


def _path(name: str) -> str:
    return f"{_SDK_PARENT}{os.sep}{name.replace('.', os.sep)}"


def _source_spec(loader: SourceFileLoader, search_path: list[str] | None) -> ModuleSpec:
    spec = ModuleSpec(loader.name, loader, origin=loader.path)
    spec.has_location, spec.submodule_search_locations = True, search_path
    return spec


class _AliasLoader:
    """Gives a module a second name. No thread sees a placeholder, or a module that is still being loaded."""

    def __init__(self, target: str) -> None:
        self._target = target

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = importlib.import_module(self._target)
        self._own_spec = module.__spec__
        return module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._own_spec  # the import system has replaced it with the spec of the alias


class _ReleasedPackageLoader:
    """Creates the parent of modules that are loaded under their released names."""

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        today = PACKAGES[module.__name__]

        def forward(name: str) -> Any:
            if name.startswith("_") or f"{module.__name__}.{name}" in MODULES:
                raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")
            return getattr(importlib.import_module(today), name)

        vars(module)["__getattr__"] = forward


class _NewPackage(ModuleType):
    """A package that earlier releases lack.

    cloudpickle adds ``yr._base`` to a function that uses ``yr`` and any attribute named ``_base``. An earlier release
    could not load that function, so the package is pickled under a released name.
    """

    def __reduce__(self) -> tuple[Any, ...]:
        return importlib.import_module, (_NEW_PACKAGES[self.__name__],)


class _NewPackageLoader(SourceFileLoader):
    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return _NewPackage(spec.name)
