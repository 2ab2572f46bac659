"""A drain moves an application with its lasting folders, or refuses and leaves it serving."""

from __future__ import annotations

import json

from node import until
from test_lasting_backups import ACTOR, TASK, Machine, Machines, machine, top

__all__ = ["machine", "top"]  # fixtures


def states(at: Machine) -> dict[str, str]:
    return {node["id"]: node["state"] for node in json.loads(at.yr("nodes", "-o", "json"))}


def test_a_drain_moves_an_application_or_refuses_at_once(machine: Machines) -> None:
    a = machine("a").boot()
    a.deploy()
    assert "no other ready node" in a.yr("drain", "a", fails=True)
    assert states(a) == {"a": "ready"} and a.call() == ["a", 1]

    b = machine("b").boot(join=a)
    a.yr("cordon", "a")
    assert [a.call(TASK), a.call(ACTOR)] == [["a", 2], ["a", 3]], "new workers start in spite of the cordon"
    assert "application shop moves to node b with its lasting folders" in a.said("drain", "a")
    assert [a.call(), a.call(TASK), a.call(ACTOR)] == [["b", 4], ["b", 5], ["b", 6]]

    a.yr("uncordon", "a")
    a.deploy(on="b")
    assert "its lasting-node names that node" in a.yr("drain", "b", fails=True)
    assert states(a) == {"a": "ready", "b": "ready"} and a.call() == ["b", 7]

    b.stop("--no-handover")
    until(lambda: "degraded" in a.yr("apps", "list"))
