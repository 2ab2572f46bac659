"""What an actor's method does in other threads has the guarantees of the method itself."""

import asyncio
import collections
import contextvars
import hashlib
import itertools
import queue
import random
import subprocess
import sys
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
from pathlib import Path

import pytest
import yr
import yr.testing
from node import TIMEOUT, until
from yr import actors, tasks
from yr._base import edition as _edition
from yr.actors._request_keys import RequestKeys


def shared(name, make):
    """Return an object that all actors of a worker use, like a global of a module."""
    found = vars(sys).setdefault("shared_by_actors", {})
    return found.get(name) or found.setdefault(name, make())


def in_own_pool(work):
    with ThreadPoolExecutor(1) as pool:
        pool.submit(work).result()


def in_threads(make):
    def run(*works):
        errors = []

        def catching(work):
            try:
                work()
            except Exception as e:
                errors.append(e)

        threads = [make(lambda work=work: catching(work)) for work in works]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        if errors:
            raise errors[0]

    return run


def in_loop(begin):
    async def main(work):
        await begin(work)

    return lambda work: asyncio.run(main(work))


def in_callback(submit):
    def run(work):
        may_end, ended = threading.Event(), queue.Queue()
        submit(may_end.wait, lambda _: ended.put(work()))
        may_end.set()
        ended.get(timeout=TIMEOUT)

    return run


def executor():
    return shared("executor", lambda: ThreadPoolExecutor(64))


def thread_pool():
    return shared("pool", lambda: ThreadPool(32))


# Each runs a function in another thread, and waits for it.
WAYS = {
    "own pool": in_own_pool,
    "shared pool": lambda work: executor().submit(work).result(),
    "thread": in_threads(lambda work: threading.Thread(target=work)),
    "timer": in_threads(lambda work: threading.Timer(0, work)),
    "apply": lambda work: thread_pool().apply(work),
    "map": lambda work: thread_pool().map(lambda _: work(), [0]),
    "imap": lambda work: list(thread_pool().imap_unordered(func=lambda _: work(), iterable=[0])),
    "starmap_async": lambda work: thread_pool().starmap_async(work, [()]).get(),
    "default executor": in_loop(lambda work: asyncio.get_running_loop().run_in_executor(None, work)),
    "given executor": in_loop(lambda work: asyncio.get_running_loop().run_in_executor(executor(), work)),
    "to_thread": in_loop(asyncio.to_thread),
    "future's callback": in_callback(lambda job, done: ThreadPoolExecutor(1).submit(job).add_done_callback(done)),
    "pool's callback": in_callback(lambda job, done: ThreadPool(1).apply_async(job, (), {}, done)),
}
ALWAYS_AWAITED = ["own pool", "apply", "map", "default executor", "to_thread"]
EFFECTS = ["call", "tell", "tell_stored", "after", "publish", "tell a task", "start", "map", "event"]


@yr.task
def record(ledger, entry):
    Ledger.named(ledger).add(entry)


@yr.task
def listen(ledger):
    while entry := tasks.wait_for("entry"):
        Ledger.named(ledger).add(entry)


@yr.task
def count_questions():
    for number in itertools.count():
        tasks.receive("next").reply(number)


def cause(effect, name):
    """Have the effect's name added to a ledger."""
    add = Ledger.named(name).add
    {
        "call": lambda: add(effect),
        "tell": lambda: actors.tell(add, effect),
        "tell_stored": lambda: actors.tell_stored(add, effect),
        "after": lambda: actors.after(0, add, effect),
        "publish": lambda: actors.publish("entries", [name, effect]),
        "tell a task": lambda: actors.tell(record, name, effect),
        "start": lambda: record.start(name, effect),
        "map": lambda: record.map([name], [effect]),
        "event": lambda: listen.options(key=name).send_or_start("entry", effect, args=[name]),
    }[effect]()


def through(ways, work):
    return WAYS[ways[0]](lambda: through(ways[1:], work)) if ways else work()


