"""``log_to_driver``: a driver prints what the workers of its job print, on all nodes."""

from __future__ import annotations

import os
import re
import sys
import time

import yr
from yr._programs import output as _output


@yr.instance
class Speaker:
    """Prints what it is told."""

    def say(self, *lines):
        """Print lines, and tell where."""
        for line in lines:
            print(line)
        print("to stderr", file=sys.stderr)
        return os.getpid(), os.environ["NODE_ID"]

    def __yr_shutdown__(self, grace_period_second):
        """Print at the last moment."""
        print("last words")


def heard(capsys, line, text=None, seconds=60):
    """Wait until the driver has printed a line; return all that it has printed."""
    text, end = text or {"out": "", "err": ""}, time.monotonic() + seconds
    while line not in text["out"]:
        assert time.monotonic() < end, f"{line!r} is missing in {text['out']!r}"
        time.sleep(0.01)
        out, err = capsys.readouterr()
        text["out"] += out
        text["err"] += err
    return text


def test_a_driver_prints_what_its_workers_print(config, cluster, capsys):
    config.log_to_driver = True
    yr.init(config)
    speakers = [Speaker.invoke() for _ in range(4)]
    places = yr.get([s.say.invoke(f"I am {n}") for n, s in enumerate(speakers)])
    text = None
    for n in range(4):
        text = heard(capsys, f"I am {n}\n", text)
    yr.finalize()
    out, err = capsys.readouterr()
    out, err = text["out"] + out, text["err"] + err
    for n, (pid, node) in enumerate(places):
        where = f"(Speaker pid={pid}" + ("" if node == "node0" else f", node={node}") + ")"
        assert f"{where} I am {n}\n" in out
    assert len({node for _, node in places}) > 1 or len(cluster.nodes) == 1
    assert re.search(r"\[repeated 3x across cluster\] \(Speaker pid=.* last words\n", out)
    assert err.count("to stderr") == 2, "the first, and the others in one line"


def test_a_driver_that_wants_all_lines_gets_them(config, capsys):
    config.log_to_driver, config.dedup_logs = True, False
    yr.init(config)

    @yr.invoke
    def chat(n):
        print("\n".join(f"line {k}" for k in range(n)))

    yr.get([chat.invoke(5000) for _ in range(3)])
    yr.finalize()
    out = capsys.readouterr().out
    assert len(out.splitlines()) == 15000
    assert out.count(") line 4999\n") == 3


def test_a_restarted_daemon_costs_no_line_and_doubles_none(config, cluster, capsys):
    config.log_to_driver = True
    yr.init(config)

    @yr.invoke(invoke_options=yr.InvokeOptions(retry_times=1))  # A worker that is just starting is lost in the crash.
    def count():
        run = os.urandom(4).hex()  # a call may run again when all daemons die together
        for k in range(100):
            print(f"{run} says {k}")
            time.sleep(0.005)

    refs = [count.invoke() for _ in range(4)]
    text = heard(capsys, "says 20\n")
    for node in cluster.nodes:
        node.crash()
    heard(capsys, "says 90\n", text)
    yr.get(refs)
    yr.finalize()
    out = text["out"] + capsys.readouterr().out
    said = [line.split(") ")[1] for line in out.splitlines()]
    runs = {line.split()[0] for line in said}
    whole = [run for run in runs if f"{run} says 99" in said]
    assert len(said) == len(set(said)), "doubled"
    assert len(whole) >= 4
    assert all(f"{run} says {k}" in said for run in whole for k in range(100)), "lost"


def test_a_driver_that_ends_before_it_has_reconnected_prints_the_rest(config, capsys, monkeypatch):
    show = _output.Output._print

    def show_and_disconnect(self, node, piece, text):
        show(self, node, piece, text)
        if "before" in text:
            raise ConnectionResetError

    monkeypatch.setattr(_output.Output, "_print", show_and_disconnect)
    monkeypatch.setattr(_output, "_RETRY", 600)
    config.log_to_driver = True
    yr.init(config)
    speaker = Speaker.invoke()
    yr.get(speaker.say.invoke("before"))
    heard(capsys, "before\n")
    yr.get(speaker.say.invoke("after"))
    yr.finalize()
    assert "after\n" in capsys.readouterr().out


def test_a_driver_prints_nothing_unless_asked_to(driver, capsys):
    yr.get(Speaker.invoke().say.invoke("psst"))
    yr.finalize()
    assert capsys.readouterr().out == ""
