"""A sandbox as the program that uses it sees it."""

from __future__ import annotations

import contextlib
import copy
import json
import os
import queue
import threading
from enum import Enum
from typing import Any, Callable

from yr import apis
from yr._base import units as _units
from yr._base.warn import no_effect
from yr._programs.options import NEVER_IDLE, check_containers, require_new_node
from yr.checkpoint import restore_from_checkpoint
from yr.config import InvokeOptions, PortForwarding
from yr.err_type import ErrorCode
from yr.exception import YRRuntimeError
from yr.object_ref import ObjectRef
from yr.runtime_holder import global_runtime
from yr.sandbox import _streams
from yr.sandbox._container import (
    IMAGE_WORKDIR,
    PENDING,
    Container,
    ContainerProxy,
    Lifetime,
    find,
    open_existing,
    take_over,
)
from yr.sandbox._files import CHUNK, Copy
from yr.sandbox.instance import SandboxInstance

__all__ = ["CpDirection", "Sandbox", "SandboxInstance", "connect", "create", "restore"]

_COMMANDS = 32  # that run at once
_FOREVER = -1
_PROXY_CPU, _PROXY_MEMORY = 300, 128
_WEEK = 7 * 86400
_MAX_PAUSE = 3650 * 86400
_MAX_PORT = 65535


class CpDirection(Enum):
    """Which way ``Sandbox.cp`` copies."""

    UPLOAD = "upload"
    DOWNLOAD = "download"


