"""The results of generators that do not stream, because ``num_returns`` is a number or "dynamic"."""

from __future__ import annotations

import inspect
import itertools
import sys
import traceback
import warnings
from collections.abc import Iterator
from typing import Any, NoReturn

import cloudpickle

from yr.ray._errors import of_user_code
from yr.ray._objects import DynamicObjectRefGenerator
from yr.ray._strict import follows_ray


class _Failed:
    """A result that raises an error where it is unpickled. In yr, all results of a call fail together or none."""

    def __init__(self, cause: Exception) -> None:
        self._text = "".join(traceback.format_exception(type(cause), cause, cause.__traceback__))
        try:
            self._cause = cloudpickle.loads(cloudpickle.dumps(cause))
        except Exception:
            raise cause from None  # yr can send any exception as the failure of the whole call
        sys.stderr.write(self._text)  # yr sees no failure, so it would not report one that is never read

    def __reduce__(self) -> tuple[Any, ...]:
        return _raise, (self._cause, self._text)


def _raise(cause: Exception, text: str) -> NoReturn:
    raise of_user_code(cause, text)


def collected(result: Any, num_returns: int | str | None, retries_errors: bool) -> Any:
    """Return the value of a call, given what its function returned. Only a call that fails whole can be retried."""
    yields = inspect.isgenerator(result)
    if yields and num_returns and follows_ray("the items of a generator are collected in one list"):
        result = result if retries_errors else _until_failure(result)
        if isinstance(num_returns, int):
            return _exactly(num_returns, result)
    if num_returns != "dynamic":
        return list(result) if yields else result
    if not yields and follows_ray('num_returns="dynamic" has accepted a result that is no generator'):
        raise ValueError(f'num_returns="dynamic" needs a generator, but the call returned {type(result)}')
    return DynamicObjectRefGenerator(result)


def _until_failure(items: Iterator[Any]) -> Iterator[Any]:
    try:
        yield from items
    except Exception as e:
        yield _Failed(e)


def _exactly(count: int, items: Iterator[Any]) -> Any:
    results = list(itertools.islice(items, count + 1))
    if len(results) > count:
        warnings.warn(f"a generator went on after its num_returns={count} items", RuntimeWarning, stacklevel=1)
    elif results and isinstance(results[-1], _Failed):
        results += results[-1:] * count
    elif len(results) < count:
        results += [_Failed(ValueError(f"num_returns is {count}, but the call yielded {len(results)} items"))] * count
    return results[0] if count == 1 else results[:count]
