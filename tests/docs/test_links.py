"""Every link between pages, and every page that the program or its package names, leads to a page and a heading."""

import functools
import pathlib
import re

import pytest

pytestmark = pytest.mark.quick

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGES = sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), ROOT / "tests/README.md"])
SOURCES = ("actions", "conf", "daemon", "docs/examples", "election", "netlink", "packaging", "system")
FOLDERS = "|".join({page.parent.name for page in ROOT.glob("docs/*/*.md")})


def prose(page):
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(encoding="utf-8"), flags=re.M | re.S)


@functools.cache
def anchors(page):
    headings = re.findall(r"^#+ (.*)", prose(page), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def is_dead(link, page):
    path, _, anchor = link.partition("#")
    target = page.parent / path if path else page
    return not target.exists() or anchor != "" and anchor not in anchors(target)


def test_links_between_pages_work():
    dead = ["%s: %s" % (page.relative_to(ROOT), link) for page in PAGES
            for link in re.findall(r"\]\((?!https?:)([^)\s]+)\)", prose(page)) if is_dead(link, page)]
    assert not dead, "\n".join(dead)


def test_pages_that_the_program_names_exist():
    named = [(path, link) for folder in SOURCES for path in (ROOT / folder).rglob("*") if path.is_file()
             for link in re.findall(r"\b(?:%s)/[a-z-]+\.md(?:#[\w-]+)?" % FOLDERS, path.read_text(errors="replace"))]
    dead = ["%s: %s" % (path.relative_to(ROOT), link) for path, link in named if is_dead(link, ROOT / "docs/index.md")]
    assert named and not dead, "\n".join(dead)


def test_the_index_lists_every_page():
    index = (ROOT / "docs/index.md").read_text(encoding="utf-8")
    pages = [str(page.relative_to(ROOT / "docs")) for page in ROOT.glob("docs/*/*.md")]
    assert [page for page in pages if "](%s)" % page not in index] == []
