"""An application whose triggers feed a ledger, for the tests of triggers."""

from __future__ import annotations

import collections
import json
from pathlib import Path
from typing import Any

from node import Node

CODE = """
import dataclasses, json, os
import yr
from yr import actors

@dataclasses.dataclass
class Entry:
    account: str
    number: int

@dataclasses.dataclass
class Balance:
    count: int = 0
    mistakes: list[str] = dataclasses.field(default_factory=list)

class Account(actors.Actor[Balance]):
    def add(self, entry: Entry) -> None:
        if entry.number != self.state.count:
            self.state.mistakes[9:] = [f"{entry.number} instead of {self.state.count}"]
        self.state.count = entry.number + 1

    def read(self) -> list:
        return [self.state.count, self.state.mistakes]

def write_note(value) -> None:
    with open(os.environ["NOTES"], "a") as notes:
        notes.write(json.dumps([yr.tasks.current().id, value]) + "\\n")

@yr.task(crashes=100)
def note(value) -> None:
    write_note(value)
"""


def entry(account: str, number: int) -> bytes:
    return json.dumps({"account": account, "number": number}).encode()


class Ledger:
    """An application. Its actors Account check the order of entries, and its task `note` records its argument."""

    def __init__(self, node: Node, folder: Path, name: str) -> None:
        self.node, self.name, self.folder, self.notes = node, name, folder / name, folder / f"{name}.notes"
        self.folder.mkdir()
        self.notes.touch()

    def deploy(self, triggers: dict[str, dict[str, Any]], *options: str, code: str = "", **how: Any) -> str:
        """Releases the application. `how` are the options of `Node.yr`."""
        text = f'[tool.yr]\nname = "{self.name}"\nedition = "0.6"\nmodules = ["ledger"]\nenv.NOTES = "{self.notes}"\n'
        for name, keys in triggers.items():
            text += f"[tool.yr.triggers.{name}]\n" + "".join(f"{k} = {json.dumps(v)}\n" for k, v in keys.items())
        (self.folder / "pyproject.toml").write_text(text)
        (self.folder / "ledger.py").write_text(CODE + code)
        return self.node.yr("deploy", self.folder, *options, **how)

    def trigger(self, name: str) -> dict[str, Any]:
        shown = json.loads(self.node.yr("apps", "show", self.name, "-o", "json"))
        return next(one for one in shown["triggers"] if one["name"] == name)

    def dead_letters(self, name: str) -> list[dict[str, Any]]:
        return json.loads(self.node.yr("triggers", "dead-letters", f"{self.name}/{name}", "-o", "json"))["items"]

    def count(self, account: str) -> int:
        """Returns how many entries an account has, or -1 during a fault. All must have arrived once and in order."""
        status, text = self.node.ask("POST", f"/actors/{self.name}.Account/{account}/read")
        count, mistakes = json.loads(text) if status == 200 else (-1, [])
        assert not mistakes, f"account {account} got {mistakes}"
        return count

    def noted(self) -> list[Any]:
        """Returns the argument of each task that has run. A task that ran again after a crash counts once."""
        return list(dict(map(json.loads, self.notes.read_text().split("\n")[:-1])).values())

    def repeated(self) -> list[str]:
        counts = collections.Counter(map(json.dumps, self.noted()))
        return [value for value, count in counts.items() if count > 1]
