"""Lost rows are kept as SQL before a flashback or clone. Applied to the new master, it gives what the old one had."""

import glob
import os
import signal
import subprocess
from pathlib import Path

import pytest

from expect import equal, wait_for
from mysql.servers import CLIENT, POLL, has_told, on_both, on_mariadb
from mysql.steps import fail_over, hold_log_reader, numbers_in

SCHEMA = """SET NAMES utf8mb4; USE test; CREATE DATABASE `o dd`;
CREATE TABLE typed (id int unsigned AUTO_INCREMENT PRIMARY KEY, tiny tinyint, big bigint unsigned, n decimal(30, 5),
    d double, words text CHARACTER SET utf8mb4, old varchar(9) CHARACTER SET latin1, b blob, fixed binary(4), day date,
    at datetime(3), t time(2), y year, bits bit(10), e enum('a', 'b'), j json,
    s set('1', '2', '3', '4', '5', '6', '7', '8', '9'),
    stamp timestamp(6) NULL DEFAULT now(6) ON UPDATE now(6), twice int AS (tiny * 2) STORED);
INSERT INTO typed (id) VALUES (1), (2);
CREATE TABLE keyless (w varchar(9), b binary(3), j json); INSERT INTO keyless VALUES ('a', 1, '[1]'), ('A', 1, '[1]');
INSERT INTO keyless SELECT * FROM keyless;
CREATE TABLE `o dd`.`a``b.ü` (`c``;` int PRIMARY KEY);
CREATE TABLE exact (id int PRIMARY KEY, f float, w text);
CREATE TABLE shapes (g point);
CREATE TABLE watched (id int PRIMARY KEY); CREATE TABLE moved (a int, b int); CREATE TABLE emptied SELECT 1 n;
CREATE TRIGGER note AFTER INSERT ON watched FOR EACH ROW INSERT INTO keyless (w) VALUES ('noted')"""

LOST = r"""SET NAMES utf8mb4; USE test;
INSERT INTO typed (id, tiny, big, n, d, words, old, b, fixed, day, at, t, y, bits, e, s, j) VALUES
    (4000000000, -5, 18446744073709551615, -12345678901234567890.00001, 1e0 / 3, 'it''s \\ a\n-- line; 😀', 'früh',
     X'00ff275c0708090a0b0c0d1a22', X'01', '2024-02-29', '2024-02-29 01:02:03.456', '-100:02:03.45', 2024, 513,
     'b', '2,9', '{"a": "q\\"\\n"}');
INSERT INTO shapes VALUES (point(1, 2)), (NULL);
BEGIN; UPDATE typed SET words = 'once' WHERE id = 1; SAVEPOINT a; DELETE FROM typed; ROLLBACK TO a;
UPDATE typed SET words = 'twice', stamp = stamp WHERE id = 1; DELETE FROM typed WHERE id = 2; COMMIT;
DELETE FROM keyless WHERE BINARY w = 'A' LIMIT 1; UPDATE keyless SET j = '[2]' WHERE BINARY w = 'A';
INSERT INTO `o dd`.`a``b.ü` VALUES (-1);
INSERT INTO exact VALUES (1, 1.2345678, NULL); INSERT INTO exact VALUES (2, NULL, 'no \\x0a break');
INSERT INTO watched VALUES (1);
INSERT INTO moved VALUES (1, 2); ALTER TABLE moved MODIFY b int FIRST; INSERT INTO moved VALUES (3, 4);
TRUNCATE emptied; CREATE TABLE fresh (id int PRIMARY KEY, w varchar(9) DEFAULT 'a;b');
INSERT INTO fresh (id) VALUES (1);
SET binlog_format = STATEMENT; SET @v = 'x'; INSERT INTO typed (words) VALUES (concat(@v, now(6)))"""

CONTENT = "SET NAMES utf8mb4; USE test;" + "".join("SELECT %s FROM %s;" % pair for pair in (
    ("id, tiny, big, n, d, words, old, hex(b), hex(fixed), day, at, t, y, bits + 0, e, s, j, stamp, twice",
     "typed"), ("hex(w), hex(b), j", "keyless ORDER BY 1, 2"), ("*", "`o dd`.`a``b.ü`"), ("f + 0e0, w", "exact"),
    ("hex(g)", "shapes"), ("*", "watched"), ("*", "moved"), ("*", "emptied"), ("*", "fresh")))


