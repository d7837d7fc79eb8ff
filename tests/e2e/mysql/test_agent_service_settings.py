"""What the agent does with the settings of the service."""

import os

import pytest

from agents import ask
from expect import wait_for
from mysql.servers import has_told, on_both
from mysql.steps import hardened

pytestmark = pytest.mark.long


def tell(agent, lines):
    """Makes @lines the current version. Returns the error, and what needs a restart."""
    def verdict():
        return next((m for m in agent.all("settings") if m.get("current", {}).get("revision") == revision), None)

    revision = len(agent.all("settings")) + 1
    agent.send({"type": "settings", "current": {"revision": revision, "mysqld": lines}})
    message = wait_for("the verdict on " + lines, verdict, 150, 0.1)
    return message["current"]["error"], message["pending_restart"]


def wait_for_error(agent, words):
    wait_for(words, lambda: (agent.all("settings")[-1]["current"]["error"] or "none").startswith(words), 90, 0.1)


def restart(agent):
    agent.run("demote", 1, mode="fast")
    agent.run("start", 1)


HARMFUL = [
    ("max_connections = 50\nsql_mode = 'ANSI", "line 2 of [mysqld]"),
    ("read_only = OFF", "read_only is managed by failoverd"),
    ("init_file = /etc/passwd", "belongs in each node's own option files"),
    ("optimizer_luck = 1", "this server has no option optimizer_luck"),
    ("max_connections = lots", "lots"),
    ("max_connections = 200000", "the server would use"),
    ("max_connections = 12", "must be at least 20"),
    ("max_allowed_packet = 4096", "clones would fail"),
    ("max_join_size = 1", "must be at least"),
    ("net_write_timeout = 1", "must be at least 10"),
    ("binlog_expire_logs_seconds = 5", "must be at least 3600"),
    ("binlog_expire_logs_seconds = 86400\nexpire_logs_days = 7", "are one setting"),
    ("slow_query_log = maybe", "the server would use OFF"),
    ("sql_mode = NICE", "NICE"),
    ("character_set_server = latin1\ncollation_server = utf8mb4_bin", "is not valid for CHARACTER SET"),
    ("time_zone = Mars/Olympus", "Unknown or incorrect time zone"),
    ("innodb_buffer_pool_size = 4000G", "more than the machine's"),
    ("default_storage_engine = absent", "did not start"),
]


@on_both
def test_what_would_harm_a_server_never_reaches_it(w):
    node, agent, _ = w.primary()
    question = "SHOW GLOBAL VARIABLES WHERE variable_name NOT RLIKE '^(gtid|rpl|event_sch)'"
    before = node.sql(question)
    hasty = ("max_execution_time = 1" if w.is_mysql else "max_statement_time = 0.0001", "must be at least")
    verdicts = [(lines, complaint, tell(agent, lines)[0]) for lines, complaint in HARMFUL + [hasty]]
    assert not [(lines, error) for lines, complaint, error in verdicts if complaint not in error]
    assert node.sql(question) == before
    assert not {"trial", "service-settings"} & set(os.listdir(node.state))


@on_both
def test_a_setting_that_is_removed_returns_to_the_option_files(w):
    w.nodes[0].configure("wait_timeout = 777\ncharacter_set_server = latin1\ncollation_server = latin1_bin")
    node, agent, _ = w.primary()
    question = "SELECT @@global.wait_timeout, @@global.collation_server, @@global.sql_mode, @@global.autocommit"
    before = node.sql(question)
    assert tell(agent, "wait_timeout = 1K\ncollation_server = utf8mb4_bin\ncharacter_set_server = utf8mb4\n"
                       "sql_mode = ansi_quotes\nautocommit = 0\nlong_query_time = 0.5\noptimizer_switch = mrr=off\n"
                       "transaction_isolation = READ-COMMITTED\ninit_connect = 'SET @a = \\'b\\''") == ("", "")
    assert node.sql(question + ", @@init_connect") == "1024\tutf8mb4_bin\tANSI_QUOTES\t0\tSET @a = 'b'"
    assert tell(agent, "") == ("", "")
    assert node.sql(question) == before


@on_both
def test_an_administrators_own_value_is_reported_and_stays(w):
    node, agent, _ = w.primary()
    assert tell(agent, "max_connections = 50") == ("", "")
    node.sql("SET %s max_connections = 60" % ("PERSIST" if w.is_mysql else "GLOBAL"))
    wait_for_error(agent, "SET PERSIST overrides" if w.is_mysql else "SET GLOBAL overrides max_connections")
    assert node.sql("SELECT @@max_connections") == "60"
    node.sql("RESET PERSIST" if w.is_mysql else "SET GLOBAL max_connections = 50")
    wait_for_error(agent, "none")
    assert node.sql("SELECT @@max_connections") == "50"


@on_both
def test_a_server_starts_even_if_its_files_no_longer_fit_the_settings(w):
    node, agent, _ = w.primary()
    assert tell(agent, "character_set_server = cp1251") == ("", "")
    node.configure("character_set_server = utf8mb4\ncollation_server = utf8mb4_bin")
    restart(agent)
    assert has_told(agent, "tried without the settings of the service")
    assert node.sql("SELECT @@character_set_server") == "utf8mb4"
    wait_for("the report", lambda: "is not valid for" in agent.all("settings")[-1]["current"]["error"], 60, 0.1)


@on_both
def test_minimal_privileges_are_enough(w):
    node = w.nodes[0]
    w.clients.append(hardened(node))
    node.sql("\n".join(line["statement"] for line in ask(node, "grants")), user="root")
    agent = node.start_agent()
    agent.run("bootstrap", 1, method="adopt")
    assert tell(agent, "max_connections = 50\nsql_mode = ANSI_QUOTES") == ("", "" if w.is_mysql else "sql_mode")
    assert node.sql("SELECT @@max_connections") == "50"
    restart(agent)
    assert node.sql("SELECT @@max_connections, @@global.sql_mode") == "50\tANSI_QUOTES"
    wait_for("the report", lambda: agent.all("settings")[-1]["pending_restart"] == "", poll=0.1)
    node.sql("SET GLOBAL sql_mode = ''", user="root")
    assert tell(agent, "max_connections = 50\nsql_mode = ANSI_QUOTES") == ("", "" if w.is_mysql else "sql_mode")


@on_both
def test_a_comparison_that_fails_is_a_finding(w):
    """The standby's own agent has a connection already, and gets no further one."""
    _, _, two, agent = w.pair()
    holders = [two.client("SELECT sleep(600)") for _ in range(12)]
    wait_for("the clients", lambda: two.sql("SHOW PROCESSLIST").count("sleep(600)") == len(holders), poll=0.1)
    two.sql("SET GLOBAL max_connections = 10")  # only now, so that no connection of the agent frees a place
    wait_for("the finding", lambda: any(
        finding["code"] == "settings_differ" and "cannot be compared" in finding["text"]
        for finding in agent.status().get("findings", [])), 120, 0.2)
