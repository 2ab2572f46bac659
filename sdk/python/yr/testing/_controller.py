"""Simulates the controller of tasks: the routes and rules of workloads/tasks, over records in memory."""

from __future__ import annotations

import collections
import dataclasses
import hashlib
import json
import math
import os
from typing import TYPE_CHECKING, Any, Callable
from urllib.parse import parse_qsl

from yr._base import edition as _edition
from yr._base.backoff import exponential
from yr._workloads.tasks.data import errors
from yr._workloads.tasks.handles.origin import Origin
from yr._workloads.tasks.steps.undo import NOT_UNDONE
from yr.exception import YRValueError

from . import _forwarding
from ._scheduler import Scheduler
from ._streams import Outputs

if TYPE_CHECKING:
    from typing import Protocol

    class Execution(Protocol):
        """What the controller needs of a running attempt."""

        def stop(self, reason: str, /) -> None:
            """Ask the attempt to stop."""


_MAX_UNDO_FAILURES = 10
_CONTROLLER_ONLY_FIELDS = ("began", "finished", "round", "event")  # fields of a step that no worker is sent


@dataclasses.dataclass(eq=False)
class Invocation:
    """A task that was started."""

    id: str
    origin: Origin
    input: bytes
    created: float
    key: str
    parent: str
    strict: bool
    state: str = "waiting"
    ended: float = 0.0
    attempts: list[dict[str, Any]] = dataclasses.field(default_factory=list)
    attempts_before_retry: int = 0
    output: bytes = b""
    outputs: int = 0
    warnings: list[str] = dataclasses.field(default_factory=list)
    round: int = 0
    steps: dict[str, dict[str, Any]] = dataclasses.field(default_factory=dict)
    results: dict[str, bytes] = dataclasses.field(default_factory=dict)
    events: dict[tuple[str, int], tuple[float, bytes]] = dataclasses.field(default_factory=dict)  # pending
    sent: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    requests: set[str] = dataclasses.field(default_factory=set)  # of the events that were sent
    forwardable: dict[_forwarding.Event, _forwarding.Sent] = dataclasses.field(default_factory=dict)
    forwarded: dict[tuple[str, str], Invocation] = dataclasses.field(default_factory=dict)  # by event name and key
    streamed: Outputs = dataclasses.field(default_factory=Outputs)
    sleep: dict[str, Any] | None = None
    start_token: object = None  # identifies the latest planned start; earlier ones are ignored
    execution: Execution | None = None
    cancelled: bool = False
    paused: bool = False
    can_undo: bool = False
    undoing: str = ""
    undo_interrupted: bool = False

    def error(self) -> str:
        """Return the error of the last attempt that ran the function."""
        return next((one["error"] for one in reversed(self.attempts) if not one["undo"]), "")

    def reason(self) -> str:
        """Explain the task's state."""
        if self.sleep:
            ends = [f'event "{event["name"]}" is sent' for event in self.sleep["events"]]
            ends += ["the tasks that it waits for have ended"] if self.sleep["tasks"] else []
            return "it sleeps until " + ", or until ".join([*ends, *(["its time"] if self.sleep["seconds"] else [])])
        return "it is paused" if self.paused else self.error().partition("\n")[0] or f"it is {self.state}"


