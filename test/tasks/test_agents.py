"""Pydantic AI agents in tasks, with its test models. The tests import it, because that takes seconds."""

import asyncio
import contextlib
import http.client
import json
import math
import sys

import pytest
import yr
from node import ROOT, Node, until
from yr import tasks, testing

pytestmark = [pytest.mark.long, pytest.mark.skipif(sys.version_info < (3, 11), reason="Pydantic AI needs Python 3.11")]


def new_agent(calls, **options):
    from pydantic_ai import Agent
    from pydantic_ai.models.test import TestModel
    from yr.pydantic_ai import Durability

    class CountedModel(TestModel):
        def request(self, *args, **kwargs):
            calls.append("model")
            return super().request(*args, **kwargs)

        def request_stream(self, *args, **kwargs):
            calls.append("model")
            return super().request_stream(*args, **kwargs)

    agent = Agent(CountedModel(), name="clerk", capabilities=[Durability(**options)])

    @agent.tool_plain
    def look_up(order: int) -> str:
        calls.append("look_up")
        return "a red teapot"

    @agent.tool_plain(requires_approval=True)
    async def refund(order: int) -> str:
        calls.append("refund")
        return "refunded"

    return agent


def task_of(agent):
    @yr.task(crashes=100)
    async def talk():
        result = await agent.run("Refund my order.")
        await tasks.sleep(60)
        return result.output

    return talk


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("crashes", [0, math.inf])
@pytest.mark.parametrize(("answer", "result"), [(True, "refunded"), ("too late", "too late"), (1, "denied")])
def test_requests_and_tools_run_once_and_an_approval_frees_the_worker(stream, crashes, answer, result):
    calls = []
    with testing.Simulator() as simulator:
        simulator.crash_after(times=crashes)
        run = task_of(new_agent(calls, stream=stream)).start()
        question = next(iter(run.stream())).value
        assert (question["tool"], question["args"]) == ("refund", {"order": 0})
        assert "sleeps" in run.status().reason
        run.send(question["event"], answer)
        assert result in json.loads(run.result())["refund"]
        assert calls == ["model", "look_up", *["refund"] * (answer is True), "model"]
        assert "".join(item.value.get("text", "") for item in run.stream()) == run.result() * stream


def test_a_broken_response_is_withdrawn_from_the_stream():
    from pydantic_ai import Agent
    from pydantic_ai.models.function import FunctionModel
    from yr.pydantic_ai import Durability

    failures = [ConnectionError]

    async def words(*_):
        yield "Good "
        if failures:
            raise failures.pop()
        yield "day"

    durability = Durability(stream=True, model_step={"retries": 1})
    agent = Agent(FunctionModel(stream_function=words), name="greeter", capabilities=[durability])
    with testing.Simulator():
        run = task_of(agent).start()
        assert [item.retry or item.value["text"] for item in run.stream()] == ["Good ", True, "Good ", "day"]
    assert asyncio.run(agent.run("Hello")).output == "Good day", "it also runs outside of a task"
    with pytest.raises(ValueError, match="not undo"):
        Durability(tool_step={"undo": print})


@pytest.mark.timeout(600)
def test_the_example_continues_after_a_restart(tmp_path_factory):
    node = Node(tmp_path_factory.mktemp("yr"), YR_PYTHON=sys.executable, MODEL="test")

    def post(path):
        return json.loads(node.http(f"/apps/support/web{path}", b""))

    def is_up():
        with contextlib.suppress(OSError, http.client.HTTPException):
            return "EventSource" in node.ask("GET", "/apps/support/web/")[1]

    def read_until(kind, after):
        items = []
        with node.request("GET", f"/apps/support/web/runs/{run}/stream?after={after}") as response:
            for line in response:
                items += [json.loads(line[5:])["value"]] if line.startswith(b"data:") and b'"value"' in line else []
                if items and items[-1]["type"] == kind:
                    return items
        pytest.fail(node.yr("tasks", "show", run))

    with node.start(cpu=2000):
        node.yr("deploy", ROOT / "examples" / "agent")
        run = post("/chats/ada?text=Refund")
        message, question = read_until("approval", 0)
        assert message["text"] == "Refund"
        until(lambda: "sleeps" in node.yr("tasks", "show", run))
        node.stop()
        node.start(cpu=2000)
        until(is_up)
        post(f"/runs/{run}/approvals?event={question['event']}&approved=true")
        answer = read_until("done", 2)
        assert "Order 0 is refunded." in "".join(item.get("text", "") for item in answer)
        assert post("/chats/ada?text=Thanks") == run
        assert read_until("done", 2 + len(answer))[0]["text"] == "Thanks"
        log = node.yr("tasks", "logs", run)
        assert log.count("looking up") == log.count("refunding") == 1
