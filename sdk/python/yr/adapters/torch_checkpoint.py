"""A writer and a reader for ``torch.distributed.checkpoint``. See docs/llm-cache.md.

Each rank writes the raw bytes of its tensors as one stream. The coordinator then writes torch's metadata, and commits
the checkpoint with one key.
"""

from __future__ import annotations

import contextlib
import copy
import errno
import functools
import io
import os
import pickle
import uuid
from collections import OrderedDict, deque
from dataclasses import dataclass, replace
from typing import Any

import torch
from torch.distributed.checkpoint import StorageReader, StorageWriter
from torch.distributed.checkpoint.planner import LoadItemType
from torch.distributed.checkpoint.staging import AsyncStager, DefaultStager, StagingOptions
from torch.distributed.checkpoint.storage import WriteResult

from ._files import CHECKPOINT, MAIN_STREAM, Entry, Files, StreamWriter, normalize
from ._tensors import bytes_of

_LOAD_BYTES = 64 << 20  # of the host's memory for loading a tensor, unless one of its rows is larger

_connect = functools.lru_cache(maxsize=8)(Files)
# The buffers of the last asynchronous save. Reusing them avoids page faults, which take longer than the copy.
_idle_stagers: deque[Any] = deque()


def release_staging_memory() -> None:
    """Free the copy of the state that this process keeps between asynchronous saves."""
    with contextlib.suppress(IndexError):
        while True:
            _idle_stagers.pop().close()


@dataclass
class _Assignment:
    """Where a rank writes. A planner that caches plans passes the same assignment to later saves too."""

    coordinator: str
    stream: str
    entry: Entry | None  # None once a save has used it; later saves ask for the coordinator's announcement


class _Storage:
    """What the writer and the reader share: a path and a connection."""

    def __init__(self, path: str | os.PathLike[str] = "", **connection: Any) -> None:
        self._path = normalize(os.fspath(path))
        self._connection = connection

    @property
    def _files(self) -> Files:
        return _connect(**self._connection)

    def reset(self, checkpoint_id: str | os.PathLike[str] | None = None) -> None:
        """Use the ``checkpoint_id`` of a save or load as the path."""
        if checkpoint_id:
            self._path = normalize(os.fspath(checkpoint_id))

    @classmethod
    def validate_checkpoint_id(cls, checkpoint_id: str | os.PathLike[str]) -> bool:
        """Return whether an ID is a ``yr://`` path."""
        return os.fspath(checkpoint_id).startswith("yr://")


