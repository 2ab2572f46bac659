"""Generators whose num_returns is a number or "dynamic"."""

import pytest

from . import call, errors, only_yr, ray

pytestmark = pytest.mark.usefixtures("node")


def parse(texts):
    yield from map(int, texts)


@pytest.fixture(params=["task", "method"])
def parser(request, strict):
    @ray.remote
    class Parser:
        def run(self, texts):
            yield from parse(texts)

    return ray.remote(parse) if request.param == "task" else Parser.remote().run


def test_a_call_takes_as_many_items_as_it_has_results(parser):
    assert ray.get(parser.options(num_returns=1).remote("7")) == 7
    assert ray.get(parser.options(num_returns=2).remote("789")) == [7, 8]


@pytest.mark.parametrize(("num_returns", "texts"), [(3, "7x9"), (2, "7"), ("dynamic", "7x9")])
def test_items_before_a_failure_stay(parser, num_returns, texts):
    refs = parser.options(num_returns=num_returns).remote(texts)
    first, *rest = ray.get(refs) if num_returns == "dynamic" else refs
    assert ray.get(first) == 7
    for ref in *rest, call.remote(str, rest[0]):
        with pytest.raises(ValueError) as caught:
            ray.get(ref)
        assert isinstance(caught.value, errors.RayTaskError)
        assert isinstance(ref.future().exception(), ValueError)


def test_a_failure_is_still_retried(strict, attempt):
    @ray.remote(num_returns="dynamic", retry_exceptions=True)
    def flaky():
        yield from parse("7x" if attempt() == 1 else "78")

    assert ray.get(list(ray.get(flaky.remote()))) == [7, 8]


def test_dynamic_results_need_a_generator(strict):
    with pytest.raises(ValueError):
        ray.get(ray.remote(num_returns="dynamic")(lambda: [1]).remote())


@only_yr
@pytest.mark.usefixtures("lenient")
def test_by_default_the_items_are_one_list():
    assert ray.get(ray.remote(num_returns=1)(parse).remote("78")) == [7, 8]
    with pytest.raises(ValueError):
        ray.get(ray.remote(num_returns=2)(parse).remote("7x")[0])
