"""A tenant's programs and workers act as that tenant, also after faults."""

import contextlib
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
def test_the_copy_of_an_object_keeps_its_tenant_when_its_node_is_lost(tmp_path):
    with two_nodes(tmp_path) as nodes:
        first, second = nodes.values()
        shop, lab, operator = Team("shop", first), Team("lab", first), Team("default", first)
        operator.token = first.token
        with shop.python("console.py", node=second) as maker, operator.python("console.py") as reader:
            [[id, _]] = maker("(kept := yr.put('order' * 100_000)).id, yr.kv_write('flush', b'1')")
            assert reader(f"yr.get(held := ObjectRef({id!r}))[:5]") == ["order"]  # the first node now has a copy
            second.power_off()
            until(lambda: "unreachable" in first.yr("nodes"))
            first.yr("give-up", "second")
            until(lambda: "lost" in first.yr("nodes"))
            with lab.python("console.py") as other_team:
                assert "there is no object" in other_team(f"read({id!r})[:5]")


def test_work_with_the_ids_of_a_silent_node_waits_for_it_and_delays_nothing_else(tmp_path):
    with two_nodes(tmp_path) as nodes, contextlib.ExitStack() as stack:
        shop, lab = Team("shop", nodes["first"]), Team("lab", nodes["first"])
        maker = stack.enter_context(shop.python("console.py", node=nodes["second"]))
        colleague, other_team = (stack.enter_context(team.python("console.py")) for team in (shop, lab))
        [[id, box]] = maker("(kept := yr.put(7)).id, pack(box := Box.options(on(need_order=True)).invoke())")
        assert maker("yr.get(box.add.invoke(0))") == [1]
        for program in colleague, other_team:
            assert program("yr.get((own := Box.options(on('first', need_order=True)).invoke()).add.invoke(0))") == [1]
        uses = f"""len(uses := [
            yr.invoke(lambda n: n + 1).options(on('first')).invoke(ObjectRef({id!r})),
            Box.options(on('first')).invoke([ObjectRef({id!r})]).add.invoke(0),
            (box := unpack({box!r})).add.invoke(1), box.add.invoke(2),
            own.add.invoke(ObjectRef({id!r})), own.add.invoke(0),
        ])""".replace("\n", " ")
        daemon = pause(nodes["second"].daemon())
        try:
            for program in colleague, other_team:
                assert program(uses) == [6]
                assert "timeout" in program(f"yr.get(ObjectRef({id!r}), 1)").lower()
                assert program("yr.get(yr.invoke(lambda: 5).options(on('first')).invoke(), 60)") == [5]
                assert program("yr.wait(uses, 1, 0)[0]") == [[]]
        finally:
            os.kill(daemon, signal.SIGCONT)
        assert colleague(f"yr.get(uses, 60), read({id!r})") == [[[8, 2, 2, 3, 2, 3], 7]]
        for i in range(5):
            assert FOREIGN in other_team(f"yr.get(uses[{i}], 60)")
        assert other_team("yr.get(uses[5], 60)") == [2]