class Sandbox:
    """A directory and the commands that run there, on some node of the cluster.

    Without an image, commands are plain processes and are not isolated. With an image, ``ports`` and the checkpoint
    functions are refused, and a checkpoint holds up to 128 MiB. ``checkpoint``, ``exec_async`` and ``cleanup`` then
    start a proxy instance, which reserves 300 millicores and 128 MB until the sandbox is paused or deleted. An object
    that was passed to another process keeps the sandbox from its first use there.

    Args:
        checkpoint_id: begin with the files of this checkpoint.
        name: another program that gives the same name gets the same sandbox. A paused one resumes with the ``cpu``,
            ``memory`` and ``env`` of this call.
        working_dir: a directory of the node; without it a new one, ``/tmp/yr_sandbox_...``, that goes with the sandbox.
        env: variables of all commands.
        idle_timeout: seconds without a call after which it ends, or with an image is paused. 300, the default,
            applies only once no program owns the sandbox.
        cpu, memory: millicores, and MB or a size such as ``"2GiB"``.
        gpu: GPUs of a sandbox without an image.
        ports: ``"8080"`` or ``"tcp:8080"``; see :meth:`get_internal_urls`.
        before_checkpoint_func, after_restore_func: called in the sandbox.
        graceful_shutdown_time: seconds that it has to end.
        image, rootfs: run in a container of this image; ``cpu`` and ``memory`` are its limits.
        sandbox_type: ``"docker"`` asks for a container of the node's default image.
        host_dir, workdir: a directory of the node, which is mounted read-only at ``workdir`` or ``/mnt/host``.
        mounts: directories of the node, each ``{"source": ..., "target": ..., "writable": False}``.
        runtime: ``"runc"``, ``"crun"`` or ``"runsc"``; by default the node's first.
        block_network: the container has only its own loopback.
        disk_mb: the size of its disk; by default the node's limit.
        detached: the container outlives this object and this program; see ``yr.sandbox.connect``.
        image_workdir: without ``working_dir``, commands run in the image's ``WORKDIR``, not in ``/tmp/yr_sandbox``.
        extra_config: is refused.
        upstream, proxy_port: need a gateway.

    Raises:
        ValueError: a port is malformed.
        YRRuntimeError: something is not offered; or there is no room for it.
    """

    _instance: Any = None  # with a container, a proxy that is made when it is first needed
    _container: Container | None = None
    _lifetime: Lifetime | None = None  # of a container that counts this object's handle
    _call: Callable[..., Any]

    def __init__(
        self,
        checkpoint_id: str | None = None,
        *,
        name: str | None = None,
        rootfs: str | None = None,
        image: str | None = None,
        host_dir: str | None = None,
        workdir: str | None = None,
        env: dict[str, str] | None = None,
        idle_timeout: int = 300,
        working_dir: str | None = None,
        cpu: int | None = None,
        memory: int | str | None = None,
        gpu: float = 0,
        extra_config: Any = None,
        ports: list[str] | None = None,
        upstream: str | None = None,
        proxy_port: int = 8766,
        sandbox_type: str = "",
        before_checkpoint_func: Callable[[], Any] | None = None,
        after_restore_func: Callable[[], Any] | None = None,
        graceful_shutdown_time: int | None = None,
        mounts: list[dict[str, Any]] | None = None,
        runtime: str | None = None,
        block_network: bool = False,
        disk_mb: int = 0,
        detached: bool = False,
        image_workdir: bool = False,
    ) -> None:
        if extra_config:
            raise _missing("extra_config", "openYuanrong's executor; leave it out")
        contained = bool(image or rootfs or host_dir or workdir) or sandbox_type not in ("", "supervisor")
        if mounts or runtime or block_network or disk_mb or detached or image_workdir:
            require_new_node("these options of a sandbox", "")
            contained = True
        if sandbox_type and not contained:
            no_effect("sandbox_type", "commands are plain processes of the node's user; name an image")
        if contained and checkpoint_id:
            raise _missing("a container", "a new sandbox; a checkpoint brings its own options")
        if contained and (gpu or ports or before_checkpoint_func or after_restore_func):
            raise _missing("a GPU, a port or a checkpoint function", "a sandbox without an image")
        if upstream:
            raise _missing("upstream", "a gateway for its reverse tunnel")
        options = InvokeOptions(name=name or "", idle_timeout=idle_timeout, concurrency=_COMMANDS, skip_serialize=True)
        options.end_with_handles = False  # a sandbox has its own rules for dropped handles, in every edition
        options.port_forwardings = [_port(text) for text in ports or ()]
        if cpu is not None:
            options.cpu = cpu
        if memory is not None:
            options.memory = _units.megabytes(memory)
        options.gpu = gpu
        if graceful_shutdown_time is not None:
            options.custom_extensions["GRACEFUL_SHUTDOWN_TIME"] = str(graceful_shutdown_time)
        if contained:
            check_containers({"image"})
            spec = {**_container(rootfs, host_dir, workdir), "image": image, "env": env}
            spec.update(cpu=_units.millicores(options.cpu), memory=options.memory)
            options.cpu, options.memory = _PROXY_CPU, _PROXY_MEMORY
            directory = working_dir or workdir or spec["rootfs"].get("workdir")
            if _keeps_sandboxes():
                spec["hostDirs"] += map(_mount, mounts or ())
                spec["rootfs"]["runtime"] = runtime or spec["rootfs"].get("runtime")
                spec.update(name=name, network={"blockNetwork": block_network}, storage_limit_mb=disk_mb)
                spec["idleTimeoutSeconds"] = max(0, _units.whole(idle_timeout))
                directory = directory or (IMAGE_WORKDIR if image_workdir else None)
                self._attach(Container(spec, directory, temporary=not detached), idle_timeout == NEVER_IDLE)
                return
            self._instance = ContainerProxy.options(options).invoke(spec, directory)
        elif checkpoint_id is None:
            self._instance = SandboxInstance.options(options).invoke(
                working_dir, env, before_checkpoint_func, after_restore_func
            )
        else:
            self._instance = restore_from_checkpoint(checkpoint_id, SandboxInstance)
        self.instance_id: str = self._instance.real_id  # raises what went wrong
        self._call = _Calls(self._instance)
        _begin_to_end_dropped()
        if checkpoint_id and _keeps_sandboxes():
            self._take_over_container()

    def _take_over_container(self) -> None:
        arguments = None
        with contextlib.suppress(Exception):  # on a node of 0.2.0, the instance stays in charge
            arguments = self._call("hand_over")
        if arguments:
            self._end_instance()
            self._attach(take_over(*arguments), keep_alive=True)

    def _attach(self, container: Container, keep_alive: bool) -> None:
        self._call = self._container = container
        self._lifetime = Lifetime(container, keep_alive) if container.handle else None
        self.instance_id = container.id
        _begin_to_end_dropped()

    def _as_instance(self) -> Any:
        with _making_proxy:
            if self._instance is None and self._container:
                options = InvokeOptions(
                    cpu=_PROXY_CPU,
                    memory=_PROXY_MEMORY,
                    concurrency=_COMMANDS,
                    skip_serialize=True,
                    end_with_handles=False,
                )
                self._instance = ContainerProxy.options(options).invoke(*self._container.arguments())
        return self._instance

    def _end_instance(self) -> None:
        instance, self._instance = self._instance, None
        if instance is not None and instance.is_activate():
            instance.terminate()

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_lifetime": None, "_instance": None} if self._container else vars(self)

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        if self._container and self._container.handle:
            container = copy.copy(self._container)
            container.handle = PENDING
            self._attach(container, keep_alive=False)

    # ---- commands

    def exec(
        self,
        command: str | list[str],
        working_dir: str | None = None,
        env: dict[str, str] | None = None,
        timeout: float | None = None,
        *,
        on_stdout: Callable[[str], object] | None = None,
        on_stderr: Callable[[str], object] | None = None,
    ) -> dict[str, Any]:
        """Run a command and wait for its end.

        Args:
            command: text for ``/bin/sh -c``, or a program with its arguments.
            working_dir: below the sandbox's, or absolute.
            env: further variables.
            timeout: seconds after which it is killed, with all that it has started.
            on_stdout, on_stderr: called with each piece of output as it arrives. An exception there kills the command.

        Returns:
            ``returncode``, ``stdout`` and ``stderr``. A command that cannot be run or takes too long has the code -1
            and the reason in ``stderr``. What it leaves running in the background runs on until the sandbox ends.
        """
        if on_stdout or on_stderr:
            require_new_node("streamed output", "")
            argv = ["/bin/sh", "-c", command] if isinstance(command, str) else list(command)
            options = {"cwd": working_dir, "env": env, "timeout": timeout}
            return _streams.run(self._call, argv, options, _streams.Stream(on_stdout), _streams.Stream(on_stderr))
        try:
            return dict(self._call("execute", command, working_dir, env, timeout))
        except Exception as e:
            return {"returncode": -1, "stdout": "", "stderr": str(e)}

    def run_code(
        self,
        code: str,
        *,
        timeout: float | None = None,
        session: str = "",
        ipython: bool = True,
        on_stdout: Callable[[str], object] | None = None,
        on_stderr: Callable[[str], object] | None = None,
    ) -> dict[str, Any]:
        """Run Python code in a session that keeps its variables between calls. The sandbox needs ``python3``.

        ``display(value)`` adds an output, and so does a last expression with ``_repr_png_``, ``_repr_html_`` or the
        like, unless the cell ends with ``;``. ``plt.show()`` adds each open figure as a PNG and closes it; a following
        ``plt.savefig`` saves the last one. A changed figure that is still open is added at the end of the cell.
        ``!command`` and ``%pip`` always work, and other magics need IPython. Top-level ``await`` needs Python 3.8, and
        its event loop runs only during such cells. Code that ignores the interrupt of a timeout for 3 s loses its
        session.

        Args:
            code: statements, as in the cell of a notebook, with top-level ``await`` and ``!`` lines.
            timeout: seconds after which the code is interrupted, and the processes that it has started are killed.
            session: each name has its own variables, and runs one call at a time.
            ipython: a new session uses IPython if the sandbox has it.
            on_stdout, on_stderr: called with each piece of output as it arrives.

        Returns:
            ``stdout`` and ``stderr``; ``result``, the ``repr`` of a last expression or None; ``error``, a traceback or
            another reason of failure, or None; and ``new_session``, which is true if there were no earlier variables.
            If the cell has shown pictures or other rich results, ``outputs`` lists them, each as a dictionary by MIME
            type, with binary data in base64.
        """
        require_new_node("run_code", "")
        if timeout is not None and timeout <= 0:
            raise ValueError(f"timeout is {timeout}; give seconds above 0, or None")
        name = f"{self.instance_id}/{session}"
        return _streams.run_code(self._call, name, code, timeout, on_stdout, on_stderr, ipython)

    def exec_async(
        self,
        command: str | list[str],
        working_dir: str | None = None,
        env: dict[str, str] | None = None,
        timeout: float | None = None,
    ) -> ObjectRef:
        """Start a command; ``get_exec_result`` of what this returns waits for its end."""
        ref: ObjectRef = self._as_instance().execute.invoke(command, working_dir, env, timeout)
        return ref

    def get_exec_result(self, ref: ObjectRef) -> dict[str, Any]:
        """Wait for a command that ``exec_async`` has started."""
        result: dict[str, Any] = apis.get(ref, _FOREVER)
        return result

    # ---- files

    @property
    def filesystem(self) -> FileSystem:
        """Has ``copy_from_local``, ``copy_to_local``, ``exists``, ``make_dir``, ``rename`` and ``remove``."""
        return FileSystem(self)

    def read_file(self, path: str, mode: str = "rb") -> Any:
        """The contents of a file: bytes, or text if ``mode`` has no ``b``."""
        parts = []
        while not parts or len(parts[-1]) == CHUNK:
            parts.append(bytes(self._call("read", path, len(parts) * CHUNK)))
        data = b"".join(parts)
        return data if "b" in mode else data.decode()

    def write_file(self, path: str, data: Any, mode: str = "wb") -> None:
        """Write a file, or add to it with ``a`` in ``mode``. Directories above it are made."""
        body = data.encode() if isinstance(data, str) else bytes(data)
        for start in range(0, max(len(body), 1), CHUNK):
            self._call("write", path, body[start : start + CHUNK], start > 0 or "a" in mode)

    def list_files(
        self,
        path: str = ".",
        recursive: bool = False,
        max_depth: int | None = None,
        include_files: bool = True,
        include_dirs: bool = True,
    ) -> dict[str, Any]:
        """What a directory has: ``{"items": [{name, path, size, is_directory, modified_time, type}]}``.

        ``type`` is a file's suffix, ``".txt"``. ``max_depth`` bounds a recursive list; 0 goes one directory down.
        """
        found: dict[str, Any] = self._call("list_files", path, recursive, max_depth, include_files, include_dirs)
        return found

    def search_files(self, path: str, pattern: str, exclude_patterns: list[str] | None = None) -> dict[str, Any]:
        """Files and directories whose name, or path below ``path``, fits a pattern like ``*.py``."""
        found: dict[str, Any] = self._call("search_files", path, pattern, exclude_patterns)
        return found

    def cp(
        self, src: str, dst: str, direction: CpDirection = CpDirection.UPLOAD, streaming: bool | None = None
    ) -> None:
        """Copy a file or a directory into the sandbox, or out of it. ``dst`` may be a directory that exists."""
        if direction is CpDirection.UPLOAD:
            self.filesystem.copy_from_local(src, dst)
        else:
            self.filesystem.copy_to_local(src, dst)

    def get_working_dir(self) -> ObjectRef:
        """A reference to the path where commands run."""
        if self._container:
            return apis.put(self._container.get_working_dir())
        ref: ObjectRef = self._instance.get_working_dir.invoke()
        return ref

    def cleanup(self) -> ObjectRef:
        """Remove what lies in the working directory; the reference is ready when that is done."""
        ref: ObjectRef = self._as_instance().cleanup.invoke()
        return ref

    # ---- ports

    def get_internal_urls(self) -> dict[int, str]:
        """The address of each port of ``ports``, for programs that reach the sandbox's node."""
        urls: dict[int, str] = self._call("get_internal_urls")
        return urls

    def get_tunnel(self, port: int) -> str:
        """Refuse: tunnels lead through a gateway."""
        raise _missing("get_tunnel", "a gateway; inside the cluster use get_internal_urls()")

    def get_tunnel_url(self) -> str:
        """Refuse: tunnels lead through a gateway."""
        raise _missing("get_tunnel_url", "a gateway; inside the cluster use get_internal_urls()")

    # ---- its life

    def checkpoint(self, ttl: int = -1, leave_running: bool = False) -> str:
        """Keep the files of the working directory, 64 GiB at most, but no processes; see ``yr.sandbox.restore``."""
        if self._container and not self._container.arguments()[0]:
            raise _missing("a checkpoint", "the options of the sandbox; open it with create instead of connect")
        checkpoint_id: str = self._as_instance().snapshot(ttl, leave_running)
        if self._container and not leave_running:
            self._instance = None
            self.terminate()
        return checkpoint_id

    def restore_instance(self, checkpoint_id: str) -> Sandbox:
        """Another sandbox, with the files of a checkpoint."""
        return Sandbox(checkpoint_id)

    def pause(self, keep: int = _WEEK) -> None:
        """End the processes of a sandbox with an image, and keep its files for ``keep`` seconds.

        The next request resumes the sandbox. From now on it outlives this object and this program.
        """
        if not self._container:
            raise _missing("pause", "a sandbox with an image, on an upgraded node")
        seconds = _units.whole(keep)
        if not 1 <= seconds <= _MAX_PAUSE:
            raise ValueError(f"keep is {keep}; give 1 to {_MAX_PAUSE} seconds")
        if self._lifetime:
            self._lifetime.release()
        self._container.pause(seconds)
        self._end_instance()

    def status(self) -> dict[str, str]:
        """Return ``state``, ``reason`` and ``node`` of a sandbox with an image, without resuming it."""
        if not self._container:
            raise _missing("status", "a sandbox with an image, on an upgraded node")
        view = find(self.instance_id) or {"state": "deleted"}
        return {key: view.get(key, "") for key in ("state", "reason", "node")}

    def terminate(self) -> None:
        """Delete the sandbox with its processes and files, even if other objects use it."""
        if not self._container:
            self._instance.terminate()
            return
        self._container.delete()
        if self._lifetime:
            self._lifetime.release()
        self._end_instance()

    def __del__(self) -> None:
        if self._lifetime:
            _dropped.put(self._lifetime)
        instance = getattr(self, "_instance", None)
        if instance is not None and instance.is_activate():
            _dropped.put(instance)  # a finalizer may run anywhere, and must not wait


