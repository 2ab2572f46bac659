"""make docs: builds the manual into build/docs/site, which needs neither a server nor a network.

The Markdown files are written for reading in the repository. This script copies them and the files that they link to,
derives the navigation from docs/README.md, runs Zensical, adds the redirects, and checks the links.
"""

from __future__ import annotations

import importlib
import json
import os
import re
import shutil
import subprocess
import sys
from html.parser import HTMLParser
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
DOCS = ROOT / "docs"
BUILD = ROOT / "build" / "docs"
IMAGES = {".png", ".svg", ".jpg"}
UNSEARCHED = "---\nsearch:\n  exclude: true\n---\n\n"
# Pages for people who change yr. In the search they would hide the guides.
INTERNALS = re.compile(r"^(bench|test)/|(DESIGN|PROTOCOL|CONTRIBUTING|architecture|glossary|stored-formats)\.md$")

# Code is matched too, so that nothing inside it counts as a link.
CODE_OR_LINK = re.compile(r"^```.*?^```$|`[^`\n]*`|\]\((?P<path>[^)\s#:]+)(?P<anchor>#[^)\s]*)?\)", re.M | re.S)
# In the Python reference, a paragraph "API: `yr.get`, `yr.put`" stands for the docstrings of these names.
API_LIST = re.compile(r"^API: (?:.+\n)+", re.M)


def site_path(source: Path) -> Path:
    """Return where a file or folder of the repository is among the site's pages."""
    path = source.relative_to(DOCS) if DOCS in source.parents else "source" / source.relative_to(ROOT)
    return path if path.suffix in {".md", *IMAGES} else path.with_name(path.name.lstrip(".") + ".md")


def navigation(index: str) -> list[Any]:
    """Return the site's menu: the headings of docs/README.md, and the pages that begin the rows of its tables."""
    parts: list[Any] = [{"Contents": "README.md"}]
    part = group = parts
    unlisted = set(DOCS.glob("*.md")) - {DOCS / "README.md"}
    for line in index.splitlines():
        if line.startswith("## "):
            part = group = []
            parts.append({line[3:]: part})
        elif line.startswith("### "):
            group = []
            part.append({line[4:]: group})
        elif row := re.match(r"\| \[(.+?)\]\((.+?)\)", line):
            page = (DOCS / row[2]).resolve()
            unlisted.discard(page)
            group.append({row[1].replace("`", ""): str(site_path(page))})
    if unlisted:
        sys.exit(f"add a row to docs/README.md for: {', '.join(sorted(page.name for page in unlisted))}")
    return parts


def api_names(text: str) -> list[str]:
    """Return the names in the API lists of a page."""
    return re.findall(r"`([\w.]+)`", "".join(API_LIST.findall(text)))


def api_directive(name: str) -> str:
    """Return the Markdown for which mkdocstrings inserts the documentation of a name."""
    module, _, attribute = name.rpartition(".")
    target = name
    if module == "yr.datasystem":  # its exports are lazy, so a reader of the source cannot follow them
        target = f"{module}.{importlib.import_module(module)._LAZY_EXPORTS[attribute]}.{attribute}"
    # A class leaves out the members that the page for openYuanrong lists.
    elsewhere = [other.rpartition(".") for other in api_names((DOCS / "python-openyuanrong.md").read_text())]
    filters = ["!^_", *(f"!^{member}$" for owner, _, member in elsewhere if owner == name)]
    return f"::: {target}\n    options: {json.dumps({'heading': name, 'filters': filters})}\n\n"


def as_markdown(source: Path) -> str:
    """Return a page's text. A source file becomes a code block, and a folder a list of its files."""
    if source.suffix == ".md":
        head = UNSEARCHED if INTERNALS.search(str(source.relative_to(ROOT))) else ""
        return head + API_LIST.sub(lambda found: "".join(map(api_directive, api_names(found[0]))), source.read_text())
    head = f"{UNSEARCHED}# `{source.relative_to(ROOT)}`\n\n"
    if source.is_dir():
        names = subprocess.check_output(["git", "ls-files"], cwd=source, text=True).splitlines()
        return head + "".join(f"* [`{name}`]({source.name}/{name})\n" for name in names)
    return f"{head}```{source.suffix[1:]}\n{source.read_text(errors='replace').rstrip()}\n```\n"


