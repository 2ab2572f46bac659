"""One step of a program: its seeded choices, and the reports that the Go test judges."""

from __future__ import annotations

import itertools
import json
import os
import random
import subprocess
import sys
import threading
import time
import traceback
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable, TypeVar

import yr
from labels import WRONG, make, used_nodes_file
from remote import TIMEOUT

T = TypeVar("T")
KB, MB = 1 << 10, 1 << 20
# Values take another path from 4 KB, 64 KB, 128 KB, 256 KB and 1 MB on. A label's size is within 100 bytes of these.
SIZES = [200, KB, 4 * KB, 20 * KB, 64 * KB, 128 * KB, 256 * KB, 400 * KB, MB, 3 * MB]
STEPS_AT_ONCE = 4
GET_TIMEOUT = 4005
_output = threading.Lock()


@dataclass
class Program:
    """What the Go test tells a program."""

    seed: int
    tenant: str
    token: str  # empty for a client of the data system
    nodes: int  # how many the cluster has at least, between faults
    usable: list[str]  # the nodes without a fault when the program starts
    node: str  # where the program runs
    frontend: str  # that node's HOST:PORT for services
    image: str  # empty if the machine cannot run containers
    folder: str  # for the files that a tenant's programs leave to each other
    language: str
    options: list[str]  # those of choices_test.go that are on
    authority: str  # the file with the certificate of the cluster's authority, if it has TLS

    def switch(self, option: str) -> dict[str, Any]:
        """Return the keyword argument that turns an option on, or none, so that the edition decides."""
        return {option: True} if self.has(option) else {}

    def behaves_as(self, option: str) -> bool:
        """Report whether an option is on, or the edition that replaces it."""
        return self.has(option) or self.has("edition")

    def has(self, option: str) -> bool:
        """Return whether the run's seed has chosen an option."""
        return option in self.options

    def command(self, *arguments: str, check: bool = True) -> None:
        """Run a command of yr as the tenant. What it prints becomes part of the program's output."""
        command = ["yr", *arguments, "--address", self.frontend]
        subprocess.run(command, env={**os.environ, "YR_TOKEN": self.token}, stdout=sys.stderr, check=check)


class Step:
    """One kind of work in one program. Its choices depend only on the program's seed and the kind."""

    def __init__(self, program: Program, kind: str) -> None:
        self.program, self.kind = program, kind
        self.name = f"{kind}-{program.seed}"  # The other tenant uses the same names.
        self.folder = Path(program.folder)
        self.random = random.Random(f"{program.tenant}/{self.name}")
        self._numbers = itertools.count()
        self.prefix = f"{program.tenant}/{program.seed}/{kind}"  # of its labels
        # Most steps keep away from some nodes, so that faults of those nodes must not affect them.
        self._nodes = self.random.sample("abcd", self.random.choice([1, 1, 2, 4]))
        self.begin()

    def begin(self) -> None:
        """Begin work that needs nothing of what the step has used so far."""
        self._began = time.time()
        self.uses: dict[str, Any] = {}  # further fields of its reports
        self._asked: set[str] = set()
        Path(used_nodes_file(self.prefix)).write_text("")

    def node(self, wanted: str = "") -> str:
        """Return the node for a worker, by default a random one, and count it as used."""
        node = wanted or self.random.choice(self._nodes)
        if node not in self.program.usable:
            node = self.program.node
        self._asked.add(node)
        return node

    def label(self, most: int = SIZES[-1], least: int = 0) -> str:
        """Return a new label with a size in about this range."""
        size = self.random.choice([size for size in SIZES if least <= size <= most])
        return self.label_of_size(size + self.random.randint(-100, 100))

    def label_of_size(self, size: int) -> str:
        """Return a new label with exactly this size."""
        return f"{self.prefix}/{next(self._numbers)}:{size}"

    def options(self, node: str = "", **more: Any) -> yr.InvokeOptions:
        """Return options that prefer a node, and the program's own if that node is away."""
        return yr.InvokeOptions(**self._keywords(node, **more))

    def _keywords(self, node: str, **more: Any) -> dict[str, Any]:
        nodes = [self.node(node), self.program.node]
        tests = [yr.LabelOperator(yr.OperatorType.LABEL_IN, "node", [name]) for name in nodes]
        rules = [yr.Affinity(yr.AffinityKind.RESOURCE, yr.AffinityType.PREFERRED, [test]) for test in tests]
        defaults = {"schedule_affinities": rules, "max_instances": 1}
        return {"cpu": 100, "memory": 128, "schedule_timeout_ms": TIMEOUT * 1000, **defaults, **more}

    def function(self, function: Callable[..., Any], node: str = "", **options: Any) -> Any:
        """Return a remote function with such options."""
        if self.program.has("with_options"):
            return yr.invoke(function).with_options(**self._keywords(node, **options))
        return yr.invoke(function).options(self.options(node, **options))

    def put(self, label: str) -> Any:
        """Return a reference to the value of a label."""
        return yr.put(make(label), **self.program.switch("exact"))

    def stream_storage(self) -> list[str]:
        """Return the options that keep the step's stream on disk, or none."""
        storage = self.random.choice([[], ["replicated" if self.program.has("replicated") else "durable"]])
        self.uses["masters"] = "replicated" in storage
        return storage

    def idle(self, most: float = 2) -> None:
        """Do nothing for up to so many seconds, so that faults and other steps meet what this step holds."""
        time.sleep(self.random.uniform(0, most))

    def run(self, work: Callable[[Step], None]) -> bool:
        """Do the work and report its outcome. Return whether it succeeded."""
        try:
            work(self)
        except Exception as error:
            self._report_exception(error)
            return False
        self.report("ok")
        return True

    def retry(self, operation: Callable[[], T]) -> T:
        """Repeat an idempotent operation until it succeeds. Each error is reported, and needs a fault of its time."""
        deadline = time.monotonic() + TIMEOUT
        while True:
            self._began = time.time()
            try:
                return operation()
            except yr.YRError as error:
                if WRONG in str(error) or time.monotonic() > deadline:
                    raise
                self._report_exception(error)
            time.sleep(1)

    def report(self, outcome: str, **fields: Any) -> None:
        """Print one line, which is a ``report`` of the Go test."""
        line = {"kind": self.kind, "outcome": outcome, "began": self._began, "ended": time.time()}
        nodes = self._asked.union(Path(used_nodes_file(self.prefix)).read_text().split())
        line.update({"nodes": sorted(nodes), **self.uses, **fields})
        with _output:
            print(json.dumps(line), file=sys.__stdout__, flush=True)

    def _report_exception(self, error: Exception) -> None:
        text = traceback.format_exc()
        code = int(error.code) if isinstance(error, yr.YRError) else 0
        self.report("wrong" if WRONG in text else "error", code=code, text=text)
        if code == GET_TIMEOUT:  # The reasons for a hang are gone once the program has ended.
            for listed in ("calls", "workers"):
                self.program.command("list", listed, check=False)
