"""One tenant uses every route and frame on another's things, by every way in and through both nodes."""

import json
import re
import shutil
import sys

import matrix
import pytest
from node import ROOT
from teams import PROGRAMS, Team


def test_every_frame_has_a_row():
    sources = "".join(file.read_text() for file in (ROOT / "pkg/wire").glob("*.go"))
    declared = re.findall(r"(?m)^(?:\t|const )(\w+) +Type = ", sources)
    assert sorted(declared) == sorted(" ".join([*matrix.FRAMES, *matrix.OTHER_FRAMES.values()]).split())


@pytest.fixture(scope="module")
def requests(settled_shop):
    return matrix.requests(settled_shop.json("GET", "/yr/v1/openapi.json"), settled_shop.things)


def test_the_rows_name_things_that_exist(settled_shop, requests):
    """Otherwise a 404 would show nothing."""
    reads = [request for request, statuses in requests.items() if request[0] == "GET" and statuses == matrix.REFUSED]
    missing = [request[1] for request in reads if settled_shop.ask(*request)[0] in matrix.REFUSED]
    # These are parts of a thing that exists, or need a container.
    absent = re.compile(r"/aliases/|/session-contexts|/step\?|/values|/reply|/direct/|/snapshots/|/terminal/")
    assert [path for path in missing if not absent.search(path)] == []


@pytest.mark.parametrize("place", ["first", "second"])
@pytest.mark.parametrize("way", ["job", "remote program", "local program"])
def test_a_tenant_reaches_nothing_of_another(shared_nodes, settled_shop, requests, tmp_path, way, place):
    lab, things = Team("lab", shared_nodes["first"]), settled_shop.things
    (tmp_path / "plan.json").write_text(json.dumps({"things": things, "requests": list(requests)}))
    if way == "job":
        shutil.copy(PROGRAMS / "visitor.py", tmp_path)
        options = ("--working-dir", tmp_path, "--resource", f"{place}=1")
        output = lab.yr("job", "submit", *options, "--", sys.executable, "visitor.py", "plan.json")
        seen = json.loads(next(line for line in output.splitlines() if line.startswith("{")))
    else:
        remote = way == "remote program"
        with lab.python("visitor.py", tmp_path / "plan.json", node=shared_nodes[place], remote=remote) as program:
            seen = program()

    faults = []
    for (request, statuses), (status, text) in zip(requests.items(), seen["answers"]):
        repeats_requests = request[1].startswith("/yr/v1/audit")
        private = ["secret-of-shop", *([] if repeats_requests else ["shop", *map(str, things.values())])]
        leaked = [word for word in private if word in text and word not in "".join(request) and not word.isdigit()]
        if leaked or status not in statuses:
            faults.append(f"{request} {status} {leaked} {text:.200}")
    expected = {name: pattern for attempts in matrix.FRAMES.values() for name, pattern in attempts.items()}
    assert seen["outcomes"].keys() == expected.keys()
    faults += [f"{name}: {got}" for name, got in seen["outcomes"].items() if not re.match(expected[name], got, re.S)]
    assert not faults, "\n".join(faults)
    settled_shop.check_intact()
