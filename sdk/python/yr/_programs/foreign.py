"""Functions and classes written in C++, Java or Go, as Python programs declare them.

    square = yr.cpp_function("Square", "sn:cn:yrk:default:function:0-yr-mycpp:$latest")
    yr.get(square.invoke(2))

A declaration needs no cluster. Arguments must have a form that every language reads: see docs/languages.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from yr import group
from yr._base import signature as _signature
from yr._core.encoding import portable, serialization
from yr._core.encoding.code import Symbol
from yr.config import InvokeOptions
from yr.decorator._descriptor import ClassDescriptor
from yr.decorator._keywords import ClassOptions
from yr.decorator.function_proxy import FunctionDescriptor, FunctionProxy
from yr.decorator.instance_proxy import InstanceCreator, InstanceProxy, _WithOptions
from yr.runtime_holder import global_runtime

__all__ = [
    "CrossLanguageInfo",
    "cpp_function",
    "cpp_instance_class",
    "cpp_instance_class_new",
    "go_function",
    "go_instance_class",
    "java_function",
    "java_instance_class",
]

_URN_PARTS = 7
_CONSTRUCTOR = "<init>"  # of Java classes


@dataclass(frozen=True)
class CrossLanguageInfo:
    """What a call of another language names.

    Attributes:
        function_name: the function, or what makes an instance.
        function_key: ``<tenant>/<name>/<version>`` of the registered function that holds the code.
        target_language: ``"cpp"``, ``"java"`` or ``"go"``.
        class_name: of Java functions and of instances.
    """

    function_name: str
    function_key: str
    target_language: str
    class_name: str = ""

    @property
    def symbol(self) -> Symbol:
        """The name that workers find it by."""
        made_by_constructor = self.function_name == _CONSTRUCTOR
        return Symbol(self.target_language, self.class_name, "" if made_by_constructor else self.function_name)

    @property
    def function_urn(self) -> str:
        """The URN of the registered function."""
        tenant, name, version = self.function_key.split("/")
        return f"sn:cn:yrk:{tenant}:function:{name}:{version}"


def cpp_function(function_name: str, function_urn: str) -> FunctionProxy:
    """A C++ function, by the name that ``YR_INVOKE`` gave it.

    Args:
        function_name: the name.
        function_urn: of the registered function that holds the code, ``sn:cn:yrk:<tenant>:function:<name>:<version>``.

    Returns:
        A proxy with ``invoke`` and ``options``. Arguments are positional.

    Raises:
        ValueError: the URN does not have seven parts.

    Example:
        square = yr.cpp_function("Square", "sn:cn:yrk:default:function:0-yr-mycpp:$latest")
    """
    return _Function(CrossLanguageInfo(function_name, function_key(function_urn), "cpp"))


def java_function(class_name: str, function_name: str, function_urn: str) -> FunctionProxy:
    """A static method of a Java class; see ``yr.cpp_function``.

    Example:
        square = yr.java_function("com.example.Square", "square", "sn:cn:yrk:default:function:0-yr-myjava:$latest")
    """
    return _Function(CrossLanguageInfo(function_name, function_key(function_urn), "java", class_name))


def go_function(function_name: str, function_urn: str) -> FunctionProxy:
    """A Go function; see ``yr.cpp_function``."""
    return _Function(CrossLanguageInfo(function_name, function_key(function_urn), "go"))


def cpp_instance_class(class_name: str, factory_name: str, function_urn: str) -> CppInstanceClass:
    """A C++ class, whose instances are made by one of its static methods.

    Args:
        class_name: the class; a method ``Add`` of it is called as ``instance.Add.invoke()``.
        factory_name: what makes an instance, such as ``"Counter::FactoryCreate"``.
        function_urn: see ``yr.cpp_function``.

    Raises:
        ValueError: the URN does not have seven parts.

    Example:
        counter = yr.cpp_instance_class("Counter", "Counter::FactoryCreate", urn).invoke(0)
        yr.get(counter.Add.invoke(1))
    """
    return CppInstanceClass(class_name, factory_name, function_urn)


def cpp_instance_class_new(class_name: str, factory_name: str, function_urn: str) -> InstanceCreator:
    """The same as ``yr.cpp_instance_class``, as an ``InstanceCreator``."""
    return _creator(CrossLanguageInfo(factory_name, function_key(function_urn), "cpp", class_name))


def java_instance_class(class_name: str, function_urn: str) -> InstanceCreator:
    """A Java class, by its full name; see ``yr.cpp_function`` for the URN.

    Example:
        counter = yr.java_instance_class("com.example.Counter", urn).invoke(1)
    """
    return _creator(CrossLanguageInfo(_CONSTRUCTOR, function_key(function_urn), "java", class_name))


def go_instance_class(function_name: str, function_urn: str) -> InstanceCreator:
    """A Go type, by the function that makes it."""
    return _creator(CrossLanguageInfo(function_name, function_key(function_urn), "go"))


def function_key(urn: str) -> str:
    """``<tenant>/<name>/<version>`` of a URN.

    Raises:
        TypeError: it is no str.
        ValueError: it does not have seven parts.
    """
    if not isinstance(urn, str):
        raise TypeError(f"invalid type for 'function_urn', actual: {type(urn)}, expect: {str}")
    parts = urn.split(":")
    if len(parts) != _URN_PARTS:
        raise ValueError(f"invalid function id {urn}")
    return f"{parts[3]}/{parts[5]}/{parts[6]}"


class _Function(FunctionProxy):
    """A function of another language."""

    def __init__(self, info: CrossLanguageInfo, invoke_options: InvokeOptions | None = None) -> None:
        super().__init__(None, invoke_options)  # type: ignore[arg-type]  # there is no Python function
        self.cross_language_info = info
        self.__dict__["invoke"] = self.remote = self._invoke

    def _invoke(self, *args: Any, **kwargs: Any) -> Any:
        runtime = global_runtime.runtime_for_invoke()
        info = self.cross_language_info
        options = global_runtime.options.for_function(self.invoke_options)
        if options.get("retry_exceptions"):
            raise TypeError("a function of another language raises no Python exceptions; give retry_on='crash' or None")
        options["function"] = self.urn or info.function_urn
        return runtime.invoke_portable(runtime.define(info.symbol, options), args, kwargs, self.return_nums)

    def _variant(self, base: InvokeOptions, changes: dict[str, Any]) -> FunctionProxy:
        return self._copy(base, changes)

    def create_opts_wrapper(self, invoke_options: InvokeOptions) -> FunctionProxy:
        """A proxy of the same function with options of its own."""
        return _Function(self.cross_language_info, invoke_options)

    @property
    def function_descriptor(self) -> FunctionDescriptor:
        """What the function is called, and its language."""
        info = self.cross_language_info
        return FunctionDescriptor(info.class_name, info.function_name, info.target_language)

    def __repr__(self) -> str:
        return f"<yr {self.cross_language_info.target_language} function {self.cross_language_info.function_name}>"

    def __reduce__(self) -> tuple[Any, ...]:
        return _Function, (self.cross_language_info, self.invoke_options)


class CppInstanceClass:
    """A C++ class; what ``yr.cpp_instance_class`` gives."""

    def __init__(self, class_name: str, factory_name: str, function_urn: str) -> None:
        self.__class_name__ = class_name
        self.__factory_name__ = factory_name
        self.__function_urn__ = function_urn
        self._creator = cpp_instance_class_new(class_name, factory_name, function_urn)

    def invoke(self, *args: Any) -> InstanceProxy:
        """Start making an instance; return its handle at once."""
        return self._creator.invoke(*args)

    def options(self, invoke_options: InvokeOptions) -> _WithOptions:
        """This class with options; the result has ``invoke``."""
        return self._creator.options(invoke_options)

    def get_class_name(self) -> str:
        """The name of the class."""
        return self.__class_name__

    def get_factory_name(self) -> str:
        """What makes an instance."""
        return self.__factory_name__

    def get_function_key(self) -> str:
        """``<tenant>/<name>/<version>`` of the registered function that holds the code."""
        return function_key(self.__function_urn__)


def _creator(info: CrossLanguageInfo) -> InstanceCreator:
    creator = object.__new__(InstanceCreator)
    object.__setattr__(creator, "_yr", _Class(info))  # what a creator asks of its class
    return creator


class _Class(ClassOptions):
    """A class of another language, in the place of ``instance_proxy._Class``."""

    def __init__(self, info: CrossLanguageInfo) -> None:
        super().__init__(InvokeOptions())
        self.info = info
        self.group_size = 0
        self.descriptor = ClassDescriptor("", info.class_name, False, None, info.target_language)
        self.constructor = _signature.Arguments(None)
        self.user_class = type(info.class_name.rpartition(".")[2] or "Foreign", (), {"__doc__": str(info)})

    def create(self, options: InvokeOptions, args: tuple[Any, ...], kwargs: dict[str, Any]) -> InstanceProxy:
        runtime = global_runtime.runtime_for_invoke()
        wire = global_runtime.options.for_instance(options, False, global_runtime.namespace)
        if options.end_with_handles:
            raise ValueError("end_with_handles is only for Python classes; end this instance with terminate()")
        wire["function"] = self.info.function_urn
        given = serialization.Portable.of(args, kwargs)
        name = (options.name, options.namespace) if options.name else None
        if options.group_name:
            id, start = runtime.prepare(self.info.symbol, given, {}, b"")
            handle = InstanceProxy(self.descriptor, id, wire["ordered"], name)
            group.register(options.group_name, handle, wire, start)
            return handle
        target, id = runtime.create(self.info.symbol, given, {}, wire, b"")
        return InstanceProxy(self.descriptor, id, wire["ordered"], name, runtime, target)


# --- handles of instances in values between languages: the map that C++ and Java know -------


def _handle_to_map(obj: Any) -> Any:
    if not isinstance(obj, InstanceProxy):
        return obj
    id = obj._exported_id()
    return {
        "instanceKey": id,
        "instanceID": id,
        "className": obj._descriptor.class_name,
        "functionUrn": "",
        "needOrder": "true" if obj.need_order else "false",
        "targetLanguage": obj._descriptor.target_language,
    }


def _handle_from_map(found: Any) -> Any:
    if not isinstance(found, dict) or not {"instanceKey", "instanceID", "className", "needOrder"} <= found.keys():
        return found
    descriptor = ClassDescriptor("", found["className"], False, None, found.get("targetLanguage") or "python")
    return InstanceProxy(descriptor, found["instanceID"], found["needOrder"] == "true")


portable.pack_hooks.insert(0, _handle_to_map)
portable.unpack_hooks.insert(0, _handle_from_map)
