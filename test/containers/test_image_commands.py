"""`yr images` on two nodes that reach their registry only through a mirror."""

import contextlib
import json

import pytest
from container_lab import Node


def test_pull_list_and_remove(home, busybox):
    mirror, _, name = busybox.partition("/")
    image, settings = f"127.0.0.1:1/{name}", {"registries.mirrors": [f"127.0.0.1:1={mirror}"]}
    with contextlib.ExitStack() as stack:
        first = Node(home / "images-a", "127.0.0.41", settings)
        stack.callback(first.stop)
        second = Node(home / "images-b", "127.0.0.42", settings, join=first)
        stack.callback(second.stop)

        def cached():
            return [(one["node"], one["references"]) for one in json.loads(second.yr("images", "list", "-o", "json"))]

        first.yr("images", "pull", image)
        assert cached() == [(first.ip, [image]), (second.ip, [image])]
        first.yr("images", "remove", image, "--node", second.ip)
        assert cached() == [(first.ip, [image])]
        with pytest.raises(AssertionError, match=r"cannot be reached.*At its mirror.*no such image"):
            first.yr("images", "pull", image + "-missing")
        with pytest.raises(AssertionError, match="no node has it"):
            first.yr("images", "remove", image, "--node", second.ip)
