"""The test behind "make soak". No tier collects this file, because each run draws new seeds."""

import itertools
import os
import random

import pytest

from databases import LABS, need_mysql
from expect import check, now, run
from harness import isolation
from matrixlab import Clients
from soak.rounds import Round
from soak.setups import Setup

MINUTES = float(os.environ.get("MINUTES") or 60)
SEED = int(os.environ.get("SEED") or random.randrange(10 ** 4, 10 ** 6) * 100)
DATABASE = os.environ.get("DATABASE")
AIM = os.environ.get("AIM")
ROUNDS = 10  # in one cluster; the tens of a round's seed choose its setup
SIMULATIONS = ["--seconds 60", "--orders --seconds 30", "--network --seconds 10", "--twin --seconds 5"]


def simulate(build, seed, setup):
    options = [*random.Random(seed).choice(SIMULATIONS).split(), *["--sync"] * (setup.replication != "async"),
               *["--etcd"] * setup.etcd, *["--fence"] * setup.fencing, "--seed", str(seed)]
    run(build + "/sim", *options, timeout=None)


def soak_cluster(build, setup, seeds):
    with isolation.sandbox(), setup.lab(build) as lab:
        clients, written_off = Clients(lab.start_pair()), set()
        for seed in seeds:
            print("SEED=%d" % seed, flush=True)
            with clients.explaining_failures():
                one = Round(lab, clients, random.Random(seed), AIM)
                one.play()
                missing = one.judge(written_off)
            written_off |= missing
            simulate(build, seed, setup)
            print("  passed: %d acknowledged so far, %d lost in this round" % (len(clients.acks()), len(missing)))


@pytest.mark.needs("nftables", "etcd-server")
@pytest.mark.alerts("unverified")
def test_soak(build, bench):
    check(DATABASE in (None, *LABS), "DATABASE is %r. It must be one of %s." % (DATABASE, ", ".join(LABS)))
    end = now() + 60 * MINUTES
    all_seeds = itertools.takewhile(lambda seed: seed == SEED or now() < end, itertools.count(SEED))
    for tens, seeds in itertools.groupby(all_seeds, lambda seed: seed // ROUNDS):
        setup = Setup.draw(random.Random(tens))
        setup.database = DATABASE or setup.database
        if setup.database == "mysql":
            need_mysql(bench)
        print("\n%s" % setup, flush=True)
        soak_cluster(build, setup, seeds)
