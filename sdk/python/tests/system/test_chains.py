"""`yr why` follows who waits for whom, also between nodes."""

import contextlib
import json
import sys

import pytest
import yr
from node import Node, until


@pytest.fixture(scope="module")
def first(tmp_path_factory):
    """The first of two nodes. Each has a resource of its name."""
    with contextlib.ExitStack() as stack:
        nodes = {}
        for name in "first", "second":
            node = stack.enter_context(Node(tmp_path_factory.mktemp(name), YR_PYTHON=sys.executable))
            resources = ("--custom_resources", json.dumps({name: 100}))
            nodes[name] = node.start(*resources, values={"node_id": name}, join=nodes.get("first"))
        yield nodes["first"]


def relay_on(place):
    @yr.instance
    class Relay:
        def ask(self, others):
            """Waits for the same method of the next instance. Without one it waits for a key."""
            if not others:
                return bytes(yr.kv_read("release", 3600))
            return yr.get(others[0].ask.invoke(others[1:]))

    return Relay.options(yr.InvokeOptions(custom_resources={place: 1})).invoke()


def chain_of(node, id, ending):
    def explained():
        explanation = json.loads(node.yr("why", id, "-o", "json"))
        return explanation if ending in explanation["trail"][-1] else None

    return until(explained)


PLACES = [("first", "first"), ("first", "second"), ("second", "second", "first")]


@pytest.mark.parametrize("places", PLACES, ids="-".join)
def test_instances_that_wait_for_each_other_are_a_deadlock(first, places):
    with first.driver():
        head, *others = map(relay_on, places)
        call = head.ask.invoke([*others, head])
        assert chain_of(first, call.id, "this is a deadlock")["chain"] == {"deadlock": True}
        assert "this is a deadlock" in first.yr("why", head.instance_id)


def test_a_chain_ends_at_the_call_that_waits_for_something_else(first):
    with first.driver():
        head, middle, tail = map(relay_on, PLACES[2])
        call = head.ask.invoke([middle, tail])

        def reaches_the_tail():
            explanation = json.loads(first.yr("why", call.id, "-o", "json"))
            assert "deadlock" not in str(explanation)
            calls = json.loads(first.yr("list", "calls", "-o", "json"))
            waiting = {each["id"] for each in calls if "waits inside" in each["reason"]}
            return len(waiting) == 3 and all(id in str(explanation) for id in waiting)

        until(reaches_the_tail)
        yr.kv_write("release", b"now")
        assert yr.get(call) == b"now"
