"""Generators: results that come while the function still runs.

    python 07_generators.py

Calling a function that yields gives an iterator of references at once.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Iterator

import yr


@yr.invoke
def squares(count: int) -> Iterator[int]:
    for n in range(count):
        yield n * n
        time.sleep(0.1)  # the next one takes its time


@yr.instance
class Writer:
    async def words(self, text: str) -> AsyncIterator[str]:
        for word in text.split():
            yield word
            await asyncio.sleep(0.01)


async def read(writer: yr.InstanceProxy) -> list[str]:
    return [await word async for word in writer.words.invoke("one word after the other")]


def main() -> None:
    yr.init(edition="0.6")
    first = 0.0
    for ref in squares.invoke(5):
        if not first:
            print("first item:", yr.get(ref))
            first = time.monotonic()
        else:
            print("then:", yr.get(ref))
    print(f"the first came {time.monotonic() - first:.1f} s before the end")

    print("from a coroutine:", *asyncio.run(read(Writer.invoke())))
    yr.finalize()


if __name__ == "__main__":
    main()
