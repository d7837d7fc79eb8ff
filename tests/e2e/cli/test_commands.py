"""The commands of failoverctl against one daemon that is the master of a virtual IP."""

import os
import pathlib
import shutil
import signal
import socket

import pytest

from expect import check, equal, wait_for
from harness.labs import shared_lab
from singlelab import MEMBER, NODE, running, wait_for_master


@shared_lab
def d(build):
    with running(build, MEMBER) as daemon:
        wait_for_master()
        yield daemon


@pytest.mark.quick
def test_who_is_master_is_one_line_for_scripts(d):
    equal(d.ctl("who-is-master"), (0, "a %s\n" % NODE, ""))
    equal(d.ctl("who-is-master", "x")[1], "a %s\n" % NODE)
    status, out, err = d.ctl("who-is-master", "y")
    equal((status, out), (2, ""))
    check("unknown service" in err, err)
    status, answer = d.ctl_json("who-is-master")
    equal((status, answer["master"], answer["address"], answer["state"]), (0, "a", NODE, "master"))


@pytest.mark.quick
def test_the_only_service_needs_no_name(d):
    for command in ("why-not", "safety", "settings", "preflight", "grants", "history", "lost", "can-failover"):
        wait_for(command + " to choose x", lambda: d.ctl(command, "--json") == d.ctl(command, "x", "-o", "json"))
    for command, rest in (("pause", "--dry-run"), ("resume", "--dry-run"), ("clone", "--dry-run"), ("cancel", ""),
                          ("promote", ""), ("verify", ""), ("why-not", "a"), ("settings", "unset work_mem"),
                          ("drill", "crash --dry-run"), ("failover", "--to b")):
        equal(d.ctl(command, *rest.split()), d.ctl(command, "x", *rest.split()))
    status, _, err = d.ctl("drill", "x")
    check(status == 2 and "too few arguments" in err, err)


@pytest.mark.quick
def test_an_unknown_service_is_answered_with_the_list(d):
    for line in ("who-is-master y", "why-not y", "history y", "safety y", "preflight y", "switchover y", "pause y",
                 "cancel y", "clone y", "settings y", "wait master y", "drill y crash", "can-failover y"):
        status, _, err = d.ctl(*line.split())
        check(status == 2 and err.count("the only service is x") == 1, line + ": " + err)
    check("the only service is x" in d.ctl("check", "lag", "y")[1], "the plugin")
    check("service is" not in d.ctl("wait", "nothing", "x")[2], "a list for another mistake")


@pytest.mark.quick
def test_one_of_several_services_must_be_named(d, tmp_path):
    path = tmp_path / "two.conf"
    path.write_text('node "a" { }\ncluster "c" { member "a" { address = "127.0.0.1" } }\n' + "".join(
        'service "s%d" { vip { address = "10.9.0.%d/24" } }\n' % (i, i) for i in (1, 2)))
    status, _, err = d.ctl("-c", str(path), "grants")
    check(status == 2 and "name one" in err and "the services are s1, s2" in err, err)


@pytest.mark.quick
def test_a_service_may_be_named_like_an_argument(d, tmp_path):
    """No member runs at that port, so a command line that is understood ends with 3, and another with 2."""
    path = tmp_path / "set.conf"
    path.write_text('node "a" { }\ncluster "c" { member "a" { address = "127.0.0.1"  api_port = 1 } }\n'
                    'service "set" { vip { address = "10.9.0.1/24" } }\n')
    for line, status in (("set", 3), ("set set a=b", 3), ("unset a", 3), ("unset", 2)):
        equal(d.ctl("-c", str(path), "settings", *line.split())[0], status)


@pytest.mark.quick
def test_groups_and_words_are_other_spellings(d):
    equal(d.ctl("kv", "set", "/spelling", "new")[0], 0)
    for new, old in (("kv get /spelling", "get /spelling"), ("auth token list", "token list"), ("help", "--help"),
                     ("help gossip rtt", "rtt --help"), ("version", "--version")):
        equal(d.ctl(*new.split()), (0, d.ctl(*old.split())[1], ""))
    equal(d.ctl("kv", "rm", "/spelling")[0], 0)
    equal(d.ctl("kv"), (2, "", d.ctl("help", "kv")[1]))


def test_status_is_a_table_and_json(d):
    status, out, _ = d.ctl("status")
    equal(status, 0, out)
    check("leader" in out and "Service x: master a" in out and "All is well" in out, out)
    check("\033" not in out, "no colours in a pipe")
    status, answer = d.ctl_json("status")
    equal((status, answer["problems"]), (0, []))
    d.ctl("pause", "x")
    status, out, _ = d.ctl("status")
    equal(status, 1)
    check(out.startswith("x is served by a.\n\n1 warning.\nwarning: service x is paused"), out)
    equal(d.ctl("resume", "x")[1], "x is resumed\n")
    equal(d.ctl("status")[0], 0)


@pytest.mark.quick
def test_the_command_line_explains_itself(d):
    equal(d.ctl("--help")[0], 0)
    status, _, err = d.ctl("swithcover", "x")
    equal(status, 2)
    check('did you mean "switchover"?' in err, err)
    equal(d.ctl()[0], 2)
    equal([d.ctl("status", *words)[0] for words in (["x"], ["y"], ["x", "x"])], [0, 2, 2])
    equal(d.ctl("status", "--to", "a")[0], 2)
    equal(d.ctl("-o", "xml", "status")[0], 2)
    equal(d.ctl("failover", "x", "--to", "a")[0], 4, "nobody said yes")
    equal(d.ctl("failover", "x")[0], 2)
    equal(d.ctl("bootstrap", "x")[0], 2)
    equal(d.ctl("bootstrap", "x", "--initdb")[0], 4)
    equal(d.ctl("clone", "x")[0], 4)
    equal(d.ctl("-c", "/nonexistent", "status")[0], 2)
    equal(d.ctl("--endpoint", "127.0.0.1:4001", "status")[0], 0)
    equal(d.ctl("--endpoint", "127.0.0.1:4002", "status")[0], 3)


