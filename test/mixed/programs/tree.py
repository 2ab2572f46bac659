"""Runs a generated tree through the SDK: the same steps in every kind of work. ../tree/program.go describes them.

python -c "import tree; tree.main()" FOLDER TENANT PATH INPUT
"""

from __future__ import annotations

import contextlib
import ctypes
import faulthandler
import fcntl
import os
import signal
import sys
import time
from collections.abc import Iterator, Sequence
from typing import Any, Callable, Optional

import tree_data as data
import yr
from labels import expect
from tree_place import Fields, Place, code_of

MODULUS = 1_000_000_007  # interpret.go
PLANNED = "a planned failure"
EXIT_STATUS = 77
LOST_WORKER = (1007, 3001)
POLL_SECONDS = 0.02

Number = Optional[int]  # None if an error has made it unknown
_with_lock = ctypes.PyDLL(None)  # Its calls keep Python's lock, as those of a parser or a solver do.


def _combine(factor: int, first: Number, *others: Number) -> Number:
    numbers = [number for number in others if number is not None]
    return None if first is None or len(numbers) < len(others) else (first * factor + sum(numbers)) % MODULUS


def _copy_of(place: Place) -> int:
    return int(place.path.rsplit(".", 2)[1])


def perform(at: Sequence[str], given: Any) -> Any:
    """Run one attempt of one copy of work at a place, and return its value."""
    place = Place(*at)
    work, earlier = place.work, place.count_start()
    step, _, stage = place.path.rsplit(".", 2)
    number = None
    while work.cancelled:
        time.sleep(POLL_SECONDS)
    with place.recording_errors("read"):
        if stage != "0":
            number = data.decode(place._replace(path=f"{place.path[:-1]}{int(stage) - 1}"), given, work.output)
        else:
            number = data.decode(place, yr.kv_read(place.name, 0) if work.via == "key" else given, work.input)
    if work.computes:
        _with_lock.usleep(work.pause_ms * 1000)
    else:
        time.sleep(work.pause_ms / 1000)
    attempt = place.then(f"#{earlier}")
    with _steps(attempt, work, number) as results:
        if work.elements:
            with place.recording_errors("stream"):
                results.append(None)  # so that the starter does not wait for the elements after an error
                data.send_elements(attempt, place._replace(path=step).name, work)
                results.pop()
        if work.stays:
            _stay(place, work.stays)
    if _copy_of(place) == 0 and int(stage) == work.more_stages and earlier < work.failures:
        if work.exits:
            place.record("exits", exited=time.time())
            os._exit(EXIT_STATUS)
        raise ValueError(PLANNED)
    return data.encode(place, _combine(31, number, *results), work.output, work.views)


class Performer:
    """Runs work in an instance."""

    def __init__(self, step: list[str], given: Any) -> None:
        expect(data.decode(Place(*step), given, Place(*step).work.input), 0)
        self.last_copy = 0

    def perform(self, place: list[str], given: Any) -> Any:
        """Run work after all earlier copies."""
        copy = _copy_of(Place(*place))
        expect(max(copy, self.last_copy), copy)
        self.last_copy = copy
        return perform(place, given)


@contextlib.contextmanager
def _steps(place: Place, work: Fields, number: Number) -> Iterator[list[Number]]:
    """Run the steps of work. After the block, read their data, end the work that stays, and release the data."""
    results: list[Number] = []
    held: list[data.Held] = []
    staying: list[Started] = []
    for index, step in enumerate(work.steps or []):
        at = place.then(f"/{index}")
        if "start" in step and step.start.stays:
            staying.append(Started(at, number))
            staying[-1].wait_until_it_stays()
        elif "start" in step:
            results.append(Started(at, number).finish())
        elif "hold" in step:
            held.append(data.Held(at, step.hold))
        elif step.lock:
            with at.recording_errors("lock"):
                data.count_under_lock(at)
        elif place.run.faults:
            _request_fault(at, step.fault)
    yield results
    for each in held:
        each.read()
    for each in held:
        each.release()
    results.extend(started.finish() for started in reversed(staying))


def _request_fault(place: Place, fault: Fields) -> None:
    place.record("fault", text=str(place.file("over")))
    while fault.awaited and not place.file("over").exists():
        time.sleep(POLL_SECONDS)


def _stay(place: Place, how: str) -> None:
    """Return when the starter unlocks the file, or ends."""
    with place.file("stay").open() as file:
        place.file("pid").write_text(str(os.getpid()))
        if how == "paused" and not place.file("released").exists():
            os.kill(os.getpid(), signal.SIGSTOP)
        lock: Callable[[int, int], Any] = _with_lock.flock if how == "computing" else fcntl.flock
        lock(file.fileno(), fcntl.LOCK_SH)