class CheckpointWriter(_Storage, StorageWriter, AsyncStager):
    """The ``storage_writer`` of one ``save`` or ``async_save``. The checkpoint appears whole or not at all.

    A planner may cache its plans, with ``enable_plan_caching=True``, if all its saves use this class.
    ``use_collectives=False``, sparse tensors and tensors of torch's quantized types are refused. A later save or
    write deletes the parts of a failed save, from an hour after the coordinator has ended or dropped its writer.

    ``async_save`` keeps the memory of its copy for the next save, until :func:`release_staging_memory`. ``save``
    copies at most one tensor at a time, and a load 64 MiB of a tensor's rows, or one larger row.

    Args:
        path: the checkpoint's name, with or without ``yr://``.
        overwrite: replace what the path has. With ``False`` such a save fails with ``FileExistsError``.
        connection: arguments of ``KVClient``.
    """

    should_synchronize_after_execute = False  # the copy is complete when `stage` returns

    def __init__(self, path: str | os.PathLike[str] = "", overwrite: bool = True, **connection: Any) -> None:
        super().__init__(path, **connection)
        self._overwrite = overwrite
        self._stager: Any = None  # owns the copy of the state until it is written
        self._staged = False

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_stager": None, "_lease": None}  # torch pickles the writer for a save in another process

    def stage(self, state_dict: dict[str, Any]) -> Any:
        """Copy the state for an asynchronous save. Training waits only for this."""
        if self._staged:
            raise RuntimeError("this CheckpointWriter has served an asynchronous save; make a new one for each")
        self._staged = True
        try:
            self._stager = _idle_stagers.pop()
        except IndexError:
            options = StagingOptions(
                use_pinned_memory=torch.cuda.is_available(),
                use_shared_memory=False,
                use_async_staging=False,
                use_non_blocking_copy=False,
            )
            self._stager = DefaultStager(options)
        return self._stager.stage(_resolve_views(state_dict))

    def set_up_storage_writer(self, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        """Check that the save has a coordinator."""
        if not kwargs.get("use_collectives", True):
            raise ValueError("a checkpoint is committed only after all ranks report; remove use_collectives=False")
        self._is_coordinator = is_coordinator

    def prepare_local_plan(self, plan: Any) -> Any:
        """Return the plan unchanged."""
        return plan

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        """Begin an upload, and give each rank a stream in it."""
        self._entry = Entry.new(self._path, CHECKPOINT)
        self._lease = self._files.begin(self._entry)
        coordinator = _process_id(os.getpid())
        # A rank replaces an unusable plan with its cached one, so such a plan cannot deliver the upload's name.
        if len(plans) > 1 and not all(plan.usable for plan in plans):
            self._files.announce(coordinator, self._entry)
        return [
            replace(plan, storage_data=_Assignment(coordinator, str(rank), self._entry))
            for rank, plan in enumerate(plans)
        ]

    def write_data(self, plan: Any, planner: Any) -> Any:
        """Store this rank's items durably."""
        entry, stream = self._claim_stream(plan.storage_data)
        writer = StreamWriter(self._files, entry, stream)
        results = []
        try:
            for item in plan.items:
                value = planner.resolve_data(item)
                if isinstance(value, io.BytesIO):
                    data, dtype, shape = memoryview(value.getvalue()), None, None
                elif value.layout != torch.strided or value.is_quantized:
                    raise TypeError(f"{item.index.fqn} is sparse or quantized; save it as dense tensors")
                else:
                    data, dtype, shape = bytes_of(value), value.dtype, tuple(value.shape)
                # A plain tuple, so that the pickled metadata names no class of yr.
                results.append(WriteResult(item.index, len(data), (stream, writer.size, len(data), dtype, shape)))
                writer.write(data)
            writer.finish()
        except BaseException:
            writer.abort()
            raise
        if self._stager:
            release_staging_memory()
            _idle_stagers.append(self._stager)
            self._stager = None
        return _completed(results)

    def finish(self, metadata: Any, results: list[list[Any]]) -> None:
        """Commit the checkpoint, after every rank has stored its items."""
        metadata.storage_data = locations = {item.index: item.storage_data for items in results for item in items}
        metadata = copy.copy(metadata)  # saves with cached plans share the original, also in other threads
        metadata.storage_data = locations
        writer = StreamWriter(self._files, self._entry)
        try:
            writer.write(memoryview(pickle.dumps(metadata)))
            writer.finish()
        except BaseException:
            writer.abort()
            raise
        streams = {str(rank): sum(item.size_in_bytes for item in items) for rank, items in enumerate(results)}
        self._files.commit(self._entry._replace(size=writer.size), self._lease, not self._overwrite, streams)

    def _claim_stream(self, assignment: Any) -> tuple[Entry, str]:
        if not isinstance(assignment, _Assignment):
            raise ValueError("the planner has cached the plan of another kind of writer; remove enable_plan_caching")
        entry, assignment.entry = assignment.entry, None
        if self._is_coordinator:
            entry = self._entry
        elif entry is None:
            entry = self._files.announced(assignment.coordinator, self._path)
        self._files.claim(entry, assignment.stream)
        return entry, assignment.stream


class CheckpointReader(_Storage, StorageReader):
    """The ``storage_reader`` of ``load``, for any number of ranks.

    Args:
        path: the checkpoint's name, with or without ``yr://``.
        connection: arguments of ``KVClient``.
    """

    def exists(self) -> bool:
        """Return whether the path has a checkpoint. Raises ``OSError`` if the cluster cannot tell."""
        entry = self._files.entry(self._path)
        return entry is not None and entry.kind == CHECKPOINT

    def read_metadata(self) -> Any:
        """Return torch's metadata of the current version, which the rest of the load then reads."""
        entry = self._files.entry(self._path)
        if entry is None or entry.kind != CHECKPOINT:
            raise FileNotFoundError(errno.ENOENT, "no save of a CheckpointWriter has finished at this path", self._path)
        self._entry = entry
        return pickle.loads(self._files.read_bytes(entry, MAIN_STREAM, 0, entry.size))

    def set_up_storage_reader(self, metadata: Any, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        """Note where each item is stored."""
        self._locations = metadata.storage_data

    def prepare_local_plan(self, plan: Any) -> Any:
        """Tell the coordinator which version this rank reads."""
        return replace(plan, storage_data=self._entry)

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        """Check that all ranks read the same version."""
        if any(plan.storage_data != self._entry for plan in plans):
            raise OSError(errno.ESTALE, "the ranks found different checkpoints; load it again", self._path)
        return plans

    def read_data(self, plan: Any, planner: Any) -> Any:
        """Load this rank's items in their stored order, so that each part is fetched once."""
        for item in sorted(plan.items, key=lambda item: self._locations[item.storage_index][:2]):
            if item.type == LoadItemType.BYTE_IO:
                stream, start, size, _, _ = self._locations[item.storage_index]
                planner.load_bytes(item, io.BytesIO(self._files.read_bytes(self._entry, stream, start, start + size)))
                continue
            target = planner.resolve_tensor(item).detach()
            if target.shape != item.lengths:
                raise ValueError(f"{item.dest_index.fqn} has the shape {target.shape}, but needs {item.lengths}")
            if target.numel():
                self._read_tensor(item, target)
            planner.commit_tensor(item, target)
        return _completed(None)

    def _read_tensor(self, item: Any, target: torch.Tensor) -> None:
        """Read the stored rows that overlap the target, a few at a time."""
        stream, start, size, dtype, shape = self._locations[item.storage_index]
        offsets = item.storage_offsets
        if not shape:
            target, shape, offsets = target.view(1), (1,), (0,)
        row_bytes = size // shape[0]
        start += offsets[0] * row_bytes
        count = min(max(_LOAD_BYTES // row_bytes, 1), len(target))
        buffer = torch.empty((count, *shape[1:]), dtype=dtype, device="cpu", pin_memory=target.is_cuda)
        for part in target.split(count):
            rows = buffer[: len(part)]
            self._files.read_into(self._entry, stream, start, bytes_of(rows))
            start += len(rows) * row_bytes
            for dimension in range(1, len(shape)):
                rows = rows.narrow(dimension, offsets[dimension], item.lengths[dimension])
            part.copy_(rows.reshape(part.shape))


@functools.cache
def _process_id(pid: int) -> str:
    """Return a name that no other process has. The argument gives a forked child its own."""
    return uuid.uuid4().hex


def _resolve_views(value: Any) -> Any:
    """Apply the lazy conjugation and negation of tensors, which torch's stager would drop."""
    if isinstance(value, torch.Tensor) and (value.is_conj() or value.is_neg()):
        return value.resolve_conj().resolve_neg()
    if type(value) in (dict, OrderedDict):
        return type(value)((key, _resolve_views(item)) for key, item in value.items())
    if type(value) in (list, tuple):
        return type(value)(map(_resolve_views, value))
    return value


def _completed(result: Any) -> Any:
    future = torch.futures.Future()
    future.set_result(result)
    return future
