"""The checks of `make docs`, and whether the Python reference is complete."""

import importlib
import inspect
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[1] / "docs"))
import build_site


@pytest.mark.parametrize(
    "html, problems",
    [
        ('<a href="b.html#there"></a><a href="https://example.com/"></a>', []),
        ('<a href="c.html"></a>', ["a.html has a broken link to c.html"]),
        ('<a href="b.html#gone"></a>', ["a.html has a broken link to b.html#gone"]),
        ('<img src="gone.png">', ["a.html has a broken link to gone.png"]),
        ('<script src="//example.com/a.js"></script>', ["a.html loads //example.com/a.js from the network"]),
    ],
)
def test_links_of_the_built_site(tmp_path, html, problems):
    (tmp_path / "a.html").write_text(html)
    (tmp_path / "b.html").write_text('<h2 id="there">There</h2>')
    assert build_site.broken_links(tmp_path) == problems


def test_the_menu_has_four_parts_and_needs_every_page():
    index = (build_site.DOCS / "README.md").read_text()
    parts = [title for part in build_site.navigation(index) for title in part]
    assert parts == ["Contents", "Start", "Guides", "Reference", "Internals"]
    with pytest.raises(SystemExit, match=r"for: jobs\.md$"):
        build_site.navigation(index.replace("(jobs.md)", ""))


@pytest.mark.parametrize(
    "name", ["yr", "yr.tasks", "yr.actors", "yr.testing", "yr.sandbox", "yr.trace", "yr.datasystem"]
)
def test_the_reference_has_every_public_name(name):
    listed = build_site.api_names("\n".join(page.read_text() for page in build_site.DOCS.glob("python*.md")))
    listed += ["yr.tasks.task", "yr.tasks.step"]  # listed as yr.task and yr.step
    module = importlib.import_module(name)
    exports = getattr(module, "_LAZY_EXPORTS", module.__all__)
    missing = [key for key in exports if f"{name}.{key}" not in listed and not inspect.ismodule(getattr(module, key))]
    assert not missing, f"add these names of {name} to an API list in docs/python-*.md"
