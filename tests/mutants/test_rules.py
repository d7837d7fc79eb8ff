"""The numbered rules of the design pages agree with the "Rule:" lines of the mutants."""

import re

import pytest

from harness.trees import ROOT

pytestmark = pytest.mark.quick

NUMBER = r"[A-Z]\d+"


def documented_rules():
    """A rule's number is the first cell of a table row, or begins a list item in bold."""
    return {number for page in ROOT.glob("docs/design/*.md")
            for number in re.findall(r"^(?:\| |- \*\*)(%s)(?: \||\*\*)" % NUMBER, page.read_text("utf-8"), re.M)}


def rules_of(patch):
    head = re.match(r"Rule: (?:(%s(?:, %s)*)\. )?\S" % (NUMBER, NUMBER), patch.read_text("utf-8"))
    assert head, "%s must begin with the line Rule" % patch
    return head[1].split(", ") if head[1] else []


def broken_rules():
    return {number for patch in ROOT.glob("tests/mutants/**/*.patch") for number in rules_of(patch)}


def test_each_numbered_rule_has_a_mutant():
    missing = documented_rules() - broken_rules()
    assert not missing, "no mutant breaks " + ", ".join(sorted(missing))


def test_mutants_name_only_rules_that_exist():
    """This also fails if a page changes its layout so that its rules are no longer found."""
    unknown = broken_rules() - documented_rules()
    assert not unknown, "no design page has " + ", ".join(sorted(unknown))
