"""What Spawn's Python SDK can ask of its proxy: `spawn_app.py host [PROXY_PORT]`, then `spawn_app.py call`."""

from __future__ import annotations

import os
import sys
import time
from typing import Any

from google.protobuf.wrappers_pb2 import StringValue
from spawn.eigr.functions.actors.api.actor import Actor
from spawn.eigr.functions.actors.api.context import Context
from spawn.eigr.functions.actors.api.sdk import Spawn
from spawn.eigr.functions.actors.api.settings import ActorSettings, Kind
from spawn.eigr.functions.actors.api.value import Value
from spawn.eigr.functions.actors.api.workflows.broadcast import Broadcast
from spawn.eigr.functions.actors.api.workflows.effect import Effect
from spawn.eigr.functions.actors.api.workflows.forward import Forward
from spawn.eigr.functions.actors.api.workflows.pipe import Pipe

SYSTEM = "spawn-system"
joe = Actor(settings=ActorSettings(name="joe", channel="test", snapshot_timeout=100, tags={"team": "red"}))
person = Actor(settings=ActorSettings(name="person", kind=Kind.UNNAMED))
pool = Actor(settings=ActorSettings(name="pool", kind=Kind.POOLED, stateful=False))


def add(request: StringValue, ctx: Context) -> Value:
    words = StringValue(value=f"{ctx.state.value} {request.value}" if ctx.state else request.value)
    return Value().of(words, words).reply(checkpoint=True)


for each in (joe, person, pool):
    each.action("add")(add)


@joe.timer_action(every=1000)
def tick(ctx: Context) -> Value:
    return Value().broadcast(Broadcast("test", "add", StringValue(value=ctx.tags["team"]))).noreply()


@joe.action("effect")
def effect(request: StringValue, ctx: Context) -> Value:
    return Value().effect(Effect("add", SYSTEM, "ann", "person", request)).noreply()


@joe.action("forward")
def forward(request: StringValue, ctx: Context) -> Value:
    return Value().forward(Forward("mike", "add")).noreply()


@joe.action("pipe")
def pipe(request: StringValue, ctx: Context) -> Value:
    return Value().response(StringValue(value=request.value.upper())).pipe(Pipe("mike", "add")).reply(checkpoint=True)


@person.action("set")
def replace(request: StringValue, ctx: Context) -> Value:
    return Value().of(request, request).reply()


@joe.action("fail")
def fail(request: StringValue, ctx: Context) -> Value:
    raise ValueError(request.value)


def host() -> None:
    app = Spawn().host("127.0.0.1")
    if sys.argv[2:]:
        app.port(8091).proxy_port(int(sys.argv[2]))
    app.actor_system(SYSTEM).add_actor(joe).add_actor(person).add_actor(pool).start()
    print(
        "ready",
        os.getpid(),
        *("127.0.0.1:" + os.environ[v] for v in ("PROXY_HTTP_PORT", "USER_FUNCTION_PORT")),
        flush=True,
    )


def ask(name: str, action: str, word: str = "", **how: Any) -> str:
    status, result = Spawn.create_actor_ref(SYSTEM, name).invoke(action, StringValue(value=word), **how)
    return str(result.value if result else status)


def call() -> None:
    Spawn.create_actor_ref(SYSTEM, "mike", parent="person")
    assert ask("mike", "add", "one") == "one"
    assert ask("mike", "add", "two", async_mode=True) == "ok"
    assert ask("joe", "forward", "three") == "one two three"
    assert ask("joe", "pipe", "four") == "one two three FOUR"
    assert ask("joe", "effect", "five") == "ok"
    assert ask("pool", "add", "six", pooled=True) == "six"
    assert [ask("joe", "fail"), ask("joe", "none"), ask("nobody", "add")] == ["error", "error", "actor_not_found"]
    Spawn.create_actor_ref(SYSTEM, "mike", parent="person", state_revision=1)
    assert ask("mike", "get") == "one"
    deadline = time.monotonic() + 30
    while ask("ann", "get") != "five" or "red red" not in ask("joe", "get"):
        assert time.monotonic() < deadline
        time.sleep(0.2)


if __name__ == "__main__":
    {"host": host, "call": call}[sys.argv[1]]()
