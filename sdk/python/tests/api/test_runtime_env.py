"""``runtime_env``: what is wrong is said at the call, and what the daemon is sent."""

from __future__ import annotations

import json

import pytest
from yr._programs import runtime_env as _runtime_env


@pytest.fixture(autouse=True)
def conda(monkeypatch, tmp_path):
    """A program where conda is said to be installed, with files to name."""
    monkeypatch.setenv("YR_CONDA_HOME", "/conda")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "good.yaml").write_text("name: mine\ndependencies:\n- pip\n# a remark\n")
    (tmp_path / "bad.yml").write_text("name:x\nbb")


@pytest.mark.parametrize(
    ("given", "error", "text"),
    [
        ([], TypeError, "invalid type for 'runtime_env'"),
        ({"nonsense": 1}, ValueError, r"runtime_env.get\('nonsense'\) is not supported."),
        ({"pip": ["x"], "conda": "y"}, ValueError, "cannot be used together"),
        ({"pip": "numpy"}, TypeError, r"runtime_env\['pip'\]"),
        ({"conda": []}, TypeError, r"runtime_env\['conda'\]"),
        ({"conda": "missing.yaml"}, ValueError, "missing.yaml cannot be read"),
        ({"conda": "bad.yml"}, ValueError, "'name:x' is not 'key: value'"),
        ({"conda": {"a": 1 + 2j}}, ValueError, "cannot be written"),
        ({"working_dir": 1}, TypeError, r"runtime_env\['working_dir'\]"),
        ({"env_vars": 1}, TypeError, r"runtime_env\['env_vars'\]"),
        ({"env_vars": {"A": 1}}, TypeError, "expect: str to str"),
        ({"env_vars": {1: "A"}}, TypeError, "expect: str to str"),
        ({"shared_dir": 1}, TypeError, r"runtime_env\['shared_dir'\]"),
        ({"shared_dir": {}}, ValueError, "needs a 'name'"),
        ({"shared_dir": {"TTL": 1}}, ValueError, "needs a 'name'"),
        ({"shared_dir": {"name": 1}}, TypeError, r"\['name'\]"),
        ({"shared_dir": {"name": "a", "TTL": "b"}}, TypeError, r"\['TTL'\]"),
        ({"shared_dir": {"name": "../a"}}, ValueError, "is no name"),
    ],
)
def test_what_is_wrong_is_said_at_the_call(given, error, text):
    with pytest.raises(error, match=text):
        _runtime_env.on_wire(given)


def test_conda_needs_to_know_where_it_is(monkeypatch):
    monkeypatch.delenv("YR_CONDA_HOME")
    monkeypatch.delenv("CONDA_PREFIX", raising=False)
    with pytest.raises(ValueError, match="YR_CONDA_HOME"):
        _runtime_env.on_wire({"conda": "mine"})
    monkeypatch.setenv("CONDA_PREFIX", "/active")
    assert json.loads(_runtime_env.on_wire({"conda": "mine"})) == {"conda": {"home": "/active", "name": "mine"}}


def test_what_the_daemon_is_sent(tmp_path):
    text = (tmp_path / "good.yaml").read_text()
    rows = [
        (None, ""),
        ({}, ""),
        ({"pip": ["a==1", "b"]}, {"pip": ["a==1", "b"]}),
        ({"conda": "good.yaml"}, {"conda": {"home": "/conda", "file": text}}),
        ({"conda": {"name": "x"}}, {"conda": {"home": "/conda", "file": '{"name": "x"}'}}),
        ({"working_dir": "ds://code.zip"}, {"working_dir": "ds://code.zip"}),
        ({"working_dir": "code"}, {"working_dir": str(tmp_path / "code")}),
        ({"shared_dir": {"name": "a", "TTL": 3}}, {"shared_dir": {"name": "a", "ttl": 3}}),
    ]
    for given, expected in rows:
        sent = _runtime_env.on_wire(given)
        assert (json.loads(sent) if sent else "") == expected


@pytest.mark.parametrize(("quota", "mb"), [(None, 512), ("-1", -1), ("7", 7)])
def test_a_directory_of_its_own_has_a_quota(quota, mb):
    extensions = {"DELEGATE_DIRECTORY_INFO": "/big"}
    if quota is not None:
        extensions["DELEGATE_DIRECTORY_QUOTA"] = quota
    assert json.loads(_runtime_env.on_wire(None, extensions)) == {"own_dir": {"parent": "/big", "quota_mb": mb}}


@pytest.mark.parametrize("quota", ["0", "-2", "many", str(1 << 20)])
def test_quotas_that_cannot_be(quota):
    with pytest.raises(ValueError, match="DELEGATE_DIRECTORY_QUOTA"):
        _runtime_env.on_wire(None, {"DELEGATE_DIRECTORY_INFO": "/big", "DELEGATE_DIRECTORY_QUOTA": quota})
