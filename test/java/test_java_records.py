"""Records, sealed interfaces and the JDK's immutable collections, on both sides of the rule java-classes."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from node import BRIEF_JVM, ROOT

EXPECTED = "true true\ntrue {}\nrefused true\nCash[cents=3, currency=NOK]\n"


@pytest.fixture(scope="module")
def command(node: Any) -> list[str]:
    javac = ("javac", *(f"-J{option}" for option in BRIEF_JVM))
    if int(re.findall(r"\d+", node.run(*javac, "--version"))[0]) < 17:
        pytest.skip("records need a JDK 17")
    classes, source = node.prefix / "records", Path(__file__).with_name("records") / "Records.java"
    node.run(*javac, "-proc:none", "-cp", ROOT / "build/java/yr-api-sdk-1.0.0.jar", "-d", classes, source)
    return list(node.java("Records", class_path=classes))


def test_classes_are_kept(node: Any, command: list[str]) -> None:
    assert node.run(*command) == EXPECTED.format("true")


@pytest.mark.edition("")
def test_an_immutable_map_becomes_mutable(node: Any, command: list[str]) -> None:
    assert node.run(*command) == EXPECTED.format("false")
