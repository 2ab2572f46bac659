"""Tenants run the same program on different nodes, and none sees what another has made."""

from __future__ import annotations

import dataclasses
from typing import Any

import pytest
import yr
from node import until
from yr import actors
from yr.datasystem import KVClient


def use_common_names(me: str) -> None:
    @dataclasses.dataclass
    class Lines:
        seen: list[str] = dataclasses.field(default_factory=list)

    class Ledger(actors.Actor[Lines]):
        @actors.topic("ledger")
        def note(self, line: str) -> None:
            self.state.seen.append(line)

        def spread(self) -> None:
            actors.publish("ledger", me)
            actors.tell(actors.ref("Ledger", "one").note, me)

        def ask(self, names: list[str]) -> None:
            actors.call("Ledger", names[0], "ask", [names[1:]])

        def lines(self) -> list[str]:
            return self.state.seen

    @yr.task(name="whose", project="common", cpu=300, memory=128)
    def whose() -> str:
        client = KVClient()
        client.init()
        assert client.exist(["whose"]) == [False]
        client.set("whose", me)
        return me

    assert whose.start().result() == me
    assert len(list(yr.tasks.search(project="common"))) == 1
    client = KVClient()
    client.init()
    assert client.get(["whose"]) == [yr.kv_read("whose")] == [me.encode()]

    actors.register(Ledger)
    ledger = Ledger.named("one")
    ledger.spread()
    actors.publish("ledger", me)
    until(lambda: len(ledger.lines()) >= 3)
    assert ledger.lines() == [me] * 3
    with pytest.raises(actors.ActorError, match="circle"):
        ledger.ask(["two", "one"])


def test_projects_classes_topics_and_keys_are_per_tenant(
    config: yr.Config, cluster: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    for node, tenant in enumerate(["shop", "lab", "default"]):
        monkeypatch.setenv("YR_MASTER_INFO_PATH", cluster.nodes[-node % len(cluster.nodes)].master_info)
        yr.init(dataclasses.replace(config, tenant_id=tenant))
        use_common_names(tenant)
        yr.finalize()
