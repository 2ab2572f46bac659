"""What the tools and output functions of a Pydantic AI agent may do in a task."""

import dataclasses
import math

import pytest
import yr
from test_agents import new_agent, pytestmark  # noqa: F401
from yr import tasks, testing


@pytest.fixture(autouse=True)
def simulator():
    with testing.Simulator() as simulator:
        yield simulator


def agent_with(*tools, model="test", name="boss", **options):
    from pydantic_ai import Agent
    from yr.pydantic_ai import Durability

    return Agent(model, name=name, tools=tools, capabilities=[Durability()], **options)


def start(agent, deps=list, **options):
    @yr.task(crashes=100, **options)
    async def talk():
        result = await agent.run("Go", deps=deps())
        await tasks.sleep(60)
        return result.output

    return talk.start()


def delegating_to(agent):
    async def delegate() -> str:
        return (await agent.run("Help")).output

    return agent_with(delegate)


@pytest.mark.parametrize("crashes", [0, math.inf])
def test_a_delegate_repeats_nothing_and_sleeps_for_its_approval(simulator, crashes):
    calls = []
    simulator.crash_after(times=crashes)
    run = start(delegating_to(new_agent(calls)), nested_steps=True)
    question = next(iter(run.stream())).value
    assert "sleeps" in run.status().reason
    run.send(question["event"], True)
    assert "refunded" in run.result()
    assert calls == ["model", "look_up", "refund", "model"]
    assert [item.value["type"] for item in run.stream()] == ["approval", "decision"]


@pytest.mark.edition("0.4")
def test_the_tools_of_a_delegate_have_their_own_keys_or_are_stopped():
    async def flight() -> None:
        keys.append(tasks.step_key())

    async def hotel() -> None:
        keys.append(tasks.step_key())

    keys, agent = [], delegating_to(agent_with(flight, hotel, name="travel"))
    with pytest.raises(tasks.Failed, match="NestedStep: tool hotel"):
        start(agent).result()
    start(agent, nested_steps=True).result()
    assert len(keys) == len(set(keys)) == 3


async def ask_async() -> str:
    return await tasks.wait_for("answer")


def ask_in_a_thread() -> str:
    return tasks.wait_for("answer")


@pytest.mark.parametrize(("tool", "state"), [(ask_async, "waiting"), (ask_in_a_thread, "running")])
def test_a_tool_waits_for_an_event(tool, state):
    run = start(agent_with(tool), nested_steps=True)
    assert run.status().state == state
    run.send("answer", "blue")
    assert "blue" in run.result()


@dataclasses.dataclass
class Cart:
    cents: list = dataclasses.field(default_factory=list)


@pytest.mark.parametrize("exemption", [{}, {"durable": False}, {"metadata": {"yr": False}}])
def test_a_change_of_deps_is_replayed_or_reported(exemption):
    from pydantic_ai import RunContext, Tool

    async def add(ctx: RunContext[Cart]) -> None:
        ctx.deps.cents.append(800)

    async def bill(ctx: RunContext[Cart]) -> None:
        billed.append(sum(ctx.deps.cents))

    billed = []
    run = start(agent_with(Tool(add, **exemption), Tool(bill, requires_approval=True)), Cart)
    run.send(next(iter(run.stream())).value["event"], True)
    if exemption:
        run.result()
    else:
        with pytest.raises(tasks.Failed, match=r"ChangedArgument: ctx\.deps"):
            run.result()
    assert billed == ([800] if exemption else [])


def test_an_output_function_runs_once():
    def file_ticket(number: int) -> str:
        filed.append(number)
        return "filed"

    filed = []
    assert (start(agent_with(output_type=file_ticket), nested_steps=True).result(), filed) == ("filed", [0])


@pytest.mark.parametrize("is_delegate", [False, True])
@pytest.mark.parametrize("unusable", ["not a number", -1])
def test_a_retry_asks_again_after_an_unusable_answer(unusable, is_delegate):
    from pydantic_ai import ModelResponse, ModelRetry, TextPart, ToolCallPart
    from pydantic_ai.models.function import FunctionModel

    async def pay(cents: int) -> None:
        if cents < 0:
            raise ModelRetry("give a positive amount")
        paid.append(cents)

    async def model(*_):
        return ModelResponse([ToolCallPart("pay", {"cents": answers.pop(0)}, "id") if answers else TextPart("done")])

    paid, answers = [], [1, unusable, unusable, 2]
    agent = agent_with(pay, model=FunctionModel(model), name="payer")
    run = start(delegating_to(agent), nested_steps=True) if is_delegate else start(agent, retries=1)
    if is_delegate:  # the error is in the default no_retry of the tool's step
        assert "exceeded max retries" in run.status().error
        run.retry()
    assert "done" in run.result()
    assert (paid, run.status().attempts) == ([1, 2], 2)
