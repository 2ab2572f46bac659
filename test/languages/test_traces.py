"""A trace goes on through C++ and Java."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
import yr
from node import until
from opentelemetry.sdk.trace import TracerProvider
from peers import urn

pytestmark = pytest.mark.usefixtures("driver")


def chains(node, trace_id, count):
    """Wait for so many spans; return, for each, its name after those of its ancestors."""
    spans = {}

    def arrived():
        trace = json.loads(node.http(f"/yr/v1/traces/{trace_id}?local=1"))
        spans.update((span["id"], span) for span in trace["spans"])
        return len(spans) >= count

    def chain(span):
        return (*chain(spans[span["parent"]]), span["name"]) if span["parent"] in spans else (span["name"],)

    until(arrived)
    return sorted(map(chain, spans.values()))


@pytest.mark.parametrize("concurrency", [1, 4])
@pytest.mark.parametrize("language", ["cpp", "java"])
def test_a_nested_call_is_a_child_of_its_own_caller(node, language, concurrency):
    if language == "cpp":
        bump = yr.cpp_function("bump_java", urn("cpp"))
        counter = yr.java_instance_class("peers.Counter", urn("java")).invoke(0)
    else:
        bump = yr.java_function("peers.Peer", "bump_cpp", urn("java"))
        counter = yr.cpp_instance_class("Counter", "Counter::create", urn("cpp")).invoke(0)
    bump = bump.options(yr.InvokeOptions(concurrency=concurrency, max_instances=1))
    tracer, calls = TracerProvider().get_tracer("test"), {}
    for _ in range(12):
        with tracer.start_as_current_span("outer") as span:
            calls[f"{span.context.trace_id:032x}"] = bump.invoke(counter)
        yr.wait([bump.invoke(counter)], timeout=0)  # in no trace
    yr.get(list(calls.values()))
    for trace_id in calls:
        _, (outer, inner) = chains(node, trace_id, 2)
        assert "bump_" in outer
        assert inner.endswith("add")
    counter.terminate()


@pytest.mark.parametrize("language", ["cpp", "java"])
def test_a_service_passes_its_trace_on(node, language):
    ids = [f"{len(language):016x}{n:016x}" for n in range(8)]
    with ThreadPoolExecutor(8) as threads:
        for id in ids:
            threads.submit(node.call, language, {"target": "python"}, {"Traceparent": f"00-{id}-{'1' * 16}-01"})
    for id in ids:
        found = chains(node, id, 4)
        assert (f"POST greeters/{language}", "POST greeters/python", "invoke greeters/python") in found
        assert (f"POST greeters/{language}", f"invoke greeters/{language}") in found
