"""Function groups and ``yr.Group``: members that start together or not at all."""

from __future__ import annotations

import os

import pytest
import yr
from node import until


def sized(bundle: int | None, **more: object) -> yr.FunctionGroupOptions:
    """Options of small members."""
    return yr.FunctionGroupOptions(cpu=300, memory=128, scheduling_affinity_each_bundle_size=bundle, **more)  # type: ignore[arg-type]


@yr.invoke
def member(key: str) -> tuple[int, int, str, int]:
    """Wait until all members are there: they meet only if they run at the same time."""
    context = yr.get_function_group_context()
    yr.kv_write(f"{key}-{context.rank_id}", b"here")
    for rank in range(context.world_size):
        yr.kv_read(f"{key}-{rank}", 20)
    return context.rank_id, context.world_size, os.environ["NODE_ID"], os.getpid()


@yr.instance
class Adder:
    """Remembers a sum."""

    def __init__(self, start: int) -> None:
        self.sum = start

    def add(self, n: int) -> int:
        self.sum += n
        return self.sum

    @yr.method(return_nums=2)
    def where(self) -> tuple[int, str]:
        return yr.get_function_group_context().rank_id, os.environ["NODE_ID"]

    def die(self) -> None:
        os._exit(1)


@pytest.mark.usefixtures("driver")
def test_members_of_a_function_run_at_the_same_time() -> None:
    members = yr.get(yr.create_function_group(member, ("meet",), 4, sized(2)), 30)
    assert [m[0] for m in members] == [0, 1, 2, 3]
    assert {m[1] for m in members} == {4}
    assert members[0][2] == members[1][2] and members[2][2] == members[3][2], "those of a bundle are on one node"
    assert len({(m[2], m[3]) for m in members}) == 4, "each has a process"
    until(lambda: not yr.apis.resource_group_table(None).resourceGroups)  # the room is given back by itself
    assert yr.get_function_group_context().world_size == 0


@pytest.mark.usefixtures("driver")
def test_a_class_makes_a_handler_of_all_members() -> None:
    group = yr.create_function_group(Adder, (10,), 2, sized(1))
    assert yr.get(group.add.invoke(5)) == [15, 15]
    group.accelerate()
    assert yr.get(group.add.invoke(n=1)) == [16, 16]
    assert yr.get(group.where.invoke())[::2] == [0, 1]
    group.terminate()
    group.terminate()
    with pytest.raises(RuntimeError, match="terminated"):
        group.add.invoke(1)


@pytest.mark.usefixtures("driver")
def test_a_single_member_gives_a_single_reference() -> None:
    assert yr.get(yr.create_function_group(member, ("one",), 1, sized(1)))[:2] == (0, 1)


@pytest.mark.parametrize(
    "size, options, text",
    [
        (4, sized(None), "^invalid bundle size: None"),
        (4, sized(0), "^invalid bundle size: 0"),
        (4, sized(5), "^invalid bundle size or group size, "),
        (4, sized(3), "no multiple of bundle size"),
        (4, sized(2, timeout=-2), r"^invalid timeout -2 in FunctionGroupOptions, expect:-1, \[0, 0x7[fF]+\]$"),
        (4, sized(2, timeout=-0.1), r"^invalid timeout -0\.1 in"),
        (512, sized(2), "^invalid group size: 512"),
    ],
)
def test_sizes_that_do_not_fit_are_refused(size: int, options: yr.FunctionGroupOptions, text: str) -> None:
    with pytest.raises(ValueError, match=text):
        yr.create_function_group(member, ("never",), size, options)


def test_a_plain_function_makes_no_group() -> None:
    with pytest.raises(RuntimeError, match=r"^function is not wrapped by @yr\.invoke or @yr\.instance$"):
        yr.create_function_group(len, ((),), 1, sized(1))  # type: ignore[arg-type]


@pytest.mark.usefixtures("driver")
def test_a_function_group_without_room_fails_in_time() -> None:
    huge = yr.FunctionGroupOptions(cpu=16000, scheduling_affinity_each_bundle_size=1, timeout=0)
    refs = yr.create_function_group(member, ("huge",), 1 + len(yr.resources()), huge)
    with pytest.raises(yr.YRError) as raised:
        yr.get(refs[0], 10)
    assert raised.value.code in (1006, 1010)


def team(name: str, count: int) -> list[yr.InstanceProxy]:
    """Instances of a group, not made yet."""
    return [Adder.options(yr.InvokeOptions(cpu=300, memory=128, group_name=name)).invoke(n) for n in range(count)]


@pytest.mark.usefixtures("driver")
def test_a_group_is_made_when_it_is_invoked() -> None:
    group = yr.Group("team", yr.GroupOptions(timeout=20))
    members = team("team", 3)
    assert members[0].group_name == "team"
    with pytest.raises(RuntimeError, match="do not run"):
        members[0].add.invoke(1)
    group.invoke()
    assert yr.get([m.add.invoke(1) for m in members]) == [1, 2, 3]
    group.wait()
    with pytest.raises(yr.YRRuntimeError, match=r"code: 1001, .*exists already"):
        yr.Group("team").invoke()
    group.terminate()
    group.terminate()
    with pytest.raises(yr.YRRuntimeError, match=r"code: 1001, .*has no instance"):
        yr.Group("team").invoke()
    with pytest.raises(RuntimeError, match=r"^invalid timeout -5 in GroupOptions"):
        yr.Group("team", yr.GroupOptions(timeout=-5))


@pytest.mark.usefixtures("driver")
@pytest.mark.parametrize("together", [True, False])
def test_members_end_together_if_they_are_to(together: bool) -> None:
    group = yr.Group("fate", yr.GroupOptions(same_lifecycle=together))
    first, second = team("fate", 2)
    group.invoke()
    group.wait()
    first.die.invoke()
    if together:
        with pytest.raises(yr.YRRuntimeError, match="ended"):
            while True:
                yr.get(second.add.invoke(1), 20)
    else:
        with pytest.raises(yr.YRRuntimeError):
            yr.get(first.add.invoke(1), 20)
        assert yr.get(second.add.invoke(1)) == 2
    group.terminate()


@pytest.mark.usefixtures("driver")
def test_a_suspended_group_goes_on_where_it_was() -> None:
    group = yr.Group("nap")
    members = team("nap", 2)
    group.invoke()
    assert yr.get([m.add.invoke(5) for m in members]) == [5, 6]
    group.suspend()
    with pytest.raises(RuntimeError, match="do not run"):
        members[0].add.invoke(1)
    group.resume()
    assert yr.get([m.add.invoke(1) for m in members]) == [6, 7]
    group.terminate()
    assert yr.list_checkpoints() == []
