"""What becomes of a service when `member remove` takes one of its three database nodes away. db1 is the master."""
import pytest

from expect import check, equal, wait_for
from lab import SERVICE, Node
from synclab import LIMIT, POLL, configure, wait_for_writes, wait_protected
from threelab import Three

pytestmark = [pytest.mark.needs("postgresql-common"), pytest.mark.long]

SLOT = "SELECT active_pid FROM pg_replication_slots WHERE slot_name = 'failoverd_db3'"
SLOTS = "SELECT string_agg(slot_name, ' ') FROM pg_replication_slots"


class ThreeAndWitness(Three):
    def __init__(self, build):
        super().__init__(build)
        self.witness = self.nodes["witness"] = Node(self, "witness", 4, True)

    def databases(self):
        return [self.db1, self.db2, self.db3]


@pytest.fixture(name="four")
def four_members(build):
    with ThreeAndWitness(build) as lab:
        lab.start_pair()
        wait_protected(lab.db1)
        yield lab


def test_the_master_may_die_right_after_the_removal_of_the_synchronous_standby(four):
    goes, stays = (four.db2, four.db3) if wait_protected(four.db1)["standbys"] == ["db2"] else (four.db3, four.db2)
    writer = four.write_by_address()
    wait_for_writes(writer)
    stays.ctl("member", "remove", goes.name)
    stays.ctl("can-failover")
    four.db1.die()
    check("acknowledges commits as" not in four.db1.log(), "the removed standby counts as an unknown client")
    wait_for("the failover", stays.is_primary, LIMIT, POLL)
    wait_for_writes(writer)
    equal(four.missing(writer.acks()), [])


def test_a_removed_node_gets_no_more_data(four):
    with open(four.db1.data_dir + "/pg_hba.conf", "a", encoding="ascii") as file:
        file.write("host replication all 10.77.0.0/24 trust\n")  # the user's own rule lets it come back
    other = four.db1.sql(SLOT.replace("db3", "db2"))
    said = four.db2.ctl("member", "remove", "db3")
    four.db3.stop()
    wait_for("the end of its slot", lambda: four.db1.sql(SLOTS) == "failoverd_db2", 20, POLL)
    wait_for("the end of its stream", lambda: not four.db3.streams(), LIMIT, POLL)
    equal(four.db1.sql(SLOT.replace("db3", "db2")), other, "the sender of the member")
    check(said.endswith("stop failoverd and the database on db3\n"), said)


def test_a_node_that_will_return_keeps_streaming(four):
    sender = four.db1.sql(SLOT)
    four.db3.stop()
    said = four.db2.ctl("member", "remove", "db3", "--keep-certificate")
    check("the database on" not in said, said)
    four.db1.sql("SELECT pg_create_physical_replication_slot('failoverd_nobody')")
    wait_for("a look at the slots", lambda: "nobody" not in four.db1.sql(SLOTS), LIMIT, POLL)
    equal(four.db1.sql(SLOT), sender)


def test_strict_replication_without_a_spare_standby_is_warned_of(four):
    advice = "failoverctl config set %s.replication=sync" % SERVICE
    check(advice not in four.db2.ctl("member", "remove", "db3", "--dry-run"), "it warns without cause")
    configure(four, ["replication = strict"])
    wait_protected(four.db1)
    said = four.db2.ctl("member", "remove", "db3")
    check(advice in said, said)
    four.db2.ctl(*advice.split()[1:])
    writer = four.write_by_address()
    wait_protected(four.db1, [four.db2])
    four.db1.die()
    wait_for("the failover", four.db2.is_primary, LIMIT, POLL)
    wait_for_writes(writer)
