"""What type checkers see of decorated classes and their methods."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Callable, Protocol, overload

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Coroutine, Iterator
    from typing import Concatenate, Generic, NoReturn, TypeVar

    from typing_extensions import Self

    from yr._base.generics import P, T, T_co
    from yr.config import InvokeOptions
    from yr.generator import ObjectRefGenerator
    from yr.object_ref import ObjectRef

    TypedClass = TypeVar("TypedClass", bound="TypedInstance")

    class ClassDecorator(Protocol):
        """``yr.instance(...)``."""

        @overload
        def __call__(self, user_class: type[NoReturn], /) -> Any: ...  # a class that the checker does not know
        @overload
        def __call__(self, user_class: type[TypedClass], /) -> type[TypedClass]: ...
        @overload
        def __call__(self, user_class: type, /) -> Any: ...

    class Creator(Protocol[P, T_co]):
        """A class with options."""

        def invoke(self, *args: P.args, **kwargs: P.kwargs) -> T_co: ...
        def with_options(self, **changes: Any) -> Self: ...

    class Method(Generic[P, T, T_co]):
        """A method with ``@yr.method()``. The instance itself calls it, and handles invoke it."""

        def __call__(self, *args: P.args, **kwargs: P.kwargs) -> T: ...
        def invoke(self, *args: P.args, **kwargs: P.kwargs) -> T_co: ...
        def invoke_direct(self, *args: P.args, **kwargs: P.kwargs) -> T_co: ...
        @overload
        def with_options(
            self,
            *,
            concurrency_group: str | None = None,
            method_retry_times: float | None = None,
            retry_items: bool | None = None,
            max_items_ahead: float | None = None,
            bypass_datasystem: bool = False,
        ) -> Self: ...
        @overload
        def with_options(self, *, return_nums: int, **changes: Any) -> Method[P, T, Any]: ...
        def with_options(self, **changes: Any) -> Any: ...
        def options(self, invoke_options: InvokeOptions | None = None, **changes: Any) -> Method[P, T, Any]: ...

    class MethodDecorator(Protocol):
        """``yr.method()`` for one result. The first overload takes the methods that return Any."""

        @overload
        def __call__(self, method: Callable[Concatenate[Any, P], NoReturn], /) -> Method[P, Any, Any]: ...
        @overload
        def __call__(  # type: ignore[overload-overlap]
            self, method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]], /
        ) -> Method[P, Coroutine[Any, Any, T], ObjectRef[T]]: ...
        @overload
        def __call__(  # type: ignore[overload-overlap]
            self, method: Callable[Concatenate[Any, P], Iterator[T] | AsyncIterator[T]], /
        ) -> Method[P, Any, ObjectRefGenerator[T]]: ...
        @overload
        def __call__(self, method: Callable[Concatenate[Any, P], T], /) -> Method[P, T, ObjectRef[T]]: ...

    class ManyResultsDecorator(Protocol):
        """``yr.method(return_nums=...)``."""

        def __call__(self, method: Callable[Concatenate[Any, P], T], /) -> Method[P, T, Any]: ...


class TypedInstance:
    """A base class that lets type checkers follow ``@yr.instance``. It is empty at run time.

    mypy ignores what a class decorator returns, so only a base class can tell it about ``invoke``. A handle then has
    the type of the class, and each method with ``@yr.method()`` has a typed ``invoke``.

    Example:
        @yr.instance
        class Counter(yr.TypedInstance):
            @yr.method()
            def add(self, amount: int) -> int: ...

        total = yr.get(Counter.invoke().add.invoke(2))  # an int
    """

    __slots__ = ()

    if TYPE_CHECKING:

        @classmethod
        def invoke(cls: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T: ...
        @classmethod
        def with_options(cls: Callable[P, T], **changes: Any) -> Creator[P, T]: ...
        @classmethod
        def options(
            cls: Callable[P, T], invoke_options: InvokeOptions | None = None, **changes: Any
        ) -> Creator[P, T]: ...
        @classmethod
        def get_instance(cls, name: str, *, timeout: float = 30) -> Self: ...
        @property
        def instance_id(self) -> str: ...
        @property
        def real_id(self) -> str: ...
        def terminate(self, is_sync: bool = False) -> None: ...
