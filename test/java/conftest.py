"""The jars, and one node for all Java tests. $YR_TEST_JAVA names another java command for drivers and workers."""

from __future__ import annotations

import json
import os
import secrets
from collections.abc import Iterator

import pytest
from node import BRIEF_JVM, ROOT, Node, build

BUILD = ROOT / "build" / "java"


class JavaNode(Node):
    def java(self, *arguments: str, class_path: str = f"{BUILD}/tests:{BUILD}/lib/test/*") -> list[str]:
        java = os.environ.get("YR_TEST_JAVA", "java")
        return [java, *BRIEF_JVM, "-cp", f"{BUILD}/yr-api-sdk-1.0.0.jar:{class_path}", *arguments]


@pytest.fixture(scope="session")
def node(java_sdk: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[JavaNode]:
    build("java")
    home, token = tmp_path_factory.mktemp("yr"), secrets.token_hex(16)
    paths = {"java": BUILD / "tests", "one": home / "one", "two": home / "two"}
    functions = {name: {"runtime": "java1.8", "codePath": str(path)} for name, path in paths.items()}
    (home / "services.yaml").write_text(json.dumps([{"service": "test", "kind": "yrlib", "functions": functions}]))
    options = ["-p", home / "services.yaml", "--token", token, "--resource=ssd=1", "--shared-memory=1G"]
    options.append("""-sfunction_agent.env.INIT_LABELS='{"zone":"a"}'""")
    node = JavaNode(home, LC_ALL="C.UTF-8", CLUSTER_TOKEN=token)
    node.cwd = home
    with node.start(*options, cpu=64000, memory=65536):
        yield node
