"""Restate's side of beside_restate.py and from_kafka.py, which Granian serves."""

import os

import restate

steps = restate.Service("Steps")
flow = restate.Workflow("Flow")
counter = restate.VirtualObject("Counter")


async def add(n: int, more: int) -> int:
    return n + more


async def three_steps(ctx: restate.Context, n: int) -> int:
    for more in (1, 1, -2):
        n = await ctx.run_typed("add", add, n=n, more=more)
    return n


steps.handler("run")(three_steps)
flow.main("run")(three_steps)


@counter.handler("add")
async def count(ctx: restate.ObjectContext, request: dict[str, int]) -> int:
    ctx.set("total", (await ctx.get("total") or 0) + request["n"])
    return request["n"]


marks = restate.Service("Marks")
marks_file = os.open(os.environ.get("MARKS", os.devnull), os.O_WRONLY | os.O_APPEND)


async def mark(n: int) -> int:
    os.write(marks_file, b".")
    return n


@marks.handler("run")
async def one_step(ctx: restate.Context, n: int) -> int:
    return await ctx.run_typed("mark", mark, n=n)


app = restate.app(services=[steps, flow, counter, marks])
