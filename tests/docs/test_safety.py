"""Every claim that "failoverctl safety" can print has a test that exists, and is explained in the manual."""

import pathlib
import re

import pytest

from safety import PROOFS, SILENT

pytestmark = pytest.mark.quick

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCE = (ROOT / "daemon/failoverctl/services/safety-rules.c").read_text()
TABLE = SOURCE.partition("rules[] = {")[2].partition("\n};")[0]
RULES = re.findall(r'\{ ([A-Z_| ]+), \w+, [\w| ]+, "(\w+)", (?:NULL|"\w+"), (?:NULL|"(.+?)"),', TABLE)


def claims(failures, code):
    return {(failure, code) for failure in failures.replace("SILENT", SILENT).replace("|", " ").split()}


def test_claims_and_proofs_match():
    assert len(RULES) == TABLE.count("\n        { ") > 0, "a rule was not understood"
    assert ({claim for failures, code, _ in RULES for claim in claims(failures, code)} ==
            {claim for failures, code, _ in PROOFS for claim in claims(failures, code)})


def test_each_proof_exists():
    for _, _, proof in PROOFS:
        path, _, name = proof.partition("::")
        text = (ROOT / "tests" / path).read_text()
        assert not name or "\ndef %s(" % name in text, proof


def test_the_manual_has_each_code_and_each_page():
    manual = (ROOT / "docs/design/rehearsals.md").read_text()
    for _, code, page in RULES:
        assert "`%s`" % code in manual
        if page:
            name, _, anchor = page.partition("#")
            headings = re.findall(r"^#+ (.*)", (ROOT / "docs" / name).read_text(), re.M)
            assert not anchor or anchor in [re.sub(r"[^\w -]", "", h).lower().replace(" ", "-") for h in headings], page
