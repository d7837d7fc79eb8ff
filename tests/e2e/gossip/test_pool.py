"""failoverd and serf agents in one pool know the same members and tags, and pass events and queries both ways. The
serf client works against failoverd."""

import json
import re
from pathlib import Path

import pytest

from expect import check, equal, wait_for
from gossip.pool import KEY_NEW, handled, pool_of, query, serf, statuses
from lab import Follower

pytestmark = pytest.mark.needs("serf")

BOTH_POOLS = pytest.mark.parametrize("pool", ["sealed", "open"])


@BOTH_POOLS
def test_all_know_the_same_members(lab):
    pools = [pool_of(m) for m in lab.everybody()]
    equal(len(pools[0]), 5, "members")
    for machine, pool in zip(lab.everybody(), pools):
        equal(pool, pools[0], "as %s sees it" % machine.name)
    equal(pools[0]["s1"], (lab.agents[0].address + ":7946", "alive", {"role": "web", "rack": "s1"}))
    equal(pools[0]["n2"], (lab.stores[1].address + ":7946", "alive", {"role": "db", "rack": "n2"}))


def names_in(lab):
    return [machine.name for machine in lab.everybody()]


@BOTH_POOLS
def test_queries_are_answered_both_ways(lab):
    for asker, client in (lab.stores[0], "failoverctl"), (lab.agents[0], "serf"):
        equal(query(asker, client, names_in(lab), "load", "now"), {name: "load of " + name for name in names_in(lab)})


def test_a_query_ends_with_the_totals_of_what_came_in_time(lab):
    node = lab.stores[0]
    for said in node.ctl("query", "load", "--timeout", "1s"), serf(node, "query", "-timeout", "1s", "load"):
        for kind in "Ack", "Response":
            check("Total %ss: %d" % (kind, said.count(kind + " from")) in said, said)


def test_refusals_are_told_in_words(lab):
    """What would harm a serf agent, or look like an answer, is not done."""
    node, agent = lab.stores[0], lab.agents[0]
    check("are reserved" in node.ctl("query", "_serf_install-key", check_status=False), "a name of the pool")
    for words in ("query", "load", "--tag"), ("members", "--tag"):
        check("not a valid regular expression" in node.ctl(*words, "role=[", check_status=False), words)
    for words in ("-list",), ("-install", KEY_NEW):
        check("not encrypted" in serf(node, "keys", *words, status=1), words)
    equal(statuses(agent)["s1"], "alive", "the agent")


def test_members_are_found_by_their_tags(lab):
    for tag, found in (("role=db", ["n1", "n2", "n3"]), ("rack=n[12]", ["n1", "n2"]), ("a" * 20000 + "=x", [])):
        members = json.loads(lab.stores[0].ctl("members", "-o", "json", "--tag", tag))["members"]
        equal([m["name"] for m in members], found, tag[:20])


def wait_for_tags(lab, of_n2, of_s1):
    """Everybody knows them."""
    for machine in lab.everybody():
        wait_for("new tags on %s" % machine.name,
                 lambda m=machine: (pool_of(m)["n2"][2], pool_of(m)["s1"][2]) == (of_n2, of_s1), poll=0.1)


def test_tags_change_at_run_time(lab):
    lab.stores[1].ctl("tags", "--set", "rack=42", "--set", "zone=b")
    serf(lab.agents[0], "tags", "-set", "rack=43", "-delete", "role")
    wait_for_tags(lab, {"role": "db", "rack": "42", "zone": "b"}, {"rack": "43"})
    lab.stores[1].ctl("tags", "--set", "rack=n2", "--delete", "zone")
    serf(lab.agents[0], "tags", "-set", "rack=s1", "-set", "role=web")
    wait_for_tags(lab, {"role": "db", "rack": "n2"}, {"rack": "s1", "role": "web"})


def test_events_pass_both_ways(lab):
    lab.stores[0].ctl("event", "deploy", "v1.2 of ours")
    serf(lab.agents[1], "event", "deploy", "v1.3 of theirs")
    lab.stores[2].ctl("event", "--no-coalesce", "bare")
    for machine in lab.everybody():
        wait_for("events on %s" % machine.name, lambda m=machine:
                 "event=user user=deploy" in handled(m) and "event=user user=bare" in handled(m) and
                 ("| v1.2 of ours" in handled(m) or "| v1.3 of theirs" in handled(m)), poll=0.1)


def test_filters_choose_who_answers(lab):
    node, agent = lab.stores[0], lab.agents[0]
    chosen = {"by-role": ["s1", "s2"], "by-rack": ["n1", "n2"], "by-name": ["n3"]}
    query(node, "failoverctl", chosen["by-role"], "by-role", "--tag", "role=^w.b$")
    query(agent, "serf", chosen["by-rack"], "-tag", "rack=n[12]", "-relay-factor", "2", "by-rack")
    query(agent, "serf", chosen["by-name"], "-node", "n3", "by-name")
    query(agent, "serf", names_in(lab), "last")  # whoever answers this one has dealt with the others
    for name, members in chosen.items():
        equal([m.name for m in lab.everybody() if "query=" + name in handled(m)], members, name)


