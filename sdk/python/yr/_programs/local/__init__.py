"""Local mode: functions and instances run in threads of this process, and values are passed as they are.

``yr.init(yr.Config(local_mode=True))`` puts :class:`yr._local.runtime.LocalRuntime` where otherwise the
session of a cluster stands. Nothing is serialised, so that a debugger can step from a call into its function.
"""

from __future__ import annotations

from yr._programs import settings as _settings
from yr._programs.local import code as code, options as options
from yr._programs.local.runtime import LocalRuntime
from yr.config import Config
from yr.log import init_logger


def open_runtime(conf: Config) -> LocalRuntime:
    """Begin a round of local mode.

    Raises:
        ValueError, TypeError: a setting is malformed.
    """
    _settings.fill(conf)
    init_logger(conf.log_level, conf.logger)
    return LocalRuntime(conf)
