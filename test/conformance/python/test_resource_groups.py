"""Resource groups, and what the cluster says of its nodes.

The first of three nodes has room for three workers of 500 MB only.
"""

from __future__ import annotations

import os

import pytest
import yr

BUNDLE = {"CPU": 1000, "Memory": 600}


def inside(group: str, index: int = -1, **options: float) -> yr.InvokeOptions:
    """Options of work in a group."""
    opt = yr.InvokeOptions(**options)
    opt.resource_group_options = yr.ResourceGroupOptions(group, index)
    return opt


@yr.invoke
def place() -> tuple[str | None, str | None]:
    """Where a function runs: its resource group and its node."""
    return os.environ.get("RG_NAME"), os.environ["NODE_ID"]


@pytest.mark.usefixtures("driver")
@pytest.mark.parametrize("strategy", [None, "PACK", "SPREAD", "STRICT_PACK"])
def test_work_in_a_group_runs_where_its_bundle_is(strategy: str | None) -> None:
    group = yr.create_resource_group([BUNDLE, BUNDLE], "pair", strategy)
    assert (group.name, group.resource_group_name, group.bundle_count, group.bundle_specs) == (
        "pair",
        "pair",
        2,
        [BUNDLE] * 2,
    )
    group.wait(10)
    known = yr.apis.resource_group_table("pair").resourceGroups["pair"]
    assert known.state == "created"
    nodes = [bundle.node_id for bundle in known.bundles]
    assert len(set(nodes)) == 1 or strategy != "STRICT_PACK"
    for index, node in enumerate(nodes):
        assert yr.get(place.create_opts_wrapper(inside("pair", index)).invoke()) == ("pair", node)
    assert yr.get(place.create_opts_wrapper(inside("pair")).invoke())[0] == "pair"
    assert yr.get(place.invoke())[0] is None
    yr.remove_resource_group(group)
    assert yr.apis.resource_group_table("pair").resourceGroups == {}


@pytest.mark.usefixtures("driver")
def test_an_instance_ends_with_its_group() -> None:
    @yr.instance
    class Lodger:
        def group(self) -> str | None:
            return os.environ.get("RG_NAME")

    group = yr.create_resource_group([BUNDLE])  # not waited for: what runs in it does that
    assert group.name.startswith("rgroup-")
    lodger = Lodger.options(inside(group.name, 0)).invoke()
    assert yr.get(lodger.group.invoke()) == group.name
    yr.remove_resource_group(group.name)
    with pytest.raises(yr.YRRuntimeError, match="resource group"):
        yr.get(lodger.group.invoke(), 20)


@pytest.mark.usefixtures("driver")
@pytest.mark.parametrize(
    "options, text",
    [
        (inside("nobody"), 'there is no resource group "nobody"'),
        (inside("one", 1), "none with index 1"),
        (inside("one", cpu=1500), 'resource group "one"'),
    ],
    ids=["no group", "no bundle", "too large"],
)
def test_what_no_group_can_hold_fails_instead_of_waiting(options: yr.InvokeOptions, text: str) -> None:
    yr.create_resource_group([BUNDLE], "one").wait(10)
    with pytest.raises(yr.YRError, match=text):
        yr.get(place.create_opts_wrapper(options).invoke(), 10)


@pytest.mark.usefixtures("driver")
def test_a_group_that_cannot_be_made_says_why() -> None:
    yr.create_resource_group([BUNDLE], "one").wait(10)
    with pytest.raises(yr.YRRuntimeError, match=r"^Failed to wait resource group, code: 1004, .*one of that name"):
        yr.create_resource_group([BUNDLE], "one").wait(10)
    with pytest.raises(yr.YRRuntimeError, match=r"^Failed to wait resource group, code: 1006, .*unobtainium"):
        yr.create_resource_group([{"unobtainium": 1}], "rare").wait(10)
    full = yr.create_resource_group([{"CPU": 16000}] * len(yr.resources()), "full")
    with pytest.raises(yr.YRRuntimeError, match=r"^Failed to wait resource group, code: \d+, .*not there in time"):
        full.wait(0.2)


