"""The command that is built for macOS, built for Linux instead and run against a real node."""

import json
import os
import re

import pytest
from node import ROOT, YR, run, until

# A package belongs here only if it builds without Linux and brings no server or storage engine with it.
CLIENT_PACKAGES = """
    cmd cli cli/attach cli/envfile cli/pyproject cli/spawndb cli/yrcli
    gateway/client gateway/client/apps gateway/httpapi gateway/nodeclient
    workloads/appspec workloads/tasks workloads/tasks/taskspb scheduler/fair
    pkg/audit pkg/certs pkg/config pkg/discovery pkg/disk pkg/durable pkg/functions pkg/httpclient pkg/packages
    pkg/pyversion pkg/quota pkg/retry pkg/session pkg/space pkg/suggest pkg/telemetry/tracectx pkg/textfile pkg/tokens
    pkg/code pkg/credential pkg/edition pkg/listing pkg/share pkg/skew pkg/tenants pkg/yr
    pkg/backupset pkg/chunking pkg/filetree
"""
NODE_COMMANDS = {"start", "stop", "leave", "health", "doctor", "bench", "ds", "restore", "recover", "reset-node"}


@pytest.mark.parametrize(("system", "tags"), [("darwin", ""), ("linux", "client")])
def test_the_client_imports_no_package_of_the_daemon(system, tags):
    env = {**os.environ, "GOOS": system, "CGO_ENABLED": "0"}
    imported = run("go", "list", "-buildvcs=false", "-deps", f"-tags={tags}", ".", cwd=ROOT, env=env).split()
    assert {name[3:] for name in imported if name.startswith("yr/")} == set(CLIENT_PACKAGES.split())
    assert [name for name in imported if re.search("pebble|etcd|raft|grpc|prometheus|containerregistry", name)] == []


def test_the_help_lists_all_other_commands(laptop):
    listed = re.compile(r"^  ([a-z-]+) +[A-Z]", re.MULTILINE).findall
    assert set(listed(run(YR, "--help"))) - set(listed(laptop.yr("--help"))) == NODE_COMMANDS


@pytest.mark.parametrize(
    "line",
    [*sorted(NODE_COMMANDS), "start --master -s 5", "backup verify f", "actors run -- true", "new cpp a", "new java a"],
)
def test_a_command_that_needs_a_node_says_so(laptop, line):
    assert re.search("nodes run only on Linux.*yr login", laptop.yr(*line.split(), status=1))
    assert list(laptop.home.iterdir()) == []


@pytest.mark.parametrize("name", ["dscli", "dsbench", "datasystem_worker"])
def test_a_program_that_needs_a_node_says_so(laptop, name):
    assert "nodes run only on Linux" in laptop.run(name, executable="yr", status=1)


@pytest.mark.parametrize("line", ["yr status", "yr logs a", "yr list tasks", "yr dashboard"])
def test_without_a_login_a_command_asks_for_one(laptop, line):
    assert "name a cluster with `yr login HOST:PORT`" in laptop.run(*line.split(), status=1)


def test_login_inspection_and_backup(logged_in, node):
    assert (logged_in.home / ".config/yr/login.json").exists()  # where the Python SDK reads it
    assert node.bus in logged_in.yr("status")
    assert logged_in.yr("masters", "list") == node.yr("masters", "list")
    logged_in.yr("backup", "saved")
    assert "is intact" in node.yr("backup", "verify", logged_in.home / "saved")
    assert "need `yr login`" in logged_in.yr("logout")
    logged_in.yr("status", status=1)


def test_a_job(logged_in):
    (logged_in.home / "job").mkdir()
    (logged_in.home / "job/input").write_text("from the laptop")
    assert "from the laptop" in logged_in.yr("job", "submit", "--working-dir", "job", "--", "cat", "input")


def test_an_application(logged_in):
    shop = logged_in.home / "shop"
    assert "After `yr login" in logged_in.yr("new", "service", shop)
    (shop / "work.py").write_text("import os, yr\n@yr.task\ndef repeat(n): return n * os.environ['WORD']\n")
    (shop / "pyproject.toml").write_text(
        '[tool.yr]\nname = "shop"\nmodules = ["work"]\nsecrets = ["WORD"]\n'
        '[tool.yr.services.hello]\nentry = "app:handler"\n'
    )
    logged_in.home = shop
    logged_in.yr("secrets", "set", "WORD", stdin="ab")
    logged_in.yr("deploy", ".")
    assert "hello Ada" in logged_in.yr("invoke", "shop/hello", json.dumps({"name": "Ada"}))
    until(lambda: "greeting Ada" in logged_in.yr("logs", "shop/hello"))
    assert "ababab" in logged_in.yr("tasks", "start", "repeat", "3", "--wait")
