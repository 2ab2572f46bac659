"""The quick way to hash simple arguments gives the digests that released versions have stored."""

import random
import time

from yr._workloads.tasks.data import fingerprint


def test_both_ways_give_the_same_digests():
    chance, now, taken = random.Random(1), time.time(), 0
    simple = [0, -7, -(2**80), 1_499_999_999, None, "", "it's", "größe\ud800", "x" * 64, {}, (), (1,) * 64]
    other = [True, 1.5, int(now), time.strftime("%Y-%m-%d"), "x" * 65, b"", {"a": 1}, [], (1,) * 65]

    def arguments(depth):
        return tuple(
            arguments(depth - 1) if depth and chance.random() < 0.3 else chance.choice(simple * 5 + other)
            for _ in range(chance.randrange(4))
        )

    for _ in range(2000):
        given, hasher = arguments(4), fingerprint._Hasher((now, now))
        if fingerprint._encode_simple(given, fingerprint._SIMPLE_DEPTH):
            found, taken = fingerprint.of(given, now), taken + 1
            assert (found.exact, found.loose) == hasher.digests(given), given
            assert not (hasher.times or hasher.has_coarse_times), given
    assert taken > 1000
