"""Which versions of uvicorn a web application may bring."""

import pytest
from yr._workloads.services import web
from yr._workloads.services.failure import Failure


def test_an_old_uvicorn_is_refused_with_the_least_version() -> None:
    for version in ("0.20.0", "0.24.0.post1", "0.100.1", "1.0.0"):
        web.check_uvicorn(version)
    with pytest.raises(Failure, match=r"uvicorn 0\.20 or later, and has 0\.9\.1"):
        web.check_uvicorn("0.9.1")
