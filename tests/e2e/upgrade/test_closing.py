"""A plain cluster of 1.2 with HAProxy and Prometheus closes itself in its rolling upgrade, unnoticed by its clients."""

import json
import re
import signal
from pathlib import Path

import pytest

import stranger
from earlier import OLDEST_MEMBER, build_of
from expect import check, equal, now, run, wait_for
from lab import SERVICE, Lab
from observer import PATIENT, Observer
from pairlab import Journal
from synclab import wait_protected

CLIENT = "10.77.0.50"


@pytest.fixture(scope="module")
def release_1_2():
    return build_of(OLDEST_MEMBER)


class Prometheus:
    def __init__(self, lab):
        self.lab, self.config = lab, Path(lab.dir, "prometheus.yml")
        self.write({})
        self.program = lab.follow_program(lab.client, "prometheus", "--config.file", str(self.config),
                                          "--storage.tsdb.path", lab.dir + "/tsdb")

    def write(self, options):
        job = dict(options, job_name="failoverd",
                   static_configs=[{"targets": [n.address + ":4001" for n in self.lab.nodes.values()]}])
        self.config.write_text(json.dumps({"global": {"scrape_interval": "1s"}, "scrape_configs": [job]}))

    def reload(self, **options):
        self.write(options)
        self.program.process.send_signal(signal.SIGHUP)

    def wait_scrapes(self, scheme):
        def results():
            text = run("ip", "netns", "exec", self.lab.client, "curl", "-s", "--noproxy", "*",
                       "127.0.0.1:9090/api/v1/targets", check=False)
            targets = json.loads(text)["data"]["activeTargets"] if text.startswith("{") else []
            return {t["lastScrape"] for t in targets if t["health"] == "up" and t["scrapeUrl"].startswith(scheme + ":")}

        before = results()
        wait_for("new scrapes by " + scheme, lambda: len(results() - before) == 3, poll=0.3)


def start_haproxy(lab):
    config = Path(lab.dir, "haproxy.cfg")
    config.write_text("global\n log stdout format raw daemon\ndefaults\n log global\n option log-health-checks\n"
                      " timeout check 10s\nlisten primary\n bind :5432\n option httpchk GET /primary\n"
                      " server db1 %s:5432 check port 4001 inter 3s\n" % lab.db1.address)
    return lab.follow_program(lab.client, "haproxy", "-db", "-f", str(config))


def upgrade(lab, node):
    journal = Journal(node)
    node.install(lab.build)
    node.stop()
    conf = Path(node.conf)
    conf.write_text(conf.read_text().replace('cluster "lab" {', 'cluster "lab" { closing_delay = 3s'))
    node.start()
    journal.wait("has caught up with the cluster")
    lab.wait_whole()


def wait_closing(node, words):
    def problems():
        said = run(*node.inside("curl", "-s", "--noproxy", "*", "127.0.0.1:4001/v1/status"))
        return [p for p in json.loads(said)["problems"] if p["code"] == "not_closed" and words in p["text"]]

    return wait_for(words, problems, poll=0.3)[0]


def stages(lab):
    return {node.ctl_json("status")["closing"]["stage"] for node in lab.nodes.values()}


@pytest.mark.needs("prometheus", "haproxy")
def test_it_stops_for_prometheus_and_ends_closed_and_synchronous(release_1_2, build, sandbox):
    with Lab(build=release_1_2, profile="cloud") as lab:
        lab.build = build
        lab.start_pair()
        prometheus, observer, since = Prometheus(lab), Observer(lab, PATIENT), now()
        servers = [node.postmaster() for node in lab.databases()]
        prometheus.wait_scrapes("http")
        upgrade(lab, lab.db1)
        upgrade(lab, lab.db2)
        haproxy = start_haproxy(lab)  # the master's own port was away for its restart
        equal(wait_closing(lab.db2, CLIENT + " (/metrics)")["severity"], "notice", "before the last upgrade")
        wait_for("the releases", poll=0.2, condition=lambda: re.findall(
            r"name=(\w+).*release=(\S+)", lab.db2.ctl("member", "list")).count(("witness", "1.2")) == 1)
        check(re.search(r"db1 .* 2\.\d+", lab.db2.ctl("status", check=False)), "status lacks the release of db1")
        upgrade(lab, lab.witness)
        wait_protected(lab.db1, [lab.db2])
        wait_for("a warning", lambda: wait_closing(lab.db1, "would cut off")["severity"] == "warning", poll=0.3)
        lab.db1.ctl("wait", "well")
        prometheus.wait_scrapes("http")
        equal(stages(lab), {"open"})

        login = {"authorization": {"credentials": lab.db1.ctl("auth", "token", "add", "prometheus", "read").strip()}}
        prometheus.reload(**login)
        wait_closing(lab.witness, "until these use https: " + CLIENT)
        prometheus.wait_scrapes("http")
        prometheus.reload(**login, scheme="https", tls_config={"ca_file": lab.db1.dir + "/lib/tls/ca.crt"})
        wait_for("all members to be closed", lambda: stages(lab) == {"closed"}, poll=0.3)
        prometheus.wait_scrapes("https")
        outside = ["ip", "netns", "exec", lab.client]
        equal(stranger.gains(outside, [n.address for n in lab.nodes.values()], SERVICE), [], "what a stranger gets")

        lab.db1.ctl("wait", "well")
        observer.wait_for_write()
        observer.check_uninterrupted(lab.db1, since)
        equal([node.postmaster() for node in lab.databases()], servers, "the servers")
        equal({re.search(r"db1 (\w+)", line).group(1) for line in haproxy.lines if "Health check" in line},
              {"succeeded"}, "HAProxy's checks")
        equal([n.name for n in lab.nodes.values() if n.ctl_json("tls", "status")["ca_key"]], ["db1", "db2"])
