"""The variables that give a program the behavior of 0.2.0 where 0.3.0 has changed it."""

import os

import pytest
import yr
from node import until
from yr import tasks

pytestmark = pytest.mark.usefixtures("node")


def test_a_start_can_replace_the_deployed_version(monkeypatch):
    yr.task(name="price")(lambda: "deployed").deploy()
    yr.task(name="price")(lambda: "tried").start()
    assert tasks.find("price").start().result() == "deployed"
    monkeypatch.setenv("YR_START_REPLACES_DEPLOYED", "1")
    yr.task(name="price")(lambda: "started").start()
    assert tasks.find("price").start().result() == "started"


def test_code_can_be_deployed_before_it_loads(monkeypatch, tmp_path):
    class NeedsAFile:
        def __reduce__(self):
            return os.stat, (str(tmp_path / "model"),)

    model = NeedsAFile()
    monkeypatch.setenv("YR_SKIP_CODE_CHECK", "1")
    yr.task(name="predict")(lambda: model.st_size).deploy()
    (tmp_path / "model").touch()
    assert tasks.find("predict").start().result() == 0


def test_keywords_can_be_ignored(monkeypatch):
    monkeypatch.setenv("YR_IGNORE_KEYWORDS", "1")

    @yr.instance(cpu="many")
    class Reader:
        def read(self):
            return os.environ["WORD"]

    reader = Reader.options(memory=-1, runtime_env={"env_vars": {"WORD": "kept"}, "working_dir": "/absent"}).invoke()
    assert yr.get([reader.read.invoke(), yr.invoke(cpu="many")(lambda: 1).invoke()]) == ["kept", 1]
    reader.terminate()


def test_children_can_outlive_the_process_that_made_them():
    @yr.instance(cpu=300)
    class Child:
        def ping(self):
            pass

    @yr.instance(cpu=300, recover_retry_times=1)
    class Parent:
        def make(self, keep):
            os.environ["YR_KEEP_CHILDREN"] = keep
            child = Child.invoke()
            yr.get(child.ping.invoke())
            return child.instance_id

    def alive():
        return {one.id for one in yr.list_instances()}

    parent = Parent.invoke()
    kept, ended = yr.get([parent.make.invoke("1"), parent.make.invoke("")])
    yr.kill_instance(parent, restart=True)
    until(lambda: ended not in alive())
    assert kept in alive()
