"""A sandbox as the program that uses it sees it."""

from __future__ import annotations

import json
import queue
import threading
from enum import Enum
from pathlib import Path
from typing import Any, Callable

from yr import _units, apis
from yr._core.warn import no_effect
from yr._options import check_containers
from yr.checkpoint import restore_from_checkpoint
from yr.config import InvokeOptions, PortForwarding
from yr.err_type import ErrorCode
from yr.exception import YRRuntimeError
from yr.object_ref import ObjectRef
from yr.sandbox._container import ContainerProxy
from yr.sandbox.instance import CHUNK, SandboxInstance

__all__ = ["CpDirection", "Sandbox", "SandboxInstance", "create", "restore"]

_COMMANDS = 32  # that run at once
_FOREVER = -1
_PROXY_CPU, _PROXY_MEMORY = 300, 128
_MAX_PORT = 65535


class CpDirection(Enum):
    """Which way ``Sandbox.cp`` copies."""

    UPLOAD = "upload"
    DOWNLOAD = "download"


class Sandbox:
    """A directory and the commands that run there, on some node of the cluster.

    Args:
        checkpoint_id: begin with the files of this checkpoint.
        name: another program that gives the same name gets the same sandbox.
        working_dir: a directory of the node; without it a new one, ``/tmp/yr_sandbox_...``, that goes with the sandbox.
        env: variables of all commands.
        idle_timeout: seconds without a call after which it ends; 300, the default, never ends one that is in use.
        cpu, memory: millicores, and MB or a size such as ``"2GiB"``.
        gpu: GPUs of a sandbox without an image.
        ports: ``"8080"`` or ``"tcp:8080"``; see :meth:`get_internal_urls`.
        before_checkpoint_func, after_restore_func: called in the sandbox.
        graceful_shutdown_time: seconds that it has to end.
        image, rootfs: run in a container of this image; ``cpu`` and ``memory`` are its limits.
        sandbox_type: ``"docker"`` asks for a container of the node's default image.
        host_dir, workdir: a directory of the node, which is mounted read-only at ``workdir`` or ``/mnt/host``.
        extra_config: is refused.
        upstream, proxy_port: need a gateway.

    Raises:
        ValueError: a port is malformed.
        YRRuntimeError: something is not offered; or there is no room for it.
    """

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
    ) -> None:
        self._instance: Any = None
        if extra_config:
            raise _missing("extra_config", "openYuanrong's executor; leave it out")
        contained = bool(image or rootfs or host_dir or workdir) or sandbox_type not in ("", "supervisor")
        if sandbox_type and not contained:
            no_effect("sandbox_type", "commands are plain processes of the node's user; name an image")
        if contained and checkpoint_id:
            raise _missing("a container", "a new sandbox; a checkpoint brings its own options")
        if contained and (gpu or ports or before_checkpoint_func or after_restore_func):
            raise _missing("a GPU, a port or a checkpoint function", "a sandbox without an image")
        if upstream:
            raise _missing("upstream", "a gateway for its reverse tunnel")
        options = InvokeOptions(name=name or "", idle_timeout=idle_timeout, concurrency=_COMMANDS, skip_serialize=True)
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
            self._instance = ContainerProxy.options(options).invoke(spec, directory)
        elif checkpoint_id is None:
            self._instance = SandboxInstance.options(options).invoke(
                working_dir, env, before_checkpoint_func, after_restore_func
            )
        else:
            self._instance = restore_from_checkpoint(checkpoint_id, SandboxInstance)
        self.instance_id: str = self._instance.real_id  # raises what went wrong
        self._call = _Calls(self._instance)
        self.filesystem = FileSystem(self)
        _begin_to_end_dropped()

    # ---- commands

    def exec(
        self,
        command: str | list[str],
        working_dir: str | None = None,
        env: dict[str, str] | None = None,
        timeout: float | None = None,
    ) -> dict[str, Any]:
        """Run a command and wait for its end.

        Args:
            command: text for ``/bin/sh -c``, or a program with its arguments.
            working_dir: below the sandbox's, or absolute.
            env: further variables.
            timeout: seconds after which it is killed.

        Returns:
            ``returncode``, ``stdout`` and ``stderr``. A command that cannot be run or takes too long has the code -1
            and the reason in ``stderr``. What it leaves running in the background runs on until the sandbox ends.
        """
        try:
            return self.get_exec_result(self.exec_async(command, working_dir, env, timeout))
        except Exception as e:
            return {"returncode": -1, "stdout": "", "stderr": str(e)}

    def exec_async(
        self,
        command: str | list[str],
        working_dir: str | None = None,
        env: dict[str, str] | None = None,
        timeout: float | None = None,
    ) -> ObjectRef:
        """Start a command; ``get_exec_result`` of what this returns waits for its end."""
        ref: ObjectRef = self._instance.execute.invoke(command, working_dir, env, timeout)
        return ref

    def get_exec_result(self, ref: ObjectRef) -> dict[str, Any]:
        """Wait for a command that ``exec_async`` has started."""
        result: dict[str, Any] = apis.get(ref, _FOREVER)
        return result

    # ---- files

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
        ref: ObjectRef = self._instance.get_working_dir.invoke()
        return ref

    def cleanup(self) -> ObjectRef:
        """Remove what lies in the working directory; the reference is ready when that is done."""
        ref: ObjectRef = self._instance.cleanup.invoke()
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
        checkpoint_id: str = self._instance.snapshot(ttl, leave_running)
        return checkpoint_id

    def restore_instance(self, checkpoint_id: str) -> Sandbox:
        """Another sandbox, with the files of a checkpoint."""
        return Sandbox(checkpoint_id)

    def terminate(self) -> None:
        """End the sandbox and everything that runs in it. Dropping the last reference to this object does the same."""
        self._instance.terminate()

    def __del__(self) -> None:
        instance = getattr(self, "_instance", None)
        if instance is not None and instance.is_activate():
            _dropped.put(instance)  # a finalizer may run anywhere, and must not wait


