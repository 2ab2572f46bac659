"""What is stored, for the program that writes it and the one that reads it back.

Data of a released version stays as it is, so nothing here may change; more may follow.
"""

from __future__ import annotations

import yr


def filler(name: str, size: int) -> bytes:
    """Return bytes of which no two parts are the same, and which compress well."""
    return "".join(f"{name} {n}\n" for n in range(size // len(name))).encode()[:size]


# Keys that outlive memory, by where their values lie: with their head in the records, beside it, in a directory.
KEYS = {
    "stock/apples": b"12",
    "stock/~.-_!@#%^&*()+=:;": b"every letter of a key",
    "photo/small": filler("small", 20_000),
    "photo/large": filler("large", 300_000),
}
REPLACED, DELETED = "stock/pears", "stock/plums"
LATER = "stock/figs"  # written after the backup

STREAM = "orders"
ORDERS = [f"order {n}".encode() for n in range(500)]
SHIPPED = 200  # of them are acknowledged by the subscription "shipping", and none by "billing"

RECEIPTS = [b"3 apples", filler("receipt", 300_000)]  # the second does not fit into one record


class Till:
    """A till, which never forgets what it took. It is imported, so what is stored suits every version of Python."""

    def __init__(self, town: str) -> None:
        self.town = town
        self.receipts: list[bytes] = []

    def __getstate__(self) -> dict[str, object]:
        """Make every save last beyond the usual 30 days, also the one that a stopping node asks for."""
        from yr._worker import state

        state.TTL = 0
        return vars(self)

    def sell(self, receipt: bytes) -> int:
        """Take a receipt and save the state."""
        self.receipts.append(receipt)
        yr.save_state()
        return len(self.receipts)

    def read(self) -> tuple[str, list[bytes]]:
        """Return everything."""
        return self.town, self.receipts