def outcome_of(work):
    try:
        work()
    except (actors.ActorError, yr.exception.YRError) as e:
        return f"{e.code} {e}"
    return "done"


class Ledger(actors.Actor):
    def add(self, entry):
        self.state[entry] = self.state.get(entry, 0) + 1

    def next_number(self):
        self.add("numbers")
        return self.state["numbers"]

    def take(self, raises=False):
        if self.state and raises:
            raise LookupError
        return not self.state and self.state.setdefault("taken", True)

    def read(self):
        return self.state

    @actors.topic("entries")
    def published(self, message):
        if message[0] == self._address[1]:
            self.add(message[1])

    def call_back(self, name):
        Clerk.named(name).idle()


class Clerk(actors.Actor):
    def idle(self):
        pass

    def work(self, ledger, plan, marker):
        """Follow a plan, in another order in each attempt. The first attempt fails at its end."""
        random.shuffle(plan)
        WAYS["thread"](*(lambda one=one: through(one[0], lambda: cause(one[1], ledger)) for one in plan))
        if not Path(marker).exists():
            Path(marker).touch()
            raise ConnectionError

    def mixed(self, ledger):
        in_own_pool(lambda: Ledger.named(ledger).add("equal"))
        Ledger.named(ledger).add("equal")
        in_loop(asyncio.to_thread)(lambda: Ledger.named(ledger).add("equal"))

    def circle(self, way, is_direct):
        name = self._address[1]
        call = Clerk.named(name).idle if is_direct else lambda: Ledger.named(name).call_back(name)
        outcomes = []
        WAYS[way](lambda: outcomes.append(outcome_of(call)))
        return outcomes[0]

    def report_later(self):
        """Return while a thread's call of this actor is under way."""
        call, outcomes = Clerk.named(self._address[1]).idle, shared("outcomes", queue.Queue)
        _edition.met.discard("thread-circles")
        threading.Thread(target=lambda: outcomes.put(outcome_of(call))).start()
        while "thread-circles" not in _edition.met and outcomes.empty():
            threading.Event().wait(0.001)

    def leave_thread(self, copies_context):
        works, outcomes = shared(self._address[1], queue.Queue), shared("outcomes", queue.Queue)

        def serve():
            for work in iter(works.get, None):
                outcomes.put(outcome_of(work))

        run = contextvars.copy_context().run if copies_context else lambda function: function()
        threading.Thread(target=run, args=[serve], daemon=True).start()

    def use_left_thread(self, ledger):
        works = shared(self._address[1], queue.Queue)
        _edition.met.clear()
        for effect in EFFECTS:
            works.put(lambda effect=effect: cause(effect, ledger))
        works.put(None)
        return [self.outcome() for _ in EFFECTS], sorted(_edition.met)

    def use_unknown_thread(self, ledger):
        outcomes = shared("outcomes", queue.Queue)
        thread = threading.Thread(target=lambda: outcomes.put(outcome_of(lambda: cause("call", ledger))))
        _edition.met.clear()
        contextvars.Context().run(thread.start)  # like a thread that an import has started
        return self.outcome(), sorted(_edition.met)

    def lend_thread(self, ledger):
        self.leave_thread(False)
        outcome_of(lambda: Clerk.named("borrower").fail_after_a_tell(self._address[1], ledger))
        shared(self._address[1], queue.Queue).put(None)

    def fail_after_a_tell(self, lender, ledger):
        shared(lender, queue.Queue).put(lambda: cause("tell", ledger))
        self.outcome()
        raise ConnectionError

    def number_orders(self, ledger, marker):
        """Each order gets a number in a thread. The first attempt fails, and the second has the other order."""
        add, number, is_first = Ledger.named(ledger).add, Ledger.named(ledger).next_number, not Path(marker).exists()
        for order in "ab" if is_first else "ba":
            in_own_pool(lambda order=order: add(f"{order}{number()}"))
        if is_first:
            Path(marker).touch()
            raise ConnectionError

    def request_twice(self, way, request):
        ledger, outcomes = Ledger.named("a"), []
        counter = count_questions.start() if request == "ask" else None
        work = {
            "number": ledger.next_number,
            "number with a key": lambda: ledger.next_number.options(key=str(len(outcomes)))(),
            "take": ledger.take,
            "take or raise": lambda: ledger.take(True),
            "add": lambda: ledger.add("equal"),
            "start": lambda: record.start("a", "equal"),
            "run": lambda: record.start("a", "equal").id,
            "ask": lambda: counter.ask("next"),
        }[request]

        async def in_task():
            outcomes.append(outcome_of(work))

        for _ in range(2):
            if way == "asyncio tasks":
                asyncio.run(in_task())
            else:
                WAYS[way](lambda: outcomes.append(outcome_of(work)))
        return outcomes

    async def count_in_order(self):
        number = Ledger.named("a").next_number
        return [number(), await number.aio(), await number.aio(), number()]

    async def count_at_once(self):
        await asyncio.gather(*(Ledger.named("a").next_number.aio() for _ in range(2)))

    def serve_queue(self, way, kind, effect):
        name, outcomes = uuid.uuid4().hex, []
        works = shared(name, getattr(queue, kind))
        Clerk.named("other").put(name, effect)

        def serve():
            outcomes.append(outcome_of(lambda: cause(works.get(), "a")))
            works.put("own")
            outcomes.append(outcome_of(lambda: Ledger.named("a").add(works.get())))

        WAYS[way](serve)
        return outcomes

    def put(self, name, item):
        shared(name, queue.Queue).put(item)

    def start_echo(self, name, calls_asker):
        requests = shared(name, queue.Queue)
        threading.Thread(target=lambda: requests.get().put("tell"), daemon=True).start()
        if calls_asker:
            Clerk.named("asker").ask_echo(name)

    def ask_echo(self, name):
        replies = queue.Queue()
        shared(name, queue.Queue).put(replies)
        in_own_pool(lambda: cause(replies.get(timeout=TIMEOUT), "a"))

    def use_connection(self, name, is_first):
        pool = shared(name, queue.LifoQueue)
        if is_first:
            pool.put(object())

        def work():
            connection = pool.get()
            cause("tell", "a")
            pool.put(connection)

        in_own_pool(work)

    def add_in_a_process(self, ledger):
        """Return the error output of a child process that calls the ledger."""
        call = f"""import sys, yr; yr.init()
try: yr.actors.ref("Ledger", {ledger!r}).add("child")
except yr.actors.ActorError as error: sys.exit(f"code {{int(error.code)}}")"""
        return subprocess.run([sys.executable, "-c", call], capture_output=True, text=True).stderr

    def outcomes(self):
        outcomes = shared("outcomes", queue.Queue)
        return [outcomes.get() for _ in range(outcomes.qsize())]

    def outcome(self):
        return shared("outcomes", queue.Queue).get(timeout=TIMEOUT)


