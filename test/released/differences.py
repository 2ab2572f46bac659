"""How the tests of earlier releases are expected to differ today.

A test may fail for four reasons: it expects a wrong result that has been corrected, it uses a private name, it expects
that its edition is the newest, or it expects a behavior that Python itself has changed.
Where two releases contradict each other, the older test gets the setting that CHANGELOG.md names, and must pass.
Any other failure is a break, which must be fixed in the product.
"""

from __future__ import annotations

import sys
from typing import NamedTuple


class Difference(NamedTuple):
    """One expected failure."""

    test: str
    message: str  # a part of the failure's text, so that another failure of the test is not excused
    reason: str


class Setting(NamedTuple):
    """A setting that is inserted into a released test. It never changes an assertion."""

    file: str
    after: str  # the text that it follows, which occurs once in the file
    inserted: str
    reason: str


KEYS_MODE = "A corrected needless refusal: a call without a write mode takes the key's."
UPDATE_WITHOUT_MODE = Difference("test_state::test_an_update_cannot_change_the_write_mode", "DID NOT RAISE", KEYS_MODE)
SDK_POLLS = Difference(
    "test_buffers::test_a_full_node_says_so_within_the_time_of_a_request",
    "clock.now",
    "It replaces the private clock with which the SDK polled for memory. The node now keeps that time.",
)
DEBUGGER_STOPS_EARLIER = [
    Difference(
        f"test_debug::{test}[three-nodes]",
        "-> yr.set_trace()",
        "From Python 3.13 on, pdb stops at the call of set_trace, and not at the next line.",
    )
    for test in ("test_a_function_is_debugged_from_a_terminal", "test_who_leaves_lets_the_program_go_on")
    if sys.version_info >= (3, 13)
]

# By release and suite.
DIFFERENCES: dict[tuple[str, str], list[Difference]] = {
    ("0.4.0", "data"): [UPDATE_WITHOUT_MODE, SDK_POLLS],
    ("0.4.0", "conformance"): DEBUGGER_STOPS_EARLIER,
    ("0.5.0", "conformance"): DEBUGGER_STOPS_EARLIER,
    ("0.5.0", "data"): [
        UPDATE_WITHOUT_MODE,
        SDK_POLLS,
        Difference("test_promises::test_both_interfaces_write_each_promise_at_any_size", "DID NOT RAISE", KEYS_MODE),
    ],
    ("0.5.0", "tasks"): [
        Difference(
            "test_edition_reports::test_a_project_needs_no_cluster_to_see_what_would_change",
            "java-lock-reuse",
            "It expects that no edition follows 0.5.",
        ),
    ],
}

# By release.
SETTINGS: dict[str, list[Setting]] = {
    "0.5.0": [
        Setting("conftest.py", "sdk/python/yr/_", "base/", "It reads a private file that has moved."),
        Setting(
            "conftest.py",
            '["EDITIONS"]',
            "[:2]",
            "The tests take the newest edition from today's SDK, and were written for edition 0.5.",
        ),
    ],
}
