"""Copies on several cores: every byte arrives, and none after the caller has left."""

from __future__ import annotations

import _thread
import ctypes
import mmap
import os
from pathlib import Path
from typing import Any

import pytest
from yr._base.pickling import copying
from yr._core.shared_memory.memory import Mapping

SOURCE = memoryview(os.urandom((8 << 20) + 3))


@pytest.fixture(autouse=True)
def many_cores(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "sched_getaffinity", lambda pid: set(range(8)))
    monkeypatch.setattr(copying, "SHARE", 1000)


@pytest.mark.parametrize("size", [0, 1999, 2000, 3001, 4003, len(SOURCE)])
def test_every_byte_arrives_and_no_other_changes(size: int) -> None:
    to = bytearray(size + 2)
    copying.copy(memoryview(to)[1:-1], SOURCE[:size])
    assert to == b"\0" + SOURCE[:size] + b"\0"


@pytest.mark.parametrize("offset", [0, 64, copying.HUGE_PAGE - 1])
def test_cold_pages_get_every_byte_and_no_other_changes(offset):
    to = memoryview(mmap.mmap(-1, 16 << 20))
    copying.copy(to[offset : offset + len(SOURCE)], SOURCE, cold=True)
    assert to.tobytes() == (bytes(offset) + SOURCE).ljust(len(to), b"\0")


def test_huge_pages_take_no_memory_outside_the_range():
    size, offset = 32 << 20, (2 << 20) + 64
    fd = ctypes.CDLL(None).memfd_create(b"segment", 0)  # conda-forge's Pythons lack os.memfd_create
    try:
        os.ftruncate(fd, size)
        mapping = Mapping(fd, size, True)
        to = memoryview(mapping.array(0, size)).cast("B")
        copying.copy(to[offset : offset + len(SOURCE)], SOURCE, cold=True)
        if "[always]" not in shared_huge_pages() and "[within_size]" not in shared_huge_pages():
            assert os.fstat(fd).st_blocks * 512 <= len(SOURCE) + 2 * mmap.PAGESIZE
        assert os.pread(fd, size, 0) == (bytes(offset) + SOURCE).ljust(size, b"\0")
    finally:
        os.close(fd)


def shared_huge_pages():
    setting = Path("/sys/kernel/mm/transparent_hugepage/shmem_enabled")
    return setting.read_text() if setting.exists() else ""


def test_a_source_may_have_gaps() -> None:
    to = bytearray(5000)
    copying.copy(memoryview(to), SOURCE[:10_000:2])
    assert to == SOURCE[:10_000:2].tobytes()


def test_too_little_space_is_refused() -> None:
    with pytest.raises(ValueError, match="different structures"):
        copying.copy(memoryview(bytearray(5000)), SOURCE)


def test_a_process_that_gets_no_threads_copies_alone() -> None:
    to = bytearray(len(SOURCE))
    before = _thread.stack_size(1 << 60)
    try:
        copying.copy(memoryview(to), SOURCE)
    finally:
        _thread.stack_size(before)
    assert to == SOURCE


def test_a_helper_that_comes_late_writes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    to, late = bytearray(len(SOURCE)), []
    monkeypatch.setattr(_thread, "start_new_thread", lambda *helper: late.append(helper))
    copying.copy(memoryview(to), SOURCE)
    assert to == SOURCE
    assert len(late) == copying.THREADS - 1
    to[:] = bytes(len(to))
    for function, arguments in late:
        function(*arguments)
    assert to == bytes(len(to))


@pytest.mark.parametrize("raised", [KeyboardInterrupt, RuntimeError])
def test_an_exception_in_between_waits_for_the_copy(
    monkeypatch: pytest.MonkeyPatch, raised: type[BaseException]
) -> None:
    start = _thread.start_new_thread

    def interrupted(*helper: Any) -> None:
        start(*helper)
        raise raised

    monkeypatch.setattr(_thread, "start_new_thread", interrupted)
    for _ in range(10):
        to = bytearray(len(SOURCE))
        with pytest.raises(raised):
            copying.copy(memoryview(to), SOURCE)
        assert to[-64:] == SOURCE[-64:]
        assert to == SOURCE
