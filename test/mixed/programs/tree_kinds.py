"""The ways to start the work of a generated tree. Each kind starts copies, and returns a function that awaits each."""

from __future__ import annotations

import contextlib
import fcntl
import http.client
import json
import os
import ssl
import subprocess
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable, NamedTuple

import tree
import yr
from labels import expect
from tree_data import encode
from tree_place import Fields, Place
from yr import actors

SERVICE = "tree/perform"
MAIN = [sys.executable, "-c", "import tree; tree.main()"]


class Copy(NamedTuple):
    """One copy of work that has been started."""

    result: Callable[[], Any]  # waits, and returns its value
    is_done: Callable[[], bool] = lambda: False  # needed for work that stays
    cancel: Callable[[], Any] = lambda: None


class Starter:
    """Starts the copies of one step. Its methods have the names of the kinds."""

    def __init__(self, step: Place, cleanup: contextlib.ExitStack) -> None:
        self.step, self.work, self.cleanup = step, step.work, cleanup
        self.threads = cleanup.enter_context(ThreadPoolExecutor(16))
        self.remote: Any = None  # the function, the instance or the task that the copies share

    def _reservation(self) -> dict[str, Any]:
        return {name: self.work[name] for name in ("cpu", "memory") if name in self.work}

    def _options(self, **more: Any) -> dict[str, Any]:
        if self.work.node:
            on_node = yr.LabelOperator(yr.OperatorType.LABEL_IN, "node", ["abc"[self.work.node - 1]])
            more["schedule_affinities"] = [yr.Affinity(yr.AffinityKind.RESOURCE, yr.AffinityType.PREFERRED, [on_node])]
        return {**self._reservation(), **more}

    def _in_thread(self, function: Callable[..., Any], *arguments: Any) -> Copy:
        future = self.threads.submit(function, *arguments)
        return Copy(future.result, future.done)

    def call(self, place: Place, given: Any) -> Copy:
        """Call a function, or a chain of functions."""
        self.remote = self.remote or yr.invoke(**self._options(retry_times=self.work.retries))(tree.perform)
        for stage in range(1 + self.work.more_stages):
            given = self.remote.invoke(list(place._replace(path=f"{place.path[:-1]}{stage}")), given)
        return Copy(lambda: yr.get(given), given.done, lambda: yr.cancel(given))

    def instance(self, place: Place, given: Any) -> Copy:
        """Call a method of the step's instance."""
        if self.remote is None:
            value = encode(self.step, 0, self.work.input, self.work.views)
            remote = yr.instance(**self._options(recover_retry_times=self.work.retries))(tree.Performer)
            self.remote = remote.invoke(list(self.step), yr.put(value) if self.work.via == "object" else value)
            self.cleanup.callback(self.remote.terminate)
        ref = self.remote.perform.invoke(list(place), given)
        return Copy(lambda: yr.get(ref), ref.done)

    def task(self, place: Place, given: Any) -> Copy:
        """Start a durable task."""
        if self.remote is None:
            attempts = {"crashes" if self.work.exits else "retries": self.work.retries}
            name = "step" + "-".join(part.partition(".")[0] for part in self.step.path.split("/"))
            self.remote = yr.task(name=name, backoff=0.05, **attempts, **self._reservation())(perform_in_task)
        run = self.remote.start(list(place), given)
        return Copy(run.result, cancel=run.cancel)

    def actor(self, place: Place, given: Any) -> Copy:
        """Call a new actor, and check that its state has the call if and only if that has succeeded."""

        def call_and_check() -> Any:
            actor: Any = TreeActor.named(place.name)
            try:
                value = actor.perform(list(place), given)
            except actors.ActorError as error:
                if tree.PLANNED in str(error):
                    expect(actor.calls(), 0)
                raise
            expect(actor.calls(), 1)
            return value

        return self._in_thread(call_and_check)

    def service(self, place: Place, given: Any) -> Copy:
        """Send a request to the tenant's service."""
        return self._in_thread(_request, place, given)

    def thread(self, place: Place, given: Any) -> Copy:
        """Run the work in a thread of this process."""
        return self._in_thread(tree.perform, place, given)

    def job(self, place: Place, given: Any) -> Copy:
        """Submit a job, which returns its value in a key."""
        options = [f"--{name}={amount}" for name, amount in self._reservation().items()]
        options += [f"--id={place.name}", f"--working-dir={place.run.code}", *(["--no-wait"] * self.work.cancelled)]
        submit = ("job", "submit", *options, "--", "python", *MAIN[1:], *place, given.decode())

        def result() -> Any:
            submitted.result()
            if self.work.cancelled:
                raise RuntimeError(command(place, "job", "status", place.name))
            value = bytes(yr.kv_read(place.name, 0))
            yr.kv_del(place.name)
            return value

        submitted = self._in_thread(_follow_job, place, *submit)
        return Copy(result, submitted.is_done, lambda: (submitted.result(), command(place, "job", "stop", place.name)))

    def driver(self, place: Place, given: Any) -> Copy:
        """Start another program, which returns its value in a file."""
        place = place._replace(tenant=self.work.tenant or "")
        socket = place.run.sockets[self.work.node - 1] if self.work.node else os.environ["YR_AGENT_SOCKET"]

        def run() -> bytes:
            _run([*MAIN, *place, given.decode()], YR_AGENT_SOCKET=socket)
            return place.file("result").read_bytes()

        return self._in_thread(run)


