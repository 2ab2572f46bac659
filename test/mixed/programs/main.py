"""One generated program: main.py MODE PROGRAM, where PROGRAM is a step.Program as JSON.

The modes are deploy, work and clean, and for a client of the data system audit, work and clean.
"""

from __future__ import annotations

import faulthandler
import functools
import json
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Callable

import clients
import keys
import native_kinds
import promises
import remote
import yr
from kinds import EDITION_KINDS, KINDS, containers
from native import Driver
from step import STEPS_AT_ONCE, Program, Step

STREAM_NOT_FOUND = 4299


def deploy(step: Step) -> None:
    """Deploy the tenant's service and its class of actors."""
    variable = f"DEPLOYED_BY={step.program.tenant}"
    step.program.command("deploy", f"{remote.__file__}:handler", "--name", "mixed/derive", "--env", variable)
    yr.actors.register(remote.Ledger)


def work(step: Step) -> None:
    """Run one step of every kind, in a random order and several at a time."""
    kinds = KINDS + EDITION_KINDS if step.program.has("edition") else KINDS
    _run_all(step, {kind.__name__: kind for kind in kinds if step.program.image or kind is not containers})


def _run_all(step: Step, kinds: dict[str, Callable[[Step], None]]) -> None:
    names = step.random.sample(list(kinds), len(kinds))
    print("steps:", *names, file=sys.stderr)
    with ThreadPoolExecutor(STEPS_AT_ONCE) as pool:
        list(pool.map(lambda name: Step(step.program, name).run(kinds[name]), names))


def work_natively(step: Step) -> None:
    """Do the same in a driver of the program's language."""
    program, driver = step.program, Driver(step.program)
    if not program.token:
        Step(program, "clients").run(functools.partial(native_kinds.clients, driver))
    elif Step(program, "session").run(lambda _: driver("session open", program.tenant)):
        _run_all(step, {kind.__name__: functools.partial(kind, driver) for kind in native_kinds.KINDS})
        Step(program, "session").run(lambda _: driver("session close", program.tenant))
    driver.close()


def clean(step: Step) -> None:
    """Check all keys once more, and delete everything that is meant to outlive programs."""
    for name in keys.NAMES:
        keys.Key(step, name).read()
    yr.kv_del([*keys.NAMES, "view"])
    if step.program.has("edition"):
        for name in promises.NAMES:
            promises.PromisedKey(step, name).read()
        yr.kv_del(promises.NAMES)
    for stream in step.folder.glob("streams-*"):
        try:
            yr.delete_stream(stream.name)
        except yr.YRError as error:
            if error.code != STREAM_NOT_FOUND:
                raise
    step.program.command("undeploy", "mixed/derive")


def main() -> None:
    """Run the program in one session."""
    os.umask(0)  # The tenant's workers, which may be another user, append to this program's files.
    faulthandler.enable()  # The test aborts a program that hangs.
    sys.stdout = sys.stderr  # The SDK logs there, and the real output is for reports.
    mode, program = sys.argv[1], Program(**json.loads(sys.argv[2]))
    if mode == "work" and program.language != "python":
        Step(program, mode).run(work_natively)
    elif not program.token:
        Step(program, "clients").run({"audit": clients.audit, "work": clients.work, "clean": clients.clean}[mode])
    elif Step(program, "session").run(lambda _: yr.init(yr.Config(auth_token=program.token))):
        Step(program, mode).run({"deploy": deploy, "work": work, "clean": clean}[mode])
        Step(program, "session").run(lambda _: yr.finalize())


if __name__ == "__main__":
    main()
