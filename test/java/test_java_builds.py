"""One build of a program writes typed keys, and another one, whose classes have changed, reads them."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any, NamedTuple

import msgpack
import pytest
from node import BRIEF_JVM, ROOT


class Row(NamedTuple):
    """The body of a class in both builds. The second build must read the value that its own class begins with."""

    first: str
    second: str
    outcome: str = "equal"  # or a pattern of the error


def convert(statement: str) -> str:
    return f"static void yrConvert(Map<String, Object> fields) {{ {statement} }}"


def holding(value: str) -> str:
    return f"static Object value() {{ return {value}; }}"


PAYMENT = 'String from = "ada", to = "bob";'
ALL_TYPES = """boolean a = true; byte b = -2; char c = 'x'; short d = -300; int e = -70000; long f = 1L << 40;
    float g = 1.5f; double h = 0.1; String i = "i", j = i, k; int[] l = {1}; Integer m = 7; Object n = 5L;
    Thread.State o = Thread.State.NEW; List<Long> p = new ArrayList<>(Arrays.asList(1L));"""
# The second build's defaults differ from the stored values, so that a field that is not read shows.
READ_ALL = ALL_TYPES + "int z = 9; AllTypes() { a = false; e = 0; i = null; p = null; } AllTypes(int keep) {}"
ROWS = {
    "Reordered": Row(PAYMENT, 'String to = "bob", from = "ada";'),
    "AddedFirst": Row(PAYMENT, "int cents = 5;" + PAYMENT),
    "AllTypes": Row(ALL_TYPES, READ_ALL + holding("new AllTypes(0)")),
    "InObject": Row(*['Object amount = new java.math.BigDecimal("0.10");'] * 2),
    "SmallLongs": Row(*[holding("new ArrayList<>(Arrays.asList(1L, 2L))")] * 2),
    "Removed": Row(PAYMENT, 'String from = "ada";', "4003 .*field to of .* no longer exists"),
    "Renamed": Row(PAYMENT, "String from, payee;", "4003 .*field to of .* no longer exists"),
    "Retyped": Row("int cents = 5;", "String cents;", "4003 .*field cents of .* is now a java.lang.String"),
    "NullForPrimitive": Row("Integer cents;", "int cents;", "4003 .*field cents of .* stored null"),
    "OtherElements": Row(
        'List<String> tags = new ArrayList<>(Arrays.asList("a"));', "List<Integer> tags;", "4003 .*field tags of"
    ),
    "WiderElements": Row(*(f'List<{t}> tags = new ArrayList<>(Arrays.asList("a"));' for t in ("String", "Object"))),
    "Nested": Row(
        "static class In { int x = 1; } In inner = new In();",
        "static class In { int y; } In inner;",
        "4003 .*field x of .*In no longer exists",
    ),
    "BecameFinal": Row(*(f"static {word} class In {{ int x = 1; }} In inner = new In();" for word in ("", "final"))),
    "AddedWithoutDefault": Row(
        "int x = 1;",
        "int x, y; AddedWithoutDefault(int x) {}" + holding("new AddedWithoutDefault(1)"),
        "4003 .*field y of .* is new",
    ),
    "Converted": Row(
        "int cents = 5;", "long amount = 500;" + convert('fields.put("amount", 100L * (int) fields.remove("cents"));')
    ),
    "ConversionFails": Row("int cents = 5;", convert('throw new IllegalStateException("no rate");'), "4003 .*no rate"),
    "Record": Row(
        "record R(String from, String to) {}" + holding('new R("ada", "bob")'),
        "record R(int cents, String to, String from) {}" + holding('new R(0, "bob", "ada")'),
    ),
    "LosesItsOrder": Row(
        *[holding("new TreeSet<String>((a, b) -> b.compareTo(a))")] * 2, "1001 .*comparator would be lost"
    ),
    "Plain": Row(*[holding('new ArrayList<>(Arrays.asList(1, "two", 3.5))')] * 2),
}


@pytest.fixture(scope="module")
def builds(node: Any) -> list[Path]:
    folders = [node.prefix / "first", node.prefix / "second"]
    for build, folder in enumerate(folders):
        classes = [
            f"static class {name} {{ {row[build]} {'' if 'value()' in row[build] else holding(f'new {name}()')} }}"
            for name, row in ROWS.items()
        ]
        folder.mkdir()
        (folder / "Rows.java").write_text("import java.util.*; class Rows {\n" + "\n".join(classes) + "}")
        javac = ("javac", *(f"-J{option}" for option in BRIEF_JVM), "-proc:none", "-d", folder)
        sources = (folder / "Rows.java", Path(__file__).with_name("builds") / "Keys.java")
        node.run(*javac, "-cp", ROOT / "build/java/yr-api-sdk-1.0.0.jar", *sources)
    return folders


def keys(node: Any, build: Path, action: str, *names: str) -> dict[str, str]:
    output = node.run(*node.java("Keys", action, *names, class_path=build))
    return dict(re.findall(r"^(\w+): (.*)", output, re.MULTILINE))


def stored(node: Any, build: Path, *names: str) -> list[list[Any]]:
    """Returns the MessagePack values in each key."""
    values = []
    for text in keys(node, build, "bytes", *names).values():
        unpacker = msgpack.Unpacker()
        unpacker.feed(bytes(byte & 0xFF for byte in json.loads(text)))
        values.append(list(unpacker))
    return values


def test_a_key_is_read_by_names_or_refused(node: Any, builds: list[Path]) -> None:
    refused = keys(node, builds[0], "write", *ROWS)
    outcomes = keys(node, builds[1], "read", *ROWS) | refused
    assert {name: outcomes[name] for name, row in ROWS.items() if not re.match(row.outcome, outcomes[name])} == {}
    bean, plain = stored(node, builds[0], "Reordered", "Plain")
    assert (bean[0], len(bean), plain) == (["ada", "bob"], 2, [[1, "two", 3.5]])


def test_before_edition_0_6_a_key_is_only_messagepack(
    node: Any, builds: list[Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as old:
        old.setenv("YR_EDITION", "0.5")
        keys(node, builds[0], "write", "Reordered")
    assert stored(node, builds[0], "Reordered") == [[["ada", "bob"]]]
    assert keys(node, builds[0], "read", "Reordered") == {"Reordered": "equal"}
