"""A task that is started with JSON gets the types that it has declared."""

import base64
import json
from dataclasses import dataclass
from datetime import date
from decimal import Decimal

import pytest
import yr
from node import TIMEOUT
from yr import tasks
from yr._base import edition as _edition


@dataclass
class Line:
    price: Decimal


def describe(line: Line, plain, *days: date, note: "Missing" = "", **taxes: Decimal):  # noqa: F821
    return repr([line, plain, days, note, taxes])


def start(node, *args, **kwargs):
    name = f"describe{_edition.current()}".replace(".", "")
    yr.task(name=name)(describe).deploy()
    queue = json.loads(node.http(f"/yr/v1/tasks/functions?project=default&name={name}"))["queue"]
    given = base64.b64encode(json.dumps([args, kwargs]).encode()).decode()
    return tasks.Run(json.loads(node.http("/yr/v1/tasks", json.dumps({"queue": queue, "inputs": [given]})))[0])


def test_arguments_get_their_annotated_types(node):
    run = start(node, {"price": "19.90"}, "1.5", "2030-01-02", note="gift", vat="0.19")
    expected = [Line(Decimal("19.90")), "1.5", (date(2030, 1, 2),), "gift", {"vat": Decimal("0.19")}]
    assert run.result(TIMEOUT) == repr(expected)
    assert run.status().warnings[0].startswith("UnconvertedArgument: note")
    with pytest.raises(tasks.Failed, match="'cost', which is no field of Line"):
        start(node, {"cost": "1"}, None).result(TIMEOUT)


@pytest.mark.edition("")
def test_without_an_edition_arguments_stay_json(node):
    assert start(node, {"price": "19.90"}, 1).result(TIMEOUT) == repr([{"price": "19.90"}, 1, (), "", {}])
