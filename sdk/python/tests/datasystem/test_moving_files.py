"""Moves, copies and removals on yr://. The file system's other tests need large libraries, and are in test/llm."""

from __future__ import annotations

import contextlib
import os
import random
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from fsspec import AbstractFileSystem
from fsspec.implementations.local import LocalFileSystem
from yr.adapters.fsspec import YrFileSystem

TREE = {"x": b"1", "a/x": b"2", "a/y": b"3", "a/b/x": b"4", "b/y": b"5"}
DIRECTORIES = ["a", "b", "a/a", "a/b"]
FILES = ["x", "y", *(f"{directory}/{name}" for directory in DIRECTORIES for name in "xy")]


@pytest.fixture
def fs(address: tuple[str, int]) -> Iterator[YrFileSystem]:
    fs = YrFileSystem(host=address[0], port=address[1], skip_instance_cache=True)
    fs.pipe(TREE)
    yield fs
    fs.rm("", recursive=True)


def contents(fs: AbstractFileSystem, root: str = "") -> dict[str, bytes]:
    return {path.removeprefix(root): fs.cat_file(path) for path in fs.find(root)}


@pytest.mark.parametrize(
    ("source", "target", "options", "moved"),
    [
        ("a/*", "a/", {"recursive": True}, {}),
        ("a", "yr://a/", {"recursive": True}, {}),
        ("a/x", "a", {}, {}),
        ("x", "b", {}, {"x": "b/x"}),
        ("a/y", "yr://", {}, {"a/y": "y"}),
        ("b", "a", {"recursive": True}, {"b/y": "a/b/y"}),
        ("a", "c", {"recursive": True, "maxdepth": 1}, {"a/x": "c/x", "a/y": "c/y"}),
        ("**/y", "c", {}, {"a/y": "c/a/y", "b/y": "c/b/y"}),
    ],
)
def test_a_move(fs: YrFileSystem, source: str, target: str, options: dict, moved: dict[str, str]) -> None:
    fs.mv(source, target, **options)
    assert contents(fs) == {moved.get(path, path): data for path, data in TREE.items()}


@pytest.mark.parametrize(
    ("source", "target", "recursive", "reason"),
    [
        ("a", "a/old", True, "into itself"),
        ("a", "c", False, "without its contents"),
        (["a"], ["c"], True, "without its contents"),
        (["x", "a/x"], "a", False, "same target"),
        (["x", "a/x"], ["a/x", "x"], False, "also a source"),
        (["x", "a/x"], ["z"], False, "one target for each"),
        (["x", "missing"], "c", False, "No such file"),
    ],
)
def test_a_refused_move_changes_nothing(
    fs: YrFileSystem, source: Any, target: Any, recursive: bool, reason: str
) -> None:
    with pytest.raises(OSError, match=reason):
        fs.mv(source, target, recursive)
    assert contents(fs) == TREE


def test_empty_directories_move_too(fs: YrFileSystem) -> None:
    fs.mkdir("c/d/d")
    fs.mv("c/d/", "c", recursive=True)
    fs.mv("c", "e", recursive=True)
    assert (fs.find("e", withdirs=True), fs.exists("c")) == (["e", "e/d"], False)


def test_a_move_ends_with_its_transaction(fs: YrFileSystem) -> None:
    with pytest.raises(KeyError), fs.transaction:
        fs.mv("x", "z")
        raise KeyError
    assert contents(fs) == TREE
    with fs.transaction:
        fs.mv("x", "z")
    assert (fs.cat("z"), fs.exists("x")) == (b"1", False)


def test_files_that_are_written_during_a_move_stay(fs: YrFileSystem, monkeypatch: pytest.MonkeyPatch) -> None:
    def copy_and_write(source: str, target: str) -> None:
        YrFileSystem.cp_file(fs, source, target)
        if source == "b/y":
            fs.pipe({"b/y": b"replaced", "b/z": b"added"})

    monkeypatch.setattr(fs, "cp_file", copy_and_write)
    fs.mv("b", "c", recursive=True)
    assert contents(fs) == {**TREE, "c/y": b"5", "b/y": b"replaced", "b/z": b"added"}


class Disk(LocalFileSystem):
    """The local file system, with patterns and ``maxdepth`` also for moves and removals. The kernel moves each file."""

    cachable = False
    rm = AbstractFileSystem.rm

    def rm_file(self, path: str) -> None:
        (os.rmdir if os.path.isdir(path) else os.remove)(path)

    def mv(self, source: Any, target: Any, **options: Any) -> None:
        self.cp_file = self.rename_file
        if str(source).rstrip("/") != str(target).rstrip("/"):
            self.copy(source, target, on_error="raise", **options)

    def rename_file(self, source: str, target: str) -> None:
        os.makedirs(target if os.path.isdir(source) else os.path.dirname(target), exist_ok=True)
        if not os.path.isdir(source):
            os.replace(source, target)


def random_call(rng: random.Random, files: list[str]) -> tuple[str, list[Any], dict[str, Any]]:
    directory, other = (rng.choice(DIRECTORIES) + rng.choice(["", "/"]) for _ in range(2))
    pattern = rng.choice(["", "a/", "b/"]) + rng.choice(["*", "[xy]", "*/x", "**/y"])
    paths = rng.choice(
        [
            [rng.choice(files), rng.choice([rng.choice(FILES), other, ""])],
            [directory, rng.choice([other, "new", ""])],
            [pattern, rng.choice([other, "new/", ""])],
            [rng.sample(files, 2), rng.choice([other, rng.sample(FILES, 2)])],
        ]
    )
    method = rng.choice(["mv", "mv", "copy", "rm"])
    options = {"recursive": rng.random() < 0.7, "maxdepth": rng.choice([None, None, 1, 2])}
    return method, paths[:1] if method == "rm" else paths, options


def result_on_disk(
    fs: YrFileSystem, root: str, method: str, paths: list[Any], options: dict[str, Any]
) -> dict[str, bytes] | None:
    """Makes a call on a local copy of all files. Returns the files after it, or None if it fails."""
    disk = Disk(auto_mkdir=True)
    for path in fs.find("", withdirs=True):
        fs.get_file(path, root + path)
    local = [root + path if isinstance(path, str) else [root + each for each in path] for path in paths]
    with contextlib.suppress(OSError):
        getattr(disk, method)(*local, **options)
        return contents(disk, root)
    return None


@pytest.mark.parametrize("seed", range(40 if os.environ.get("YR_LONG") else 2))
def test_random_calls_do_what_they_do_on_a_disk(fs: YrFileSystem, tmp_path: Path, seed: int) -> None:
    rng, compared = random.Random(seed), Counter[str]()
    for step in range(60):
        # New files fill the tree up, and those with other names go, so that no file has a directory's name.
        for path in set(fs.find("")) - set(FILES):
            fs.rm_file(path)
        fs.pipe({path: f"{step} {path}".encode() for path in rng.sample(FILES, 2)})
        before = contents(fs)
        method, paths, options = call = random_call(rng, list(before))
        expected = result_on_disk(fs, f"{tmp_path}/{step}/", *call)
        try:
            getattr(fs, method)(*paths, **options)
        except OSError as error:
            refused = "cannot move" in str(error) and contents(fs) == before
            assert refused or expected is None, (call, before)
        else:
            assert expected in (None, contents(fs)), (call, before)
            compared[method] += expected not in (None, before)
        if method != "rm":
            after = contents(fs)
            assert {before[path] for path in before.keys() - after.keys()} <= set(after.values()), (call, before)
    assert min(compared[method] for method in ("mv", "copy", "rm")) > 0
