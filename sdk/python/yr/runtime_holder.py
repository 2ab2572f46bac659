"""The one runtime of this process, and what must end with it."""

from __future__ import annotations

import logging
import os
from typing import TYPE_CHECKING, Any, Callable

from yr import log
from yr._base import context as _context, edition as _edition
from yr._base.switching import RLock
from yr._core.services import runtime as core
from yr._programs import code as _code, options as _options
from yr.exception import YRRuntimeError

if TYPE_CHECKING:
    from yr._core.services.runtime import Runtime
    from yr._programs.output import Output
    from yr._programs.temporary import TemporaryCluster
    from yr.config import Config


class RuntimeHolder:
    """Holds what ``yr.init`` opened. ``global_runtime`` is the only one.

    The core keeps the runtime itself (``yr._core.runtime.current``), because a worker has
    one without ``yr.init``.
    """

    def __init__(self) -> None:
        self.before_end: set[Any] = set()  # functions that need the connection once more; they raise nothing
        self.lock = RLock()  # held while a round begins or ends
        self.namespace = ""  # Config.ns of this round
        self.config: Config | None = None  # of this round, as yr.init has filled it
        self.was_initialized = False
        self.code: Any = _code  # how functions and classes are handed to the runtime,
        self.options: Any = _options  # and what is asked for them
        self.begin_on_demand: Callable[[], Runtime | None] = lambda: None  # yr.testing sets this
        self._temporary: TemporaryCluster | None = None
        self._output: Output | None = None
        self._log_file: logging.Handler | None = None

    def get_runtime(self) -> Runtime:
        """The runtime.

        Raises:
            YRRuntimeError: ``yr.init`` has not been called, or ``yr.finalize`` has.
        """
        runtime = core.current() or self.begin_on_demand()
        if runtime is None:
            raise YRRuntimeError("system not initialized")
        return runtime

    def runtime_for_invoke(self) -> Runtime:
        """The runtime; without one the error is that of ``.invoke()``, a plain RuntimeError."""
        runtime = core.current() or self.begin_on_demand()
        if runtime is None:
            raise RuntimeError(
                "runtime not enable" if self.was_initialized else "runtime not enable, please call yr.init() first"
            )
        return runtime

    def bypasses(self) -> bool:
        """Whether every call of this program is a direct one (``Config.bypass_datasystem``)."""
        return self.config is not None and bool(self.config.bypass_datasystem)

    def begin(self, conf: Config, edition: str = "") -> Runtime:
        """A round begins: in a cluster, or with ``local_mode`` in this process. The caller holds ``lock``.

        Raises:
            ValueError, TypeError: a setting is malformed.
            YRValueError: (4002) there is no connection; the text says why and what to do.
        """
        _edition.choose(edition or conf.edition or _edition.current())
        names_tenant = conf.tenant_id or conf.auth_token  # _open fills the rest from the environment
        try:
            runtime = self._open(conf)
        except BaseException:
            _edition.choose("")
            raise
        _context.name_for_children(edition or conf.edition, conf.tenant_id if names_tenant else "")
        return runtime

    def _open(self, conf: Config) -> Runtime:
        if conf.local_mode:
            from yr._programs import local as _local

            runtime, self._temporary = _local.open_runtime(conf), None
            self.code, self.options = _local.code, _local.options
        else:
            from yr import cluster_mode_runtime

            runtime, self._temporary = cluster_mode_runtime.open_driver(conf)
            self.code, self.options = _code, _options
            if conf.log_to_driver:
                from yr._programs import output as _output

                self._output = _output.follow(runtime, conf.dedup_logs)
        if conf.log_dir != "./":  # somebody has chosen it
            try:
                size, files = conf.log_file_size_max, conf.log_file_num_max
                self._log_file = log.open_file(conf.log_dir, runtime.job, size, files)
            except OSError as e:
                log.get_logger().warning("there is no log file in %s: %s", conf.log_dir, e)
        self.namespace = conf.ns
        self.config = conf
        self.was_initialized = True
        core.set_current(runtime)
        return runtime

    def end(self) -> None:
        """The round ends: the runtime closes, the temporary cluster stops. The caller holds ``lock``."""
        for cleanup in list(self.before_end):
            cleanup()
        runtime, temporary, output = core.current(), self._temporary, self._output
        self._temporary = self._output = None
        self.namespace, self.config = "", None
        self.code, self.options = _code, _options
        try:
            if runtime is not None:
                runtime.close()
        except OSError as e:  # the cluster went first
            logging.getLogger("yr").warning("the connection ended before finalize: %s", e)
        finally:
            core.set_current(None)
            _edition.choose("")
            _context.name_for_children("", "")
            if self._log_file is not None:
                log.close_file(self._log_file)
                self._log_file = None
            if output is not None:
                output.finish()
            if temporary is not None:
                temporary.stop()

    def forget(self) -> None:
        """In a forked child: the temporary cluster is the parent's, as is the connection, which the core drops."""
        self.__init__()  # type: ignore[misc]  # a fresh lock too: another thread may have held it


global_runtime = RuntimeHolder()

os.register_at_fork(after_in_child=global_runtime.forget)
