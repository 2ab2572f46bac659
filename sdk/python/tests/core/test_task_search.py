"""The pages that a search of tasks asks for."""

from __future__ import annotations

import itertools
from typing import Any

import pytest
from yr import tasks
from yr._workloads.tasks.data import client


def test_a_search_reads_about_as_many_tasks_as_its_caller_takes(monkeypatch: pytest.MonkeyPatch) -> None:
    limits, count = [], 1300

    def get(_path: str, limit: int, **query: Any) -> dict[str, Any]:
        limits.append(limit)
        first = int(query.get("from", 0))
        end = min(first + limit, count)
        view = {"project": "p", "function": "f", "reason": "", "version": ""}
        items = [{**view, "invocation": {"id": str(n), "state": "waiting", "created": 0}} for n in range(first, end)]
        return {"items": items, "next": str(end)} if end < count else {"items": items}

    monkeypatch.setattr(client, "get", get)
    found = tasks.search()
    taken = list(itertools.islice(found, 50))
    assert limits == [50]
    assert [status.id for status in (*taken, *found)] == list(map(str, range(count)))
    assert limits == [50, 100, 200, 400, 400, 400]
