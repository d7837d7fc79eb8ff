"""A replica that is no member acknowledges commits of a service with replication = strict."""

from databases import lab_class  # noqa: F401
from expect import check, wait_for
from harness.selection import databases
from lab import SERVICE
from mysql.pairs import POLL
from mysql.unknown_clients import Reader


@databases("mariadb", long=["mysql"])
def test_no_standby_takes_over_after_an_unknown_client_has_acknowledged(build, lab_class, sandbox):  # noqa: F811
    def says(node, words, *command):
        wait_for(words, lambda: words in node.ctl(*command, check=False), poll=POLL)

    with lab_class(build=build, profile="cloud", extra="  replication = strict\n") as lab:
        master, standby = lab.start_pair().wait_whole()
        says(master, "commits wait for db2", "status")
        master.sql(Reader.ACCOUNT)
        with Reader(master, acknowledges=True):
            says(standby, "reports@localhost is not a member", "status")
            says(standby, "unprotected", "history", SERVICE)
            standby.die()
            master.sql("INSERT INTO test.ledger (n) VALUES (1)")
            master.die()
        standby.boot()
        says(standby, "db2  not eligible", "why-not", SERVICE)
        wait_for("the freeze", lambda: "freeze done" in standby.log(), poll=POLL)
        check(not standby.is_primary(), "it has taken over by itself")
        standby.ctl("failover", SERVICE, "--to", standby.name, "--yes")
        wait_for("the forced failover", standby.is_primary, poll=POLL)
