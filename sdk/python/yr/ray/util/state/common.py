"""Ray Data imports names from this module. Calling one raises an error."""

import functools

from yr.ray._unsupported import placeholder

__getattr__ = functools.partial(placeholder, __name__)