def give_back(one, two):
    script, = glob.glob(one.state + "/lost/*.sql")
    equal(os.stat(script).st_mode & 0o777, 0o600)
    text = Path(script).read_bytes()
    done = subprocess.run([*CLIENT, "--binary-mode", "-S", two.socket], input=text, capture_output=True, check=False)
    assert done.returncode == 0, (done.stderr, text)
    return text.decode(errors="replace")


@on_both
@pytest.mark.per_version
def test_lost_rows_can_be_applied_on_the_new_master(w):
    """And they reach the standby, which is the server that wrote them first."""
    one, a1, two, a2 = w.pair()
    one.sql(SCHEMA, user="root")
    w.caught_up(one, two)
    a2.run("freeze", 1)
    one.sql(LOST, user="root")
    expected = one.sql(CONTENT, user="root")
    fail_over(one, a1, two, a2, 2, 3)
    a1.run("rejoin", 2, primary=two.member())
    text = give_back(one, two)
    w.caught_up(two, one)
    for node in two, one:
        equal((node.sql(CONTENT, user="root"), numbers_in(node)), (expected, [2, 3, 100]))
    for statement in ("INSERT INTO `test`.`typed` SET `id` = 4000000000, `tiny` = -5,",
                      "UPDATE `test`.`typed` SET `words` = 'twice',", "DELETE FROM `test`.`typed` WHERE `id` = 2;",
                      "DELETE FROM `test`.`keyless` WHERE", "INSERT INTO `o dd`.`a``b.ü` SET `c``;` = -1;",
                      "-- INSERT INTO `test`.`watched` SET `id` = 1;"):
        assert "\n" + statement in text, statement + " is not in:\n" + text


@on_mariadb
def test_old_master_is_left_alone_until_its_rows_are_kept(w):
    one, a1, two, a2 = w.pair()
    fail_over(one, a1, two, a2, 2)
    a1.send(one.hello(rejoin="flashback,clone"))
    obstacle = Path(one.state, "lost")
    obstacle.touch()
    done = a1.run("rejoin", 2, ok=False, primary=two.member())
    assert done["diverged"] and 'or run "failoverctl clone' in done["error"] and str(obstacle) in done["error"], done
    equal(numbers_in(one), [2])
    obstacle.unlink()
    a1.run("rejoin", 2, primary=two.member())
    give_back(one, two)
    equal(numbers_in(two), [2, 100])


@on_mariadb
def test_old_master_is_left_alone_if_its_log_is_purged(w):
    def has_purged():
        two.sql("FLUSH BINARY LOGS; PURGE BINARY LOGS BEFORE now() + INTERVAL 1 DAY")
        return first not in two.sql("SHOW BINARY LOGS")

    one, _, two, agent = w.pair()
    two.sql("INSERT INTO test.t VALUES (1)")
    first = two.sql("SHOW MASTER STATUS").split()[0]
    wait_for("the purge", has_purged, poll=POLL)
    two.sql("INSERT INTO test.t VALUES (2)")
    assert "fewer transactions" in agent.run("rejoin", 1, ok=False, primary=one.member())["error"]
    part, = glob.glob(two.state + "/lost/*.incomplete")
    assert "SET `id` = 2;" in Path(part).read_text(encoding="utf-8") and numbers_in(two) == [1, 2]


@on_mariadb
def test_server_that_is_killed_in_its_flashback_is_flashed_back_all_the_same(w):
    """First before any change, then when the later transaction is undone, and the earlier one waits for a lock."""
    one, _, two, _ = w.pair()
    two.sql("INSERT INTO test.t VALUES (1); INSERT INTO test.t VALUES (2)")
    two.agent.kill()
    gate = hold_log_reader(two, "--flashback")
    agent = two.start_agent(rejoin="flashback,clone")
    step = agent.begin("rejoin", 1, primary=one.member())
    wait_for("the flashback", gate.exists)
    os.kill(two.server(), signal.SIGKILL)
    gate.write_text("open", encoding="ascii")
    assert agent.done(step)["ok"]

    gate.unlink()
    two.sql("INSERT INTO test.t VALUES (3); INSERT INTO test.t VALUES (4)")
    step = agent.begin("rejoin", 1, primary=one.member())
    wait_for("the second flashback", gate.exists)
    two.lock("BEGIN; SELECT * FROM test.t WHERE id = 3 FOR UPDATE")
    gate.write_text("open", encoding="ascii")
    wait_for("half of it", lambda: two.sql(
        "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED; SELECT id FROM test.t") == "3", poll=POLL)
    os.kill(two.server(), signal.SIGKILL)
    assert agent.done(step)["ok"]
    equal(numbers_in(two), [])
    assert has_told(agent, "the flashback was interrupted") and not has_told(agent, "new copy")