class FileSystem:
    """``Sandbox.filesystem``: the sandbox's files. A relative path begins at the working directory."""

    def __init__(self, sandbox: Sandbox) -> None:
        self._call = sandbox._call  # not the sandbox: it ends when nobody refers to it

    def exists(self, path: str) -> bool:
        """Return whether a file or a directory exists."""
        return bool(self._call("kind", path))

    def make_dir(self, path: str) -> None:
        """Make a directory, and those above it."""
        self._call("make_directory", path)

    def rename(self, old: str, new: str) -> None:
        """Rename a file or a directory."""
        self._call("rename", old, new)

    def remove(self, path: str) -> None:
        """Remove a file, or a directory with its contents. A missing one is no error."""
        if not path:
            raise ValueError("the path is empty; name what to remove")
        self._call("remove", path)

    def copy_from_local(self, src: str, dst: str, *, verbatim: bool = False) -> None:
        """Copy a file or a directory of this machine into the sandbox; see ``copy_to_local``."""
        Copy(self._call, upload=True, verbatim=verbatim).run(os.fspath(src), os.fspath(dst))

    def copy_to_local(self, src: str, dst: str, *, verbatim: bool = False) -> None:
        """Copy a file or a directory of the sandbox to this machine, with executable bits and the links within it.

        With ``verbatim``, links can lead to any file of this machine. Hard links become separate files. Pipes, sockets
        and devices are left out with a warning.

        Args:
            src: what to copy.
            dst: the copy's path, or a directory to put it in.
            verbatim: as ``docker cp`` does, keep all links, modes and times, and take ``DIR/.`` for the contents of
                ``DIR``. Otherwise a link that leaves the directory is replaced by its file.

        Raises:
            FileNotFoundError: there is no ``src``.
        """
        Copy(self._call, upload=False, verbatim=verbatim).run(os.fspath(src), os.fspath(dst))


