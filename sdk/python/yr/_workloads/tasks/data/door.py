"""An exception of ``client``. Journals store it pickled under this module's name, so it cannot move."""

from yr.exception import YRRuntimeError


class Away(YRRuntimeError):
    """The cluster did not respond in time."""
