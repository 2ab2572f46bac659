"""The names and units that functions and instances share with every other kind of work."""

import os
from datetime import timedelta

import pytest
import yr
from yr._core.process.current import current
from yr._programs import options as _options


def given():
    options = current().assignment["options"]
    return options["cpu"], options["memory"], os.environ.get("MODE")


class Reporter:
    def given(self):
        return given()


@pytest.mark.usefixtures("connected")
def test_keywords_reach_the_worker():
    keywords, wanted = {"cpu": 250, "memory": "1.5GiB", "env": {"MODE": "live"}}, (250, 1536, "live")
    plain = yr.instance(Reporter)
    refs = [
        yr.invoke(**keywords)(given).invoke(),
        yr.invoke(given).options(**keywords).invoke(),
        yr.invoke(given).options(yr.InvokeOptions(**keywords)).invoke(),
        yr.instance(**keywords)(Reporter).invoke().given.invoke(),
        plain.options(**keywords).invoke().given.invoke(),
    ]
    assert yr.wait(refs, timeout=timedelta(minutes=1)) == (refs, [])
    assert yr.get(refs, timedelta(minutes=1)) == [wanted] * 5
    assert yr.get(plain.invoke().given.invoke()) == (500, 500, None)


def test_durations_are_rounded_up():
    options = yr.InvokeOptions(idle_timeout=timedelta(seconds=0.2), schedule_timeout_ms=timedelta(seconds=1.1))
    wire = _options.for_instance(options, False, "")
    assert (wire["idle_timeout_s"], wire["schedule_timeout_ms"]) == (1, 1100)


@pytest.mark.parametrize("text", ["", "2", "two GB", "-1G", "1KB"])
def test_a_text_that_is_no_size_is_refused(text):
    with pytest.raises(TypeError, match=r"'memory'.*2GiB"):
        yr.invoke(memory=text)(given)


def test_a_few_millicores_get_a_warning():
    with pytest.warns(RuntimeWarning, match="for cores, write cpu=2000"):
        assert _options.for_function(yr.InvokeOptions(cpu=2))["cpu"] == 2
