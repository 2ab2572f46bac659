"""Fingerprints of growing lists equal the plain ones, and a replay hashes each item once."""

import dataclasses
import random

import pytest
import yr
from yr import tasks, testing
from yr._workloads.tasks.data import fingerprint, histories
from yr._workloads.tasks.data.journal import Record


@dataclasses.dataclass
class Message:
    parts: list


def edit(history, chance):
    item, word = chance.choice(history), chance.choice(["a", "b", "ab", "", "\ud800"])
    action = chance.random()
    if action < 0.6:
        history.append(chance.choice([word, {"text": word}, {word: "text"}, Message([word]), [word], 1, True]))
    elif action < 0.7:
        history[chance.randrange(len(history))] = chance.choice([word, 1, True, {word}])
    elif isinstance(item, dict):
        item["text"] = word
    elif isinstance(item, (Message, list)):
        getattr(item, "parts", item).append(word)
    elif len(history) > 1:
        history.pop()


def test_a_stored_fingerprint_is_used_only_for_equal_arguments():
    stored = []
    for seed in [*range(15), *range(15)]:
        chance, history, attempt = random.Random(seed), ["a", "b", "c"], histories.Histories(stored, 0)
        for _ in range(40):
            edit(history, chance)
            stored.append(Record("f", attempt.fingerprint((history, {})), ""))
            assert stored[-1].fingerprint.exact == fingerprint.of((history, {}), 0).exact, (seed, history)
    assert sum(bool(one.fingerprint.quick) for one in stored) > 100, "the test reaches the quick digests"


@yr.step
def answer(history):
    return len(history)


def test_waking_hashes_each_message_once_and_notices_a_change(monkeypatch):
    opening, whole, items = ["hello"], [], []

    @yr.task
    def chat():
        history = [{"text": opening[0]} for _ in range(10)]
        while True:
            history.append({"text": str(answer(history))})
            tasks.wait_for("go")

    with testing.Simulator() as simulator:
        run = chat.start()
        for _ in range(10):
            run.send("go")
        simulator.skip()
        add, of = histories._add, fingerprint.of
        monkeypatch.setattr(histories, "_add", lambda *args: items.append(1) or add(*args))
        monkeypatch.setattr(fingerprint, "of", lambda *args: whole.append(repr(args)) or of(*args))
        run.send("go")
        simulator.skip()
        assert (len(items), sum("hello" in one for one in whole)) == (21, 1)
        opening[0] = "changed"
        run.send("go")
        with pytest.raises(tasks.Failed, match="StepMismatch"):
            run.result()
