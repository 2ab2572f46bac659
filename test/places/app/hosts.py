"""The kinds of code that run a place. As a script, this is the program: hosts.py HOST PLACE NAME."""

from __future__ import annotations

import asyncio
import json
import multiprocessing
import os
import sys
from multiprocessing.pool import ThreadPool
from typing import Any

import yr
from places import PLACES, Outcomes
from yr import actors


def visit(place: str, name: str) -> Outcomes:
    return PLACES[place](name)


in_function = yr.invoke(visit)  # of a program


def in_service(event: dict[str, str], context: Any) -> dict[str, Outcomes]:
    return {"outcomes": visit(event["place"], event["name"])}


async def in_async_service(event: dict[str, str], context: Any) -> dict[str, Outcomes]:
    """The main thread of this service sleeps in an event loop."""
    # A child that is forked from a thread of ThreadPoolExecutor fails at its exit, because it joins that thread.
    with ThreadPool(1) as pool:
        return await asyncio.to_thread(pool.apply, in_service, (event, context))


def identity(event: object, context: Any) -> dict[str, str]:
    """Return the variables by which a program names the worker that has started it."""
    return {name: os.environ[name] for name in ("YR_RUNTIME_ID", "YR_RELEASE_PREFIX")}


@yr.task(retries=0)
def in_task(place: str, name: str) -> Outcomes:
    return visit(place, name)


@yr.step
def visit_in_step(place: str, name: str) -> Outcomes:
    return visit(place, name)


@yr.task(retries=0)
def in_step(place: str, name: str) -> Outcomes:
    return visit_in_step(place, name)


@yr.step
def identify_in_step() -> list[Any]:
    def identity() -> list[str]:
        return [yr.tasks.current().id, yr.tasks.step_key()]  # type: ignore[union-attr]

    receiver, sender = multiprocessing.Pipe()
    child = multiprocessing.get_context("fork").Process(target=lambda: sender.send(identity()))
    child.start()
    sender.close()
    child.join()
    return [identity(), receiver.recv()]


@yr.task(retries=0)
def identify() -> list[Any]:
    return identify_in_step()


class Visitor(actors.Actor[dict]):  # type: ignore[type-arg]
    def visit(self, place: str, name: str) -> Outcomes:
        return visit(place, name)


def connect() -> None:
    """A program names its edition and its tenant in the code. A command of the release has them from its release."""
    if "YR_RELEASE" in os.environ:
        yr.init()
    else:
        yr.init(yr.Config(tenant_id="team"), edition="0.6")


if __name__ == "__main__":
    import hosts  # the function travels by this name

    host, place, name = sys.argv[1:]
    connect()
    if host == "function":
        variables = {variable: os.environ[variable] for variable in ("YR_APPLICATION", "OUTCOMES")}
        print(json.dumps(yr.get(hosts.in_function.with_options(env=variables).invoke(place, name))))
    else:
        print(json.dumps(visit(place, name)))
