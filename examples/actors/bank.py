"""Virtual actors: accounts that are there whenever they are called, and a mistake that is undone.

    python bank.py

On a cluster from `yr start` they outlive this program: try `yr actors history ada`.
"""

from __future__ import annotations

from dataclasses import dataclass

import yr
from yr import actors


@dataclass
class Balance:
    cents: int = 0


class Account(actors.Actor[Balance]):
    def deposit(self, cents: int) -> int:
        self.state.cents += cents
        return self.state.cents

    def pay(self, to: str, cents: int) -> int:
        if cents > self.state.cents:
            raise ValueError(f"{self.name} has only {self.state.cents}")
        self.state.cents -= cents
        actors.tell(Account.named(to).deposit, cents)  # stored with the new balance: both or neither
        return self.state.cents

    def balance(self) -> int:
        return self.state.cents


def main() -> None:
    yr.init(edition="0.6")
    actors.register(Account)
    ada = Account.named("ada")
    print("after a deposit:", ada.deposit(500))
    print("after paying Grace:", ada.pay("grace", 200))
    print("after a mistake:", ada.deposit(1_000_000))
    actors.restore(ada, revision=actors.history(ada)[1].revision)
    print("restored:", ada.balance())
    yr.finalize()


if __name__ == "__main__":
    main()
