"""Options as keywords: each takes effect, is refused, or gets a warning, and copies are independent."""

from __future__ import annotations

import inspect
import math
import pickle

import pytest
import yr
from yr.decorator.function_proxy import MAX_VARIANTS

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")


def double(n=1):
    """Return twice the number."""
    return 2 * n


class Model:
    """A model."""

    def predict(self):
        """Return a prediction."""


class Grouped:
    @yr.method(concurrency_group="io")
    def fetch(self):
        pass


def last_called(runtime):
    return runtime.defined[runtime.invoked[-1][0] - 1][1]


def created(runtime, *names):
    return [tuple(entry[3].get(name) for name in names) for entry in runtime.created]


def test_keywords_of_a_function_take_effect(runtime):
    yr.invoke(retry_times=math.inf, max_instances=2, resources={"ssd": 1})(double).invoke()
    got = last_called(runtime)
    assert (got["retry_times"], got["max_instances"], got["custom_resources"]) == (2**31 - 1, 2, {"ssd": 1})


@pytest.mark.parametrize(
    "form",
    [
        lambda **keywords: yr.instance(**keywords)(Model),
        lambda **keywords: yr.instance(Model).options(**keywords),
        lambda **keywords: yr.instance(Model).options(yr.InvokeOptions(), **keywords),
        lambda **keywords: yr.instance(Model).with_options(**keywords),
        lambda **keywords: yr.instance(Model).with_options(**keywords).with_options(cpu=600),
    ],
)
def test_keywords_of_a_class_take_effect(runtime, form):
    form(recover_retry_times=3, name="m", lifetime="detached", runtime_env={"pip": ["polars"]}).invoke()
    assert created(runtime, "recover_retry_times", "name", "detached") == [(3, "m", True)]
    assert "polars" in runtime.created[0][3]["runtime_env"]


@pytest.mark.parametrize(
    "form, says",
    [
        (lambda: yr.instance(num_gpus=1)(Model), "num_gpus has no effect.*'gpu'"),
        (lambda: yr.instance(Model).options(max_restarts=1), "max_restarts has no effect"),
        (lambda: yr.instance(Model).with_options(retry_times=1), "retry_times has no effect"),
        (lambda: yr.invoke(double).with_options(name="x"), "name has no effect"),
        (lambda: yr.instance(Model).invoke().predict.options(yr.InvokeOptions(cpu=900)), "cpu of a method"),
        (lambda: yr.instance(Grouped).invoke(), "concurrency_group of fetch"),
    ],
)
def test_an_option_without_effect_gets_a_warning_at_the_users_line(runtime, form, says):
    with pytest.warns(RuntimeWarning, match=says) as warned:
        form()
    assert warned[0].filename == __file__


def test_with_options_refuses_unknown_keywords(runtime):
    for target in yr.invoke(double), yr.instance(Model), yr.instance(Model).invoke().predict:
        with pytest.raises(TypeError, match="cpus"):
            target.with_options(cpus=1)


@pytest.mark.parametrize("form", ["options", "with_options"])
def test_a_name_is_for_one_instance(runtime, form):
    model = yr.instance(Model)
    first, second = (getattr(model, form)(name=name, lifetime="detached", get_if_exists=True) for name in "ab")
    for creator in first, second, model:
        creator.invoke()
    assert created(runtime, "name", "detached") == [("a", True), ("b", True), (None, False)]


def test_what_a_class_keeps_gets_a_warning(runtime):
    shared = yr.InvokeOptions()
    model = yr.instance(invoke_options=shared)(Model)
    model.options(name="a", lifetime="detached", resources={"ssd": 1}, cpu=900).invoke()
    with pytest.warns(RuntimeWarning, match="gets resources from an earlier Model.options"):
        model.invoke()
    with pytest.warns(RuntimeWarning, match="gets lifetime, resources from"):
        model.options(name="b").invoke()
    model.with_options().invoke()
    ssd = {"ssd": 1}
    expected = [(ssd, 900, True), (ssd, 500, False), (ssd, 500, True), ({}, 500, False)]
    assert created(runtime, "custom_resources", "cpu", "detached") == expected
    assert shared == yr.InvokeOptions()


@pytest.mark.parametrize("keywords", [{"cpu": 900}, {"resources": {"ssd": 1}}, {"retry_on": (KeyError,)}])
def test_equal_copies_are_defined_once(runtime, keywords):
    function = yr.invoke(double)
    for n in range(3):
        function.with_options(**keywords).invoke(n)
        function.options(**keywords).invoke(n)
    assert (len(runtime.defined), len(runtime.invoked)) == (1, 6)


