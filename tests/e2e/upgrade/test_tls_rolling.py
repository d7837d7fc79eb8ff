"""A cluster of version 1.2 goes over to TLS member by member while clients write, and back."""

import shutil

import pytest

from earlier import OLDEST_MEMBER, build_of
from expect import equal
from harness.labs import shared_lab
from storelab import StoreLab, ask
from tlslab import OPTIONAL, Member, TlsLab, Writers, token_in

pytestmark = pytest.mark.own_lab


class OldMember(Member):
    tls_block, trust = None, ""  # 1.2 refuses that line, and the anonymous writers keep the cluster open

    def __init__(self, lab, name, number):
        super().__init__(lab, name, number)
        self.build = lab.old_build


class OldLab(TlsLab):
    start = StoreLab.start
    wait_ready = StoreLab.wait_ready

    def __init__(self, build, old_build):
        self.old_build = old_build
        super().__init__(build, OldMember)


@pytest.fixture(scope="module")
def old_build():
    return build_of(OLDEST_MEMBER)


@shared_lab
def lab(build, old_build):
    with OldLab(build, old_build) as lab:
        lab.start()
        yield lab


def go_over(lab, writers):
    """The first has TLS while the others still run the old programs."""
    first, said = lab.stores[0], ""
    for member in lab.stores:
        member.build = lab.build
        member.restart()
        member.reload(OPTIONAL)
        if member is first:
            said = first.failoverd("--init-ca")
            shutil.copy(first.tls_dir + "/ca.crt", lab.ca)
            first.restart()  # it finds its way to them anew, too
        else:
            member.failoverd("--join", token_in(said.split("on %s," % member.name)[1]))
        writers.wait_progress()
    lab.wait_connections("tls")
    for member in lab.stores:
        member.reload("")
        equal(ask(member.address, "GET", "/v2/keys/")[0], 403, "a request in the clear")
        writers.wait_progress()


def go_back(lab, writers):
    for block in (OPTIONAL, None):
        for member in lab.stores:
            member.reload(block)
            writers.wait_progress()
    lab.wait_connections("clear")
    for member in lab.stores:
        member.build = lab.old_build
        member.restart()
        writers.wait_progress()


def test_over_and_back(lab):
    with lab.keeping_the_lease(), Writers(lab) as writers:
        go_over(lab, writers)
        go_back(lab, writers)
    print("    %d writes were acknowledged, and none is lost" % len(writers.acknowledged))
