"""Streams, replies and send-or-start, on a node and under yr.testing."""

import asyncio
import itertools
import json
import os

import pytest
import yr
from node import TIMEOUT, until
from yr import tasks, testing


@pytest.fixture(params=["node", "simulator"])
def anywhere(request, node):
    if request.param == "node":
        yield
    else:
        with testing.Simulator():
            yield


@yr.step(retries=1, backoff=0)
def spell(word, marker, fault):
    tasks.emit(word[0])
    if not os.path.exists(marker):
        os.mkdir(marker)
        if fault == "crash":
            next(item for item in tasks.Run(tasks.current().id).stream() if item.source)  # the item is on disk
            os._exit(1)
        raise ConnectionError
    for letter in word[1:]:
        tasks.emit(letter)


@yr.task
def speller(word, marker, fault="error"):
    tasks.emit("begin")
    spell(word, marker, fault)
    tasks.sleep(0.15)
    tasks.emit("end")


@yr.task
async def adder(total):
    while (request := await tasks.receive("add")).value is not None:
        total += request.value
        request.reply({"total": total})
        request.reply("ignored")
        if total > 100:
            tasks.restart(0)
    return total


def shown(items):
    return ["RETRY" if item.retry else item.value for item in items]


def test_every_item_is_read_in_order_from_any_position(anywhere, tmp_path):
    run = speller.start(list(range(600)), str(tmp_path / "tried"))
    items = list(stream := run.stream())
    assert shown(items) == ["begin", 0, "RETRY", *range(600), "end"]
    assert [item.position for item in items] == list(range(1, 605))
    assert items[1].source == items[2].source == items[3].source != items[0].source == ""
    assert stream.state == "succeeded"
    for after in (1, 300, 604, 700):
        assert list(run.stream(after)) == items[after:]


def test_server_sent_events_announce_the_retry_after_a_crash(node, tmp_path):
    run = speller.start("a\n", str(tmp_path / "tried"), "crash")

    def get(id, last):
        return node.request("GET", f"/yr/v1/tasks/{id}/stream", headers={"X-Auth": node.token, "Last-Event-ID": last})

    def parse(text):
        events = [dict(line.split(": ", 1) for line in one.splitlines()) for one in text.split("\n\n")]
        return [(one.get("id"), one["event"], json.loads(one["data"])) for one in events if "data" in one]

    async def from_python():
        return parse("".join([part async for part in run.stream(1).server_sent_events()]))

    with get(run.id, "1") as response:
        assert (response.status, response.headers["Content-Type"]) == (200, "text/event-stream")
        events = parse(response.read().decode())
    assert [kind for _, kind, _ in events] == ["item", "retry", "item", "item", "item", "end"]
    assert [data.get("value") for *_, data in events] == ["a", None, "a", "\n", "end", None]
    assert events == asyncio.run(from_python())
    for id, last, status in (run.id, "x", 400), ("inv-" + "0" * 32, "0", 404):
        with get(id, last) as refused:
            assert refused.status == status


@pytest.mark.parametrize(("value", "error"), [("x" * (256 << 10), "at most 262144"), (float("nan"), "JSON")], ids="ab")
def test_a_bad_item_fails_the_task(value, error, tmp_path):
    with testing.Simulator(), pytest.raises(tasks.Failed, match=error):
        speller.start([value], str(tmp_path)).result()


def test_each_event_gets_its_own_reply(anywhere):
    run = adder.start(1)
    assert run.ask("add", 2, key="first") == {"total": 3}
    run.send("add", 4)
    assert run.ask("add", 100) == {"total": 107}
    assert run.ask("add", 5) == {"total": 5}, "after a restart"
    with pytest.raises(yr.GetTimeoutError, match="has not replied"):
        run.ask("unknown", timeout=0.01)
    with pytest.raises(tasks.NoReply, match="succeeded"):
        run.ask("add", None)
    assert run.ask("add", 2, key="first") == {"total": 3}


def test_send_or_start_starts_a_run_only_if_none_is_open(anywhere):
    keyed = adder.options(key="ada")
    first = keyed.send_or_start("add", 1, args=[10], key="one")
    assert first.ask("add", key="one") == {"total": 11}
    assert keyed.send_or_start("add", None, args=[20]).id == first.id
    assert first.result(TIMEOUT) == 11
    second = keyed.send_or_start("add", 2, args=[30])
    assert keyed.send_or_start("add", 1, args=[10], key="one").id == first.id != second.id == keyed.start(0).id
    assert second.ask("add", 0) == {"total": 32}
    with pytest.raises(ValueError, match="options"):
        adder.send_or_start("add")


@pytest.mark.long
def test_retention_deletes_the_stream_and_leaves_the_key_to_the_next_run(node):
    @yr.task(project="brief")
    def echo():
        tasks.emit(tasks.wait_for("say"))

    keyed = echo.options(key="k")
    first = keyed.send_or_start("say", 1)
    assert shown(first.stream()) == [1]
    second = keyed.send_or_start("other")
    body = json.dumps({"name": "brief", "retention": 1}).encode()

    def is_collected():
        assert node.ask("PATCH", "/yr/v1/tasks/projects", body)[0] == 200
        return len(list(tasks.search(project="brief"))) == 1

    until(is_collected)
    with pytest.raises(tasks.NotFound):
        list(first.stream())
    assert keyed.send_or_start("say", 2).id == second.id


async def refund(_result, number, folder):
    os.rmdir(f"{folder}/{number}")


@yr.step(undo=refund, undo_interrupted=True)
async def charge(number, folder):
    os.mkdir(f"{folder}/{number}")
    for part in range(3):
        tasks.emit([number, part])
        await asyncio.sleep(0.01)
    if number % 2:
        await asyncio.Event().wait()


@yr.task(worker_concurrency=12, strict=True)
async def shared_order(number, folder):
    await charge(number, folder)
    (await tasks.receive("number")).reply(number)


def test_tasks_in_one_worker_have_their_own_items_replies_and_undo_calls(node, tmp_path):
    runs = [shared_order.start(number, str(tmp_path)) for number in range(12)]
    for number, run in enumerate(runs):
        assert shown(itertools.islice(run.stream(), 3)) == [[number, part] for part in range(3)]
        if number % 2:
            run.cancel()
        else:
            assert run.ask("number", None, timeout=TIMEOUT) == number
    assert [list(run.stream(3)) for run in runs] == [[]] * 12
    assert sorted(map(int, os.listdir(tmp_path))) == [0, 2, 4, 6, 8, 10]
