"""A support agent that refunds an order once a person has approved. Each conversation is one task."""

import os

import yr
from pydantic_ai import Agent
from yr.pydantic_ai import Durability

# The model "test" needs no key. It calls every tool, and answers with their results.
agent = Agent(os.environ.get("MODEL", "test"), name="support", capabilities=[Durability(stream=True)])


@agent.tool_plain
def look_up(order: int) -> str:
    """Return what an order contains."""
    print("looking up", order)
    return f"Order {order} is a teapot for 25 euros."


@agent.tool_plain(requires_approval=True)
async def refund(order: int) -> str:
    """Refund an order."""
    print("refunding", order, "with the idempotency key", yr.tasks.step_key())
    return f"Order {order} is refunded."


@yr.task(retries=3, memory=512)
async def chat(history: list) -> None:
    message = await yr.tasks.wait_for("message")
    yr.tasks.emit({"type": "message", "text": message})
    result = await agent.run(message, message_history=history)
    yr.tasks.emit({"type": "done"})
    yr.tasks.restart(result.all_messages())  # the next turn replays nothing
