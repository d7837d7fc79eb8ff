"""The cluster of lab.py with a third database in place of the witness."""

from expect import wait_for
from lab import SERVICE, Lab, Node
from pairlab import reported
from synclab import configure, service


class Three(Lab):
    def __init__(self, build, **options):
        super().__init__(build, **options)
        del self.nodes["witness"]
        self.db3 = self.nodes["db3"] = Node(self, "db3", 3, False)

    def databases(self):
        return list(self.nodes.values())

    def make_pair(self):
        """And a second standby."""
        self.bootstrap()
        wait_for("a writable primary on db1", self.db1.is_primary, poll=0.1)
        self.db1.sql("CREATE TABLE ledger (n bigint PRIMARY KEY, at timestamptz DEFAULT clock_timestamp())")
        self.db1.sql("CREATE ROLE app LOGIN SUPERUSER")
        for node in (self.db2, self.db3):
            node.ctl("clone", SERVICE)
        self.allow_clients()

    def wait_whole(self, limit=90):
        """The primary, and the two that stream from it and could take over."""

        def whole():
            primaries = [n for n in self.databases() if n.is_primary()]
            if len(primaries) != 1 or self.master() != primaries[0].name:
                return None
            others = [n for n in self.databases() if n is not primaries[0]]
            known = [reported(primaries[0], n) for n in others]
            if [n for n in self.databases() if n.has_address()] != primaries:
                return None
            if any(primaries[0].awaits(n) for n in others):
                return None
            return (primaries[0], *others) if all(k.get("streaming") and k.get("healthy") for k in known) else None

        return wait_for("one primary and two standbys that stream", whole, limit, 0.1)


class ReplicationLab(Three):
    """Each test begins with asynchronous replication."""

    is_async = True

    def restore(self):
        super().restore()
        configure(self, [])
        primary = self.wait_whole()[0]
        wait_for("the record to be gone", lambda: not service(primary)["replication"]["members"], poll=0.1)
