"""Second holders and unreachable values in C++ and Java."""

import json

from node import Node, until
from peers import BUILT, CLASS_PATH


def run_both(node: Node, step: str) -> list[str]:
    java = ("java", "-XX:TieredStopAtLevel=1", "-cp", f"{CLASS_PATH}:{BUILT}/jars/peers.jar", "peers.Holders")
    return (node.run(BUILT / "holders", step) + node.run(*java, step)).splitlines()


def test_a_value_with_one_holder_is_unavailable_and_one_with_two_is_not(node, tmp_path):
    with Node(tmp_path / "a") as first, Node(tmp_path / "b") as second:
        first.start(values={"node_id": "a"})
        second.start(join=first, values={"node_id": "b"})
        assert run_both(second, "write") == []
        until(lambda: json.loads(first.http("/yr/v1/slots"))["unreplicated_slots"] == 0)
        second.power_off()
        errors = run_both(first, "read")
        assert [line.split()[0] for line in errors] == ["421002", "1002", "421002"]
        assert all("single" in line and "yr give-up" in line for line in errors)
        for key in ("cpp", "datasystem", "java"):
            assert first.yr("ds", "get", key) == "x" * 5000