class Controller:
    """Stores the simulated tasks. All methods but ``request`` need the scheduler's lock."""

    def __init__(
        self, scheduler: Scheduler, execute: Callable[[Invocation, dict[str, Any]], None], strict: bool | None
    ) -> None:
        self.tasks: dict[str, Invocation] = {}
        self.changes = 0  # counts events and ends of tasks
        self._scheduler, self._execute, self._strict = scheduler, execute, strict
        self._origins: list[Origin] = []  # by queue
        self._paused: set[str] = set()  # names of functions
        self._keys: dict[tuple[str, str], list[str]] = {}
        self._values: dict[str, bytes] = {}

    def request(self, method: str, target: str, body: dict[str, Any]) -> Any:
        """Answer a request of ``yr.tasks``."""
        path, _, query = target.partition("?")
        parts = path.split("/")[1:]
        with self._scheduler.lock:
            task = [self.find(parts.pop(0))] if parts and parts[0].startswith("inv-") else []
            name = "_".join([method.lower(), *(["task"] if task else []), *parts]).replace("-", "_")
            if not (route := getattr(self, f"_{name}", None)):
                raise YRValueError(
                    errors.INVALID, message=f"yr.testing does not simulate {method} {path}; use a cluster"
                )
            return route(*task, {**body, **dict(parse_qsl(query))})

    def find(self, id: str) -> Invocation:
        """Raise ``NotFound`` if there is no such task."""
        if id not in self.tasks:
            raise errors.NotFound(errors.NOT_FOUND, message=f"{id}: no such task in this simulator")
        return self.tasks[id]

    def _is_strict(self, origin: Origin) -> bool:
        if self._strict is not None:
            return self._strict or bool(origin.policy["strict"])
        on_cluster = origin.policy_in_edition({**os.environ, **(origin.env_values or {})})
        return bool(on_cluster["strict"]) or not _edition.has(_edition.Rule.STRICT_TASKS)

    # Routes.

    def _post_functions(self, body: dict[str, Any]) -> Any:
        self._origins.append(body["origin"])
        return {"queue": len(self._origins) - 1, "runner": "native"}

    def _get_functions(self, query: dict[str, Any]) -> Any:
        for queue in reversed(range(len(self._origins))):
            if self._origins[queue].name == query["name"]:
                return {"queue": queue, "runner": "native"}
        raise errors.NotFound(errors.NOT_FOUND, message=f"{query['name']}: no such function; call its deploy() first")

    def _post_functions_pause(self, body: dict[str, Any]) -> None:
        self._paused.add(self._origins[body["queue"]].name)

    def _post_functions_resume(self, body: dict[str, Any]) -> None:
        self._paused.discard(self._origins[body["queue"]].name)
        for task in self.tasks.values():
            self._release(task)

    def _post_values(self, body: dict[str, Any]) -> None:
        self._values[hashlib.sha256(body["value"]).hexdigest()] = body["value"]

    def _get_values(self, query: dict[str, Any]) -> bytes:
        return self._values[query["sha256"]]

    def _post(self, body: dict[str, Any]) -> list[str]:
        origin, key, parent = self._origins[body["queue"]], body.get("key", ""), body.get("parent", "")
        if not set(body["values"]) <= set(self._values):
            raise errors.NotFound(errors.NOT_FOUND, message="no such value is stored")
        ids = self._keys.get((origin.name, key), [])
        for given in () if ids else body["inputs"]:
            strict = body.get("strict") or self._is_strict(origin)
            task = Invocation(f"inv-{len(self.tasks):032x}", origin, given, self._scheduler.now, key, parent, strict)
            self.tasks[task.id] = task
            ids.append(task.id)
            self._plan(task, body.get("delay", 0))
            if parent and self.tasks[parent].cancelled:
                self._cancel(task)
        if key:
            self._keys[origin.name, key] = ids
        if step := body.get("step"):
            self.apply_update(
                self.tasks[parent], {"described": step, "step": step["name"], "returned": json.dumps(ids).encode()}
            )
        return ids

    def _post_wait(self, body: dict[str, Any]) -> list[dict[str, Any]]:
        return [
            {"id": task.id, "state": task.state, "output": task.output, "outputs": task.outputs}
            | {"ended": task.ended * 1e6, **({"error": task.error()} if task.error() else {})}
            for task in map(self.find, body["ids"])
            if task.ended or task.outputs > body.get("outputs", math.inf)
        ]

    def _get(self, query: dict[str, Any]) -> Any:
        def matches(task: Invocation) -> bool:
            fields = {"project": _project(task), "name": task.origin.name, "state": task.state, "parent": task.parent}
            found = query["search"] in task.key or query["search"] in task.error()
            return found and all(query[name] in ("", value) for name, value in fields.items())

        return {"items": [self._get_task(task, {}) for task in reversed(self.tasks.values()) if matches(task)]}

    def _get_task(self, task: Invocation, _: Any) -> Any:
        shown = {name: getattr(task, name) for name in ("id", "state", "key", "attempts", "warnings", "paused")}
        return {
            "invocation": {**shown, "created": task.created * 1e6},
            "project": _project(task),
            "function": task.origin.name,
            "version": "",
            "reason": task.reason(),
            "pending": [{"name": name} for name, _ in task.events],
        }

    def _get_task_steps(self, task: Invocation, _: Any) -> list[dict[str, Any]]:
        steps = sorted(task.steps.values(), key=lambda step: step["order"])
        return [{name: value for name, value in step.items() if name not in _CONTROLLER_ONLY_FIELDS} for step in steps]

    def _get_task_step(self, task: Invocation, query: dict[str, Any]) -> bytes:
        return task.results.get(query["name"], b"")

    def _get_task_next_event(self, task: Invocation, query: dict[str, Any]) -> Any:
        for (name, number), (at, value) in task.events.items():
            if name == query["name"] and number >= query["number"]:
                return {"number": number, "sent": True, "at": at * 1e6, "value": value}
        return {"number": max(query["number"], task.sent[query["name"]]), "sent": False}

    def _get_task_items(self, task: Invocation, query: dict[str, Any]) -> Any:
        return {"entries": task.streamed.entries[query["after"] :], "state": task.state if task.ended else ""}

    def _get_task_reply(self, task: Invocation, query: dict[str, Any]) -> Any:
        while successor := task.forwarded.get((query["name"], query["key"])):
            task = successor
        return {"value": task.streamed.reply(query["name"], query["key"]), "state": task.state if task.ended else ""}

    def _post_send_or_start(self, body: dict[str, Any]) -> list[str]:
        key = self._origins[body["queue"]].name, body["key"]
        for task in self.tasks.values():
            if (task.origin.name, task.key) == key and body["event"]["request"] in task.requests:
                return [task.id]
        return [self._deliver([(self._scheduler.now, body)]).id]

    def _deliver(self, requests: list[tuple[float, dict[str, Any]]]) -> Invocation:
        """Give requests of send_or_start, each with its time, to the open task with their key or to a new task."""
        first = requests[0][1]
        key = self._origins[first["queue"]].name, first["key"]
        if key in self._keys and self.tasks[self._keys[key][0]].ended:
            del self._keys[key]
        initial = key not in self._keys
        task = self.tasks[self._post({**first, "parent": ""})[0]]
        for at, body in requests:
            message = body["event"]
            event = message["name"], task.sent[message["name"]]
            self._post_task_events(task, message)
            if event in task.events:
                task.events[event] = at, message["value"]
                task.forwardable[event] = _forwarding.Sent(body, initial, task.cancelled)
        return task

    def _forward_events(self, task: Invocation) -> None:
        leaving, warnings = _forwarding.divide(task.forwardable, task.events, task.state)
        task.warnings += [one for one in warnings if one not in task.warnings]
        if requests := [(task.events.pop(event)[0], task.forwardable.pop(event).body) for event in leaving]:
            successor = self._deliver(requests)
            task.forwarded.update({(body["event"]["name"], body["event"]["key"]): successor for _, body in requests})

    def _post_task_events(self, task: Invocation, body: dict[str, Any]) -> None:
        if body["request"] not in task.requests:
            _check_open(task)
            task.requests.add(body["request"])
            task.events[body["name"], task.sent[body["name"]]] = self._scheduler.now, body["value"]
            task.streamed.event_numbers[body["name"], body["key"]] = task.sent[body["name"]]
            task.sent[body["name"]] += 1
            self.changes += 1
            self._wake_if_ready(task)

    def _post_task_cancel(self, task: Invocation, _: Any) -> None:
        _check_open(task)
        self._cancel(task)

    def _post_task_pause(self, task: Invocation, _: Any) -> None:
        _check_open(task)
        task.paused = True

    def _post_task_resume(self, task: Invocation, _: Any) -> None:
        task.paused = False
        self._release(task)

    def _post_task_retry(self, task: Invocation, query: dict[str, Any]) -> Any:
        if not task.ended or task.state == "succeeded":
            raise errors.TaskError(errors.CONFLICT, message="only a task that has ended badly can be retried")
        if name := query.get("from"):
            steps = sorted(task.steps.values(), key=lambda step: step["order"])
            named = [
                one["name"] == name or (not one["again"] and one["name"].rpartition(" ")[0] == name) for one in steps
            ]
            if not any(named):
                raise errors.NotFound(errors.NOT_FOUND, message=f"{name!r}: no such step")
            for step in steps[named.index(True) :]:
                step["again"], step["value"] = True, b""
                task.results.pop(step["name"], None)
        task.ended, task.cancelled, task.attempts_before_retry = 0.0, False, len(task.attempts)
        task.warnings = [one for one in task.warnings if not one.startswith((NOT_UNDONE, _forwarding.UNHANDLED))]
        task.undo_interrupted = False
        self._plan(task, 0)
        return self._get_task(task, {})

    def _post_task_undo(self, task: Invocation, _: Any) -> None:
        if not task.ended or task.state == "succeeded" or not task.can_undo:
            text = "only a task that has ended without success, and has steps left to undo, can be undone"
            raise errors.TaskError(errors.CONFLICT, message=text)
        task.warnings = [one for one in task.warnings if not one.startswith(("UndoFailed:", NOT_UNDONE))]
        task.undo_interrupted |= task.attempts[-1]["undo"] and task.attempts[-1]["outcome"] == "succeeded"
        task.ended, task.attempts_before_retry = 0.0, len(task.attempts)
        self._undo_or_end(task, task.state)

    # Attempts.

    def _plan(self, task: Invocation, seconds: float) -> None:
        task.state, task.start_token = "waiting", (start_token := object())
        if seconds < math.inf:
            self._scheduler.at(self._scheduler.now + seconds, lambda: self._begin(task, start_token))

    def _release(self, task: Invocation) -> None:
        """Plan a task again that was due while it was paused."""
        if task.state == "waiting" and task.start_token is None:
            self._plan(task, 0)

    def _begin(self, task: Invocation, start_token: object) -> None:
        with self._scheduler.lock:
            if task.start_token is not start_token:
                return
            task.start_token = None
            if task.paused or task.origin.name in self._paused:
                return
            if task.sleep:
                task.attempts[-1]["wakes"] += 1
            else:
                task.attempts.append({"outcome": "", "error": "", "wakes": 0, "undo": bool(task.undoing)})
            task.state, task.sleep, last = "running", None, task.attempts[-1]
            work = {"id": task.id, "attempt": len(task.attempts), "input": task.input, "round": task.round}
            work.update(strict=task.strict, warnings=list(task.warnings), undo=last["undo"])
            work.update(undo_interrupted=task.undo_interrupted)
            work.update({"wakes": last["wakes"]} if last["wakes"] else {})
            work.update({"stop": "cancelled"} if task.cancelled and not task.undoing else {})
            self._execute(task, work)

    def apply_update(self, task: Invocation, update: dict[str, Any]) -> None:
        """Store an update from a running attempt."""
        if (warning := update.get("warning")) and warning not in task.warnings:
            task.warnings.append(warning)
        task.can_undo = task.can_undo or update.get("undo", False)
        if item := update.get("item"):
            task.streamed.add(item)
        if name := update.get("step"):
            task.results[name] = update["returned"]
        if step := update.get("described"):
            task.steps[step["name"]] = {**step, "value": update["returned"]} if name == step["name"] else dict(step)
            if event := step.get("event"):
                task.events.pop((event["name"], event["number"]), None)
        if update.get("output") and not task.undoing:
            task.output, task.outputs = update["output"], task.outputs + 1

    def finish(self, task: Invocation, update: dict[str, Any], stop_reason: str) -> None:
        """Apply an attempt's final update. ``stop_reason`` is set if the attempt was asked to stop."""
        self.apply_update(task, update)
        task.execution, last, policy = None, task.attempts[-1], task.origin.policy
        if restart := update.get("restart"):
            task.input, task.round, task.can_undo, task.steps, task.results = (
                restart["input"],
                task.round + 1,
                False,
                {},
                {},
            )
        if restart or "sleep" in update:
            task.sleep = update.get("sleep") or {"seconds": 0, "events": [], "tasks": []}
            self._plan(task, 0 if restart or task.cancelled else task.sleep["seconds"] or math.inf)
            self._wake_if_ready(task)
            return
        last["outcome"], last["error"] = update["outcome"], update.get("error", "")
        own = [one["outcome"] for one in task.attempts[task.attempts_before_retry :] if one["undo"] == last["undo"]]
        lost, failed = own.count("lost"), len(own) - own.count("lost")
        spent = update.get("final") or failed > policy["retries"] or lost > policy["crashes"]
        if last["outcome"] == "succeeded":
            task.can_undo = "not_undone" in update if last["undo"] else task.can_undo
            self._end(task, task.undoing or "succeeded")
        elif last["undo"] and len(own) >= _MAX_UNDO_FAILURES:
            failure = last["error"].partition("\n")[0]
            task.warnings.append(f"UndoFailed: {len(own)} attempts failed; `yr tasks undo ID` runs the rest. {failure}")
            self._end(task, task.undoing)
        elif not last["undo"] and spent and update.get("halted") and stop_reason != "cancelled":
            self._end(task, "failed")
        elif not last["undo"] and (spent or stop_reason == "cancelled"):
            self._undo_or_end(task, stop_reason or "failed")
        else:
            delay = exponential(policy["backoff"], policy["max_backoff"], failed - 1)
            self._plan(task, 0 if last["outcome"] == "lost" else delay)

    def _wake_if_ready(self, task: Invocation) -> None:
        if task.sleep and (
            any(task.sent[event["name"]] > event["number"] for event in task.sleep["events"])
            or any(all(self.tasks[id].ended for id in ids) for ids in task.sleep["tasks"])
        ):
            self._plan(task, 0)

    def _cancel(self, task: Invocation) -> None:
        task.cancelled, task.paused = True, False
        for child in list(self.tasks.values()):
            if child.parent == task.id and not child.ended:
                self._cancel(child)
        if task.undoing:
            self._release(task)
        elif task.execution:
            task.execution.stop("cancelled")
        elif task.sleep:
            self._plan(task, 0)
        else:
            self._undo_or_end(task, "cancelled")

    def _undo_or_end(self, task: Invocation, state: str) -> None:
        if task.can_undo:
            task.undoing = state
            self._plan(task, 0)
        else:
            self._end(task, state)

    def _end(self, task: Invocation, state: str) -> None:
        task.state, task.ended, task.undoing, task.start_token = state, self._scheduler.now, "", None
        self.changes += 1
        self._forward_events(task)
        for waiter in self.tasks.values():
            self._wake_if_ready(waiter)


def _project(task: Invocation) -> str:
    return task.origin.project or "default"


def _check_open(task: Invocation) -> None:
    if task.ended:
        raise errors.TaskError(errors.CONFLICT, message=f"{task.id}: it has ended")
