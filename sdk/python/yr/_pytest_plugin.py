"""The fixture of ``yr.testing``. pytest loads this in every run, so it imports the rest only when a test asks."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from yr.testing import Simulator


@pytest.fixture
def yr_sim() -> Iterator[Simulator]:
    """A ``yr.testing.Simulator`` that runs the tasks and actors of one test."""
    from yr.testing import Simulator

    with Simulator() as simulator:
        yield simulator
