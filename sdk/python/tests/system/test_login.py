"""One address and one token serve the command and programs, from variables or from `yr login`."""

import json
import os
import subprocess
import sys

import pytest

PROGRAM = "import os, yr; yr.init(); print(yr.get(yr.invoke(lambda: os.environ['YR_TENANT_ID']).invoke()))"


@pytest.fixture
def run(tmp_path):
    def run(*command, fails=False, **variables):
        env = {name: value for name, value in os.environ.items() if not name.startswith("YR_")}
        env.update(XDG_CONFIG_HOME=str(tmp_path), **variables)
        done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=60)
        assert bool(done.returncode) == fails, done.stdout + done.stderr
        return (done.stderr if fails else done.stdout).strip()

    return run


@pytest.fixture
def token(run, binary, cluster):
    return run(binary, "token", "create", "--tenant=shop", "--role=developer", "--log-dir-prefix", cluster.prefix)


@pytest.mark.parametrize(("scheme", "name"), [("", "YR_TOKEN"), ("http://", "YR_TOKEN"), ("http://", "YR_JWT_TOKEN")])
def test_variables(run, binary, cluster, token, scheme, name):
    variables = {"YR_SERVER_ADDRESS": scheme + cluster.server_address, name: token, "YR_IN_CLUSTER": "false"}
    assert "developer of tenant shop" in run(binary, "token", "whoami", **variables)
    assert run(sys.executable, "-c", PROGRAM, **variables) == "shop"


def test_a_saved_login(run, binary, cluster, token, tmp_path):
    saved, address = tmp_path / "yr/login.json", cluster.server_address
    assert "needs a token" in run(binary, "login", address, fails=True)
    run(binary, "login", address, "--token", "wrong", fails=True)
    assert not saved.exists()

    assert "developer of tenant shop" in run(binary, "login", address, YR_TOKEN=token)
    assert saved.stat().st_mode & 0o777 == 0o600
    assert json.loads(saved.read_text()) == {"address": f"http://{address}", "token": token}
    assert "developer of tenant shop" in run(binary, "token", "whoami")
    assert run(sys.executable, "-c", PROGRAM) == "shop"
    run(binary, "ds", "set", "color", "red")
    read = "from yr.datasystem import KVClient; c = KVClient(); c.init(); print(c.get(['color']))"
    assert run(sys.executable, "-c", read) == "[b'red']"

    # Whatever names a node takes precedence, and does not get the saved token.
    assert "administrator" in run(binary, "token", "whoami", "--log-dir-prefix", cluster.prefix)
    assert "token" in run(binary, "list", "services", "--address", address, fails=True)
    info = cluster.master_info
    assert run(sys.executable, "-c", PROGRAM, YR_MASTER_INFO_PATH=info) == "default"

    saved.write_text("{")
    for command in ([binary, "status"], [sys.executable, "-c", PROGRAM]):
        assert "run `yr login` again" in run(*command, fails=True)
    run(binary, "logout")
    assert not saved.exists()
