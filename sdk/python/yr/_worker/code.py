"""The code that a worker was told of: loaded when first needed, once."""

from __future__ import annotations

import importlib
import os
import pickle
import sys
from typing import Any, Callable

from yr._base import python_version as _python_version
from yr._core.encoding import serialization
from yr._core.encoding.code import Code
from yr._core.protocol import control
from yr._core.protocol.wire import Place
from yr._core.services.runtime import Runtime
from yr._programs import code as _code
from yr._programs.code import adopt

from .program import differences

if sys.version_info >= (3, 14):
    import multiprocessing


class LoadError(Exception):
    """A function, class or initializer could not be loaded (2001, USER_CODE_LOAD)."""


class Definition:
    """A function or class that the agent gave a number."""

    __slots__ = ("_message", "_runtime", "code", "memory", "name", "retry_on")

    def __init__(self, message: dict, runtime: Runtime) -> None:
        self._message = message
        self._runtime = runtime
        self.name = message["name"]
        self.memory: float | None = (message["options"] or {}).get("memory")  # MB that its calls reserve
        self.code: Callable[..., Any] | None = None
        self.retry_on: tuple[type[BaseException], ...] | None = None  # None unless retries are selective

    def load(self, loaded: dict) -> Callable[..., Any]:
        """Return the function or class; run the initializer if this worker has not yet.

        ``loaded`` is the worker's cache: code by its identity, or by the content of the initializer that
        it came with, and initializers that have run by the identity of the callable.
        """
        if self.code is not None:
            return self.code
        message = self._message
        initializer = message["initializer"]
        key = initializer or message["code_id"]
        code = loaded.get(key)
        if code is None:
            code = self._loads(initializer, loaded)
            loaded[key] = code
        self._load_retry_on(message["options"])
        self.code = code
        return code

    def _load_retry_on(self, options: dict | None) -> None:
        if options and options["selective_retries"]:
            try:
                self.retry_on = pickle.loads(options["retry_exceptions"]) if options["retry_exceptions"] else ()
            except Exception as e:
                raise LoadError(f"retry_on of {self.name} cannot be loaded in the worker: {e!r}") from e

    def _loads(self, initializer: bytes, loaded: dict) -> Callable[..., Any]:
        _run_setup()
        symbol = self._message["symbol"]
        try:
            if symbol is not None:
                return _code.find(symbol["module"], symbol["name"])
            blob = bytes(self._blob())
            if mismatch := _python_version.mismatch_in_image(blob, initializer):
                raise LoadError(f"{self.name} cannot be loaded in the worker: {mismatch}")
            # An initializer travels with its function: the globals that it sets are those that the function reads.
            initialize, code = pickle.loads(initializer) if initializer else (None, pickle.loads(blob))
            adopt(code, Code(self._message["code_id"], self.name, blob))
        except LoadError:
            raise
        except BaseException as e:
            raise LoadError(
                f"{self.name} cannot be loaded in the worker: {type(e).__name__}: {e}; modules that it imports must be "
                f"importable there (code path, working_dir or PYTHONPATH); {differences(self._runtime.assignment, e)}"
            ) from e
        if initialize is not None and id(initialize) not in loaded:
            try:
                initialize()
            except BaseException as e:
                raise LoadError(f"the initializer of {self.name} failed: {type(e).__name__}: {e}") from e
            loaded[id(initialize)] = initialize
        return code

    def _blob(self) -> Any:
        message = self._message
        value = message["code_value"]
        if value is None:
            return message["code"]
        if value["length"]:
            place = Place(value["segment"], value["generation"], value["offset"], value["length"])
            return serialization.decode(
                self._runtime.view(message["code_object"] or message["code_id"], place), wants_view=True
            )
        return serialization.decode(value["inline"], wants_view=True)


def _run_setup() -> None:
    """Call the function that ``YR_WORKER_SETUP`` names, unless it has already succeeded."""
    if name := os.environ.get("YR_WORKER_SETUP"):
        module, _, function = name.partition(":")
        try:
            getattr(importlib.import_module(module), function)()
        except Exception as e:
            raise LoadError(f"the worker's setup function {name} failed: {type(e).__name__}: {e}") from e
        os.environ.pop("YR_WORKER_SETUP", None)


def definition(data: bytes, runtime: Runtime) -> tuple:
    """Read a DEFINE body; return ``(number, Definition)``."""
    message = control.decode(control.FUNCTION, data)
    return message["number"], Definition(message, runtime)


def show_program(loaded: dict) -> None:
    """Have ``__main__`` show what came from the program's own, by value.

    ``pickle``, ``multiprocessing`` and others look for functions and classes in the module that those name.
    ``loaded`` is the worker's cache of code.
    """

    def find(name: str) -> Any:
        from cloudpickle import cloudpickle

        for cls in reversed(list(cloudpickle._DYNAMIC_CLASS_TRACKER_BY_ID.values())):
            if cls.__module__ == "__main__" and cls.__qualname__ == name:
                return cls
        for code in list(loaded.values()):
            if getattr(code, "__module__", "") == "__main__":
                found = code if code.__name__ == name else getattr(code, "__globals__", {}).get(name, find)
                if found is not find:
                    return found
        raise AttributeError(f"module '__main__' has no attribute {name!r}")

    sys.modules["__main__"].__getattr__ = find  # type: ignore[method-assign]
    if sys.version_info >= (3, 14):
        # Its new default, forkserver, starts children that lack all this. set_start_method stays free for the user.
        multiprocessing.context._default_context._default_context = multiprocessing.get_context("fork")
