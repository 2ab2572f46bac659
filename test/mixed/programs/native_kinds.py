"""The kinds of work of a program in C++, Java or Go. The judge treats them as the kinds of these names in kinds.py."""

from __future__ import annotations

import contextlib
import functools
import time
from collections.abc import Iterator
from typing import Callable

import clients as python_clients
import yr
from keys import Key, read_and_change
from labels import expect, expect_among
from native import NOT_FOUND, Driver, result_of
from remote import ABSENT, TIMEOUT, Refusals
from step import KB, MB, Step


def _get(driver: Driver, label: str) -> None:
    expect(driver("object get", label), label)


def calls(driver: Driver, step: Step) -> None:
    """Run a chain of calls with retries."""
    labels = [step.label() for _ in range(7)]
    driver("object put", labels[0])
    for source, label in zip(labels, labels[1:]):
        driver("object derive", label, step.node(), source)
    step.idle()
    for label in labels:
        _get(driver, label)
    for label in labels:
        driver("object drop", label)


def objects(driver: Driver, step: Step) -> None:
    """Put more than the store holds, drop some objects while calls need them, and read the others."""
    labels = [step.label_of_size(300 * KB) for _ in range(120)]
    for label in labels:
        driver("object put", label)
    results = [step.label(MB) for _ in range(4)]
    for source, label in zip(labels, results):
        driver("object derive", label, step.node(), source)
        driver("object drop", source)
    step.idle()
    for label in labels[len(results) :] + results:
        _get(driver, label)
        driver("object drop", label)


@contextlib.contextmanager
def _holder(driver: Driver, step: Step) -> Iterator[Callable[..., str]]:
    """Create the step's instance, and give a function that runs commands in it."""
    driver("instance create", step.prefix, step.node())
    try:
        yield lambda *words: result_of(driver("instance run", step.prefix, *words))
    finally:
        driver("instance terminate", step.prefix)


def instances(driver: Driver, step: Step) -> None:
    """Call an instance, which runs each call once and in order."""
    labels = [step.label(MB) for _ in range(10)]
    with _holder(driver, step):
        for label in labels:
            driver("instance add", step.prefix, label)
            step.idle(0.6)
        for count, label in enumerate(labels, 1):
            expect(driver("instance answer", step.prefix, label).split(), labels[:count])


def streams(driver: Driver, step: Step) -> None:
    """Receive each element of the program and of an instance once and in order."""
    stream, storage, refusals = step.name, step.stream_storage(), Refusals()
    subscription = ["persistent"] if step.program.has("persistent") else []
    undeleted = step.folder / stream
    undeleted.touch()
    with _holder(driver, step) as instance, contextlib.ExitStack() as stack:
        endpoints = [(driver, "producer", storage), (driver, "consumer", subscription), (instance, "producer", storage)]
        for process, endpoint, options in endpoints:
            refusals.repeat(process, endpoint, "open", stream, *options)
            stack.callback(refusals.recorded()(process), endpoint, "close", stream)
        for _ in range(12):
            sender, labels = step.random.choice([driver, instance]), [step.label(256 * KB) for _ in range(3)]
            for label in labels:
                sender("producer send", stream, label)
            refusals.repeat(sender, "producer flush", stream)
            step.idle(0.5)
            received: list[str] = []
            deadline = time.monotonic() + TIMEOUT
            while len(received) < len(labels) and time.monotonic() < deadline:
                received += refusals.repeat(driver, "consumer receive", stream).split()
            expect(received, labels)
        expect(refusals.repeat(driver, "consumer receive", stream), "")
    for refusal in refusals.reports:
        step.report("error", **refusal)
    if not refusals.reports:  # Otherwise a close may still be under way, and the last program deletes the stream.
        driver("producer delete", stream)
        undeleted.unlink()


class NativeKey(Key):
    """A key that the driver reads and writes."""

    def __init__(self, driver: Driver, step: Step, name: str) -> None:
        super().__init__(step, name)
        self.driver, self.subject = driver, "key" if step.program.token else "client"

    def _store(self, label: str) -> None:
        if label == ABSENT:
            self.driver(self.subject, "delete", self.name)
        else:
            self.driver(self.subject, "store" if self.stored else "set", self.name, label)

    def _load(self) -> str:
        return self._load_in(self.driver)

    def _load_remotely(self) -> str:
        worker = f"worker {self.step.node()} {self.step.prefix}"
        return self._load_in(lambda *words: result_of(self.driver(worker, *words)))

    def _load_in(self, process: Callable[..., str]) -> str:
        try:
            return expect_among(process(self.subject, "get", self.name), [*self.candidates, ABSENT])
        except yr.YRError as error:
            if error.code != NOT_FOUND:
                raise
            return ABSENT


def keys(driver: Driver, step: Step) -> None:
    """Read keys that earlier programs wrote, change some, and read them on other nodes."""
    read_and_change(step, functools.partial(NativeKey, driver))


def clients(driver: Driver, step: Step) -> None:
    """Read and change keys through a client of the data system."""
    host = step.program.frontend.partition(":")[0]
    driver("client open", host)
    python_clients.keep_checking(step, [NativeKey(driver, step, name) for name in python_clients.names(step)])
    driver("client close", host)


KINDS = [calls, objects, instances, streams, keys]
