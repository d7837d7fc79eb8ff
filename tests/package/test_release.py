"""What a release publishes beside the packages: the sources, the site, and the workflow for hosted CI."""

import json
import pathlib
import re
import shutil
import subprocess

import pytest

from expect import run

pytestmark = pytest.mark.busy

ROOT = pathlib.Path(__file__).resolve().parents[2]
ACTIONLINT = pathlib.Path("/var/cache/failoverd-tests/actionlint")


def make(folder, *words, check=True):
    return run("env", "-u", "SOURCE_COMMIT", "MAKEFLAGS=", "BUILD=build", "make", "-s", "-C", str(folder), *words,
               check=check, timeout=None)


@pytest.mark.needs("git")
def test_released_sources_name_their_commit(tmp_path):
    clone = tmp_path / "clone"
    shutil.copytree(ROOT, clone, symlinks=True, ignore=shutil.ignore_patterns(".git", "build*", "fixtures"))
    (clone / "packaging/commit").write_text("$Format:%H$\n")  # these sources may be a release themselves
    for words in (["init"], ["add", "."], ["-c", "user.name=test", "-c", "user.email=", "commit", "-m", "all"]):
        run("git", "-C", str(clone), *words, timeout=None)
    archive = clone / make(clone, "dist").strip()
    run("sha256sum", "-c", archive.name + ".sha256", cwd=archive.parent, timeout=None)
    run("tar", "-xf", str(archive), "-C", str(tmp_path), timeout=None)
    released = tmp_path / archive.name.removesuffix(".tar.gz")
    make(released, "build/commit.o")
    named = "(commit %.12s)" % run("git", "-C", str(clone), "rev-parse", "HEAD", timeout=None)
    assert named.encode() in (released / "build/commit.o").read_bytes()

    (clone / "README.md").write_text("changed")
    assert "uncommitted changes" in make(clone, "dist", check=False)


@pytest.mark.needs("mkdocs", "python3-pymdownx")
def test_site_lists_and_finds_every_page(tmp_path):
    make(ROOT, "BUILD=%s" % tmp_path, "site")
    site = tmp_path / "site"
    pages = {str(page.relative_to(ROOT / "docs").with_suffix(".html")) for page in ROOT.glob("docs/*/*.md")}
    found = {entry["location"] for entry in json.loads((site / "search/search_index.json").read_text())["docs"]}
    listed = set(re.findall(r'class="reference internal" href="([^"]+)"', (site / "index.html").read_text()))
    assert pages and pages - (found & listed) == set()
    assert [page for page in pages if "```" in (site / page).read_text()] == [], "code that MkDocs has not understood"


def test_workflow_passes_actionlint():
    program = shutil.which("actionlint") or ACTIONLINT / "bin/actionlint"
    if not shutil.which(program) and shutil.which("micromamba"):
        subprocess.run(["micromamba", "create", "-qy", "-p", ACTIONLINT, "-c", "conda-forge", "actionlint"],
                       check=False)
    if not shutil.which(program):
        pytest.skip("actionlint is not installed, and micromamba cannot get it")
    run(str(program), str(ROOT / ".github/workflows/ci.yml"), timeout=None)
