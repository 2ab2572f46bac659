"""Durable streams, environments and the results of background calls count toward their tenant's shares."""

import json
import os
import zipfile

import pytest
from node import Node, until
from teams import Team
from yr.datasystem import StreamClient, SubconfigType

MB = 1 << 20
ELEMENT = bytes(50_000)
AT_THE_SHARE = r"tenant \w+ has a share of .*max_disk_mb=VALUE"


@pytest.fixture(scope="module")
def wheels(tmp_path_factory):
    folder = tmp_path_factory.mktemp("wheels")
    folder.chmod(0o755)
    return folder


@pytest.fixture(scope="module")
def node(tmp_path_factory, wheels):
    with Node(tmp_path_factory.mktemp("n")).start(values={"tenants.readable_dirs": [wheels]}) as node:
        yield node


def disk_share(team):
    shares = [share for load in json.loads(team.node.http("/yr/v1/load"))["items"] for share in load.get("shares", [])]
    return next((s for s in shares if (s["tenant"], s["quota"]) == (team.name, "max_disk_mb")), {"used": 0})


def open_stream(team, name="events"):
    port = int(team.node.session()["cluster_info"]["for-join"]["ds_worker.port"])
    client = StreamClient("127.0.0.1", port, token=team.token)
    client.init()
    producer = client.create_producer(name, durable=True)
    return producer, client.subscribe(name, "reader", SubconfigType.STREAM.value, persistent=True)


def store(producer, count):
    for _ in range(count):
        producer.send(ELEMENT)
        producer.flush()


def can_store(producer):
    try:
        store(producer, 1)
    except RuntimeError:
        return False
    return True


def consume(consumer):
    while elements := consumer.receive_any(200):
        consumer.ack(elements[-1].get_id())


def test_a_durable_stream_stops_at_the_quota_until_it_is_consumed(node):
    lab, shop = Team("lab", node), Team("shop", node)
    node.yr("tenants", "quota", "lab", "max_disk_mb=1")
    producer, consumer = open_stream(lab)
    with pytest.raises(RuntimeError, match=AT_THE_SHARE):
        store(producer, 100)
    store(open_stream(shop)[0], 40)
    assert MB <= disk_share(lab)["used"] < 1.2 * MB
    node.crash()
    until(lambda: MB <= disk_share(lab)["used"] < 1.2 * MB)
    producer, consumer = open_stream(lab)
    consume(consumer)
    until(lambda: can_store(producer))


def test_the_file_of_a_consumed_stream_makes_room_for_another_stream(node):
    team = Team("several", node)
    node.yr("tenants", "quota", "several", "max_disk_mb=1")
    first, consumer = open_stream(team, "first")
    store(first, 15)
    consume(consumer)
    second, _ = open_stream(team, "second")
    for _ in range(15):
        until(lambda: can_store(second))


def test_a_tenant_has_a_share_of_the_disk_by_default(node):
    team = Team("unlimited", node)
    store(open_stream(team)[0], 1)
    disk = os.statvfs(node.data)
    assert disk_share(team)["limit"] == pytest.approx(disk.f_bavail * disk.f_frsize / 2, rel=0.1, abs=1000 * MB)


@pytest.mark.edition("0.5")
def test_in_edition_0_5_a_tenant_has_no_share_of_the_disk(tmp_path):
    with Node(tmp_path).start() as node:
        team = Team("lab", node)
        store(open_stream(team)[0], 1)
        assert disk_share(team)["limit"] == -1


def test_results_of_background_calls_count_as_stored_bytes(node, tmp_path):
    team = Team("callers", node)
    (tmp_path / "app.py").write_text("def handler(event, context):\n    return 'x' * 700_000\n")
    team.yr("deploy", tmp_path / "app.py:handler", "--name", "app/large")
    node.yr("tenants", "quota", "callers", "max_stored_mb=1")

    def call():
        status, text = team.ask("POST", "/invocations/callers/app/large/", "{}", **{"X-Invoke-Type": "async"})
        if status == 202:  # an accepted call gets its result, also beyond the quota
            path = "/serverless/v1/functions/async-results/" + json.loads(text)["requestId"]
            until(lambda: team.json("GET", path)["status"] == "completed")
        return text

    assert "requestId" in call()
    until(lambda: "max_stored_mb=VALUE" in call())


@pytest.mark.long
def test_environments_in_use_fill_the_share_and_unused_ones_go(node, wheels):
    def create(name):
        path = wheels / f"{name}-1-py3-none-any.whl"
        with zipfile.ZipFile(path, "w") as wheel:
            wheel.writestr(f"{name}.bin", bytes(2 * MB))
            wheel.writestr(f"{name}-1.dist-info/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1")
            wheel.writestr(f"{name}-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true")
            wheel.writestr(f"{name}-1.dist-info/RECORD", "")
        options = f"on(runtime_env={{'pip': ['--no-index', {str(path)!r}]}})"
        return program(f"yr.get(({name} := Box.options({options}).invoke()).add.invoke(1))")

    team = Team("installers", node)
    node.yr("tenants", "quota", "installers", "max_disk_mb=1")
    with team.python("console.py") as program:
        assert create("first") == [1]
        assert disk_share(team)["used"] >= 2 * MB
        assert "max_disk_mb=VALUE" in create("second")
        program("first.terminate()")
        until(lambda: create("third") == [1], 240)
    node.yr("tenants", "remove", "installers", "--yes")
    assert disk_share(team)["used"] == 0