class _Calls:
    """Calls methods of the instance and waits."""

    def __init__(self, instance: Any) -> None:
        self._instance = instance

    def __call__(self, method: str, *args: Any) -> Any:
        return apis.get(getattr(self._instance, method).invoke(*args), _FOREVER)


def create(*args: Any, **kwargs: Any) -> Sandbox | None:
    """Make a sandbox, with the arguments of ``Sandbox``; print the error and return None if that fails.

    Example:
        sandbox = yr.sandbox.create(ports=["8080"], env={"DEBUG": "1"})
    """
    try:
        return Sandbox(*args, **kwargs)
    except Exception as e:
        print(f"failed to create sandbox: {e}")
        return None


def connect(name: str, working_dir: str | None = None, *, from_last_pause: bool = False) -> Sandbox:
    """Open a sandbox with an image by its name or its ``instance_id``, and resume it if necessary.

    A sandbox that is neither detached nor was paused is deleted with its last object, which can be the result.

    Args:
        name: of the sandbox.
        working_dir: where commands run; by default as at its creation.
        from_last_pause: if its disk is unavailable, give that up, and continue with the files of its last pause.

    Raises:
        YRRuntimeError: there is no such sandbox, or it cannot be resumed.
    """
    view = find(name) if name else None
    if view is None:
        message = f"there is no sandbox {name!r} with an image; `yr list sandboxes` shows all"
        raise YRRuntimeError(code=ErrorCode.ERR_INSTANCE_NOT_FOUND, message=message)
    sandbox = Sandbox.__new__(Sandbox)
    sandbox._attach(open_existing(view["name"], working_dir, from_last_pause), keep_alive=False)
    return sandbox


