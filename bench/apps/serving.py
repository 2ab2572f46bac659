"""Ray Serve answers HTTP requests in two stages: one splits a text into words, and the other scores them."""

from __future__ import annotations

import contextlib
import http.client
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable

STORE_MIB = 512
CLIENTS, REQUESTS = 8, 125  # REQUESTS is for each client


def _client(requests: int) -> int:
    total = 0
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 8000)) as connection:
        for number in range(requests):
            connection.request("POST", "/", f"the text of request {number}".encode())
            total += int(connection.getresponse().read())
    return total


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    from ray import serve

    quiet = {"enable_access_log": False}
    stage = serve.deployment(max_ongoing_requests=2 * CLIENTS, logging_config=quiet)

    @stage
    class Score:
        async def __call__(self, words: list[bytes]) -> int:
            return sum(map(len, words))

    @stage
    class Split:
        def __init__(self, score: Any) -> None:
            self.score = score

        async def __call__(self, request: Any) -> Any:
            return await self.score.remote((await request.body()).split())

    def load(requests: int) -> int:
        with ThreadPoolExecutor(CLIENTS) as clients:
            return sum(clients.map(_client, [requests] * CLIENTS))

    serve.start(logging_config=quiet)
    serve.run(Split.bind(Score.bind()))
    load(5)
    return f"{CLIENTS * REQUESTS * scale} requests", lambda: load(REQUESTS * scale)
