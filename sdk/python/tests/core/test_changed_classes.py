"""Stored values, keys of steps and states of actors, when a release changes the fields of a class."""

import importlib
import json
import pickle
import sys
import typing

import pytest
import yr
import yr.testing
from yr import actors, tasks
from yr._base import records as _records
from yr._workloads.tasks.data import classes, fingerprint, rematch, shapes, stored_fields, values
from yr.actors import _encoding, _host

SOURCE = """
import dataclasses, enum, uuid, pydantic
from typing import Optional
from yr import actors
{more}
{head}
    cents: int = 0
    {fields}

class Till(actors.Actor[Cart]):
    def read(self) -> Cart:
        return self.state

    def put(self, cart: Cart):
        self.state = cart

    def add(self, cart: Cart):
        self.state = Cart(cents=self.state.cents + cart.cents)

class Clerk(actors.Actor):
    def sell(self):
        Counter.named("a").count(Cart(cents=5))
        after_selling()

class Counter(actors.Actor):
    def count(self, cart: Cart):
        self.state["cents"] = self.state.get("cents", 0) + cart.cents
        return self.state["cents"]
"""
DATACLASS = "from dataclasses import field\n@dataclasses.dataclass({})\nclass Cart:"
HEADS = {
    "dataclass": DATACLASS.format("frozen=True"),
    "model": "from pydantic import Field as field\nclass Cart(pydantic.BaseModel, frozen=True, extra='forbid'):",
}
WITHOUT_SLOTS = list(HEADS)
if sys.version_info >= (3, 10):
    HEADS |= {"slots": DATACLASS.format("slots=True"), "frozen slots": DATACLASS.format("slots=True, frozen=True")}
ADDED = "coupon: str = 'none'; tags: tuple = field(default_factory=tuple)"
NEW_CLASSES = "Tier = enum.Enum('Tier', 'BASIC GOLD')\n@dataclasses.dataclass\nclass Card:\n    tier: Tier"
pytestmark = pytest.mark.filterwarnings("ignore:class carts.Cart has slots")
without_slots = pytest.mark.parametrize("release", WITHOUT_SLOTS, indirect=True)
both_directions = pytest.mark.parametrize(("before", "after"), [("", ADDED), (ADDED, "")], ids=["added", "removed"])


@pytest.fixture(params=HEADS)
def release(request, tmp_path, monkeypatch):
    """Return a function that replaces the module ``carts``."""
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.setattr(stored_fields, "defaulted", set())

    def release(fields="", more=""):
        (tmp_path / "carts.py").write_text(SOURCE.format(head=HEADS[request.param], fields=fields, more=more))
        sys.modules.pop("carts", None)
        importlib.invalidate_caches()
        module = importlib.import_module("carts")
        if actors._node.local:
            actors.register(module.Till, module.Clerk, module.Counter)
        return module

    yield release
    del sys.modules["carts"]


@pytest.fixture
def sim():
    with yr.testing.Simulator() as simulator:
        yield simulator


def carts():
    return sys.modules["carts"]


def dumps(value):
    return values.dumps(value, "a value", values.MAX_OUTPUT)


# Pickles.


@pytest.mark.parametrize("store", [dumps, lambda value: pickle.dumps(value, 5)], ids=["today", "0.3.0"])
def test_an_added_field_gets_its_default(release, store):
    stored = store({"all": [release().Cart(cents=5)]})
    assert pickle.loads(stored)["all"][0].cents == 5, "earlier versions of yr read it"
    expected = {"all": [release(ADDED).Cart(cents=5, coupon="none", tags=())]}
    assert values.loads(stored) == classes.check(stored) == expected


@without_slots
def test_a_record_in_a_set_is_complete_before_it_is_hashed(release):
    stored = dumps({release().Cart(cents=5)})
    assert release(ADDED).Cart(cents=5) in values.loads(stored)


@without_slots
@pytest.mark.parametrize("by_name", [False, True], ids=["as this Python pickles enums", "as Python 3.11.2 does"])
def test_an_older_release_passes_on_fields_whose_classes_it_lacks(release, by_name):
    def newer():
        new = release("tier: Tier = Tier.BASIC; card: Optional[Card] = None", NEW_CLASSES)
        if by_name:
            new.Tier.__reduce_ex__ = lambda member, _: (getattr, (new.Tier, member.name))
        return new.Cart(cents=5, tier=new.Tier.GOLD, card=new.Card(new.Tier.GOLD))

    stored, outside_a_field = dumps(newer()), dumps([carts().Cart(), carts().Tier.GOLD])
    old = release()
    cart = classes.check(stored)
    assert cart == old.Cart(cents=5)
    assert (cart.model_dump() if hasattr(cart, "model_dump") else old.dataclasses.asdict(cart)) == {"cents": 5}
    with pytest.raises(AttributeError, match="Tier"):
        values.loads(outside_a_field)
    assert _encoding.dump(old.Cart, cart, "cart")[0] == {"cents": 5, "tier": 2, "card": {"tier": 2}}
    passed_on = dumps(cart)
    assert newer() == values.loads(passed_on)


