"""Sends the values of a seed along each path of a real node, and records what arrives."""

from __future__ import annotations

import contextlib
import importlib
import itertools
import json
import os
import pickle
import signal
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from functools import partial
from pathlib import Path
from typing import Any

import yr
from node import Node
from peers import CLASS_PATH, CPP_SDK
from yr import actors

from . import model, sources
from .model import Record, Type

LANGUAGES = {"python": "python3", "go": "go1.26", "cpp": "cpp11", "java": "java1.8"}  # with their runtimes
EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
TURNS = 5  # values of each record


@dataclass
class Trip:
    """The sender and the receiver are languages, or "tasks" for Python's tasks and actors."""

    path: str
    sender: str
    receiver: str
    record: Record
    sent_as: Type
    read_as: Type
    value: Any
    arrived: Any = None
    error: str = ""


def urn(language: str, build: str) -> str:
    return f"sn:cn:yrk:default:function:0-{build}-{language}:$latest"


def build_of(record: Record) -> str:
    """Returns the build that has a record's old type."""
    return "old" if record.change else "new"


def in_python(of: Type, value: Any, as_record: Callable[[Type, dict[str, Any]], Any]) -> Any:
    if value is None:
        return None
    if of.kind == "optional":
        return in_python(of.parts[0], value, as_record)
    if of.kind == "record":
        return as_record(of, {name: in_python(part, value[name], as_record) for name, part in of.fields})
    if of.kind == "list":
        return [in_python(of.parts[0], item, as_record) for item in value]
    if of.kind == "map":
        return {key: in_python(of.parts[1], item, as_record) for key, item in value.items()}
    if of.kind in ("time", "duration"):
        return (EPOCH if of.kind == "time" else timedelta()) + timedelta(microseconds=value // 1000)
    return value


def text_of(trip: Trip) -> str:
    """Returns the value as the sender's program reads it. Python passes lists to C++, as the manual says."""
    if trip.sender == "tasks":
        value = in_python(trip.sent_as, trip.value, lambda of, fields: (f"T{of.index}", fields))
    elif trip.sender == "python":
        value = in_python(trip.sent_as, trip.value, lambda _, d: list(d.values()) if trip.receiver == "cpp" else d)
    else:
        return model.words(trip.sent_as, trip.value)
    return pickle.dumps(value).hex()


def finish(trip: Trip, send: Callable[[], str]) -> Trip:
    try:
        shown = send()
    except Exception as e:  # the verdict decides whether it is right
        trip.error = f"{type(e).__name__}: {e}"
        return trip
    if trip.receiver in ("python", "tasks"):
        trip.arrived = pickle.loads(bytes.fromhex(shown))
    else:
        trip.arrived = model.parse(trip.read_as, iter(shown.split()))
    return trip


class Run:
    def __init__(self, seed: int, folder: Path, retyped: str = "") -> None:
        self.generator = model.Generator(seed, retyped)
        self.records = self.generator.records
        self.folder = folder
        self.keys = itertools.count()
        # Saved state needs two processes for each record and language, so it gets one record of each change.
        self.held = list({record.change: record for record in self.records}.values())

    def trips(self) -> list[Trip]:
        self.compile()
        with self.cluster():
            return [*self.calls(), *self.tasks(), *self.states()]

    def compile(self) -> None:
        held = {record.new.index for record in self.held}
        builds = {"new": [r.new for r in self.records], "old": [r.old for r in self.records if r.change]}
        each = [sources.compilers(self.folder / build, records, held) for build, records in builds.items()]
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(lambda compiler: compiler(), itertools.chain(*zip(*each))))

    @contextlib.contextmanager
    def cluster(self) -> Iterator[None]:
        """The code of the build "moving" is behind a link, which goes from the old build to the new one."""
        (self.folder / "moving").symlink_to("old")
        services = []
        for build in "old", "new", "moving":
            functions = {
                name: {"runtime": runtime, "codePath": str(self.folder / build / name)}
                for name, runtime in LANGUAGES.items()
            }
            functions["go"]["handler"] = "peer"
            services.append({"service": build, "kind": "yrlib", "functions": functions})
        (self.folder / "services.yaml").write_text(json.dumps(services))
        modules = str(self.folder / "new" / "python")
        with contextlib.ExitStack() as stack:
            node = stack.enter_context(Node(self.folder, YR_CPP_SDK=str(CPP_SDK), YR_JAVA_RUNTIME=str(CLASS_PATH)))
            node.start("-p", self.folder / "services.yaml", cpu=64000, memory=64000)
            sys.path.insert(0, modules)
            stack.callback(sys.path.remove, modules)
            self.python = importlib.import_module("generated")
            stack.callback(sys.modules.pop, "generated")
            yr.init(yr.Config(server_address=node.bus, load_paths=[modules], recycle_time=300))
            stack.callback(yr.finalize)
            yield

    def call(self, language: str, build: str, name: str, *arguments: object) -> Any:
        """This process is Python's program."""
        if language == "python" and name in ("act", "put"):
            return getattr(self.python, name)(*arguments)
        if language == "java" and name in ("act", "put"):
            return yr.get(yr.java_function("values.Peer", name, urn(language, build)).invoke(*arguments))
        return yr.get(self.python.function(language, name, urn(language, build)).invoke(*arguments))

    def values(self, of: Type, sender: str) -> Iterator[Any]:
        """Python's times have microseconds, and C++ has no type for a duration."""
        if sender != "cpp" or "duration" not in of.kinds():
            for turn in range(TURNS):
                value = self.generator.value(of, turn)
                yield model.in_microseconds(of, value) if sender in ("python", "tasks") else value

    def calls(self) -> Iterator[Trip]:
        for record, sender, receiver in itertools.product(self.records, LANGUAGES, LANGUAGES):
            paths = {"argument": self.argument, "result": self.result, "object": self.put_object}
            if {sender, receiver} <= {"cpp", "java"}:  # the others have keys of bytes only
                paths["key"] = self.key
            read_as = record.old if receiver == "python" else record.new
            for value, path in itertools.product(self.values(record.old, sender), paths):
                trip = Trip(path, sender, receiver, record, record.old, read_as, value)
                yield finish(trip, partial(paths[path], trip, build_of(record), record.old.index))

    def argument(self, trip: Trip, build: str, index: int) -> str:
        return self.call(
            trip.sender, build, "act", "pass", index, trip.receiver, urn(trip.receiver, "new"), text_of(trip)
        )

    def result(self, trip: Trip, build: str, index: int) -> str:
        return self.call(
            trip.receiver, "new", "act", "fetch", index, trip.sender, urn(trip.sender, build), text_of(trip)
        )

    def put_object(self, trip: Trip, build: str, index: int) -> str:
        (ref,) = self.call(trip.sender, build, "put", index, text_of(trip))
        return self.call(trip.receiver, "new", f"show{index}", ref)

    def key(self, trip: Trip, build: str, index: int) -> str:
        key = f"key{next(self.keys)}"
        self.call(trip.sender, build, "act", "write", index, "", key, text_of(trip))
        return self.call(trip.receiver, "new", "act", "read", index, "", key, "")

    def tasks(self) -> Iterator[Trip]:
        """Tasks and actors have the new build, so their results go from the new type to the old one."""
        self.python.take.deploy()
        self.python.give.deploy()
        actors.register(self.python.Desk)
        for record, language, place in itertools.product(self.records, ("go", "java"), ("task", "actor")):
            act = partial(self.call, language, build_of(record), "act")
            for value in self.values(record.old, language):
                trip = Trip(f"{place} argument", language, "tasks", record, record.old, record.new, value)
                yield finish(trip, partial(act, "take", record.old.index, "", place, text_of(trip)))
            for value in self.values(record.new, "tasks"):
                trip = Trip(f"{place} result", "tasks", language, record, record.new, record.old, value)
                yield finish(trip, partial(act, "give", record.old.index, "", place, text_of(trip)))

    def states(self) -> Iterator[Trip]:
        """Each instance saves a value and is killed. It restarts with the new build."""
        saved = []
        for record, language in itertools.product(self.held, LANGUAGES):
            if language != "python" or not record.change:
                value = self.generator.random.choice(list(self.values(record.old, language)))
                trip = Trip("state", language, language, record, record.old, record.new, value)
                holder = self.holder(language, "moving" if record.change else "new", record.old.index)
                saved.append((trip, holder, holder.Keep.invoke(text_of(trip))))
        pids = yr.get([pid for _, _, pid in saved])
        (self.folder / "moving").unlink()
        (self.folder / "moving").symlink_to("new")
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        for trip, shown in [(trip, holder.Show.invoke()) for trip, holder, _ in saved]:
            yield finish(trip, partial(yr.get, shown))

    def holder(self, language: str, build: str, index: int) -> Any:
        where, name = urn(language, build), f"Holder{index}"
        if language == "python":
            declared = yr.instance(self.python.Holder)
        elif language == "go":
            declared = yr.go_instance_class(name.lower(), where)
        elif language == "cpp":
            declared = yr.cpp_instance_class(name, f"{name}::create", where)
        else:
            declared = yr.java_instance_class(f"values.Generated${name}", where)
        return declared.options(yr.InvokeOptions(recover_retry_times=1)).invoke()