class Started:
    """The copies of one step, from their start until their results."""

    def __init__(self, step: Place, parent_input: Number) -> None:
        import tree_kinds  # It imports this module, and is slow to import for a worker that starts nothing.

        self.step, self.work, self.began = step, step.work, time.time()
        self.cleanup = contextlib.ExitStack()
        self.places = [step.then(f".{copy}.0") for copy in range(1 + self.work.more_copies)]
        self.copies: list[tree_kinds.Copy] = []
        self.consumer: Any = None
        if self.work.stays:
            self.stay = self.places[0].file("stay").open("w")
            fcntl.flock(self.stay, fcntl.LOCK_EX)
        with step.recording_errors("work"):
            if self.work.elements:
                self.consumer = yr.create_stream_consumer(step.name, yr.SubscriptionConfig("starter"))
            start = getattr(tree_kinds.Starter(step, self.cleanup), self.work.kind or "call")
            for copy, place in enumerate(self.places):
                self.copies.append(start(place, self._input(place, _combine(7, parent_input, copy + 1))))

    def _input(self, place: Place, number: Number) -> Any:
        value = data.encode(place, number, self.work.input, self.work.views)
        if self.work.via == "key":
            yr.kv_write(place.name, value)
            self.cleanup.callback(yr.kv_del, place.name)
            return None
        return yr.put(value) if self.work.via == "object" else value

    def wait_until_it_stays(self) -> None:
        while self.copies and not self.copies[0].is_done() and not self.places[0].file("pid").exists():
            time.sleep(POLL_SECONDS)

    def _end_the_stay(self) -> None:
        place = self.places[0]
        place.file("released").touch()
        self.stay.close()
        while self.work.stays == "paused" and self.copies and not self.copies[0].is_done():
            with contextlib.suppress(
                OSError, ValueError
            ):  # A fault has ended the process, or the next one is starting.
                os.kill(int(place.file("pid").read_text()), signal.SIGCONT)
            time.sleep(POLL_SECONDS)

    def finish(self) -> Number:
        """Await the copies, and return the sum of their results."""
        work = self.work
        if work.stays:
            self._end_the_stay()
        if work.cancelled:
            time.sleep(work.pause_ms / 1000)
            for copy in self.copies:
                with self.step.recording_errors("work", self.began):
                    copy.cancel()
        outcomes = [self._outcome(place, copy.result) for place, copy in zip(self.places, self.copies)]
        numbers = [int(outcome) for outcome in outcomes if outcome.isdigit()]
        with self.step.recording_errors("stream", self.began):
            if self.consumer:
                data.receive_elements(self.consumer, work, len(numbers) * (1 + work.more_stages))
                self.consumer.close()
        with self.step.recording_errors("work", self.began):
            self.cleanup.close()
        if work.cancelled or work.failures:
            return 0
        return sum(numbers) if len(numbers) == len(self.places) else None

    def _outcome(self, first_stage: Place, result: Callable[[], Any]) -> str:
        place, outcome = first_stage._replace(path=f"{first_stage.path[:-1]}{self.work.more_stages}"), "unknown"
        with place.recording_errors("work", self.began):
            try:
                number = data.decode(place, result(), self.work.output)
                outcome = "unknown" if number is None else str(number)
            except Exception as error:
                if not (planned := self._planned_outcome(place, error)):
                    raise
                outcome = planned
        place.record("ended", outcome=outcome)
        return outcome

    def _planned_outcome(self, place: Place, error: Exception) -> str:
        """Return the outcome if the error is the one that the work has been told to cause."""
        work = self.work
        if work.cancelled:
            stopped = isinstance(error, yr.tasks.Cancelled) or "cancelled" in str(error) or "STOPPED" in str(error)
            return "cancelled" if stopped else ""
        if work.exits and work.failures > work.retries and (_copy_of(place) == 0 or work.kind == "instance"):
            lost = code_of(error) in LOST_WORKER or isinstance(error, yr.tasks.Failed)
            return "failed" if lost else ""
        return "failed" if PLANNED in str(error) else ""


def main() -> None:
    """Run the first driver, another driver or a job."""
    import tree_kinds

    faulthandler.enable()
    os.umask(0)  # Other tenants' processes use its files.
    place, given = Place(*sys.argv[1:4]), sys.argv[4].encode()
    is_job = place.work.kind == "job"
    yr.init(yr.Config(auth_token=place.token) if place.tenant and not is_job else yr.Config())
    if not is_job:
        tree_kinds.deploy(place, place.work.steps)
    if is_job:
        yr.kv_write(place.name, perform(place, given))
    elif place.path:
        place.file("result").write_bytes(perform(place, given))
    else:
        with _steps(place, place.work, 1):
            pass
        place.record("done")
    yr.finalize()