@pytest.mark.known_fault("new-enum-fails-old-release", raises=AttributeError)
@pytest.mark.parametrize("release", ["dataclass"], indirect=True)
def test_an_older_release_reads_a_record_with_a_new_enum_of_tuples(release):
    new = release("size: Size = Size.A4", "Size = enum.Enum('Size', {'A4': (210, 297)})")
    new.Size.__reduce_ex__ = lambda member, _: (getattr, (new.Size, member.name))  # as in Python 3.11.2
    stored = dumps(new.Cart(cents=5))
    assert release().Cart(cents=5) == classes.check(stored)


@pytest.mark.known_fault("enum-argument-fails-replay")
@pytest.mark.parametrize("release", ["dataclass"], indirect=True)
def test_an_enum_argument_of_a_step_matches_after_an_upgrade_of_python(release):
    tier = release(more=NEW_CLASSES).Tier
    tier.__reduce_ex__ = lambda member, _: (getattr, (tier, member.name))  # as in Python 3.11.2
    recorded = fingerprint.of((tier.GOLD,), 0)
    tier.__reduce_ex__ = lambda member, _: (tier, (member.value,))  # as in later versions
    assert fingerprint.of((tier.GOLD,), 0).matches(recorded)


@pytest.mark.parametrize("release", [name for name in HEADS if name not in WITHOUT_SLOTS], indirect=True)
def test_a_class_with_slots_warns_of_the_fields_that_it_drops(release):
    stored = dumps(release("coupon: str = ''; note: str = ''").Cart(5, "ten", "gift"))
    expected = release("note: str = ''").Cart(5, "gift")
    with pytest.warns(UserWarning, match="lacks the field coupon"):
        assert values.loads(stored) == expected


@pytest.mark.parametrize("release", ["model"], indirect=True)
@pytest.mark.parametrize(
    ("before", "after", "error"),
    [
        ("n: int = 0", "n: int = 0; owner: str", "the new field owner has no default"),
        ("n: int", "", "the removed field n had no default"),
        ("n: int = 0", "n: str = ''", "field n was int, and is str"),
        ("n: int = 0", "count: int = 0", "field n may have been renamed to count"),
        ("n: int = 0", "n: int = 0; id: uuid.UUID = field(default_factory=uuid.uuid4)", "id would get another default"),
    ],
)
def test_the_check_names_the_class_and_the_field(release, before, after, error):
    stored = dumps(release(before).Cart(n=1))
    release(after)
    with pytest.raises(classes.ChangedClass, match=f"class Cart .*{error}"):
        classes.check(stored)


@pytest.mark.parametrize(
    "annotation",
    [typing.Optional[list[int]], "None | typing.List['int']", typing.Annotated[typing.Union[list[int], None], dumps]],
)
def test_the_spelling_of_an_annotation_is_no_change(annotation):
    assert _records._types(annotation) == ["None", "list[int]"]


# Steps.


@both_directions
def test_a_task_replays_with_the_other_class(release, sim, before, after):
    seen = []
    note = yr.step(lambda value: value)

    @yr.step
    def charge(*given):
        seen.append(given[0].cents)

    @yr.task
    def order(given):
        built, event = carts().Cart(cents=2), tasks.wait_for("cart")
        carts().Till.named("a").add(built)
        charge(given, [built] * 5, note(built), event, carts().Till.named("a").read())
        tasks.wait_for("go")
        charge(built, given)
        tasks.wait_for("go")
        return carts().Till.named("a").read().cents

    run = order.start(release(before).Cart(cents=1))
    run.send("cart", carts().Cart(cents=3))
    for fields in after, before:
        sim.skip()
        release(fields)
        run.send("go")
    assert (run.result(), seen) == (2, [1, 2])


@both_directions
def test_an_interrupted_step_and_its_requests_keep_their_keys(release, sim, before, after):
    keys = []

    @yr.step
    def charge(cart):
        keys.append(tasks.step_key())
        total = carts().Counter.named("a").count(cart)
        release(after)
        return total

    release(before)
    sim.crash_after(charge, recorded=False)
    assert yr.task(lambda: charge(carts().Cart(cents=5)), name="order").start().result() == 5
    assert keys == [keys[0]] * 2


@pytest.mark.parametrize(
    ("before", "after", "given", "error"),
    [
        ("", ADDED, {"coupon": "ten"}, "gained field coupon"),
        ("text: str = 4097 * 'x'", "", {}, "lost field text"),
        ("n: int = 1", "n: int = 2", {}, "default for field n"),
    ],
)
def test_another_value_of_a_field_is_another_call(release, sim, before, after, given, error):
    arguments = {}
    release(before)
    run = yr.task(lambda: (yr.step(repr)(carts().Cart(**arguments)), tasks.wait_for("go")), name="order").start()
    sim.skip()
    release(after)
    arguments.update(given)
    run.send("go")
    with pytest.raises(tasks.Failed, match=f"StepMismatch.*Class Cart has .*{error}"):
        run.result()


