"""Which files the workers of a program with a working_dir see and change."""

import os
from pathlib import Path

import pytest
import yr


@yr.invoke
def read(depth=0):
    return yr.get(read.invoke(depth - 1)) if depth else Path("rate").read_text()


@yr.invoke
def overwrite():
    Path("rate").write_text("of a worker")


def edit_after_init(config, folder, edition="0.5", **more):
    """Returns what some workers read, and what the user's file has after a worker has written to its own."""
    (folder / "rate").write_text("first")
    (folder / "other").mkdir(exist_ok=True)
    config.runtime_env = {"working_dir": str(folder), **more}
    config.edition = edition
    yr.init(config)
    try:
        (folder / "rate").write_text("edited")
        elsewhere = read.with_options(runtime_env={"working_dir": str(folder / "other")})
        seen = set(yr.get([read.invoke(), read.invoke(2), elsewhere.invoke(1)]))
        yr.get(overwrite.invoke())
        return seen, (folder / "rate").read_text()
    finally:
        yr.finalize()


def test_all_workers_get_the_folder_as_it_was_at_init(config, tmp_path):
    for _ in range(2):  # the second program has the same upload, and does not see what the first has written
        assert edit_after_init(config, tmp_path) == ({"first"}, "edited")
    assert edit_after_init(config, tmp_path, snapshot=False) == ({"edited"}, "of a worker")


def test_without_an_edition_the_folder_is_used_in_place(config, tmp_path):
    assert edit_after_init(config, tmp_path, "") == ({"edited"}, "of a worker")


def test_a_folder_that_cannot_be_copied_is_an_error(config, tmp_path):
    (tmp_path / "data").touch()
    os.truncate(tmp_path / "data", 2 << 30)
    with pytest.raises(ValueError, match="cannot be uploaded"):
        edit_after_init(config, tmp_path)
    assert edit_after_init(config, tmp_path, excludes=["data"]) == ({"first"}, "edited")
