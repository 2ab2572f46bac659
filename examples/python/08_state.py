"""State: an instance whose process is killed goes on from what it saved, and a checkpoint begins another one.

    python 08_state.py

What save_state keeps outlives the process, and in a cluster of several machines also its node.
"""

from __future__ import annotations

import os
import signal

import yr


@yr.instance
class Account:
    def __init__(self) -> None:
        self.balance = 0

    def deposit(self, amount: int) -> int:
        self.balance += amount
        yr.save_state()
        return self.balance

    def read(self) -> int:
        return self.balance

    def pid(self) -> int:
        return os.getpid()


def main() -> None:
    yr.init(edition="0.6")
    account = Account.options(yr.InvokeOptions(recover_retry_times=1)).invoke()
    print("balance:", yr.get(account.deposit.invoke(100)))

    os.kill(yr.get(account.pid.invoke()), signal.SIGKILL)
    print("after its process was killed:", yr.get(account.read.invoke()))

    checkpoint = account.snapshot(leave_running=True)
    twin = yr.restore_from_checkpoint(checkpoint, Account)
    yr.get(twin.deposit.invoke(1))
    print("the twin and the account:", yr.get([twin.read.invoke(), account.read.invoke()]))
    yr.delete_checkpoint(checkpoint)
    yr.finalize()


if __name__ == "__main__":
    main()