def copy_page(source: Path, pages: Path) -> list[Path]:
    """Copy a file into the site's pages with its links adjusted, and return the files that it links to."""
    linked = []
    copy = pages / site_path(source)

    def adjust(found: re.Match[str]) -> str:
        if not found["path"]:
            # In a table, GitHub needs a backslash before a pipe in code, and Zensical would show that backslash.
            in_table = found.string.startswith("|", found.string.rfind("\n", 0, found.start()) + 1)
            return found[0].replace(r"\|", "|") if in_table else found[0]
        target = (source.parent / found["path"]).resolve()
        if not target.exists():
            sys.exit(f"{source.relative_to(ROOT)} links to {found['path']}, which does not exist")
        linked.append(target)
        return f"]({os.path.relpath(pages / site_path(target), copy.parent)}{found['anchor'] or ''})"

    copy.parent.mkdir(parents=True, exist_ok=True)
    if source.suffix in IMAGES:
        shutil.copy(source, copy)
    else:
        copy.write_text(CODE_OR_LINK.sub(adjust, as_markdown(source)))
    return linked


def copy_pages(pages: Path) -> None:
    """Copy docs/README.md, the targets of redirects, and everything that links lead to from there."""
    pending = [DOCS / "README.md", *((DOCS / new.partition("#")[0]).resolve() for new in redirects().values())]
    copied = set()
    while pending:
        source = pending.pop()
        if source not in copied:
            copied.add(source)
            pending += copy_page(source, pages)


def redirects() -> dict[str, str]:
    """Return the new address for each old one. Both are relative to docs, and may have an anchor."""
    lines = (DOCS / "redirects.txt").read_text().splitlines()
    return dict(line.split() for line in lines if line and not line.startswith("#"))


def site_address(address: str) -> str:
    """Return the address in the built site of a page or section of the repository."""
    path, mark, anchor = address.partition("#")
    page = site_path((DOCS / path).resolve())
    return f"{page.with_name('index.html') if page.name == 'README.md' else page.with_suffix('.html')}{mark}{anchor}"


def write_redirects(site: Path) -> None:
    """Write the script that every page loads, and a page for each removed one, which works without scripts too."""
    table = {site_address(old): site_address(new) for old, new in redirects().items()}
    script = f"const REDIRECTS = {json.dumps(table)};\n{(HERE / 'redirects.js').read_text()}"
    (site / "redirects.js").write_text(script)
    for old, new in table.items():
        if "#" not in old:
            (site / old).write_text(
                '<!doctype html><meta charset="utf-8"><title>Moved</title><script src="redirects.js"></script>'
                f'<noscript><meta http-equiv="refresh" content="0; url={new}"></noscript>'
                f'<a href="{new}">This page has moved.</a>'
            )


def embed_search_worker(site: Path) -> None:
    """Write search.js with the source of the search's worker."""
    (worker,) = site.glob("assets/javascripts/workers/search*.js")
    script = f"const WORKER_SOURCE = {json.dumps(worker.read_text())};\n{(HERE / 'search.js').read_text()}"
    (site / "no-iframe-worker.js").write_text(script)


class Page(HTMLParser):
    """The anchors of a built page, and the addresses that it links to or loads."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str | None] = {""}
        self.links: set[tuple[str, str]] = set()  # the tag and the address
        self.feed(path.read_text())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Record one element."""
        values = dict(attrs)
        self.anchors.add(values.get("id"))
        if address := values.get("href") or values.get("src"):
            self.links.add((tag, address))


def broken_links(site: Path) -> list[str]:
    """Return a message for each link that leads nowhere, and for each resource that needs a network."""
    pages = {path: Page(path) for path in site.rglob("*.html") if path.name != "404.html"}
    problems = []
    for path, page in pages.items():
        for tag, address in page.links:
            url = urlsplit(address)
            target = Path(os.path.normpath(path.parent / unquote(url.path))) if url.path else path
            if url.scheme or url.netloc:
                if tag != "a":
                    problems.append(f"{path.relative_to(site)} loads {address} from the network")
            elif not (unquote(url.fragment) in pages[target].anchors if target in pages else target.exists()):
                problems.append(f"{path.relative_to(site)} has a broken link to {address}")
    return sorted(problems)


def main() -> None:
    sys.path.insert(0, str(ROOT / "sdk" / "python"))
    menu = navigation((DOCS / "README.md").read_text())
    shutil.rmtree(BUILD, ignore_errors=True)
    copy_pages(BUILD / "pages")
    shutil.copy(HERE / "site.css", BUILD / "pages")
    (BUILD / "mkdocs.yml").write_text(f"{(HERE / 'mkdocs.yml').read_text()}nav: {json.dumps(menu)}\n")
    if subprocess.run([sys.executable, "-m", "zensical", "build", "--strict"], cwd=BUILD, check=False).returncode:
        sys.exit("the site was not built; see the messages above")
    embed_search_worker(BUILD / "site")
    write_redirects(BUILD / "site")
    if problems := broken_links(BUILD / "site"):
        sys.exit("\n".join(problems))
    print(f"Open {(BUILD / 'site' / 'index.html').as_uri()}")


if __name__ == "__main__":
    main()