class FileSystem:
    """``Sandbox.filesystem``: copies between this machine and the sandbox."""

    def __init__(self, sandbox: Sandbox) -> None:
        self._call = _Calls(sandbox._instance)  # not the sandbox: it ends when nobody refers to it

    def copy_from_local(self, src: str, dst: str) -> None:
        """Copy a file or a directory of this machine into the sandbox.

        Raises:
            FileNotFoundError: there is no ``src``.
        """
        source = Path(src)
        if not source.exists():
            raise FileNotFoundError(f"{src} does not exist on this machine")
        if dst.endswith("/") or self._call("kind", dst) == "directory":
            dst = f"{dst.rstrip('/')}/{source.name}"
        self._send(source, dst)

    def copy_to_local(self, src: str, dst: str) -> None:
        """Copy a file or a directory of the sandbox to this machine.

        Raises:
            FileNotFoundError: there is no ``src``.
        """
        kind = self._call("kind", src)
        if not kind:
            raise FileNotFoundError(f"{src} does not exist in the sandbox")
        target = Path(dst)
        if dst.endswith("/") or target.is_dir():
            target = target / Path(src).name
        self._fetch(src, kind == "directory", target)

    def _send(self, source: Path, target: str) -> None:
        if source.is_dir():
            self._call("make_directory", target)
            for entry in source.iterdir():
                self._send(entry, f"{target}/{entry.name}")
            return
        mode, begun = source.stat().st_mode & 0o777, False
        with open(source, "rb") as file:
            while (part := file.read(CHUNK)) or not begun:
                self._call("write", target, part, begun, mode)
                begun = True

    def _fetch(self, source: str, directory: bool, target: Path) -> None:
        if directory:
            target.mkdir(parents=True, exist_ok=True)
            for item in self._call("list_files", source)["items"]:
                self._fetch(item["path"], item["is_directory"], target / item["name"])
            return
        target.parent.mkdir(parents=True, exist_ok=True)
        with open(target, "wb") as file:
            while True:
                part = self._call("read", source, file.tell())
                file.write(part)
                if len(part) < CHUNK:
                    return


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


def restore(checkpoint_id: str, **kwargs: Any) -> Sandbox:
    """A new sandbox with the files of a checkpoint; further arguments are those of ``Sandbox``."""
    return Sandbox(checkpoint_id, **kwargs)


def _container(rootfs: str | None, host_dir: str | None, workdir: str | None) -> dict[str, Any]:
    """Return the root and the mounts of a container, in the form of the sandbox API."""
    root: Any = json.loads(rootfs) if rootfs and rootfs.lstrip().startswith("{") else {"imageurl": rootfs}
    mounts = root.pop("mounts", None) or []
    if root.get("user") or not all(mount.get("readonly") for mount in mounts):
        raise _missing("rootfs", "read-only mounts and no user")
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
