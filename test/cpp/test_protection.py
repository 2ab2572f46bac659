"""Protection that a C++ program asks for is given, or it is told."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from cpp_programs import BUILD, passes, start_case
from node import run, tls_values


def sent_over_tcp(node, rank, folder):
    """Runs a rank, and returns what strace saw it write to TCP sockets."""
    trace = folder / f"trace{rank}"
    strace = ("strace", "-fyy", "-s100000", "-etrace=write,writev,sendto,sendmsg", "-o", trace)
    env = {**node.env, "RANK": str(rank)}
    assert "1 test." in run(*strace, BUILD / "driver", "--gtest_filter=Scenario.RankOfTwo", env=env, cwd=folder)
    return "".join(line for line in trace.read_text().splitlines() if "<TCP" in line)


@pytest.fixture
def tls(tmp_path):
    return tls_values(tmp_path / "certs")


def test_collectives_are_unreadable_on_the_wire_of_a_tls_cluster(start_node, node, tls, tmp_path):
    def readable(*nodes):
        with ThreadPoolExecutor() as pool:
            sent = list(pool.map(sent_over_tcp, nodes, (0, 1), (tmp_path, tmp_path)))
        assert all(len(text) > 40_000 for text in sent)
        return ["gradient" in text for text in sent]

    assert readable(node, node) == [True, True]
    with start_node(values=tls) as first:
        with start_node(join=first, values=tls) as second:
            assert readable(first, second) == [False, False]


def test_collectives_behave_the_same_with_tls(start_node, tls, tmp_path):
    with start_node(values=tls) as node:
        for name in ("EveryOperationAtEverySize", "MessagesAreMatchedByTag", "NobodyWaitsForARankThatCannotCome"):
            passes(start_case(node, f"Collectives.{name}", tmp_path))
        assert "encryptStream" not in passes(start_case(node, "Scenario.AsksForProtection", tmp_path))


def test_options_without_effect_are_named_once(node, tmp_path):
    warned = re.findall(
        r"yr: (\S+) has no effect: \w", passes(start_case(node, "Scenario.AsksForProtection", tmp_path))
    )
    assert warned == ["enableDsEncrypt", "enableDsAuth", "CreateParam.writeMode", "encryptStream"]
