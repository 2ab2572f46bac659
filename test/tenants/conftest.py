"""The cluster that the tests of identities and of `yr tenants` share."""

import pytest
from teams import Team, two_nodes


@pytest.fixture(scope="session")
def shared_nodes(tmp_path_factory):
    with two_nodes(tmp_path_factory.mktemp("teams")) as nodes:
        yield nodes


@pytest.fixture(scope="session")
def settled_shop(shared_nodes, tmp_path_factory):
    """A tenant that has one of everything, and must keep it."""
    with Team("shop", shared_nodes["first"]).settled(tmp_path_factory.mktemp("code") / "shop") as team:
        yield team
