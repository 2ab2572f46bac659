"""The kinds of work. Each function is one step, and raises an exception unless every result is right."""

from __future__ import annotations

import contextlib
import functools
import http.client
import json
import ssl
import time
from collections.abc import Iterator
from typing import Any

import numpy as np
import remote
import yr
from keys import keys
from labels import check, expect, make
from locks import locks
from promises import expiry, promises
from remote import RETRIES, TIMEOUT
from step import KB, MB, Program, Step


def _get(label: str, ref: Any) -> None:
    check(label, yr.get(ref, TIMEOUT))


def _chain(step: Step, functions: list[Any]) -> None:
    """Pass each function's result to the next function, and then read all results."""
    label = step.label()
    refs = {label: step.put(label)}
    for function in functions:
        source, label = label, step.label()
        refs[label] = function.invoke(label, [source], refs[source])
    step.idle()
    for label, ref in refs.items():
        _get(label, ref)


@contextlib.contextmanager
def _holder(step: Step, saves: bool = False, **options: Any) -> Iterator[Any]:
    counted = step.program.behaves_as("end_with_handles") and "name" not in options
    if counted:
        options |= step.program.switch("end_with_handles")
    holder = yr.instance(remote.Holder).options(step.options(**options))
    instance = holder.invoke(step.prefix, saves)
    try:
        yield instance
    finally:
        if not counted:
            instance.terminate()


def calls(step: Step) -> None:
    """Run a chain of calls with retries."""
    _chain(step, [step.function(remote.derive_slowly, retry_times=RETRIES) for _ in range(6)])


def graph(step: Step) -> None:
    """Derive values from random earlier ones, each in a random way, and drop references while calls need them."""
    refs: dict[str, Any] = {}
    ways = ["put", "call", "method", "item", "by value", "nested", "delegated"]
    with _holder(step) as instance:
        for _ in range(16):
            label, inputs = step.label(), step.random.sample(list(refs), min(len(refs), 2))
            arguments = [refs[source] for source in inputs]
            way = step.random.choice(ways)
            if way == "put":
                refs[label] = step.put(label)
            elif way == "call":
                refs[label] = step.function(remote.derive).invoke(label, inputs, *arguments)
            elif way == "method":
                refs[label] = instance.derive.invoke(label, inputs, *arguments)
            elif way == "nested":
                [refs[label]] = yr.get(step.function(remote.derive_nested).invoke(label, inputs, arguments), TIMEOUT)
            elif way == "delegated":
                delegate = step.function(remote.delegate, max_instances=0)
                refs[label] = delegate.invoke(step.options(max_instances=0), label, inputs, arguments)
            elif way == "item":
                refs[label] = next(step.function(remote.generate).invoke([label, step.label()]))
            else:
                refs[label] = step.function(remote.derive).invoke(label, inputs, *map(make, inputs))
            if inputs and step.random.random() < 0.4:
                del refs[inputs[0]]
        step.idle()
        for label, ref in refs.items():
            _get(label, ref)


def objects(step: Step) -> None:
    """Have other nodes read objects, while this program reads more than its store holds and so reuses their memory."""
    # With one size, an object that is read in place of another can still be decoded, so no retry hides it.
    sent, others = ([step.label_of_size(300 * KB) for _ in range(count)] for count in (140, 120))
    refs = {label: step.put(label) for label in sent + others}
    nodes = [node for node in "abc" if node != step.program.node]
    readers = [step.function(remote.derive, node, retry_times=RETRIES, max_instances=2) for node in nodes]
    results = {}
    for at in range(0, len(sent), 10):
        label, inputs = step.label(KB), sent[at : at + 10]
        results[label] = step.random.choice(readers).invoke(label, inputs, *map(refs.get, inputs))
    for at in [*range(0, len(others), 10)] * 12:
        batch = others[at : at + 10]
        list(map(check, batch, yr.get([refs[label] for label in batch], TIMEOUT)))
        if all(ref.done() for ref in results.values()):
            break
    for label, ref in results.items():
        _get(label, ref)


def shuffle(step: Step) -> None:
    """Send a part from each mapper to each reducer. Four shuffles at once make 100 MB, more than three stores hold."""
    width = 8  # The parts of all running calls must fit one store.
    mapper = yr.invoke(return_nums=width)
    results = {}
    for _ in range(step.random.choice([1, 1, 4])):
        labels = [[step.label(400 * KB, least=400 * KB) for _ in range(width)] for _ in range(width)]
        parts = [mapper(remote.partition).options(step.options(retry_times=RETRIES)).invoke(row) for row in labels]
        for inputs, refs in zip(zip(*labels), zip(*parts)):
            label = step.label(MB)
            results[label] = step.function(remote.derive, retry_times=RETRIES).invoke(label, inputs, *refs)
    for label, ref in results.items():
        _get(label, ref)


