"""Follows each chapter of docs/design/extending.md word for word, in a copy of the sources."""

import os
import re
import shutil
import subprocess

import pytest

from expect import run
from harness.selection import long_except
from harness.trees import copy_with_objects
from package.deb import ROOT, plain_environment

PAGE = "docs/design/extending.md"

# An instruction, up to the block that it is about; code that contains a backtick stands between two of them.
CODE = r"(?:`` ?(.+?) ?``|`([^`\n]+)`)"
BLOCK = r":\n\n( *)```\w*\n(.*?)\n\%d```"
INSTRUCTIONS = re.compile(
    r"Create " + CODE + BLOCK % 3
    + r"|In " + CODE + r", add (above|below) " + CODE + BLOCK % 10
    + r"|In " + CODE + r", replace " + CODE + r" by " + CODE + r"\."
    + r"|Run" + BLOCK % 18, re.S)


def chapters():
    """{title: [(what, words...)]}"""
    with open(os.path.join(ROOT, PAGE), encoding="utf-8") as file:
        parts = re.split(r"^## (.*)$", file.read(), flags=re.M)
    found = {title: list(instructions(text)) for title, text in zip(parts[1::2], parts[2::2])}
    return {title: steps for title, steps in found.items() if steps}


def unwrapped(text):
    """Each paragraph on one line; code blocks as they are."""
    parts = re.split(r"(^ *```.*?^ *```$)", text, flags=re.M | re.S)
    parts[::2] = [re.sub(r"(?<=\S)\n *(?=\S)", " ", part) for part in parts[::2]]
    return "".join(parts)


def instructions(text):
    for match in INSTRUCTIONS.finditer(unwrapped(text)):
        words = [word for word in match.groups() if word is not None]
        if match[0].startswith("Create"):
            yield "create", words[0], block(words)
        elif match[0].startswith("Run"):
            yield "run", block(words)
        elif "replace" in match[0].split("\n")[0]:
            yield "replace", *words
        else:
            yield "add", *words[:3], block(words)


def block(words):
    """The lines as they are typed; those of a list are indented."""
    indent, text = words[-2:]
    return "".join(line[len(indent):] + "\n" for line in text.split("\n"))


def change(path, function):
    with open(path, encoding="utf-8") as file:
        text = function(file.read())
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)


def add(text, where, anchor, new):
    lines = text.splitlines(True)
    found = [i for i, line in enumerate(lines) if anchor in line]
    if len(found) != 1:
        raise ValueError("%d lines have \"%s\"" % (len(found), anchor))
    lines.insert(found[0] + (where == "below"), new)
    return "".join(lines)


def replace(text, old, new):
    if text.count(old) != 1:
        raise ValueError("\"%s\" is there %d times" % (old, text.count(old)))
    return text.replace(old, new)


def follow(tree, what, *words):
    if what == "create":
        os.makedirs(os.path.dirname(os.path.join(tree, words[0])), exist_ok=True)
        with open(os.path.join(tree, words[0]), "w", encoding="utf-8") as file:
            file.write(words[1])
    elif what == "add":
        change(os.path.join(tree, words[0]), lambda text: add(text, *words[1:]))
    elif what == "replace":
        change(os.path.join(tree, words[0]), lambda text: replace(text, *words[1:]))
    else:
        environment = {**plain_environment(), "CFLAGS": "-O0"}  # a changed header has everything compiled again
        run("bash", "-euo", "pipefail", "-c", words[0], cwd=tree, env=environment, timeout=None,
            stdin=subprocess.DEVNULL)


@pytest.fixture
def tree(build, tmp_path):
    """A copy of the sources, with the objects that are already built."""
    sources = [name for name in os.listdir(ROOT) if not name.startswith((".", "build"))]
    copy_with_objects(sources, build, tmp_path)
    yield tmp_path
    shutil.rmtree(tmp_path)


CHAPTERS = chapters()


@pytest.mark.busy
@pytest.mark.parametrize("title", long_except(CHAPTERS, "A new agent", "A new command"),
                         ids=lambda title: title.lower().replace(" ", "_"))
def test_chapter(tree, title):
    assert CHAPTERS[title][-1][0] == "run", "the chapter does not end with commands that show its result"
    for step in CHAPTERS[title]:
        follow(tree, *step)
