"""A tenant whose loop forgets to free what it stores. The other tenants must not notice it."""

from __future__ import annotations

import contextlib
import sys

import yr

SIZE = 1_000_000
MAX_OBJECTS = 1000  # far more than a node's memory and disk take


def main() -> None:
    """Stores objects until that fails, prints why, and goes on trying for a while."""
    yr.init(yr.Config(auth_token=sys.argv[1]))
    kept = []
    try:
        while len(kept) < MAX_OBJECTS:
            kept.append(yr.put(bytes(SIZE)))
        print("never refused")
    except yr.YRError as error:
        print(error, flush=True)
        for _ in range(3):
            with contextlib.suppress(yr.YRError):
                kept.append(yr.put(bytes(SIZE)))


if __name__ == "__main__":
    main()