def test_the_engine_has_a_name_and_survives_a_hangup_sent_by_name(d):
    engine = d.engine()
    equal(pathlib.Path("/proc/%d/comm" % engine).read_text(), "failoverd-engin\n")
    os.kill(engine, signal.SIGHUP)
    equal(d.ctl("who-is-master")[0], 0)
    equal(d.engine(), engine)


def test_a_switchover_to_the_master_is_refused(d):
    status, _, err = d.ctl("switchover", "x", "--to", "a")
    equal(status, 4, err)
    check("already" in err, err)
    status, _, err = d.ctl("switchover", "x")
    equal(status, 4, "a second order is answered as well: " + err)


def test_why_not_and_history_give_reasons(d):
    status, out, _ = d.ctl("why-not", "x")
    equal(status, 0)
    check(out.startswith("a "), out)
    equal(d.ctl("why-not", "x", "b")[0], 2)
    status, answer = d.ctl_json("history")
    equal((status, answer["service"], answer["history"][0]["node"]), (0, "x", "a"))
    equal(d.ctl("history", "x")[1].split()[:6], ["TIME", "EVENT", "NODE", "EPOCH", "OUTAGE", "DETAILS"])
    equal(d.ctl("lost", "--acknowledge")[:2], (0, "there is nothing to acknowledge\n"))
    wait_for("the audit line", lambda: "/lost/acknowledge" in d.ctl("history", "--audit")[1], poll=0.1)
    check("/lost/acknowledge" not in d.ctl("history")[1], "an audit line that nobody has asked for")


@pytest.mark.quick
def test_keys_by_command(d):
    equal(d.ctl("set", "ctl/a", "two words & more")[0], 0)
    equal(d.ctl("get", "/ctl/a"), (0, "two words & more\n", ""))
    d.ctl("set", "ctl/sub/b", "1", "--ttl", "100")
    equal(d.ctl("ls", "-p", "ctl")[1], "/ctl/a\n/ctl/sub/\n")
    equal(d.ctl("ls", "ctl", "--recursive")[1], "/ctl/a\n/ctl/sub\n/ctl/sub/b\n")
    equal(d.ctl("get", "ctl")[0], 1)
    equal(d.ctl("rm", "ctl")[0], 1)
    equal(d.ctl("rm", "ctl", "--recursive")[0], 0)
    equal(d.ctl("get", "ctl/a")[0], 1)
    equal(d.ctl_json("set", "ctl", "x")[1]["action"], "set")


@pytest.mark.needs("postgresql-common")
@pytest.mark.parametrize("password, words", [(r"a\:b\\", " is usable"), ("a:b", ":2: a colon cuts the password short"),
                                             (r"a\\:b", ":2: a colon"), ("ab ", ":2: the password ends with white")])
def test_slips_in_a_password_file_are_named(d, password, words):
    passfile, conf = pathlib.Path(d.dir, "pgpass"), pathlib.Path(d.dir, "passfile.conf")
    passfile.write_text("# a:b:c:d:e:f\n*:*:*:failoverd:%s\r\n" % password)
    passfile.chmod(0o600)
    shutil.chown(passfile, "postgres")
    conf.write_text('node "a" { }\ncluster "t" { member "a" { address = "%s" } }\n'
                    'service "y" { postgres { data_dir = "%s/pg" passfile = "%s" } }\n' % (NODE, d.dir, passfile))
    out = "".join(d.ctl("-c", str(conf), "config", "check")[1:])
    check(str(passfile) + words in out, out)


def test_the_configuration_is_checked_without_a_daemon(d):
    status, out, err = d.ctl("config", "check")
    equal(status, 0)
    check("is valid" in out and "warning" in err, "a lone member is warned of")
    check("ok  no port is in use by another program" in out, out)
    other = os.path.join(d.dir, "other.conf")
    pathlib.Path(other).write_text('node "a" { }\ncluster "t" { member "a" { address = "%s"  api_port = 7555 } }\n'
                                   'service "y" { vip { address = "10.9.8.7"  interface = "eth77" } }\n'
                                   'service "z" { mysql { stop_command = "/no/such/program x" } }\n' % NODE)
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 7555))
        taken.listen()
        status, out, _ = d.ctl("-c", other, "config", "check")
        equal(status, 0, "what is wrong with the machine does not make the file a bad one")
        check("!   y: interface eth77 for 10.9.8.7 does not exist" in out, out)
        check("!   port 7555 (clients) is in use by python3" in out, out)
        check("!   z: stop_command: /no/such/program does not exist" in out, out)
    check("This machine" not in d.ctl("config", "check", other)[1], "a file for another machine")
    dumped = os.path.join(d.dir, "dumped.conf")
    pathlib.Path(dumped).write_text(d.ctl("config", "dump")[1])
    equal(d.ctl("config", "dump", dumped)[1], pathlib.Path(dumped).read_text(), "dumps the same")
    bad = os.path.join(d.dir, "bad.conf")
    pathlib.Path(bad).write_text('node "a" { }\ncluster "t" { membr "a" { } }\n')
    status, _, err = d.ctl("config", "check", bad)
    equal(status, 1)
    check("bad.conf:2: error:" in err, err)
    equal(d.ctl_json("config", "check", bad)[1]["error"]["line"], 2)
    equal(d.ctl("config", "burn")[0], 2)
