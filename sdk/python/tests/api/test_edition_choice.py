"""Where a program's edition comes from."""

import os
import sys

import pytest
import yr
from node import run
from yr._base import edition as _edition, project as _project

pytestmark = pytest.mark.edition("")

FILES = [
    ('[tool.yr]\nedition = "0.5"', "0.5"),
    ("[ tool . 'yr' ] # ours\r\n\t\"edition\"='0.5' # newest\r\n", "0.5"),
    ('tool.yr.edition = """0.5"""', "0.5"),
    ('[tool]\nyr = { modules = ["a"], edition = "0.5" }', "0.5"),
    ('[tool.yr]\nbuild = "echo \\"#\'"\nmodules = [\n  "a",\n]\nedition = "0.5"', "0.5"),
    ("[tool.yr]\nedition = 0.5", 0.5),
    ('[tool.yr]\n# edition = "0.5"', None),
    ('[tool.yr]\n[tool.other]\nedition = "2021"', None),
    ('[tool.yr.env]\nedition = "evening"', None),
    ('[tool.yr]\n[[tool.yr.services]]\nedition = "0.5"', None),
    ("[project]\nreadme = '''\n[tool.yr]\nedition = \"0.5\"\n'''", None),
    ("the second edition is [not TOML", None),
]


@pytest.mark.parametrize("text, expected", FILES)
def test_every_python_reads_the_same_edition(tmp_path, text, expected):
    assert _project.scan_edition(text) == expected
    for encoding in "utf-8", "utf-8-sig", "utf-16":
        (tmp_path / "file").write_bytes(text.encode(encoding))
        assert _project.read_edition(tmp_path / "file") == expected


def test_a_script_takes_the_edition_of_its_nearest_project(tmp_path):
    project, code = tmp_path / "project", "from yr import edition; print(edition.current())"
    for folder in tmp_path, project / "scripts", project / "vendored":
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "main.py").write_text(code)
    (project / "pyproject.toml").write_text('[tool.yr]\nedition = "0.5"')
    (project / "vendored" / "pyproject.toml").write_text("")

    assert run(sys.executable, "project/scripts/main.py", cwd=tmp_path) == "0.5\n"
    assert run(sys.executable, "-c", code, cwd=project / "scripts") == "0.5\n"
    assert run(sys.executable, "../main.py", cwd=project) == "0.4\n"
    assert run(sys.executable, "vendored/main.py", cwd=project) == "0.4\n"
    assert run(sys.executable, "scripts/main.py", cwd=project, env={**os.environ, "YR_EDITION": "0.4"}) == "0.4\n"


@pytest.mark.edition("0.4")
def test_the_argument_wins_until_finalize():
    for config, argument in ("0.5", ""), ("0.4", "0.5"):
        yr.init(yr.Config(local_mode=True, edition=config), edition=argument)
        during = _edition.current()
        yr.finalize()
        assert (during, _edition.current()) == ("0.5", "0.4")


def test_an_unknown_edition_names_the_known_ones(tmp_path, monkeypatch):
    with pytest.raises(ValueError, match=r'"0\.9" is unknown; name one of 0\.4, 0\.5'):
        yr.init(edition="0.9")
    with pytest.raises(ValueError, match="must be a string"):
        yr.init(edition=0.5)
    (tmp_path / "pyproject.toml").write_text('[tool.yr]\nedition = "2021"')
    with pytest.raises(ValueError, match=r"pyproject\.toml is unknown"):
        _edition.of_project(tmp_path)
    monkeypatch.setenv("YR_EDITION", "latest")
    with pytest.raises(ValueError, match="in YR_EDITION is unknown"):
        yr.init()
    assert not yr.is_initialized()
