"""A tenant's programs and workers act as that tenant, also after faults."""

import json
import os
import signal
import sys

import pytest
from node import Node, pause, until
from teams import Team, two_nodes

USES_ADDRESSES = """
import os, yr
from yr.datasystem import KVClient
from yr.introspection import listing
host, port = os.environ["DATASYSTEM_ADDR"].split(":")
KVClient(host, int(port)).init()
yr.init(yr.Config(server_address=os.environ["POSIX_LISTEN_ADDR"], ds_address=os.environ["DATASYSTEM_ADDR"]))
print("sees", [row["name"] for row in listing("tenants")])
try:
    KVClient(host, int(port), tenant_id="shop").init()
except RuntimeError as error:
    print(error)
"""
FOREIGN = "does not belong to tenant lab"


def test_a_job_and_what_it_starts_act_as_its_tenant(shared_nodes):
    node = shared_nodes["first"]
    team = Team("builders", node)
    script = f"yr job submit --log-dir-prefix {node.prefix} --id child 'yr token whoami'; yr token list 2>&1; true"
    output = team.yr("job", "submit", "--resource", "first=1", "--", script)
    assert "developer of tenant builders" in output and "needs the cluster's token" in output
    assert team.json("GET", "/yr/v1/jobs/child")["tenant"] == "builders"
    assert "worker of builders" in team.yr("audit")

    output = team.yr("job", "submit", "--", sys.executable, "-c", USES_ADDRESSES)
    assert "sees ['builders']" in output and "bound to tenant builders" in output


def test_a_revocation_ends_a_local_program(shared_nodes):
    team = Team("leavers", shared_nodes["first"])
    uses = ["yr.kv_write('a', b'1')", "keys.set('b', '1')", "double.start(1).id"]
    with team.python("console.py", node=shared_nodes["second"]) as program:
        assert all(isinstance(program(use), list) for use in uses)
        team.node.yr("token", "revoke", team.token)
        for use in uses:
            until(lambda use=use: "revoked" in program(use), 30)


@pytest.mark.known_fault("session-outlives-rotation", raises=pytest.fail.Exception)
def test_a_rotation_that_revokes_tokens_ends_a_remote_session_of_the_old_token(tmp_path):
    with Node(tmp_path).start() as node:
        former = Team("default", node)
        former.token = node.token
        with former.python("console.py", remote=True) as program:
            assert program("yr.kv_write('before', b'1')") == [None]
            node.yr("credentials", "rotate", "--revoke-tokens")
            assert former.ask("GET", "/yr/v1/whoami")[0] == 401
            if program("yr.kv_write('after', b'1')") == [None]:
                pytest.fail("the session still writes")


@pytest.mark.edition("")
def test_a_worker_is_an_administrator_until_the_edition_is_raised(tmp_path):
    with Node(tmp_path).start() as node:
        team, whoami = Team("lab", node), ("job", "submit", "--", f"yr token whoami --log-dir-prefix {tmp_path}")
        assert "administrator" in team.yr(*whoami)
        assert "tenant-identity" in node.yr("edition", "-o", "json")
        with team.python("console.py") as earlier:
            assert earlier("yr.kv_write('key', b'1')") == [None]
            node.yr("edition", "set", "0.6")
            assert "developer of tenant lab" in team.yr(*whoami)
            node.crash()
            assert earlier("[row['name'] for row in listing('tenants')], yr.get(Box.invoke().tenants.invoke())") == [
                [["default", "lab"]] * 2
            ]


def test_ids_keep_their_tenant_through_crashes_and_the_departure_of_their_node(tmp_path):
    with two_nodes(tmp_path) as nodes:
        first, second = nodes.values()
        shop, lab = Team("shop", first), Team("lab", first)
        with shop.python("console.py") as colleague, lab.python("console.py") as other_team:
            with shop.python("console.py", node=second) as maker:
                lasting = "on(name='box', recover_retry_times=3, custom_extensions={'lifecycle': 'detached'})"
                [[handle, id]] = maker(f"pack(box := Box.options({lasting}).invoke()), (kept := yr.put('order')).id")
                assert maker("yr.get(box.add.invoke(1))") == [1]
                assert colleague("1") == other_team("1") == [1]  # they have connected
                for node in nodes.values():
                    node.crash()
                assert maker("yr.get([box.add.invoke(2), box.tenants.invoke()])") == [[2, ["shop"]]]
                until(lambda: FOREIGN in other_team(f"read({id!r})"), 60)
                # A reference hands the object to the first node, and does not tell that node whose it is.
                assert colleague(f"(held := ObjectRef({id!r})).id, yr.kv_write('flush', b'1')") == [[id, None]]
                maker("yr.finalize()")
            first.yr("drain", "second", "--timeout", "60s")
            second.stop()
            assert FOREIGN in other_team(f"read({id!r})")
            assert FOREIGN in other_team(f"yr.get(unpack({handle!r}).add.invoke(3))")
            assert colleague(f"yr.get(unpack({handle!r}).tenants.invoke()), yr.get(held)") == [[["shop"], "order"]]
        assert [row["tenant"] for row in json.loads(first.yr("list", "instances", "-o", "json"))] == ["shop"]


@pytest.mark.long
@pytest.mark.known_fault("object-of-lost-node-has-no-tenant", raises=pytest.fail.Exception)
def test_the_copy_of_an_object_keeps_its_tenant_when_its_node_is_lost(tmp_path):
    with two_nodes(tmp_path) as nodes:
        first, second = nodes.values()
        shop, lab, operator = Team("shop", first), Team("lab", first), Team("default", first)
        operator.token = first.token
        with shop.python("console.py", node=second) as maker, operator.python("console.py") as reader:
            [id] = maker("(kept := yr.put('order' * 100_000)).id")
            assert reader(f"yr.get(held := ObjectRef({id!r}))[:5]") == ["order"]  # the first node now has a copy
            second.power_off()
            until(lambda: "unreachable" in first.yr("nodes"))
            first.yr("give-up", "second")
            until(lambda: "lost" in first.yr("nodes"))
            with lab.python("console.py") as other_team:
                if other_team(f"read({id!r})[:5]") == ["order"]:
                    pytest.fail("another tenant reads the object")


@pytest.fixture
def silent_node(tmp_path):
    """Yield a tenant's connected console, the ID of an object on another node, and that node's paused daemon."""
    with two_nodes(tmp_path) as nodes:
        shop = Team("shop", nodes["first"])
        with shop.python("console.py", node=nodes["second"]) as maker, shop.python("console.py") as reader:
            [id] = maker("(kept := yr.put('order')).id")
            assert reader("1") == [1]  # it has connected
            daemon = pause(nodes["second"].daemon())
            try:
                yield reader, id, daemon
            finally:
                os.kill(daemon, signal.SIGCONT)


def test_an_id_of_a_silent_node_is_an_error_that_the_session_survives(silent_node):
    reader, id, daemon = silent_node
    assert "is not known whether" in reader(f"read({id!r})")
    os.kill(daemon, signal.SIGCONT)
    until(lambda: reader(f"read({id!r})") == ["order"], 60)


@pytest.mark.long
@pytest.mark.known_fault("tenant-does-not-wait-for-node", raises=pytest.fail.Exception)
def test_a_read_waits_for_a_silent_node_until_its_own_timeout(silent_node):
    reader, id, _ = silent_node
    error = reader(f"yr.get(ObjectRef({id!r}), 25)")
    if "421002" in error:
        pytest.fail(error)
    assert "timeout" in error.lower()
