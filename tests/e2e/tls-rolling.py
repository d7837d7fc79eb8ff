#!/usr/bin/env python3
"""A cluster of commit 0448447 goes over to TLS member by member while clients write, and back. Root.

tls-rolling.py --build FOLDER
"""

import os
import shutil
import subprocess
import sys

from expect import equal
from mixed import NO_HISTORY, ROOT
from storelab import StoreLab, ask, main_of_lab, options_of
from tlslab import OPTIONAL, Member, TlsLab, Writers, token_in

COMMIT = "0448447"


class OldMember(Member):
    tls_block = None
    profile = "cloud"  # a restart of the master fits into its lease on a busy machine, too

    def __init__(self, lab, name, number):
        super().__init__(lab, name, number)
        self.build = lab.options.old


class OldLab(TlsLab):
    start = StoreLab.start
    wait_ready = StoreLab.wait_ready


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
        member.build = lab.options.old
        member.restart()
        writers.wait_progress()


def over_and_back(lab):
    with lab.keeping_the_lease(), Writers(lab) as writers:
        go_over(lab, writers)
        go_back(lab, writers)
    print("    %d writes were acknowledged, and none is lost" % len(writers.acknowledged))


def main():
    options = options_of(__doc__)
    built = subprocess.run([os.path.join(ROOT, "tests/lib/commit.sh"), COMMIT], text=True, stdout=subprocess.PIPE)
    if built.returncode == NO_HISTORY:
        print("SKIPPED: a cluster of commit %s goes over to TLS\n0 passed, 0 failed" % COMMIT)
        return 0
    built.check_returncode()
    options.old = os.path.join(built.stdout.strip(), "build")
    return main_of_lab(options, [over_and_back], dependent=True, make=lambda o: OldLab(o, OldMember))


if __name__ == "__main__":
    sys.exit(main())
