"""Type variables and generic bases of references and proxies. At run time they cost nothing and need no package.

Each variable has a default, so that an annotation such as a bare ``ObjectRef`` stays valid in strict mode.
"""

from __future__ import annotations

import types
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Awaitable
    from typing import Generic as Generic

    from typing_extensions import ParamSpec, TypeVar

    P = ParamSpec("P", default=...)
    T = TypeVar("T", default=Any)
    T_co = TypeVar("T_co", covariant=True, default=Any)

    class AnyArgument(Awaitable[T_co], Any):
        """Lets a reference stand for any argument. A ParamSpec cannot say "each parameter, or a reference to it"."""

else:
    from typing import TypeVar

    P, T, T_co = TypeVar("P"), TypeVar("T"), TypeVar("T_co")  # Python 3.9 has no ParamSpec

    class Generic:
        """Like ``typing.Generic``, but it takes any number of parameters."""

        __slots__ = ()
        __class_getitem__ = classmethod(types.GenericAlias)

    AnyArgument = Generic