@pytest.fixture
def name(node):
    """The name of a new ledger, which has subscribed."""
    actors.register(Ledger, Clerk)
    name = uuid.uuid4().hex
    Ledger.named(name).read()
    return name


def settled(name, expected):
    """Return a ledger's entries when it has the expected number, and no task or message can add another."""
    ledger = Ledger.named(name)
    until(lambda: sum(ledger.read().values()) >= expected)
    listen.options(key=name).send_or_start("entry", "", args=[name]).result(TIMEOUT)
    for task in tasks.search(name="record"):
        tasks.Run(task.id).result(TIMEOUT)
    actors.publish("entries", [name, "end"])
    until(lambda: "end" in ledger.read())
    return {entry: count for entry, count in ledger.read().items() if entry != "end"}


@pytest.mark.parametrize("seed", range(3))
def test_the_effects_of_threads_happen_once_in_a_retried_message(name, tmp_path, seed):
    draw, plans = random.Random(seed), [[], []]
    for way in 2 * list(WAYS):
        ways = [way, *draw.sample(list(WAYS), draw.randrange(3))]
        draw.choice(plans).append([ways, draw.choice(EFFECTS)])
    draw.choice(plans).extend([[draw.choice(list(WAYS))], effect] for effect in EFFECTS)
    for number, plan in enumerate(plans):  # two actors at a time share the pools
        actors.tell_stored(Clerk.named(f"{name} {number}").work, name, plan, str(tmp_path / str(number)))
        actors.tell_stored(Clerk.named(f"{name} {number}").work, name, [[[], "tell"]], str(tmp_path))
    expected = collections.Counter(["tell", "tell", *(effect for plan in plans for _, effect in plan)])
    until(lambda: Ledger.named(name).read().get("tell", 0) >= expected["tell"])
    assert settled(name, sum(expected.values())) == expected


