"""How the tests of earlier releases are expected to differ today.

A test may fail for two reasons: it expects a wrong result that has been corrected, or it uses a private name.
Where two releases contradict each other, the older test gets the setting that CHANGELOG.md names, and must pass.
Any other failure is a break, which must be fixed in the product.
"""

from __future__ import annotations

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


# By release and suite.
DIFFERENCES: dict[tuple[str, str], list[Difference]] = {}

# By release.
SETTINGS: dict[str, list[Setting]] = {
    "0.5.0": [
        Setting(
            "conftest.py",
            '["EDITIONS"]',
            "[:2]",
            "The tests take the newest edition from today's SDK, and were written for edition 0.5.",
        ),
    ],
}
