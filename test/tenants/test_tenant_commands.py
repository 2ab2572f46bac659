"""`yr tenants` shows, limits, suspends and removes a tenant, and leaves the others alone."""

import json
import re
from collections import Counter

import pytest
from node import Node, until
from teams import Team


def shown(node, tenant):
    return json.loads(node.yr("tenants", "show", tenant, "-o", "json"))


def test_a_quota_changes_on_every_node_while_it_runs(shared_nodes):
    first, second = shared_nodes.values()
    team, create = Team("limited", first), "yr.get(({} := Box.options(on('second')).invoke()).add.invoke(1))".format
    with team.python("console.py", node=second) as program:
        assert program(create("one")) == [1]
        first.yr("tenants", "quota", "limited", "max_instances=1")
        until(lambda: shown(second, "limited")["quota"] == {"max_instances": 1})
        assert "tenant limited has the quota max_instances=1" in program(create("two"))
        assert re.search(r"max_instances +all +1 +1\n", team.yr("tenants", "show", "limited"))
        assert re.fullmatch(r"TENANT.*\nlimited +active +1 +1 +300 +128MiB .*\n", team.yr("tenants"))
        assert "cluster's token" in team.yr("tenants", "quota", "limited", "max_instances=9", fails=True)
        second.yr("tenants", "quota", "limited", "max_instances=default")
        assert program(create("three")) == [1]


@pytest.mark.parametrize(("quota", "resource"), [("max_gpus", "GPU/.+/count"), ("max_resource.ssd", "ssd")])
def test_a_quota_bounds_cards_and_custom_resources(tmp_path, quota, resource):
    def create(amount):
        options = f"yr.InvokeOptions(custom_resources={{{resource!r}: {amount}}})"
        return f"boxes.append(Box.options({options}).invoke()) or yr.get(boxes[-1].add.invoke(1))"

    file = tmp_path / "quotas.json"
    file.write_text(json.dumps({"quotas": {"lab": {quota: 1}}}))
    machine = "--resource", "ssd=8", "-sfunction_agent.args.gpu_count=8"
    with Node(tmp_path).start("--quota_config_file", file, *machine) as node:
        with Team("lab", node).python("console.py") as program:
            program("(boxes := [])")
            assert f"{quota}=1, and this worker alone needs 2" in program(create(2))
            assert program(create(0.75)) == [1]
            assert f"{quota}=1, uses 0.75 and needs 0.5 more" in program(create(0.5))
            assert re.search(rf"{quota} +all +0.75 +1\n", node.yr("tenants", "show", "lab"))
            node.yr("tenants", "quota", "lab", f"{quota}=3")
            assert program(create(2)) == [1]
            node.crash()
            assert f"{quota}=3, uses 2.75 and needs 1 more" in program(create(1))
            node.yr("tenants", "quota", "lab", f"{quota}=1")
            until(lambda: re.search(rf"{quota} +all +0.75 +1\n", node.yr("tenants", "show", "lab")))
            node.yr("tenants", "quota", "lab", f"{quota}=0")
            until(lambda: "resources" not in shown(node, "lab"))


def test_changes_override_the_quota_file_and_survive_a_restart(tmp_path):
    file = tmp_path / "quotas.json"
    file.write_text(json.dumps({"quotas": {"lab": {"max_cpu": 1000, "max_instances": 2, "max_memory_mb": 500}}}))
    with Node(tmp_path).start("--quota_config_file", file) as node:
        lab = Team("lab", node)
        node.yr("tenants", "quota", "lab", "max_cpu=9000", "max_instances=-1")
        node.yr("tenants", "suspend", "lab")
        node.stop()
        node.start("--quota_config_file", file)
        assert "tenant lab is suspended" in lab.yr("job", "list", fails=True)
        assert shown(node, "lab")["quota"] == {"max_cpu": 9000, "max_memory_mb": 500}


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("quota lab max_gpu=1", 'there is no quota "max_gpu"'),
        ("quota lab max_cpu=-2", "from -1 to"),
        ("quota lab max_cpu=many", "is not NAME=NUMBER"),
        ("quota a/b max_cpu=1", "is not a tenant's name"),
        ("suspend misspelled", "has no token, quota, worker or data"),
        ("suspend default", "cannot be suspended or removed"),
        ("remove default --yes", "cannot be suspended or removed"),
        ("remove lab", "add --yes"),
    ],
)
def test_mistakes_are_refused(shared_nodes, command, error):
    assert error in shared_nodes["first"].yr("tenants", *command.split(), fails=True)


def test_a_tenant_is_suspended_resumed_and_removed(shared_nodes, settled_shop, tmp_path):
    first, second = shared_nodes.values()
    secret = "secret-of-sho"  # the other tenant's name begins with this one's
    before = unowned_records(first)
    with Team("sho", first).settled(tmp_path / "code") as team, team.python("console.py", node=second) as program:
        assert program("keys.set('a', '1')") == [None]
        first.yr("tenants", "suspend", "sho")
        assert "tenant sho is suspended" in team.yr("job", "list", fails=True)
        until(lambda: "suspended" in program("keys.set('a', '1')"), 30)
        until(lambda: shown(second, "sho")["workers"] == 0, 30)
        settled_shop.check_intact()

        first.yr("tenants", "resume", "sho")
        assert team.json("POST", "/invocations/sho/app-sho/web/", "{}") == secret
        assert secret in team.ask("POST", "/actors/Till-sho/one/read")[1]
        assert until(lambda: program("keys.get(['key-sho'], True)") == [[secret]], 30)
        team.yr("job", "submit", "--no-wait", "--", f"echo {secret}; sleep 3600")

        assert files_with(shared_nodes, secret)
        assert second.yr("tenants", "remove", "sho", "--yes") == "tenant sho is removed\n"
    assert "revoked" in team.yr("job", "list", fails=True)
    assert files_with(shared_nodes, secret) == []
    request_ids = Counter(tasks=2)  # of its two starts; they expire after ten minutes
    until(lambda: not unowned_records(first) - before - request_ids, 60)
    assert not re.search(r"\bsho\b", first.yr("tenants")), first.yr("tenants", "show", "sho")
    settled_shop.check_intact()

    with Team("sho", first).python("console.py") as successor:
        assert successor("keys.list_keys(''), listing('instances'), double.start(2).result(60)") == [[[], [], 4]]


def files_with(nodes, secret):
    """Leaves out the files of the records, which keep deleted values until a compaction, and the daemons' logs."""
    pattern = re.compile(secret.encode() + b"(?!p)")
    files = [file for node in nodes.values() for file in node.prefix.rglob("*") if "records" not in file.parts]
    return [
        str(file) for file in files if file.is_file() and file.suffix != ".log" and pattern.search(file.read_bytes())
    ]


def unowned_records(node):
    """Counts records without a tenant, such as those of a deleted project. Other kinds include nodes' own."""
    usage, kinds = json.loads(node.http("/yr/v1/storage"))["records"], ("tasks", "packages", "jobs", "keys", "streams")
    return Counter({row["kind"]: row["records"] for row in usage if not row.get("tenant") and row["kind"] in kinds})
