"""The REST routes of openYuanrong's dashboard."""

from __future__ import annotations

import json

from cluster import Shop


def test_resources_and_instances(shop: Shop) -> None:
    get = shop.cluster.get
    reply = get("/api/v1/logical-resources/summary")
    assert (reply["code"], reply["msg"]) == (0, "succeed")
    assert (reply["data"]["cap_cpu"], reply["data"]["cap_mem"], reply["data"]["proxy_num"]) == (8000, 16384, 1)
    assert 0 < reply["data"]["alloc_cpu"] < 8000
    tree = get("/api/v1/components")["data"]
    assert [(node["hostname"], node["status"]) for node in tree["nodes"]] == [("node-1", "healthy")]
    assert tree["components"]["node-1"][0]["status"] == "alive"

    (waiting,) = [one for one in get("/api/v1/instances")["data"] if one["required_cpu"] == 7900]
    assert (waiting["status"], waiting["ip"], waiting["node_id"]) == ("scheduling", "127.0.0.1", "node-1")
    assert get("/api/v1/instances/" + waiting["id"])["data"]["job_id"] == waiting["job_id"]
    counts = get("/api/v1/instances/summary")["data"]
    assert counts["total"] > counts["running"] + counts["exited"] + counts["fatal"] > 0
    demands = get("/api/cluster_status?format=1")["data"]["clusterStatus"]
    assert demands.startswith("Resources:\nDemands:\n{'CPU':7.90, 'memory':")
    assert demands.endswith("}: 1+ pending tasks/actors")

    status, text = shop.cluster.ask("GET", "/api/v1/instances/none")
    assert (status, json.loads(text)["code"], json.loads(text)["msg"]) == (500, 2002, "fail")
    assert shop.cluster.ask("PUT", "/api/serve/applications", body="{}")[0] == 501
    assert "nightly" in [job["submission_id"] for job in get("/api/jobs/")]


def test_logs(shop: Shop) -> None:
    ask, logs = shop.cluster.ask, shop.cluster.prefix / "latest" / "logs"
    (logs / "lines.log").write_text("zero\none\ntwo\nthree")
    (logs / "link.log").symlink_to(shop.cluster.prefix / "data" / "token")
    assert "lines.log" in shop.cluster.get("/api/logs/list")["data"]["node-1"]
    assert ask("GET", "/api/logs?filename=lines.log&start_line=1&end_line=3") == (200, "one\ntwo\n")
    assert ask("GET", "/api/logs/download?filename=lines.log") == (200, "zero\none\ntwo\nthree")
    files = shop.cluster.get("/api/logs/list?submission_id=nightly")["data"]["node-1"]
    assert "counting the stock" in "".join(ask("GET", f"/api/logs?filename={name}")[1] for name in files)
    for name in ("link.log", "..%2Flogs%2Flines.log", "..%2Fsession.json"):
        assert ask("GET", f"/api/logs?filename={name}")[0] == 500
        assert ask("GET", f"/yr/v1/logfiles/{name}")[0] == 404


def test_status_has_the_same_endpoints_in_json_and_in_its_table(shop: Shop) -> None:
    table = shop.cluster.yr("status").partition("Endpoints:\n")[2].partition("  Topology:")[0]
    rows = dict(line.strip().partition(" (log in")[0].split(": ", 1) for line in table.splitlines())
    assert rows == shop.cluster.endpoints
    assert {"multinode", "dashboard"} <= set(rows)