def _run(argv: Sequence[str], **variables: str) -> str:
    done = subprocess.run(argv, env={**os.environ, **variables}, capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError(f"{' '.join(argv[:3])} has ended with {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout


def command(place: Place, *arguments: str) -> str:
    """Run a command of yr as the tenant, and return its output."""
    return _run(["yr", *arguments], YR_TOKEN=place.token, YR_SERVER_ADDRESS=place.run.frontend)


def _follow_job(place: Place, *submit: str) -> None:
    """Submit a job, and return when it has succeeded. A fault may end the command, but not the job."""
    try:
        command(place, *submit)
    except RuntimeError as error:
        if "does not end the job" not in str(error):
            raise
        status = "PENDING"
        while "PENDING" in status or "RUNNING" in status:
            time.sleep(0.5)
            with contextlib.suppress(RuntimeError):
                status = command(place, "job", "status", place.name)
        if "SUCCEEDED" not in status:
            raise RuntimeError(status + command(place, "job", "logs", place.name)) from None


def _request(place: Place, given: Any) -> bytes:
    context = ssl.create_default_context(cadata=place.run.authority)
    body = json.dumps({"place": place, "given": given and given.decode()})
    with contextlib.closing(http.client.HTTPSConnection(place.run.frontend, context=context)) as connection:
        try:
            path = f"/invocations/{place.tenant or 'default'}/{SERVICE}/"
            connection.request("POST", path, body, {"X-Auth": place.token})
            answer = json.load(connection.getresponse())
        except (OSError, http.client.HTTPException) as error:
            raise yr.YRRuntimeError(code=3002, message="the connection to the node broke") from error
    if isinstance(answer, dict):
        raise yr.YRRuntimeError(code=answer["code"], message=answer["message"])
    return str(answer).encode()


def deploy(place: Place, steps: list[Fields]) -> None:
    """Deploy the service and register the actors of a driver's tenant, if the driver's steps use them."""
    text = json.dumps(steps)
    if '"kind": "service"' in text:
        with Path(place.folder, f"deployed-{place.tenant}").open("a") as mark:
            fcntl.flock(mark, fcntl.LOCK_EX)  # Of two deployments at once, one is refused.
            if not os.fstat(mark.fileno()).st_size:
                command(place, "deploy", f"{Path(place.run.code, 'tree_kinds.py')}:handler", "--name", SERVICE)
                mark.write("yes")
    if '"kind": "actor"' in text:
        actors.register(TreeActor)


def perform_in_task(place: list[str], given: Any) -> Any:
    """Run work in a task. If it starts other work or sleeps, it runs in a step, so that a replay does not repeat it."""
    work = Place(*place).work
    if not work.steps and not work.pause_ms:
        return tree.perform(place, given)
    value = yr.step(tree.perform)(place, given)
    if work.pause_ms:
        yr.tasks.sleep(0.15)
    return value


@dataclass
class Calls:
    """The state of a TreeActor."""

    count: int = 0


class TreeActor(actors.Actor[Calls]):
    """Runs work in a virtual actor."""

    def perform(self, place: list[str], given: bytes | None) -> bytes:
        """Run work, and count the call."""
        self.state.count += 1
        return bytes(tree.perform(place, given))

    def calls(self) -> int:
        """Return the number of calls that have succeeded."""
        return self.state.count


def handler(event: dict[str, Any], context: Any) -> str:
    """Run work in a service."""
    return bytes(tree.perform(event["place"], event["given"] and event["given"].encode())).decode()
