"""Finds out whether a function's code refers to an object of yr, without running that code.

Names are resolved to objects, so an alias counts, and a program's own constant with the same name does not.
"""

from __future__ import annotations

import contextlib
import dis
import functools
import inspect
import sys
import types
from collections.abc import Iterator
from typing import Any

from yr._base import lazy_imports

_MAX_DEPTH = 6  # of wrappers and of functions that call each other


def refers_to(function: Any, target: object) -> bool:
    """Return whether a callable, or a function that it names, refers to the target. The code of yr does not count."""
    level, seen = [function], {id(function): function}
    for _ in range(_MAX_DEPTH):
        found = {id(one): one for caller in level for one in _referents(caller) if id(one) not in seen}
        if id(target) in found:
            return True
        seen.update(found)
        level = [one for one in found.values() if callable(one)]
    return False


def _is_of_yr(module: str) -> bool:
    return module.partition(".")[0] == "yr"


def _referents(caller: Any) -> Iterator[Any]:
    """Yield the objects that a callable wraps or names."""
    yield _attribute(caller, "__wrapped__")
    if type(caller) is types.FunctionType:
        yield from _named_by(caller)
    elif type(caller) is types.MethodType and inspect.isfunction(caller.__func__):
        yield from _named_by(caller.__func__, caller.__self__)
    elif issubclass(type(caller), functools.partial):
        yield from (caller.func, *caller.args, *caller.keywords.values())
    else:
        yield _attribute(caller, "__call__")


def _named_by(function: types.FunctionType, *bound: Any) -> Iterator[Any]:
    if _is_of_yr(function.__globals__.get("__name__", "")):
        return
    yield from (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values())
    variables = dict(zip(function.__code__.co_varnames, bound))
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError):  # the cell is empty
            variables[name] = cell.cell_contents
    yield from _loaded_by(function.__code__, function.__globals__, variables)


def _loaded_by(code: types.CodeType, module_variables: dict[str, Any], variables: dict[str, Any]) -> Iterator[Any]:
    """Yield the value of each name and chain of attributes in the code, or None where the value is not known."""
    value: Any = None
    imported = None
    for instruction in dis.get_instructions(code):
        operation, name = instruction.opname, instruction.argval
        if operation in ("LOAD_GLOBAL", "LOAD_NAME"):
            with contextlib.suppress(ImportError):
                lazy_imports.resolve(module_variables, [name])
            value = module_variables.get(name)
        elif operation in ("LOAD_ATTR", "LOAD_METHOD"):
            value = _attribute(value, name)
        elif operation.startswith(("LOAD_FAST", "LOAD_DEREF", "STORE_FAST", "STORE_DEREF")):
            names = name if isinstance(name, tuple) else (name,)  # Python 3.13 combines two instructions
            if operation.startswith("STORE"):
                variables[names[0]] = value
            value = variables.get(names[-1])
        elif operation == "LOAD_CONST":
            value = name
        elif operation == "IMPORT_NAME":  # the constant before it lists the names of `from module import ...`
            if _is_of_yr(name):
                with contextlib.suppress(ImportError):
                    __import__(name)
            value = imported = sys.modules.get(name if value else name.partition(".")[0])
        elif operation == "IMPORT_FROM":
            value = _attribute(imported, name)
        elif operation != "EXTENDED_ARG":
            value = None
        yield value
    for inner in filter(inspect.iscode, code.co_consts):
        captured = {name: variables.get(name) for name in inner.co_freevars}
        yield from _loaded_by(inner, module_variables, captured)


def _attribute(owner: Any, name: str) -> Any:
    """Return an attribute or None, without running the program's properties."""
    if issubclass(type(owner), types.ModuleType) and _is_of_yr(owner.__name__):  # yr imports its parts on first use
        return getattr(owner, name, None)
    found: Any = inspect.getattr_static(owner, name, None)
    if type(found) is staticmethod:
        return found.__func__
    if type(found) is classmethod:
        return types.MethodType(found.__func__, owner)
    if type(found) is types.FunctionType and found is inspect.getattr_static(type(owner), name, None):
        return types.MethodType(found, owner)
    return found
