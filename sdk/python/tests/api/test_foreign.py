"""Functions and classes in C++, Java and Go: declared in Python, and called by name."""

from __future__ import annotations

import msgpack
import pytest
import yr
from yr import apis
from yr._core.encoding import portable, serialization

URN = "sn:cn:yrk:default:function:0-yr-mycpp:$latest"
KEY = "default/0-yr-mycpp/$latest"

FUNCTIONS = {
    "cpp": lambda: yr.cpp_function("Square", URN),
    "java": lambda: yr.java_function("com.example.Square", "square", URN),
    "go": lambda: yr.go_function("Square", URN),
}
CLASSES = {
    "cpp": lambda: yr.cpp_instance_class("Counter", "Counter::FactoryCreate", URN),
    "cpp new": lambda: apis.cpp_instance_class_new("Counter", "Counter::FactoryCreate", URN),
    "java": lambda: yr.java_instance_class("com.example.Counter", URN),
    "go": lambda: yr.go_instance_class("NewCounter", URN),
}


@pytest.mark.parametrize("language", FUNCTIONS)
def test_a_function_is_declared_without_a_cluster(language):
    function = FUNCTIONS[language]()
    assert isinstance(function, yr.FunctionProxy)
    assert function.cross_language_info.function_key == KEY
    assert function.cross_language_info.target_language == language
    with pytest.raises(RuntimeError, match=r"^runtime not enable"):
        function.invoke(2)


SYMBOLS = {
    "cpp": ("cpp", "", "Square"),
    "java": ("java", "com.example.Square", "square"),
    "go": ("go", "", "Square"),
}
CLASS_SYMBOLS = {
    "cpp": ("cpp", "Counter", "Counter::FactoryCreate"),
    "cpp new": ("cpp", "Counter", "Counter::FactoryCreate"),
    "java": ("java", "com.example.Counter", ""),
    "go": ("go", "", "NewCounter"),
}


@pytest.mark.parametrize("language", FUNCTIONS)
@pytest.mark.parametrize("call", ["invoke", "remote"])
def test_a_call_names_its_function(runtime, language, call):
    function = FUNCTIONS[language]().options(yr.InvokeOptions(cpu=1000))
    getattr(function, call)(2, scale=3)
    symbol, options = runtime.defined[0]
    assert symbol == SYMBOLS[language]
    assert (options["function"], options["cpu"]) == (URN, 1000)
    assert runtime.portable == [(1, (2,), {"scale": 3}, 1, b"")]


@pytest.mark.parametrize("language", CLASSES)
def test_an_instance_is_made_and_called_by_names(runtime, language):
    for declared in (CLASSES[language](), CLASSES[language]().options(yr.InvokeOptions(cpu=1000))):
        counter = declared.invoke(0, 2)
        symbol, args, kwargs, options, _ = runtime.created[-1]
        assert symbol == CLASS_SYMBOLS[language]
        assert (args, kwargs, options["function"]) == ((0, 2), {}, URN)
        counter.Add.invoke(9)
        assert runtime.portable[-1][1:] == ((9,), {}, 1, b"Add")


def test_a_cpp_class_says_what_it_is():
    counter = CLASSES["cpp"]()
    assert counter.get_class_name() == "Counter"
    assert counter.get_factory_name() == "Counter::FactoryCreate"
    assert counter.get_function_key() == KEY


def test_arguments_must_have_a_form_that_every_language_reads():
    with pytest.raises(TypeError, match="a set cannot be passed to another language"):
        serialization.encode_args(serialization.Portable([{1, 2}]), {}, lambda _: False)


def test_a_handle_is_the_map_that_cpp_and_java_know(runtime):
    @yr.instance
    class Counter:
        def add(self):
            pass

    counter = Counter.options(yr.InvokeOptions(name="a")).invoke()
    body, _ = portable.dumps([counter])
    assert msgpack.unpackb(body) == [
        {
            "instanceKey": counter.real_id,
            "instanceID": counter.real_id,
            "className": "test_a_handle_is_the_map_that_cpp_and_java_know.<locals>.Counter",
            "functionUrn": "",
            "needOrder": "true",
            "targetLanguage": "python",
        }
    ]
    back = portable.loads(body)[0]
    back.add.invoke()
    assert (back.instance_id, back.need_order) == (counter.real_id, True)


def test_options_are_checked(runtime):
    with pytest.raises(yr.YRValueError, match=r"code: 1001, .*cpu"):
        FUNCTIONS["cpp"]().options(yr.InvokeOptions(cpu=-1)).invoke(1)


@pytest.mark.parametrize(
    "declare", [lambda urn: yr.cpp_function("f", urn), lambda urn: yr.java_instance_class("C", urn)]
)
@pytest.mark.parametrize("urn, error", [("default", ValueError), (b"", TypeError)])
def test_a_urn_has_seven_parts(declare, urn, error):
    with pytest.raises(error):
        declare(urn)


def test_local_mode_has_no_workers_for_them():
    yr.init(yr.Config(local_mode=True))
    try:
        for declared in (*FUNCTIONS.values(), *CLASSES.values()):
            with pytest.raises(RuntimeError, match="not support in local mode"):
                declared().invoke(2)
    finally:
        yr.finalize()