def test_different_copies_share_the_code_and_are_bounded(runtime):
    function = yr.invoke(double)
    for n in range(MAX_VARIANTS + 1):
        function.with_options(retry_times=n).invoke()
        assert last_called(runtime)["retry_times"] == n
    assert len({id(code) for code, _ in runtime.defined}) == 1
    assert len(function._variants) <= MAX_VARIANTS


@pytest.mark.parametrize(
    "change",
    [
        lambda copy: copy.options(yr.InvokeOptions(cpu=700)),
        lambda copy: setattr(copy, "invoke_options", yr.InvokeOptions(cpu=700)),
        lambda copy: setattr(copy.invoke_options, "cpu", 700),
    ],
)
def test_changing_a_copy_leaves_equal_copies_alone(runtime, change):
    function = yr.invoke(double)
    changed, earlier = function.with_options(cpu=900), function.with_options(cpu=900)
    change(changed)
    for proxy, cpu in (changed, 700), (earlier, 900), (function.with_options(cpu=900), 900), (function, 500):
        proxy.invoke()
        assert last_called(runtime)["cpu"] == cpu


def test_a_new_copy_sees_what_has_changed(runtime):
    factor, resources = 1, {"ssd": 1}
    function = yr.invoke(lambda: factor)

    def call():
        function.with_options(resources=resources).invoke()
        return last_called(runtime)

    call()
    resources["ssd"] = 2
    assert call()["custom_resources"] == {"ssd": 2}
    function.invoke_options.memory = 900
    assert call()["memory"] == 900
    function.invoke_options.env_vars["A"] = "1"
    assert call()["env_vars"] == {"A": "1"}
    factor = 2
    call()
    assert pickle.loads(runtime.defined[-1][0].blob)() == 2


def test_names_and_docstrings_are_kept(runtime):
    function, model = yr.invoke(double), yr.instance(Model)
    for proxy in function, function.with_options(cpu=900), pickle.loads(pickle.dumps(function.with_options(cpu=900))):
        assert (proxy.__name__, proxy.__doc__, proxy.__module__) == ("double", double.__doc__, __name__)
        assert inspect.signature(proxy.invoke) == inspect.signature(double)
    assert (model.__name__, model.__doc__, model.predict.__doc__) == ("Model", "A model.", "Return a prediction.")
    method = model.invoke().predict
    assert (method.__name__, method.__doc__) == ("predict", "Return a prediction.")


@pytest.mark.parametrize("wrong", ["crashes", True, ValueError(), (KeyError, int)])
def test_retry_on_is_checked(runtime, wrong):
    with pytest.raises(TypeError, match="retry_on"):
        yr.invoke(retry_on=wrong)(double).invoke()


@pytest.mark.parametrize(
    "groups, error",
    [
        (["io"], TypeError), ({"io": 1.5}, TypeError), ({1: 1}, TypeError), ({"io": 0}, ValueError),
        ({"io": 1000, "more": 1}, ValueError), ({"io": 1, "": 1}, ValueError), ({"io": 1, "x" * 65: 1}, ValueError),
        ({"other": 1}, ValueError),
    ],
)  # fmt: skip
def test_concurrency_groups_are_checked(runtime, groups, error):
    with pytest.raises(error, match=r"concurrency.group"):
        yr.instance(concurrency_groups=groups)(Grouped).invoke()


def test_an_older_node_is_not_given_options_that_it_would_ignore(runtime, monkeypatch):
    monkeypatch.setitem(runtime.session.welcome, "extended_calls", False)
    for target in yr.invoke(retry_on="crash")(double), yr.instance(concurrency_groups={"io": 1})(Grouped):
        with pytest.raises(yr.YRValueError, match="upgrade"):
            target.invoke()


@pytest.mark.parametrize("table", [[0], [0] * 1000, bytearray(10_000)], ids=["small", "long", "array"])
def test_each_copy_from_options_sees_a_change_in_place(runtime, table):
    function, codes = yr.invoke(lambda: table[0]), []
    for table[0] in range(3):
        function.options(cpu=600).invoke()
        codes.append(runtime.defined[runtime.invoked[-1][0] - 1][0].code_id)
    assert len(set(codes)) == 3
