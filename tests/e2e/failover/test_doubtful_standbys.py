"""A standby that may lack what clients were promised takes over only when an operator says so."""

import shutil

from databases import lab_class  # noqa: F401
from expect import equal, run, wait_for
from harness.selection import databases
from lab import SERVICE
from synclab import LIMIT, POLL, service, wait_for_writes, wait_protected, wait_until_told


def verdict(node, about):
    return node.ctl("why-not", SERVICE, about.name, check=False)


def wait_until_compared(node):
    """The lease is free, and the position of @node is final."""
    wait_for("a final position", lambda: any(n.get("frozen") for n in service(node)["nodes"]), LIMIT, POLL)


@databases("postgres", "mariadb")
def test_standby_from_a_recent_backup_needs_an_operator(build, lab_class, sandbox):  # noqa: F811
    with lab_class(build=build, extra="  replication = strict\n") as lab:
        master, standby = lab.start_pair().wait_whole()
        backup = standby.data_dir + ".backup"
        wait_protected(master, [standby])
        standby.die()
        run("cp", "-a", standby.data_dir, backup)
        standby.boot()
        writer = lab.write_by_address(patience_msec=3000)
        wait_for_writes(writer, 0.5)
        lab.outlast_lease()
        writer.stop()

        standby.die()
        master.die()
        shutil.rmtree(standby.data_dir)
        shutil.move(backup, standby.data_dir)
        standby.boot()
        wait_until_compared(standby)
        wait_for("the refusal", lambda: "acknowledged" in verdict(standby, standby), LIMIT, POLL)
        assert "not eligible" in verdict(standby, standby)

        standby.ctl("failover", SERVICE, "--to", standby.name, "--yes")
        assert standby.is_primary()


@databases("mariadb")
def test_standby_that_differs_is_passed_over(build, lab_class, sandbox):  # noqa: F811
    lab = lab_class(build=build)
    good, bad = lab.witness, lab.db2
    good.witness = False
    with lab:
        lab.start_pair()
        good.ctl("clone", SERVICE, timeout=240)
        lab.db1.sql("INSERT INTO test.ledger (n) VALUES (1)")
        for node in good, bad:
            wait_for("the row", lambda node=node: node.sql("SELECT n FROM test.ledger") == "1", LIMIT, POLL)
        bad.write_by_force("SET sql_log_bin = 0; DELETE FROM test.ledger")
        found = lab.db1.ctl("verify", SERVICE, check=False)
        assert "different rows on db2" in found and "Either copy can be the wrong one" in found, found
        wait_until_told(good, "verify found", "why-not", SERVICE, bad.name)

        lab.db1.die()
        wait_for("the failover", good.is_primary, LIMIT, POLL)
        equal(good.sql("SELECT n FROM test.ledger"), "1", "the rows of the new master")

        wait_for("db2 to follow", bad.streams, LIMIT, POLL)
        assert "verify found" in verdict(good, bad)

        # A new agent has to read the finding before its node may take over.
        good.die()
        bad.die()
        shutil.rmtree(lab.db1.data_dir)  # only its vote is needed
        lab.db1.boot()
        bad.boot()
        wait_for("a verdict", lambda: bad.is_primary() or "verify found that" in verdict(bad, bad), LIMIT, POLL)
        if not bad.is_primary():
            wait_until_compared(bad)
        assert not bad.is_primary()
        bad.ctl("failover", SERVICE, "--to", bad.name, "--yes")
        assert bad.is_primary()

        # The operator has chosen that copy, so now it is the other one that differs.
        good.boot()
        wait_until_told(bad, "verify found that", "why-not", SERVICE, good.name)
