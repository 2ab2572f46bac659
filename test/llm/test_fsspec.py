"""The file system: fsspec's own tests, the guide, and failures."""

import errno
import gc
import pickle
import random
import re
import sys
from concurrent.futures import ThreadPoolExecutor

import pandas
import pytest
from engine import address
from fsspec.tests import abstract
from yr.adapters._files import Files, StreamWriter
from yr.adapters.fsspec import YrFileSystem
from yr.datasystem import WriteMode

from conftest import client_of, programs_of, variables_of

PART = 8 << 20
LARGE = random.Random(1).randbytes(2 * PART + 5)


class Fixtures(abstract.AbstractFixtures):
    @pytest.fixture
    def fs(self, fs):
        return fs

    @pytest.fixture
    def fs_path(self):
        return "top"


class TestCopy(abstract.AbstractCopyTests, Fixtures): ...


class TestGet(abstract.AbstractGetTests, Fixtures): ...


class TestPut(abstract.AbstractPutTests, Fixtures): ...


class TestOpen(abstract.AbstractOpenTests, Fixtures): ...


class TestPipe(abstract.AbstractPipeTests, Fixtures): ...


@pytest.fixture
def fs(node):
    """An empty file system. After each test, removing the files must leave no key."""
    fs = YrFileSystem(**address(node))
    yield fs
    fs.rm("", recursive=True)
    assert client_of(node).list_keys("yr.") == []


def code_of(call, *args):
    with pytest.raises(OSError) as raised:
        call(*args)
    return raised.value.errno


def test_the_guide(node, fs):
    [program] = programs_of("datasystem.md", "Files for pandas, pyarrow and torch")
    printed = node.run(sys.executable, "-c", program, env=variables_of(node))
    assert printed.splitlines() == re.findall(r"print\(.*# (.*)", program)


def test_partitioned_parquet_and_csv(node, fs):
    frame, options = pandas.DataFrame({"n": [1, 2, 3], "day": ["a", "a", "b"]}), {"storage_options": address(node)}
    frame.to_parquet("yr://table", partition_cols=["day"], **options)
    assert fs.ls("table", detail=False) == ["table/day=a", "table/day=b"]
    assert pandas.read_parquet("yr://table", **options).to_dict() == frame.to_dict()
    frame.to_csv("yr://table.csv.gz", index=False, **options)
    assert pandas.read_csv("yr://table.csv.gz", **options).equals(frame)


class Unprintable:
    def __str__(self):
        raise ValueError("no text")


@pytest.mark.parametrize("edition", ["0.4", "0.5"])
@pytest.mark.parametrize("path", ["t.csv", "t.csv.gz", "t.csv.zip", "t.parquet"])
def test_a_failed_write_of_pandas_keeps_the_file(node, fs, monkeypatch, path, edition):
    monkeypatch.setenv("YR_EDITION", edition)
    kind, options = path.split(".")[1], {"storage_options": address(node)}
    good, bad = pandas.DataFrame({"n": [1, 2]}), pandas.DataFrame({"n": [3, 4, Unprintable()]})
    getattr(good, f"to_{kind}")(f"yr://{path}", index=False, **options)
    attempts = {"csv": [(bad, {"chunksize": 1})], "parquet": [(good, {"version": "0"}), (good, {"row_group_size": 0})]}
    for frame, arguments in attempts[kind]:
        with pytest.raises(ValueError):
            getattr(frame, f"to_{kind}")(f"yr://{path}", **arguments, **options)
        gc.collect()
        assert getattr(pandas, f"read_{kind}")(f"yr://{path}", **options).equals(good)


@pytest.mark.parametrize("size", [0, 1, PART - 1, PART, PART + 1, len(LARGE)])
def test_ranges(fs, size):
    data = LARGE[:size]
    fs.pipe("file", data)
    assert pickle.loads(pickle.dumps(fs)).size("yr:///file") == size
    for start, end in [(None, None), (PART - 2, PART + 2), (-3, None), (size, size + 1)]:
        assert fs.cat_file("file", start, end) == data[start:end]


def test_names(fs):
    names = sorted(["a b", "a%20b", "ü~:$", "a/b", "a%2Fb", "x" * 900])
    for name in names:
        fs.pipe(name, name.encode())
    assert fs.find("") == names
    assert [fs.cat(name).decode() for name in names] == names
    assert code_of(fs.pipe, "x" * 901, b"") == errno.ENAMETOOLONG