def test_a_moved_task_of_0_3_keeps_its_steps_and_keys(release, sim, monkeypatch):
    keys = []

    @yr.step
    def charge(cart, fails):
        keys.append(tasks.step_key())
        if fails and len(keys) == 2:
            raise ConnectionError

    release()
    with monkeypatch.context() as earlier:
        earlier.setattr(shapes.Shapes, "__call__", lambda _, record, attributes, is_plain: attributes)
        run = yr.task(lambda: [charge(carts().Cart(), fails) for fails in (False, True)], name="o", retries=0).start()
        assert run.status().state == "failed"
    release(ADDED)
    make = rematch.Rematcher.__init__  # the simulator has no moves
    monkeypatch.setattr(rematch.Rematcher, "__init__", lambda *args, is_moved: make(*args, is_moved=True))
    run.retry().result()
    assert keys == [keys[0], keys[1], keys[1]]


# Actors.


class StoredTill:
    """An actor whose calls run in the host of real actors, with the current classes."""

    def __init__(self):
        self.state = _encoding.Encoded(b"")

    def call(self, method, *args):
        host = _host.Host(b"", {"Till": "carts:Till"})
        payload = getattr(carts().Till.named("a"), method)._payload(args, {})
        outcome = host.run("Till", "a", method, *self.state, *payload, False)
        if "error" in outcome:
            return outcome["error"]
        self.state = _encoding.Encoded(**outcome["state"])
        return json.loads(outcome["result"]["data"])


@both_directions
def test_a_read_rewrites_nothing(release, before, after):
    till = StoredTill()
    till.call("put", release(before).Cart(cents=5))
    stored = till.state
    release(after)
    assert (till.call("read")["cents"], till.state) == (5, stored)


def test_a_random_default_is_stored_when_it_is_first_read(release):
    till = StoredTill()
    till.call("put", release().Cart())
    release("id: uuid.UUID = field(default_factory=uuid.uuid4)")
    assert till.call("read")["id"] == till.call("read")["id"]


def test_an_older_release_changes_a_state_and_keeps_its_unknown_fields(release):
    till = StoredTill()
    release()
    assert "no field of Cart" in till.call("put", {"cents": 1, "cuopon": ""})
    till.call("put", release(ADDED).Cart(cents=5, coupon="ten"))
    till.call("add", release().Cart(cents=1))
    release(ADDED)
    assert till.call("read") == {"cents": 6, "coupon": "ten", "tags": []}


@without_slots
@both_directions
def test_a_caller_and_an_actor_of_different_releases(release, sim, before, after):
    caller = release(before)
    release(after)
    cart = caller.Cart(cents=5, **({"coupon": "ten"} if before else {}))
    caller.Till.named("a").put(cart)
    assert caller.Till.named("a").read() == cart


@pytest.mark.parametrize(("renamed", "is_refused"), [(None, True), ("a,b", True), ("*", True), ("", False)])
def test_a_renamed_field_does_not_silently_become_its_default(release, monkeypatch, renamed, is_refused):
    till = StoredTill()
    till.call("put", release("a: int = 0").Cart(a=7))
    release("b: int = 0")
    if renamed is not None:
        monkeypatch.setenv("YR_RELEASE_RENAMED", renamed)
    assert ("'a', which is no field of Cart" in till.call("read")) == is_refused


def test_migrate_gets_a_removed_field_but_not_that_of_a_later_release(release):
    def with_migration(fields):
        release(fields).Till.migrate = lambda stored: {"cents": 100 * stored.get("euros", 0)}

    till = StoredTill()
    till.call("put", release("euros: int = 0").Cart(euros=2))
    release().Till.migrate = lambda stored: stored["euro"]
    assert "its state does not fit its class" in till.call("read")
    release().Till.migrate = lambda stored: stored
    assert till.call("read") == {"cents": 0, "euros": 2}
    with_migration("")
    assert till.call("read") == {"cents": 200}
    with_migration("coupon: str = ''")
    till.call("put", carts().Cart(cents=300, coupon="ten"))
    with_migration("")
    assert till.call("read") == {"cents": 300, "coupon": "ten"}


@both_directions
def test_a_method_that_is_tried_again_after_a_release_repeats_no_request(release, sim, before, after):
    release(before).after_selling = lambda: 1 / 0
    sell = actors.ref("Clerk", "a").sell.options(key="order")
    with pytest.raises(actors.ActorError, match="ZeroDivisionError"):
        sell()
    release(after).after_selling = tuple
    sell()
    assert actors.ref("Counter", "a").get_state() == {"cents": 5}
