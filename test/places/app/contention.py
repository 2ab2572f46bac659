"""Many threads share one session and one client. Without a GIL, they run the SDK's bookkeeping at the same time."""

from __future__ import annotations

import uuid
from concurrent.futures import ThreadPoolExecutor

import behaviors
import yr
from yr.datasystem import WriteMode

THREADS, ROUNDS = 8, 500

echo = yr.invoke(lambda value: value)
counter = uuid.uuid4().hex


def work(thread: int) -> list[int]:
    counts = []
    for number in range(ROUNDS):
        value = b"%d %d," % (thread, number) * (30_000 if number % 10 == 0 else 1)
        stored = yr.put(value)
        direct, [nested] = yr.get([echo.invoke(stored), echo.invoke([stored])], behaviors.TIMEOUT)
        assert direct == yr.get(nested, behaviors.TIMEOUT) == value
        behaviors.client().set(f"{counter}-{thread}", value)
        assert behaviors.client().get([f"{counter}-{thread}"]) == [value]
        counts.append(behaviors.client().increment(counter, write_mode=WriteMode.NONE_L2_CACHE))
    return counts


yr.init(edition="0.6")
with ThreadPoolExecutor(THREADS) as pool:
    assert sorted(count for counts in pool.map(work, range(THREADS)) for count in counts) == [
        *range(1, THREADS * ROUNDS + 1)
    ]
print("right")
