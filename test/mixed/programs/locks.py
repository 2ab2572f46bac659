"""A lock that the program and its workers compete for. A file has every holding of the whole run."""

from __future__ import annotations

import time
import traceback
from typing import Any, NamedTuple

import yr
from clients import coded_errors
from labels import expect, record_node
from remote import RETRIES, TIMEOUT, UNAVAILABLE
from step import Step
from yr.datasystem import KVClient, LockLostError

NAME = "lock:ledger"  # The other tenant's lock has the same name.
TTL_SECONDS = 9  # outlasts the faults that explain nothing, but not most outages
RENEWED_HOLD = TTL_SECONDS / 3 + 0.5  # long enough for a renewal


class Holding(NamedTuple):
    """A time in which ``held()`` was true, by the monotonic clock that all nodes of the test share."""

    began: float
    ended: float
    fence: int


def _hold(client: KVClient, log: str, seconds: float) -> None:
    with client.lock(NAME, TTL_SECONDS, TIMEOUT) as lock:
        began = confirmed = now = time.monotonic()
        while lock.held() and confirmed < began + seconds:
            confirmed = now  # It was read before the check.
            time.sleep(0.02)
            now = time.monotonic()
        if confirmed > began:
            with open(log, "a") as file:
                file.write(f"{began} {confirmed} {lock.fence}\n")


def compete(step: str, log: str, holds: list[float], token: str = "") -> list[dict[str, Any]]:
    """Hold the lock once for each number of seconds, and return the fields of a report for each error."""
    record_node(step)
    errors = []
    for seconds in holds:
        began = time.time()
        try:
            with coded_errors():
                client = KVClient(token=token)
                client.init()
                _hold(client, log, seconds)
        except (LockLostError, yr.YRError) as error:
            # A lock is lost only if its renewals got no response.
            code = UNAVAILABLE if isinstance(error, LockLostError) else int(error.code)
            errors.append({"code": code, "text": traceback.format_exc(), "began": began, "ended": time.time()})
    return errors


def check_holdings(text: str) -> None:
    """Check that no two holdings overlap, and that each has a higher fence than the one before."""
    lines = (line.split() for line in text.splitlines())
    holdings = sorted(Holding(float(began), float(ended), int(fence)) for began, ended, fence in lines)
    pairs = zip(holdings, holdings[1:])
    expect([(first, then) for first, then in pairs if first.ended >= then.began or first.fence >= then.fence], [])


def locks(step: Step) -> None:
    """Take the lock in this program and in two workers at once."""
    step.uses.update(key={"tenant": step.program.tenant, "name": NAME}, masters=True)
    log = step.folder / "holdings"
    log.touch()
    holds = [[step.random.uniform(0.1, 0.4) for _ in range(3)] for _ in range(3)]
    step.random.choice(holds)[0] = RENEWED_HOLD
    others = [step.function(compete, retry_times=RETRIES).invoke(step.prefix, str(log), each) for each in holds[1:]]
    errors = compete(step.prefix, str(log), holds[0], step.program.token)
    for ref in others:
        errors += yr.get(ref, TIMEOUT)
    for error in errors:
        step.report("error", **error)
    check_holdings(log.read_text())