def test_everybody_is_reached(lab):
    for said in lab.stores[0].ctl("reachability"), serf(lab.agents[0], "reachability"):
        check("Successfully contacted all live nodes" in said, said)


def test_the_serf_client_works_against_failoverd(lab):
    node = lab.stores[0]
    shown = [sorted(json.loads(serf(m, "members", "-format=json"))["members"], key=lambda m: m["name"])
             for m in (node, lab.agents[0])]
    equal(shown[0], shown[1], "members")
    check(serf(node, "members", "-status=alive", "-tag", "role=w.*").count("\n") == 2, "filtered members")
    check("dispatched" in serf(node, "event", "by-client", "x"), "event")
    query(node, "serf", names_in(lab), "load")
    serf(node, "tags", "-set", "via=client")
    wait_for("the tag", lambda: pool_of(lab.agents[0])["n1"][2].get("via") == "client", poll=0.1)
    serf(node, "tags", "-delete", "via")
    for machine in lab.everybody():
        wait_for("the tag to go", lambda m=machine: "via" not in pool_of(m)["n1"][2], poll=0.1)
    for place in (lab.agents[0].address, "s1.pool", "s1.pool:7946"):
        check("Successfully joined" in serf(node, "join", place), "join " + place)
    check("cannot resolve nobody.pool" in serf(node, "join", "nobody.pool", status=1), "join a stranger")
    for machine in (node, lab.agents[0]):
        said = serf(machine, "query", "-timeout", "1s", "load", "x" * 1100, status=1)
        check("dispatched" not in said and "1024 bytes" in said, "a long query on %s: %s" % (machine.name, said))
    check("health_score = " in serf(node, "info"), "info")
    serf(node, "force-leave", "nobody-of-that-name")
    monitor = Follower(["ip", "netns", "exec", node.name, "serf", "monitor"])
    try:
        # Nothing tells when it listens: events are sent until one is shown.
        def shown():
            serf(node, "event", "-coalesce=false", "seen-by-monitor")
            return any("seen-by-monitor" in line for line in monitor.lines)

        wait_for("the monitor to show an event: %s" % monitor.lines, shown, poll=0.2)
    finally:
        monitor.stop()


def test_ways_are_estimated_on_both_sides(lab):
    """From here to everybody, and between two others, as the serf client asks for it and as ours does."""
    n1, n2, _, s1, s2 = lab.everybody()
    for asked in (n1, s1):
        for words in (["n1"], ["s1"], ["n2", "s2"], ["s2", "s1"], ["n3", "n2"]):
            expected = r"Estimated %s <-> %s rtt: \d+\.\d{3} ms$" % tuple((words + [asked.name])[:2])
            wait_for("%s to say: %s" % (asked.name, expected),
                     lambda a=asked, w=words, e=expected: re.match(e, serf(a, "rtt", *w, status=None)), poll=0.2)
    for ends in (["s1"], ["s2", "n3"]):
        def near(ends=ends):
            said = n2.ctl("rtt", *ends, "-o", "json", check_status=False)
            return "rtt_us" in said and 0 < json.loads(said)["rtt_us"] < 50000 and json.loads(said)

        shown = wait_for("the estimate to converge to that of neighbours", near, poll=0.5)
        equal([shown["from"], shown["to"]], (ends + ["n2"])[:2])
        check("Estimated %s <-> " % ends[0] in n2.ctl("rtt", *ends), "in words")
    check("Could not find a coordinate" in serf(n1, "rtt", "nobody", status=1), "nobody")


@pytest.mark.own_lab
def test_old_events_are_heard_by_who_asks_for_them(lab):
    node = lab.stores[0]

    def n_heard():
        return handled(node).count("user=old-news")

    serf(lab.agents[0], "event", "old-news")
    wait_for("the event", lambda: n_heard() == 1, poll=0.1)
    wait_for("the event's time on disk",
             lambda: re.search(r"^event-clock: [1-9]", Path(node.dir, "lib/gossip").read_text(), re.M), poll=0.1)
    node.kill()
    node.start()
    lab.wait_ready()
    lab.wait_pool()
    serf(node, "join", lab.agents[0].address)
    serf(node, "event", "newer")
    wait_for("a newer event", lambda: "user=newer" in handled(node), poll=0.1)
    equal(n_heard(), 1)
    serf(node, "join", "-replay", lab.agents[0].address)
    wait_for("the old event once more", lambda: n_heard() == 2, poll=0.1)