@pytest.mark.usefixtures("driver")
@pytest.mark.parametrize(
    "bundles, name, error, text",
    [
        ("aaa", "g", TypeError, r"^invalid bundles type, actual: <class 'str'>, expect: list\.$"),
        ([], "g", ValueError, r"^invalid bundles number, actual: 0, expect: > 0\.$"),
        (["CPU"], "g", AttributeError, "object has no attribute"),
        ([{"CPU": "1"}], "g", TypeError, "must be real number, not str"),
        ([BUNDLE], [], TypeError, "^invalid name type: .*, should be a str$"),
        ([BUNDLE], "", yr.YRRuntimeError, "please set the name other than primary or empty"),
        ([BUNDLE], "primary", yr.YRRuntimeError, "invalid resource group name, name: primary, please"),
        ([BUNDLE, {"cpu": -1}], "g", yr.YRRuntimeError, "bundle index: 1, please set the value of cpu >= 0"),
        ([{"": 1}], "g", yr.YRRuntimeError, "bundle index: 0, please set a name"),
    ],
)
def test_what_is_no_group_is_refused(bundles: object, name: object, error: type, text: str) -> None:
    with pytest.raises(error, match=text) as raised:
        yr.create_resource_group(bundles, name)  # type: ignore[arg-type]
    if error is yr.YRRuntimeError:
        assert raised.value.code == 1001


@pytest.mark.usefixtures("driver")
def test_a_group_is_removed_by_a_name_that_one_can_have() -> None:
    with pytest.raises(TypeError, match=r"^invalid name type: "):
        yr.remove_resource_group(5)  # type: ignore[arg-type]
    with pytest.raises(yr.YRRuntimeError, match=r"^Failed to remove resource group, code: 1001, .*primary or empty"):
        yr.remove_resource_group("")
    yr.remove_resource_group("never made")
    group = yr.create_resource_group([BUNDLE])
    with pytest.raises(ValueError, match="'timeout_seconds' should be greater than or equal to -1"):
        group.wait(-2)


@pytest.mark.usefixtures("driver")
def test_a_reference_waits_for_its_group() -> None:
    from yr.resource_group_ref import RgObjectRef

    group = yr.create_resource_group([BUNDLE], "later")
    assert yr.get(RgObjectRef(group, 7)) == 7
    assert yr.get([RgObjectRef(group), RgObjectRef(group, "b")], timeout=10) == [group, "b"]


@pytest.mark.usefixtures("driver")
def test_a_group_is_described_in_the_types_of_openyuanrong() -> None:
    from yr.common import constants, types
    from yr.resource_group_ref import RgObjectRef
    from yr.serialization import Serialization

    yr.create_resource_group([BUNDLE], "named", "STRICT_PACK")
    group = yr.ResourceGroup(name="named", request_id="")  # as another process has it: it waits all the same
    assert yr.get([RgObjectRef(group, Serialization().serialize({"a": 1}))], constants.NO_LIMIT) == [{"a": 1}]
    for asked in ("named", None):
        info = yr.apis.resource_group_table(asked).resourceGroups["named"]
        [bundle] = info.bundles
        assert (info.status, info.opt.groupPolicy) == (types.CommonStatus(1), 4)
        assert bundle.functionProxyId in [node["id"] for node in yr.resources()]
        amounts = bundle.resources.resources.values()
        assert {r.name: r.scalar.value for r in amounts if r.type == types.Resource.Type.SCALER} == BUNDLE


@pytest.mark.usefixtures("driver")
def test_all_groups_of_the_tenant_are_listed() -> None:
    for name in ("a", "b"):
        yr.create_resource_group([BUNDLE], name, "SPREAD").wait(10)
    groups = yr.apis.resource_group_table(None).resourceGroups
    assert sorted(groups) == ["a", "b"]
    assert (groups["a"].state, groups["a"].strategy, groups["a"].bundles[0].resources) == ("created", "SPREAD", BUNDLE)


@pytest.mark.usefixtures("driver")
def test_the_nodes_say_what_they_have(cluster: object) -> None:
    nodes = sorted(yr.resources(), key=lambda node: node["id"])
    assert [node["id"] for node in nodes] == [f"node{i}" for i in range(len(cluster.nodes))]  # type: ignore[attr-defined]
    for node in nodes:
        assert node["status"] == 0
        assert node["capacity"]["CPU"] == 16000.0
        assert 0 <= node["allocatable"]["Memory"] <= node["capacity"]["Memory"]
        assert node["labels"]["NODE_ID"] == [node["id"]]
    assert yr.get_node_ip_address() == "127.0.0.1"


def test_groups_and_nodes_are_a_clusters() -> None:
    for call in (lambda: yr.create_resource_group([BUNDLE]), lambda: yr.remove_resource_group("a"), yr.resources):
        with pytest.raises(yr.YRRuntimeError, match=r"^system not initialized$"):
            call()