@pytest.mark.parametrize("way", WAYS)
def test_the_simulator_drops_what_a_thread_of_a_failed_method_has_told(tmp_path, way):
    with yr.testing.Simulator():
        with pytest.raises(actors.ActorError, match="ConnectionError"):
            Clerk.named("a").work("a", [[[way], "tell"]], str(tmp_path / "tried"))
        assert Ledger.named("a").read() == {}
        Clerk.named("a").work("a", [[[way], "tell"]], str(tmp_path / "tried"))
        assert Ledger.named("a").read() == {"tell": 1}


def test_threads_leave_the_method_the_keys_that_it_had_in_0_5():
    with yr.testing.Simulator():
        message, request = "Clerk/a order", (("Ledger", "a"), "add", ["equal"])
        digest = RequestKeys().digest(message, request, 0)
        for count in 1, 2:  # the first attempt, on 0.5.0
            key = "actor-" + hashlib.sha256(ascii((message, digest, count)).encode()).hexdigest()[:32]
            Ledger.named("a").add.options(key=key)("by 0.5.0")
        Clerk.named("a").mixed.options(key="order")("a")
        assert Ledger.named("a").read() == {"by 0.5.0": 2, "equal": 1}


def test_a_thread_that_reads_a_queue_does_not_work_for_the_method_that_started_it():
    with yr.testing.Simulator():
        Clerk.named("lender").lend_thread("a")
        assert Ledger.named("a").read() == {}


def share_queue(way, kind, effect):
    """Return the outcomes of a thread that does an item of another method, then one of its own, and the ledger."""
    with yr.testing.Simulator():
        outcomes = Clerk.named("a").serve_queue.options(key="k")(way, kind, effect)
        return outcomes, Ledger.named("a").read()


@pytest.mark.parametrize("way", [way for way in WAYS if way != "to_thread"])  # which names its method by a context
def test_a_thread_is_refused_while_it_has_an_item_of_another_method(way):
    for kind, effect in zip(itertools.cycle(["Queue", "LifoQueue", "PriorityQueue"]), EFFECTS):
        (foreign, own), ledger = share_queue(way, kind, effect)
        assert foreign.startswith("4008") and "has put into a queue" in foreign, (kind, effect)
        assert (own, ledger) == ("done", {"own": 1})


@pytest.mark.edition("0.5")
def test_in_edition_0_5_a_thread_with_an_item_of_another_method_is_reported():
    _edition.met.clear()
    assert share_queue("thread", "Queue", "call") == (["done", "done"], {"call": 1, "own": 1})
    assert "actor-threads" in _edition.met


def test_threads_of_several_methods_can_share_a_pool_of_connections():
    with yr.testing.Simulator():
        pool = uuid.uuid4().hex
        for clerk in "abc":
            Clerk.named(clerk).use_connection(pool, clerk == "a")
        assert Ledger.named("a").read() == {"tell": 3}


@pytest.mark.parametrize("lender_has_ended", [False, True])
def test_a_thread_can_ask_another_methods_thread_that_calls_no_actor(lender_has_ended):
    with yr.testing.Simulator():
        name = uuid.uuid4().hex
        Clerk.named("lender").start_echo(name, not lender_has_ended)
        if lender_has_ended:
            Clerk.named("asker").ask_echo(name)
        assert Ledger.named("a").read() == {"tell": 1}


