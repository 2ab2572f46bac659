"""vLLM's time to the first token, with and without a prefix of 900 tokens that is cached on another node.

test/llm/run.sh bench/cache_first_token.py [ROUNDS]
"""

import statistics
import sys
import tempfile
from pathlib import Path

from engine import BLOCK, Engine, address, connector, prompt
from node import Node, until
from yr.datasystem import KVClient

PREFIX, QUESTION = 900, 16  # tokens
ONE_STEP = {"max_num_batched_tokens": 1024}


def main(near: Node, far: Node, rounds: int) -> None:
    prefixes = [prompt(seed, PREFIX) for seed in range(1 + rounds)]  # the first round warms the engines up
    client = KVClient(**address(far))
    client.init()
    with Engine(connector(far), **ONE_STEP) as writer:
        for prefix in prefixes:
            writer.ask(prefix, tokens=1)
        until(lambda: len(client.list_keys("yr.block:")) == len(prefixes) * (PREFIX // BLOCK))
    with Engine(enable_prefix_caching=True, **ONE_STEP) as plain, Engine(connector(near), **ONE_STEP) as reader:
        texts = [prefix + prompt("question", QUESTION) for prefix in prefixes]
        samples = [[engine.ask(text, tokens=1) for engine in (plain, plain, reader)] for text in texts][1:]
    for computed, *hits in samples:
        for hit in hits:
            assert (hit.text, hit.cached, computed.cached) == (computed.text, PREFIX // BLOCK * BLOCK, 0)
    without, floor, cached = (statistics.median(answer.seconds for answer in answers) for answers in zip(*samples))
    print(f"The first token after {PREFIX} + {QUESTION} tokens, on one CPU thread; medians of {rounds} rounds")
    print(f"without the connector   {without:6.3f} s")
    print(f"prefix on another node  {cached:6.3f} s  {cached / without:.2f} times that (goal: 0.25)")
    print(f"prefix in vLLM's cache  {floor:6.3f} s  {floor / without:.2f} times, the floor")


if __name__ == "__main__":
    with (
        tempfile.TemporaryDirectory() as one,
        tempfile.TemporaryDirectory() as other,
        Node(Path(one)).start() as first,
        Node(Path(other)).start(join=first) as second,
    ):
        main(first, second, int(sys.argv[1]) if sys.argv[1:] else 5)
