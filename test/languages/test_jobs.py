"""A job that has reserved all cores lends them while its program waits, in every language."""

import sys

import pytest
from node import BRIEF_JVM, build
from peers import BUILT, CLASS_PATH, HERE, PeerNode

JARS = BUILT / "jars"
PROGRAMS = {
    "python": [sys.executable, "-c", "import yr; yr.init(); assert yr.get(yr.invoke(lambda: 7).invoke()) == 7"],
    "cpp": [BUILT / "peer", f"--codePath={BUILT / 'lib'}"],
    "java": ["java", *BRIEF_JVM, f"-Dyr.codePath={JARS}", "-cp", f"{CLASS_PATH}:{JARS}/*", "peers.Peer"],
    "go": [BUILT / "caller", "ADDRESS", BUILT / "lib", JARS, HERE / "python"],
}


@pytest.fixture(scope="module")
def empty_node(core, java_sdk, tmp_path_factory):
    build("languages")
    with PeerNode(tmp_path_factory.mktemp("jobs"), cpu=16000) as node:
        yield node


@pytest.mark.long
@pytest.mark.parametrize("language", PROGRAMS)
def test_the_calls_of_a_job_with_all_cores_run(empty_node, language):
    command = [empty_node.bus if word == "ADDRESS" else word for word in PROGRAMS[language]]
    empty_node.yr("job", "submit", "--cpu", "16000", "--", *command)
