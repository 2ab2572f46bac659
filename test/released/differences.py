"""How the tests of earlier releases are expected to differ today.

A test may fail for two reasons: it expects a wrong result that has been corrected, or it uses a private name.
Where two releases contradict each other, the older test gets the setting that docs/upgrading.md names, and must pass.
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
DIFFERENCES: dict[tuple[str, str], list[Difference]] = {
    ("0.2.0", "services"): [
        Difference(
            "TestDeployWithYrcliOverTLS",
            "tenant default has not uploaded it",
            "A corrected wrong result: a program could read another tenant's code by naming its digest.",
        ),
    ],
}

_NO_PORTS = ', "-s", `values.frontend.app_ports=""`'
_PRINTS_OWN_PORT = "0.2.0 prints an application's URL below /apps/, and 0.3.0 that of its own port."

# By release.
SETTINGS: dict[str, list[Setting]] = {
    "0.2.0": [
        Setting("test/deploy_test.go", 'packages.dir=%q", t.TempDir())', _NO_PORTS, _PRINTS_OWN_PORT),
        Setting("test/serving_test.go", "harness.Start(t", _NO_PORTS, _PRINTS_OWN_PORT),
        Setting(
            "test/releases_test.go",
            "create('first') --name shop",
            " -e YR_PUBLIC_BELOW_APPS=1 -e YR_SHOW_PREFIX=1",
            "In 0.2.0 a site is also public below /apps/, and sees that prefix. In 0.3.0 it answers 401 there.",
        ),
        Setting(
            "test/tasks/test_repair.py",
            'patch.setattr(sys, "version_info", (3, 99))',
            '; patch.setenv("YR_SKIP_CODE_CHECK", "1")',
            "0.2.0 registers an actor class that no worker can load yet, and 0.3.0 raises.",
        ),
    ],
    "0.3.0": [
        Setting(
            "test/tasks/test_streams_and_replies.py",
            "@yr.step(undo=refund",
            ", undo_interrupted=True",
            "A corrected wrong result: 0.3.0 undid an interrupted step even if its undo function ignored UNKNOWN.",
        ),
    ],
}
