"""What a driver prints of its workers' output: repeats are merged, and nothing is lost."""

from __future__ import annotations

import http.client
import random
import re
import socket
from collections import Counter
from types import SimpleNamespace

import pytest
from yr._programs import output as _output
from yr._programs.output import Repeats


class Screen:
    """Takes what is printed, and has a clock that the test moves."""

    def __init__(self):
        self.text = {"out": "", "err": ""}
        self.now = 0.0

    def write(self, stream, text):
        self.text[stream] += text

    def repeats(self):
        return Repeats(self.write, clock=lambda: self.now)


def test_lines_of_other_processes_are_merged_after_the_first():
    screen = Screen()
    repeats = screen.repeats()
    for n in range(4):
        repeats.add("out", f"w{n}", f"(pid={n}) ", ["ready", f"number {n}"])
    assert screen.text["out"] == "(pid=0) ready\n" + "".join(f"(pid={n}) number {n}\n" for n in range(4))
    screen.now = 5.1
    repeats.add("out", "w9", "(pid=9) ", ["ready"])
    assert screen.text["out"].endswith("[repeated 3x across cluster] (pid=3) ready\n(pid=9) ready\n")
    repeats.close()


def test_a_process_that_repeats_itself_is_printed_in_full():
    screen = Screen()
    repeats = screen.repeats()
    repeats.add("out", "w", "", ["tick", "", "tick"])
    repeats.add("out", "w", "", ["tick"])
    repeats.add("err", "v", "", ["tick"])  # another stream
    repeats.close()
    assert screen.text == {"out": "tick\n\ntick\ntick\n", "err": "tick\n"}


def test_a_single_repeat_is_printed_as_it_is():
    screen = Screen()
    repeats = screen.repeats()
    repeats.add("out", "w", "(a) ", ["x"])
    repeats.add("out", "v", "(b) ", ["x"])
    repeats.close()
    assert screen.text["out"] == "(a) x\n(b) x\n"


def test_nothing_is_lost_whatever_is_printed(monkeypatch):
    monkeypatch.setattr(_output, "REMEMBERED", 20)
    chance = random.Random(7)
    for _ in range(50):
        screen = Screen()
        repeats = screen.repeats()
        said: Counter = Counter()
        for _ in range(300):
            lines = [f"line {chance.randrange(40)}" for _ in range(chance.randrange(8))]
            repeats.add("out", str(chance.randrange(5)), "", lines)
            said.update(lines)
            screen.now += chance.random() * 0.5
        repeats.close()
        shown: Counter = Counter()
        for line in screen.text["out"].splitlines():
            merged = re.fullmatch(r"\[repeated (\d+)x across cluster\] (.*)", line)
            shown[merged[2] if merged else line] += int(merged[1]) if merged else 1
        assert shown == said


@pytest.mark.parametrize(("body", "warnings"), [(b"0\r\n\r\n", 0), (b"", 1)], ids=["complete", "broken off"])
def test_a_driver_warns_if_the_last_answer_breaks_off(monkeypatch, body, warnings):
    def answer(self):
        node, driver = socket.socketpair()
        with node, driver:
            node.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + body)
            response = http.client.HTTPResponse(driver)
        response.begin()
        return response

    warned = []
    monkeypatch.setattr(_output.Output, "_ask", answer)
    monkeypatch.setattr(_output.get_logger(), "warning", warned.append)
    runtime = SimpleNamespace(session=SimpleNamespace(path=""), job="j", node="n")
    _output.Output(runtime, False, print).finish()
    assert len(warned) == warnings