def views(step: Step) -> None:
    """Hold views of shared memory after their object is released and their key is deleted."""
    of_object, of_key = step.label(MB, least=128 * KB), step.label(MB, least=128 * KB)
    array = yr.get(yr.put(np.frombuffer(make(of_object), np.uint8)), TIMEOUT)
    step.uses.update(key={"tenant": step.program.tenant, "name": "view"}, writer=step.program.node)
    yr.kv_write("view", make(of_key))
    step.uses["acknowledged"] = time.time()
    view = yr.kv_read("view", 0)
    yr.kv_del("view")
    step.idle(5)
    check(of_object, array)
    check(of_key, view)


def generators(step: Step) -> None:
    """Read each item of a generator once and in order."""
    labels = [step.label(MB) for _ in range(20)]
    count = 0
    for count, ref in enumerate(step.function(remote.generate).invoke(labels), 1):
        _get(labels[count - 1], ref)
    expect(count, len(labels))


def instances(step: Step) -> None:
    """Call a named instance, which runs each call once and in order."""
    labels = [step.label(MB) for _ in range(10)]
    with _holder(step, name=step.name) as instance:
        answers = []
        for label in labels:
            answers.append(instance.add.invoke(label, step.put(label)))
            step.idle(0.3)
        for count, answer in enumerate(answers, 1):
            expect(yr.get(answer, TIMEOUT), labels[:count])


def recoverable(step: Step) -> None:
    """Call an instance that saves its state and is restarted, so each call runs at least once."""
    step.uses["nodes"] = list("abcd")  # Saved state consists of keys with random names, whose slots are on any node.
    labels = [step.label(400 * KB) for _ in range(6)]
    with _holder(step, saves=True, recover_retry_times=RETRIES) as instance:
        for count, label in enumerate(labels, 1):
            history = yr.get(instance.add.invoke(label, make(label)), TIMEOUT)
            expect(list(dict.fromkeys(history)), labels[:count])
            step.idle(0.8)


def streams(step: Step) -> None:
    """Receive each element of a worker once and in order, from a stream in memory or on disk."""
    labels = [step.label(256 * KB) for _ in range(40)]
    storage = dict.fromkeys(step.stream_storage(), "true")
    config = yr.ProducerConfig(max_stream_size=MB, page_size=128 * KB, extend_config=storage)
    subscription = yr.SubscriptionConfig("reader", **step.program.switch("persistent"))
    is_persistent = step.program.behaves_as("persistent") if storage else step.program.has("persistent")
    undeleted = step.folder / step.name
    undeleted.touch()
    refusals = remote.Refusals()
    with contextlib.ExitStack() as stack:
        stack.callback(refusals.close, refusals.repeat(yr.create_stream_producer, step.name, config))
        consumer = refusals.repeat(yr.create_stream_consumer, step.name, subscription)
        stack.callback(lambda: refusals.close(consumer))
        produced = step.function(remote.produce).invoke(step.name, config, labels)
        # If the consumer fails, a durable stream fills up. The blocked producer would keep a worker from other steps.
        stack.callback(yr.cancel, produced)
        count, deadline = 0, time.monotonic() + TIMEOUT
        while count < len(labels):
            assert time.monotonic() < deadline, f"only {count} of {len(labels)} elements have arrived"
            elements = refusals.repeat(consumer.receive, 500)
            for element in elements:
                check(labels[count], element.data)
                consumer.ack(element.id)
                count += 1
            if elements and is_persistent and count % 8 == 0:
                consumer.close()  # The next consumer must continue with the next element.
                consumer = refusals.repeat(yr.create_stream_consumer, step.name, subscription)
            if not elements and produced.done():
                yr.get(produced)
        refusals.reports += yr.get(produced, TIMEOUT).reports
        expect(refusals.repeat(consumer.receive, 0), [])
    for refusal in refusals.reports:
        step.report("error", **refusal)
    if not refusals.reports:  # Otherwise a close may still be under way, and the last program deletes the stream.
        yr.delete_stream(step.name)
        undeleted.unlink()


def groups(step: Step) -> None:
    """Run a chain of calls with retries in the bundles of a resource group."""
    strategies = ["PACK", "SPREAD", "STRICT_PACK"]
    if step.program.nodes > 2:  # Otherwise the group and a drain would wait for each other.
        strategies.append("STRICT_SPREAD")
    strategy = step.random.choice(strategies)
    group = yr.create_resource_group([{"CPU": 200, "Memory": 256}] * 2, step.name, strategy)
    try:
        group.wait(TIMEOUT)
        function = functools.partial(step.function, remote.derive_slowly, retry_times=RETRIES, schedule_affinities=[])
        bundles = [yr.ResourceGroupOptions(step.name, bundle_index=index) for index in (0, 1, 0, 1)]
        _chain(step, [function(resource_group_options=bundle) for bundle in bundles])
    finally:
        yr.remove_resource_group(group)