def two_requests(way, request, key="k"):
    with yr.testing.Simulator():
        method = Clerk.named("a").request_twice
        return (method.options(key=key) if key else method)(way, request)


@pytest.mark.parametrize("way", [*WAYS, "asyncio tasks"])
def test_equal_calls_of_threads_with_different_results_are_refused(way):
    for request in "number", "take", "take or raise", "run", "ask":
        first, second = two_requests(way, request)
        assert first == "done" and second.startswith("4008") and "its own key" in second, request
    for request in "add", "start", "number with a key":
        assert two_requests(way, request) == ["done", "done"], request
    assert two_requests(way, "number", key="") == ["done", "done"]  # such a call is never retried


def test_equal_calls_of_one_caller_may_have_different_results():
    with yr.testing.Simulator():
        assert Clerk.named("a").count_in_order.options(key="k")() == [1, 2, 3, 4]


def test_a_coroutines_equal_calls_are_refused_if_they_race():
    with yr.testing.Simulator(), pytest.raises(actors.ActorError, match="its own key"):
        Clerk.named("a").count_at_once.options(key="k")()


@pytest.mark.edition("0.5")
def test_in_edition_0_5_equal_calls_with_different_results_are_reported():
    _edition.met.clear()
    assert two_requests("thread", "number") == ["done", "done"]
    assert "equal-calls" in _edition.met


@pytest.mark.known_fault("actor-equal-calls")
def test_equal_calls_of_threads_keep_their_results_in_a_retry(tmp_path):
    with yr.testing.Simulator():
        for _ in range(2):
            outcome_of(lambda: Clerk.named("a").number_orders.options(key="k")("a", str(tmp_path / "tried")))
        assert Ledger.named("a").read() == {"numbers": 2, "a1": 1, "b2": 1}


def test_a_child_process_of_a_method_is_refused(name):
    assert "4008" in Clerk.named(name).add_in_a_process(name)
    assert Ledger.named(name).read() == {}


@pytest.mark.edition("0.5")
def test_in_edition_0_5_a_child_process_of_a_method_is_reported(name):
    assert "rule actor-threads" in Clerk.named(name).add_in_a_process(name)
    assert Ledger.named(name).read() == {"child": 1}


def check_circles(name, ways):
    for way in ways:
        assert "would wait for itself" in Clerk.named(name).circle(way, True), way
        assert "wait for each other in a circle" in Clerk.named(name).circle(way, False), way


def test_a_circle_through_any_thread_fails_at_once(name):
    check_circles(name, WAYS)


def test_a_thread_without_a_running_method_is_refused(name):
    clerk = Clerk.named(name)
    outcomes = [clerk.use_unknown_thread(name)[0]]
    for copies_context in False, True:
        clerk.leave_thread(copies_context)
        outcomes += clerk.use_left_thread(name)[0]
    assert all(one.startswith("4008") and "Wait for the thread" in one for one in outcomes), outcomes
    assert settled(name, 0) == {}


@pytest.mark.edition("0.5")
def test_in_edition_0_5_a_thread_without_a_running_method_is_reported(name):
    clerk = Clerk.named(name)
    assert list(clerk.use_unknown_thread(name)) == ["done", ["actor-threads"]]
    for copies_context in False, True:
        clerk.leave_thread(copies_context)
        assert list(clerk.use_left_thread(name)) == [["done"] * len(EFFECTS), ["actor-threads"]]
    assert settled(name, 2 * len(EFFECTS) + 1) == collections.Counter(["call", *EFFECTS, *EFFECTS])


@pytest.mark.edition("0.5")
def test_in_edition_0_5_only_a_circle_through_an_awaited_thread_fails(name):
    check_circles(name, ALWAYS_AWAITED)
    Clerk.named(name).report_later()
    until(lambda: Clerk.named(name).outcomes() == ["done"])
