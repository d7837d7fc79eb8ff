"""The cluster of marialab.py with MySQL."""

import marialab
import mysqls
from expect import LIMIT, wait_for

# Memory and files that a server would fill at each start.
SMALL = """loose_innodb_redo_log_capacity = 16M
innodb_log_buffer_size = 4M
performance_schema_digests_size = 0
performance_schema_error_size = 0
performance_schema_events_statements_history_long_size = 0
"""


class Node(marialab.Node):
    # On a busy machine, several appliers wait for each other's commits and fall behind the lab's writers.
    options = mysqls.OPTIONS + "skip_name_resolve = ON\nreplica_parallel_workers = 1\n" + SMALL
    is_mysql = True

    def write_by_force(self, statement):
        self.sql("SET GLOBAL super_read_only = OFF; %s; SET GLOBAL super_read_only = ON" % statement)

    def streams(self):
        status = self.sql("SHOW REPLICA STATUS\\G", check=False)
        running = [line for line in status.split("\n") if line.strip() == "Yes"]  # both threads
        return "Waiting for source to send event" in status and len(running) >= 2


class Lab(marialab.Lab):
    make_node = Node
    pace = 8  # beside five other labs, a standby may apply no more than 100 transactions a second

    def __init__(self, *args, **kwargs):
        self.programs = mysqls.programs()
        self.server = self.programs + "/mysqld"
        super().__init__(*args, **kwargs)

    def database(self, node):
        return super().database(node).replace("mysql {\n", 'mysql {\n    bin_dir = "%s"\n' % self.programs)

    def wait_whole(self, limit=3 * LIMIT):
        """A diverged MySQL rejoins by a clone: a new helper server, a copy and three starts, all of which need CPU."""
        return super().wait_whole(limit)

    def restore(self):
        """On a busy machine a standby is no faster than its master, so it cannot catch up while clients write."""
        super().restore()
        primary, standby = self.wait_whole()
        applied = "SELECT GTID_SUBSET('%s', @@GLOBAL.gtid_executed)" % primary.sql("SELECT @@GLOBAL.gtid_executed")
        wait_for("the standby to catch up", lambda: standby.sql(applied, check=False) == "1", poll=marialab.POLL)
