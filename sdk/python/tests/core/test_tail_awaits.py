"""Which awaits count as the last code of a coroutine, on the running version of Python."""

import asyncio
import contextlib
import sys

import pytest
from yr._workloads.tasks.interpreter import only_returns

verdicts = []


async def step(fails=False):
    with contextlib.suppress(asyncio.CancelledError):  # an exception resumes the frames otherwise than a value does
        if fails:
            asyncio.current_task().cancel()
        await asyncio.sleep(0)
    verdicts.append(only_returns(sys._getframe(1), outermost.__code__))
    return 1


async def outermost(body):
    await body()
    verdicts.append("end")


async def returned():
    return await step()


async def after_an_exception():
    return await step(fails=True)


async def dropped():
    await step()


async def through_a_variable():
    value = await step()
    return value  # noqa: RET504


async def through_a_helper():
    return await returned()


async def in_try_except():
    try:
        return await step()
    except ValueError:
        print()


async def passed_on():
    return print(await step())


async def added():
    return await step() + 1


async def compared():
    if await step():
        return 1
    return 2


async def stored(into={}):  # noqa: B006
    into["result"] = await step()


async def in_try_finally():
    try:
        return await step()
    finally:
        print()


async def in_with():
    with contextlib.nullcontext():
        return await step()


async def in_a_loop():
    for _ in range(1):
        await step()


async def in_a_helper_that_code_follows():
    await returned()
    print()


async def in_another_asyncio_task():
    return await asyncio.create_task(returned())


async def yielded():
    async def items():
        yield await step()

    return await items().__anext__()


LAST = [returned, after_an_exception, dropped, through_a_variable, through_a_helper, in_try_except]
FOLLOWED = [passed_on, added, compared, stored, in_try_finally, in_with, in_a_loop, in_a_helper_that_code_follows]


@pytest.mark.parametrize("body", [*LAST, *FOLLOWED, in_another_asyncio_task, yielded])
def test_an_await_is_last_only_if_nothing_but_returns_follows(body):
    for _ in range(100):  # the interpreter specializes instructions that run often
        verdicts.clear()
        asyncio.run(outermost(body))
        lacks_callers = body is after_an_exception and sys.version_info < (3, 10)  # its frames are not linked then
        assert verdicts == [body in LAST and not lacks_callers, "end"]
