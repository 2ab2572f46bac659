"""The worker's CPU time for a turn of a chat that sleeps between turns, and passes its whole history to a step."""

from __future__ import annotations

import statistics
import time
from pathlib import Path

import ours
import yr

ANSWER_BYTES = 2000
AROUND = 4  # each figure is the median of a turn and this many on either side


@yr.step
def answer(history):
    return f"answer {len(history)} ".ljust(ANSWER_BYTES, "x")


@yr.task(concurrency=1)
def chat():
    history = []
    while True:
        history.append({"role": "user", "content": yr.tasks.wait_for("message")})
        history.append({"role": "assistant", "content": answer(history)})
        yr.tasks.progress(time.process_time())


def measure(folder: Path) -> None:
    with ours.cluster(folder):
        run, clock = chat.start(), [0.0]
        for turn in range(1, 101 + AROUND):
            run.send("message", f"question {turn}")
            while (status := run.status()).pending_events or "sleeps" not in status.reason:
                assert status.state in ("waiting", "running"), status
                time.sleep(0.005)
            clock.append(next(run.progress()))
    early, late = (
        1000 * statistics.median(clock[n] - clock[n - 1] for n in range(turn - AROUND, turn + AROUND + 1))
        for turn in (10, 100)
    )
    print(
        f"chat           turn 10 takes {early:.1f} ms of CPU, turn 100 {late:.1f} ms: {late / early:.1f} times as much"
    )
