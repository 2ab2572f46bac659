"""The program of test_libraries.py: with_libraries.py CHECK FOLDER."""

import asyncio
import sys
import time
from pathlib import Path

import yr
from yr import tasks

SERVER = """
import asyncio, os, pathlib, fastmcp
server, folder = fastmcp.FastMCP("orders"), pathlib.Path(__file__).parent

@server.tool
async def look_up() -> str:
    (folder / f"call-{os.urandom(8).hex()}").touch()
    while not (folder / "gate").exists():
        await asyncio.sleep(0.02)
    return "a teapot"

server.run(show_banner=False)
"""
agents = {}


def until(condition, run):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline and run.status().state != "failed", run.status()
        time.sleep(0.05)


def wake(run, event):
    until(lambda: "sleeps" in run.status().reason, run)
    run.send(event, True)
    return run.result(120)


@yr.step
async def echo(value, seconds=0):
    await asyncio.sleep(seconds)
    return value


async def race():
    approval = asyncio.ensure_future(tasks.wait_for("go"))
    done, _ = await asyncio.wait({asyncio.create_task(echo(n, n % 3 / 100)) for n in range(8)})
    seen = [one.result() for one in done]
    await asyncio.to_thread(time.sleep, 0.01)
    try:
        await asyncio.wait_for(echo(0, 3600), 0.05)
    except asyncio.TimeoutError:
        seen.append("timeout")
    recorded, was_early = await yr.step(key=lambda _: 0)(echo.__wrapped__)((seen, not approval.done()))
    return type(asyncio.get_running_loop()).__module__, await approval, was_early, recorded == seen


def sleeps_under_uvloop(_):
    import uvloop

    @yr.task(strict=True)
    def with_policy():
        asyncio.set_event_loop_policy(uvloop.EventLoopPolicy())
        return race()

    @yr.task(strict=True)
    def with_own_loop():
        return uvloop.run(race())

    for task in with_policy, with_own_loop:
        assert (result := wake(task.start(), "go")) == ("uvloop", True, True, True), result


@yr.task(strict=True, worker_concurrency=4, memory=1024)
async def chat(server):
    from pydantic_ai import Agent, Tool
    from pydantic_ai.mcp import MCPToolset
    from yr.pydantic_ai import Durability

    if not agents:
        refund = Tool(lambda: "refunded", name="refund", requires_approval=True)
        orders = MCPToolset(server, id="orders", init_timeout=120)
        agents[server] = Agent("test", name="support", tools=[refund], toolsets=[orders], capabilities=[Durability()])
    return (await agents[server].run("Refund my order")).output


def chats_share_an_mcp_server(folder):
    def calls():
        return len(list(folder.glob("call-*")))

    (folder / "server.py").write_text(SERVER)
    opener = chat.start(folder / "server.py")
    until(lambda: calls() == 1, opener)
    other = chat.start(folder / "server.py")
    until(lambda: calls() == 2, other)
    opener.cancel()
    until(lambda: opener.status().state == "cancelled", opener)
    (folder / "gate").touch()
    for run in other, None:
        run = run or chat.start(folder / "server.py")  # which opens the session again
        assert "a teapot" in wake(run, next(iter(run.stream())).value["event"])
        assert run.status().attempts == 1
    assert calls() == 3


if __name__ == "__main__":
    yr.init()
    globals()[sys.argv[1]](Path(sys.argv[2]))
