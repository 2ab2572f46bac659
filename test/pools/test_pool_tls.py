"""Machines of a pool need no certificate files if the master has --tls."""

import pytest
import yr
from node import ROOT, until
from pooled import master

pytestmark = pytest.mark.long


def test_a_machine_gets_its_certificate_through_the_credential(tmp_path):
    options = ['--set=values.actors.ports=""', "--set=values.frontend.port=0"]
    command = [f"{ROOT}/examples/pools/local.sh", f"{tmp_path}/m", *options]
    with master(tmp_path, "values.fs.tls.from_token=true", provider="command", command=command, max=1) as cluster:
        cluster.yr("credentials", "rotate")  # the credential has to follow the token
        assert yr.get(yr.invoke(lambda: 7).invoke(), 90) == 7
        assert list(tmp_path.rglob("tls/node.crt"))
        assert ['"edition":"0.6"' in file.read_text() for file in tmp_path.rglob("membership")] == [True, True]
        cluster.await_zero()
        until(lambda: "REMOVE node" in cluster.yr("audit"))
