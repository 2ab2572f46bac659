"""Writes to yr:// that fail or whose writer dies, and what a listing asks for."""

from __future__ import annotations

import contextlib
import gc
import signal
import sys
from collections.abc import Iterator
from typing import Any, Callable
from unittest import TestCase, mock

import fsspec
import pytest
from node import run, until
from yr._core.services.keys import Keys
from yr.adapters import _files, _leases
from yr.adapters.fsspec import YrFileSystem
from yr.datasystem import KVClient


@pytest.fixture
def fs(address: tuple[str, int], client: KVClient) -> Iterator[YrFileSystem]:
    fs = YrFileSystem(host=address[0], port=address[1], skip_instance_cache=True)
    fs.pipe("file", b"old")
    yield fs
    fs.rm("", recursive=True)
    assert client.list_keys("yr.") == []


def fails_in_with(opened: Callable, data: Any) -> None:
    with opened() as file:
        file.write(data)
        raise KeyError


def fails_before_finally(opened: Callable, data: Any) -> None:
    stack = contextlib.ExitStack()
    try:
        stack.enter_context(opened()).write(data)
        raise KeyError
    finally:
        stack.close()


def cleans_up_and_raises(opened: Callable, data: Any) -> None:
    stack = contextlib.ExitStack()
    try:
        stack.enter_context(opened()).write(data)
        raise ValueError
    except ValueError as error:
        stack.close()
        raise KeyError from error


def reports_a_failure(opened: Callable, data: Any) -> None:
    try:
        raise KeyError
    except KeyError:
        with opened() as file:
            file.write(data)
        raise


def closes_after_its_input(opened: Callable, data: Any) -> None:
    stack = contextlib.ExitStack()
    try:
        stack.enter_context(opened()).write(data)
        raise EOFError
    except EOFError as error:
        stack.close()
        if error.args:
            raise
    raise KeyError


@pytest.mark.parametrize("compression", [None, "gzip", "bz2", "zip"])
@pytest.mark.parametrize(("mode", "data"), [("wb", b"new"), ("w", "new")])
@pytest.mark.parametrize("opener", [YrFileSystem.open, fsspec.core.OpenFile])
def test_only_a_whole_write_replaces_a_file(
    fs: YrFileSystem, opener: Any, mode: str, data: Any, compression: Any
) -> None:
    def attempt(program: Callable) -> None:
        with pytest.raises(KeyError):
            program(lambda: opener(fs, "file", mode, compression=compression), data)

    for program in fails_in_with, fails_before_finally, cleans_up_and_raises:
        attempt(program)
        assert fs.cat("file") == b"old", program
    for program in reports_a_failure, closes_after_its_input:
        attempt(program)
        assert fs.open("file", compression=compression).read() == b"new", program
        fs.rm("file")


@pytest.mark.parametrize(("status", "expected"), [(0, b"new"), (1, b"old")])
def test_an_exit_is_a_failure_by_its_status(fs: YrFileSystem, status: int, expected: bytes) -> None:
    with pytest.raises(SystemExit), fs.open("file", "w") as file:
        file.write("new")
        sys.exit(status)
    assert fs.cat("file") == expected


@pytest.mark.parametrize("compression", [None, "gzip"])
def test_an_unclosed_file_is_discarded(fs: YrFileSystem, compression: Any) -> None:
    # Before pytest 9, caplog misses the records of a logger that does not propagate, as after `yr.init`.
    with TestCase().assertLogs("yr.adapters.fsspec") as logs:
        fs.open("file", "wb", compression=compression).write(b"new")
        fs.open("file", "w", compression=compression).write("new")
        gc.collect()
    assert fs.cat("file") == b"old"
    assert str(logs.output).count("never closed") == 2


@pytest.mark.edition("")
@pytest.mark.parametrize("compression", [None, "gzip"])
def test_without_an_edition_an_unclosed_file_is_committed(fs: YrFileSystem, compression: Any) -> None:
    fs.open("file", "w", compression=compression).write("new")
    fs.open("file", "wb")
    assert fs.open("file", compression=compression).read() == b"new"


def write_later(fs: YrFileSystem, lease_seconds: float = 0) -> None:
    """Write and remove another file, as if the leases of all writers had run out."""
    with mock.patch.multiple(_files, LEASE_SECONDS=lease_seconds, COLLECT_SECONDS=0):
        YrFileSystem(**fs.storage_options, skip_instance_cache=True).pipe("other", b"")
    fs.rm("other")


@pytest.mark.parametrize(
    ("step", "expected", "parts"), [("commit", b"old", 1), ("_swap", b"old", 2), ("discard", b"new", 1)]
)
def test_later_writes_delete_what_a_killed_writer_has_left(
    fs: YrFileSystem, client: KVClient, step: str, expected: bytes, parts: int
) -> None:
    program = f"""
import os, yr.adapters.fsspec as adapter
adapter.Files.{step} = lambda *args, **options: os.kill(os.getpid(), 9)
adapter.YrFileSystem(**{fs.storage_options}).pipe("file", b"new")
"""
    run(sys.executable, "-c", program, status=-signal.SIGKILL)
    write_later(fs, _files.LEASE_SECONDS)
    assert len(client.list_keys("yr.part:")) == 2
    write_later(fs)
    assert (fs.cat("file"), len(client.list_keys("yr.part:"))) == (expected, parts)
    fs.pipe("file", b"next")
    write_later(fs)
    assert len(client.list_keys("yr.")) == 2


@pytest.mark.parametrize("path", ["file", "missing"])
@pytest.mark.parametrize(("step", "commits"), [("_publish", False), ("_swap", True)])
def test_a_paused_writer_commits_all_or_nothing(fs: YrFileSystem, path: str, step: str, commits: bool) -> None:
    def paused(*args: Any) -> Any:
        delattr(fs._files, step)
        write_later(fs)
        return getattr(fs._files, step)(*args)

    setattr(fs._files, step, paused)
    with contextlib.nullcontext() if commits else pytest.raises(OSError, match="stood still"):
        fs.pipe(path, b"new")
    assert fs.cat(fs.find("")) == {"file": b"old", **({path: b"new"} if commits else {})}


def test_a_slow_writer_keeps_its_parts(fs: YrFileSystem, client: KVClient, monkeypatch: Any) -> None:
    monkeypatch.setattr(_leases, "RENEW_SECONDS", 0.05)
    with fs.transaction:
        with mock.patch("time.time", return_value=1.0):
            file = fs.open("file", "wb")
        file.write(b"new")
        file.close()
        [lease] = client.list_keys("yr.lease:")
        client.expire([lease], 1000)  # as if the last renewal were decades ago
        until(lambda: (client.ttl(lease) or 0) > 1000)
        write_later(fs, _files.LEASE_SECONDS)
    assert fs.cat("file") == b"new"


def test_a_listing_reads_in_batches_and_a_lookup_lists_little(fs: YrFileSystem, client: KVClient) -> None:
    keys = [f"yr.file:dir%2F{n:04}" for n in range(1500)]
    client.mset(keys, [f'{{"format": 1, "upload": "file-1.0-ff", "size": {n}}}' for n in range(1500)])
    with mock.patch.object(_files, "read", wraps=_files.read) as read:
        assert [info["size"] for info in fs.ls("dir")] == list(range(1500))
    assert read.call_count == 2
    with mock.patch.object(Keys, "ask", autospec=True, side_effect=Keys.ask) as ask:
        assert fs.isdir("dir")
    assert [call.args[1]["list"]["limit"] for call in ask.call_args_list] == [16]
    client.delete(keys)
