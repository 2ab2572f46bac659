"""What a handle must know of a class: its methods and how they may be called.

A descriptor travels with the instance, so that ``yr.get_instance`` can make a handle in a
program that has no definition of the class. It is JSON, opaque to the agent.
"""

from __future__ import annotations

import functools
import inspect
import json
from typing import Any

from yr._base.signature import Arguments, of
from yr._programs import code as _code
from yr.decorator.function_proxy import check_return_nums

RETURN_NUMS = "__yr_return_nums__"  # put on a method by @yr.method
CONCURRENCY_GROUP = "__yr_concurrency_group__"  # likewise
_NOT_METHODS = frozenset(("__init__", "__new__", "__del__", "__init_subclass__", "__class_getitem__"))


class Method:
    """One callable attribute of a class."""

    __slots__ = ("arguments", "generator", "name", "return_nums")

    def __init__(self, name: str, arguments: Arguments, return_nums: int = 1, generator: bool = False) -> None:
        self.name = name
        self.arguments = arguments
        self.return_nums = return_nums
        self.generator = generator


class ClassDescriptor:
    """The class of an instance, as its handles see it.

    Attributes:
        module_name, class_name: where it was defined.
        is_async: some method is a coroutine function or an asynchronous generator.
        methods: name -> Method; None when they are not known (a class of another language), which
            allows every name.
    """

    def __init__(
        self,
        module_name: str,
        class_name: str,
        is_async: bool,
        methods: dict[str, Method] | None,
        language: str = "python",
    ) -> None:
        self.module_name = module_name
        self.class_name = class_name
        self.is_async = is_async
        self.methods = methods
        self.target_language = language
        self.method_groups: dict[str, str] = {}  # only the creator knows them; the node applies them to all callers
        self.docstrings: dict[str, str | None] = {}  # of methods; they would make every pickled handle large

    @classmethod
    def of_class(cls, user_class: type) -> ClassDescriptor:
        """Describe a class.

        Raises:
            RuntimeError: a ``@yr.method(return_nums=...)`` is out of range.
        """
        methods: dict[str, Method] = {}
        groups: dict[str, str] = {}
        docstrings: dict[str, str | None] = {}
        is_async = False
        only_of_object = set(vars(object)).difference(*map(vars, user_class.__mro__[:-1]))  # getattr_static is slow
        for name in dir(user_class):
            if name in _NOT_METHODS or name in only_of_object:
                continue
            attribute = inspect.getattr_static(user_class, name)
            function = attribute.__func__ if isinstance(attribute, (staticmethod, classmethod)) else attribute
            if not _is_method(name, function):
                continue
            methods[name] = Method(
                name,
                of(function, bound=not isinstance(attribute, staticmethod) and hasattr(function, "__get__")),
                check_return_nums(inspect.getattr_static(function, RETURN_NUMS, 1)),
                inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function),
            )
            docstrings[name] = function.__doc__
            if group := inspect.getattr_static(function, CONCURRENCY_GROUP, None):
                groups[name] = group
            is_async |= inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)
        module = _code.name_of(user_class)[: -len(user_class.__qualname__) - 1]
        descriptor = cls(module, user_class.__qualname__, is_async, methods)
        descriptor.method_groups = groups
        descriptor.docstrings = docstrings
        return descriptor

    def to_bytes(self) -> bytes:
        """In the form that travels."""
        if self.methods is None:
            return b""
        return json.dumps(
            {
                "module": self.module_name,
                "class": self.class_name,
                "async": self.is_async,
                "methods": {
                    m.name: [m.arguments.describe(), m.return_nums, m.generator] for m in self.methods.values()
                },
            },
            separators=(",", ":"),
        ).encode()

    @classmethod
    def from_bytes(cls, data: bytes, language: str = "python") -> ClassDescriptor:
        """The inverse of to_bytes; empty data describes a class of which nothing is known."""
        if not data or language != "python":
            return cls("", "", False, None, language)
        fields: dict[str, Any] = json.loads(data)
        methods = {
            name: Method(name, Arguments.described(arguments), returns, generator)
            for name, (arguments, returns, generator) in fields["methods"].items()
        }
        return cls(fields["module"], fields["class"], fields["async"], methods, language)


def _is_method(name: str, member: Any) -> bool:
    """Whether objects have ``member`` of their class as something to call: also what caches, what is partial,
    what was written in C, and other callable objects."""
    if inspect.isfunction(member):
        return True
    kinds = callable(member) or isinstance(member, functools.partialmethod)
    return kinds and not inspect.isclass(member) and not name.startswith("__")
