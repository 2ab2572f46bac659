"""The same behaviors in all four languages, on three nodes that share no files of the programs.

Each program in the folder `behaviors` obeys these commands. A place is the name of a node.

    where PLACE           calls a function that names its build and its place
    relay PLACE PLACE     a function at the first place makes that call to the second
    fail PLACE HOW        a function throws, or its process exits
    move PLACE PLACE      passes 3 MB from one function to another, which returns the length
    squares PLACE COUNT   reads a generator
    create PLACE NAME     makes a detached counter that restarts; `find NAME` looks one up
    save                  the counter saves its state, and names its process, build and place
    next                  starts a call that increments the counter
    log PLACE FILE        starts a call that appends its number among the started calls to a file, and returns it
    collect               returns the results of the started calls
    wrap TEXT             puts an object into another one, and releases the inner one; `unwrap` reads it
    set KEY TEXT          writes a key; `get KEY` reads it
"""

import contextlib
import os
import shutil
import signal
import threading

import pytest
from machines import LANGUAGES, command
from node import pause

each_language = pytest.mark.parametrize("language", LANGUAGES)
CALLS = 24
# In seconds. Five seconds after a node's last heartbeat, its instances rightly restart elsewhere.
LONGEST_PAUSE = 2


@pytest.fixture(scope="module")
def programs(machines):
    """The programs by their language and their way to the cluster."""
    ways = {"local": {}, "remote": machines.from_afar()}
    with contextlib.ExitStack() as running:
        yield {
            (language, way): running.enter_context(machines.run(command(language, folder), **variables))
            for language, folder in zip(LANGUAGES, map(machines.install, LANGUAGES))
            for way, variables in ways.items()
        }


@pytest.fixture(params=["local", "remote"])
def program(programs, language, request):
    return programs[language, request.param]


def ask_all(programs, *words):
    """Returns the answers of all programs. In the words, {} stands for a name of the program."""
    return {key: ask(*(word.format("-".join(key)) for word in words)) for key, ask in programs.items()}


def expect(programs, answer, *words):
    assert ask_all(programs, *words) == dict.fromkeys(programs, answer)


def numbers(values):
    return " ".join(map(str, values))


@contextlib.contextmanager
def paused(node, until_signal):
    """Pauses a daemon until the block ends, or for LONGEST_PAUSE if the programs are slow on a busy machine."""
    daemon, block_ended = node.daemon(), threading.Event()

    def end_pause():
        block_ended.wait(LONGEST_PAUSE)
        os.kill(daemon, until_signal)

    pause(daemon)
    timer = threading.Thread(target=end_pause)
    timer.start()
    try:
        yield
    finally:
        block_ended.set()
        timer.join()


@each_language
def test_calls_run_the_programs_build_on_every_node(program):
    for place in "home", "stale", "bare":
        assert program("where", place) == f"build-new on {place}"
    assert program("relay", "bare", "stale") == "build-new on stale"
    assert program("move", "stale", "bare") == "3000000"
    assert program("squares", "stale", 200) == numbers(i * i for i in range(200))
    assert "out of stock" in program("fail", "stale", "throw")
    assert "exit code 7" in program("fail", "stale", "exit")


def test_each_program_reads_the_keys_of_the_others(programs):
    expect(programs, "", "set", "{}", "written-by-{}")
    for name in map("-".join, programs):
        expect(programs, f"written-by-{name}", "get", name)


def test_no_call_is_lost_or_repeated_through_pauses_and_crashes(machines, programs, tmp_path):
    """All programs have calls under way when the daemon of their workers, or their own, stops."""
    faults = [(place, end) for end in (signal.SIGCONT, signal.SIGKILL) for place in ("stale", "bare", "home")]
    expect(programs, "", "create", "stale", "faults-{}")
    expect(programs, "", "wrap", "first")  # Java loads its serializers now, which would take most of a pause
    for turn, (place, end) in enumerate(faults):
        assert all(answer.endswith("on stale") for answer in ask_all(programs, "save").values())
        with contextlib.ExitStack() as fault:
            for call in range(CALLS):
                if call == CALLS // 2:
                    fault.enter_context(paused(machines.nodes[place], end))
                expect(programs, "", "log", "stale", f"{tmp_path}/{turn}-{{}}")
                expect(programs, "", "next")
            expect(programs, "", "wrap", "inner")
        results = [number for call in range(CALLS) for number in (2 * call, turn * CALLS + call + 1)]
        assert ask_all(programs, "collect") == dict.fromkeys(programs, numbers(results)), machines.log_tails()
        expect(programs, "inner", "unwrap")
        for name in map("-".join, programs):
            assert sorted(map(int, (tmp_path / f"{turn}-{name}").read_text().split())) == results[::2], name


@each_language
def test_a_detached_instance_restarts_after_its_program_and_its_files_are_gone(machines, programs, language):
    folder = machines.install(language)
    with machines.run(command(language, folder)) as creator:
        assert [creator("create", "stale", language), creator("next"), creator("collect")] == ["", "", "1"]
        pid, _ = creator("save").split(" ", 1)
    shutil.rmtree(folder)
    os.kill(int(pid), signal.SIGKILL)
    later = programs[language, "local"]
    assert [later("find", language), later("next"), later("collect")] == ["", "", "2"]
    assert later("save").endswith(" build-new on stale")


def test_code_reaches_a_node_that_joins_later(machines, programs):
    machines.start("late")
    expect(programs, "build-new on late", "where", "late")