def _keeps_sandboxes() -> bool:
    """Return whether the program's node is newer than 0.2.0."""
    return bool(global_runtime.get_runtime().session.welcome.get("counts_handles"))


def _mount(mount: dict[str, Any]) -> dict[str, Any]:
    if not isinstance(mount, dict) or set(mount) - {"writable"} != {"source", "target"}:
        raise ValueError(f"invalid mount: {mount!r}, expect the keys source, target and optionally writable")
    return {**mount, "source": str(mount["source"])}


def restore(checkpoint_id: str, **kwargs: Any) -> Sandbox:
    """A new sandbox with the files of a checkpoint; further arguments are those of ``Sandbox``."""
    return Sandbox(checkpoint_id, **kwargs)


def _container(rootfs: str | None, host_dir: str | None, workdir: str | None) -> dict[str, Any]:
    """Return the root and the mounts of a container, in the form of the sandbox API."""
    root: Any = json.loads(rootfs) if rootfs and rootfs.lstrip().startswith("{") else {"imageurl": rootfs}
    mounts = [{**mount, "writable": not mount.get("readonly")} for mount in root.pop("mounts", None) or []]
    if any(mount["writable"] for mount in mounts):
        require_new_node("writable mounts", "")
    if root.get("user"):
        require_new_node("the user of a rootfs", "")
    if host_dir:
        mounts.append({"source": host_dir, "target": workdir or "/mnt/host"})
    return {"rootfs": root, "hostDirs": mounts}


def _port(text: str) -> PortForwarding:
    scheme, _, number = str(text).rpartition(":")
    if scheme.lower() not in ("", "tcp") or not number.isdecimal() or not 1 <= int(number) <= _MAX_PORT:
        raise ValueError(f"invalid port: {text!r}, expect 'tcp:8080' or '8080'")
    return PortForwarding(int(number), "TCP")


def _missing(what: str, needed: str) -> YRRuntimeError:
    return YRRuntimeError(code=ErrorCode.ERR_PARAM_INVALID, message=f"{what} needs {needed}")


_dropped: queue.SimpleQueue = queue.SimpleQueue()  # instances whose Sandbox is gone
_making_proxy = threading.Lock()
_ending: list[threading.Thread] = []


def _begin_to_end_dropped() -> None:
    if not _ending or not _ending[0].is_alive():
        _ending[:] = [threading.Thread(target=_end_dropped, name="yr-sandboxes", daemon=True)]
        _ending[0].start()


def _end_dropped() -> None:
    while True:
        try:
            _dropped.get().terminate()
        except Exception:
            continue  # finalized meanwhile: it has ended with its job