def containers(step: Step) -> None:
    """Pass objects between a contained worker and plain workers."""
    # A node that has run a container stops reusing shared memory, so containers prefer one node.
    environment = {"container": {"block_network": True}}
    contained = step.function(remote.derive_contained, "c", image=step.program.image, runtime_env=environment)
    _chain(step, [contained, step.function(remote.derive), contained])


def _connection(program: Program) -> http.client.HTTPConnection:
    if not program.behaves_as("tls"):
        return http.client.HTTPConnection(program.frontend, timeout=TIMEOUT)
    context = ssl.create_default_context(cafile=program.authority)
    return http.client.HTTPSConnection(program.frontend, timeout=TIMEOUT, context=context)


def services(step: Step) -> None:
    """Send requests to the tenant's service."""
    step.uses["masters"] = True
    program = step.program
    for _ in range(6):
        source, label = step.label(MB), step.label(MB)
        body = json.dumps({"label": label, "input": source, "value": make(source).decode()})
        with contextlib.closing(_connection(program)) as connection:
            try:
                connection.request(
                    "POST", f"/invocations/{program.tenant}/mixed/derive/", body, {"X-Auth": program.token}
                )
                answer = json.load(connection.getresponse())
            except (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError, http.client.IncompleteRead) as error:
                raise yr.YRRuntimeError(code=3002, message="the connection to the node broke") from error
        if isinstance(answer, dict):
            raise yr.YRRuntimeError(code=answer["code"], message=answer["message"])
        tenant, _, value = answer.partition(" ")
        expect(tenant, program.tenant)
        check(label, value.encode())


def tasks(step: Step) -> None:
    """Start durable tasks, which must finish whatever happens."""
    step.uses["masters"] = True
    strict = {"strict": True, "nested_steps": True} if step.program.has("strict") else {}
    define = yr.task(project="mixed", cpu=300, memory=128, concurrency=2, **strict)
    task = define(remote.workflow)
    sleeps = not step.program.has("clock")  # A sleep keeps the time that a wrong clock has given it (docs/faults.md).
    runs = {}
    for _ in range(3):
        source, label = step.label(400 * KB), step.label(400 * KB)
        runs[label] = step.retry(functools.partial(task.options(key=label).start, label, source, make(source), sleeps))
    for label, run in runs.items():
        check(label, step.retry(functools.partial(run.result, TIMEOUT)))
    if step.program.behaves_as("strict"):
        _undone_order(step, define(remote.failing_order))


def _undone_order(step: Step, task: Any) -> None:
    """Check that each nested step of a failed task had one key of its own, and was undone."""
    labels, effects = [step.label(64 * KB) for _ in range(2)], step.folder / step.name
    effects.mkdir()
    for name in "charged", "refunded":  # A tenant's workers may have another user ID on each node.
        (effects / name).touch()
    run = step.retry(functools.partial(task.options(key=step.name).start, str(effects), labels))

    def outcome() -> str:
        try:
            return str(run.result(TIMEOUT))
        except yr.tasks.Failed as error:
            return remote.SOLD_OUT if remote.SOLD_OUT in str(error) else str(error)

    expect(step.retry(outcome), remote.SOLD_OUT)
    charges = {tuple(line.split()) for line in (effects / "charged").read_text().splitlines()}
    expect(sorted(label for label, _ in charges), sorted(labels))
    expect(len({key for _, key in charges}), len(labels))
    expect(list(dict.fromkeys((effects / "refunded").read_text().split())), labels[::-1])


def actors(step: Step) -> None:
    """Call a virtual actor with keys, so each call takes effect once, however often it is sent."""
    step.uses["nodes"] = list("abcd")  # A call activates the actor on a node that the program does not learn.
    ledger: Any = remote.Ledger.named(step.name)
    labels = [step.label(400 * KB) for _ in range(4)]
    for count, label in enumerate(labels, 1):
        expect(step.retry(functools.partial(ledger.add.options(key=label), label, make(label))), labels[:count])
        step.idle(1.3)


KINDS = [calls, graph, objects, shuffle, views, generators, instances, recoverable, keys, streams, groups]
KINDS += [containers, services, tasks, actors]
EDITION_KINDS = [promises, expiry, locks]  # The seeds with the old defaults keep their programs.
