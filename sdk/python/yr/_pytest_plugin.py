"""The fixture of ``yr.testing``. pytest loads this in every run, so it imports the rest only when a test asks."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

from yr._base import edition as _edition

if TYPE_CHECKING:
    from yr.testing import Simulator


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Give a test the edition of its own project, wherever pytest was started."""
    path = getattr(item, "path", None) or item.fspath  # pytest 6 has only the second
    _edition.use_project_of(os.path.dirname(path))


@pytest.fixture
def yr_sim() -> Iterator[Simulator]:
    """A ``yr.testing.Simulator`` that runs the tasks and actors of one test."""
    from yr.testing import Simulator

    with Simulator() as simulator:
        yield simulator