def test_refusals(fs):
    fs.mkdir("dir")
    fs.pipe("dir/file", b"1")
    assert code_of(fs.rmdir, "dir") == code_of(fs.rm, "dir") == errno.ENOTEMPTY
    assert code_of(fs.rmdir, "dir/file") == errno.ENOTDIR
    assert code_of(fs.open, "dir") == code_of(fs.open, "dir", "wb") == code_of(fs.open, "", "wb") == errno.EISDIR
    assert code_of(fs.mkdir, "dir") == code_of(fs.makedirs, "dir/file", True) == errno.EEXIST
    assert {code_of(call, "di") for call in (fs.open, fs.ls, fs.rm, fs.info)} == {errno.ENOENT}
    with pytest.raises(NotImplementedError, match="written whole"):
        fs.open("dir/file", "ab")
    fs.mv("dir/file", "yr://dir/file")
    assert fs.cat("dir/file") == b"1"


def test_an_exception_keeps_the_previous_version(fs):
    fs.pipe("file", b"old")
    with pytest.raises(KeyError), fs.open("file", "wb") as file:
        file.write(LARGE)
        assert fs.cat("file") == b"old"
        raise KeyError
    with pytest.raises(KeyError), fs.transaction, fs.open("file", "w") as file:
        file.write("new")
        raise KeyError
    with fs.transaction:
        fs.pipe("file", b"new")
        assert fs.cat("file") == b"old"
    assert fs.cat("file") == b"new"


@pytest.mark.parametrize(("mode", "winners"), [("wb", 8), ("xb", 1)])
def test_concurrent_writers(fs, mode, winners):
    files = {bytes([n]) * 9000: fs.open("file", mode) for n in range(8)}
    for data, file in files.items():
        file.write(data)
    with ThreadPoolExecutor(8) as pool:
        closed = {data: pool.submit(file.close) for data, file in files.items()}
    errors = [type(each.exception()) for each in closed.values() if each.exception()]
    assert errors == [FileExistsError] * (8 - winners)
    assert closed[fs.cat("file")].exception() is None


def test_a_reader_notices_a_new_version_and_a_lost_part(node, fs):
    fs.pipe("file", LARGE)
    with fs.open("file") as file:
        assert file.read(9) == LARGE[:9]
        fs.pipe("file", LARGE[::-1])
        assert code_of(file.read) == errno.ESTALE
    client = client_of(node)
    client.delete(client.list_keys("yr.part:")[1:2])
    assert code_of(fs.cat, "file") == errno.EIO


def test_abandoned_writes_are_removed_and_cannot_commit(fs):
    fs.pipe("file", b"old")
    with fs.open("file", "wb", autocommit=False) as file:
        file.write(b"new")
    assert fs.remove_abandoned() == 0
    assert fs.remove_abandoned(older_than=0) == 1
    assert code_of(file.commit) == errno.EIO
    assert fs.cat("file") == b"old"


def test_a_second_writer_of_a_version_changes_nothing(node, fs):
    fs.pipe("file", b"first")
    files = Files(**address(node))
    writer = StreamWriter(files, files.entry("file"))
    writer.write(memoryview(b"again"))
    assert code_of(writer.finish) == errno.EBUSY
    writer.abort()
    files.commit(files.entry("file"), files.begin(files.entry("file")))
    assert fs.cat("file") == b"first"


def test_the_stored_format(node, fs):
    client, durable = client_of(node), WriteMode.WRITE_THROUGH_L2_CACHE
    client.set("yr.file:a%2Fb", '{"format": 2}', durable)
    assert code_of(fs.cat, "a/b") == errno.ENOTSUP
    client.set("yr.file:a%2Fb", '{"format": 1, "upload": "file-86400.0-ff", "size": 2}', durable)
    client.set("yr.part:file-86400.0-ff:main:0:a%2Fb", "hi", durable)
    assert (fs.cat("a/b"), str(fs.modified("a/b").date())) == (b"hi", "1970-01-02")


def test_a_file_larger_than_memory_survives_a_power_failure(start):
    values = {"shared_memory_num": 64}
    node = start(values=values)
    fs = YrFileSystem(**address(node), connect_timeout_ms=1000, req_timeout_ms=60_000)
    fs.pipe("dir/file", LARGE * 8)
    node.power_off()
    assert {code_of(call, "dir/file") for call in (fs.exists, fs.isfile, fs.find)} == {errno.EIO}
    fs = YrFileSystem(**address(node.start(values=values)))
    assert fs.find("") == ["dir/file"]
    assert fs.cat("dir/file") == LARGE * 8


def test_the_first_listing_after_a_restart_is_complete(start):
    node, names = start(), sorted(map(str, range(200)))
    YrFileSystem(**address(node)).pipe(dict.fromkeys(names, b""))
    node.stop("--no-handover")
    assert YrFileSystem(**address(node.start())).find("") == names
