"""A healthy PostgreSQL pair, as check_failoverd, Nagios, Prometheus and Grafana's board see it."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from expect import check, equal, run, wait_for
from lab import SERVICE
from monitoring.watched import MODES, ROOT, can_failover, configured

pytestmark = pytest.mark.needs("curl", "prometheus", "nagios4-core")


@pytest.mark.own_lab
def test_all_is_green_at_first(lab):
    for mode in MODES:
        lab.turns(lab.db2, mode, "OK")
    equal(lab.nagios.state(lab.db2, "cluster"), "OK")
    equal((can_failover(lab.witness), can_failover(lab.witness, "nothing")), (0, 2))
    check("FAILOVERD OK" in lab.db1.ctl("check", "cluster", "-c", "1:"), "failoverctl check")
    check("with -w '1:' -c '0:'" in lab.db1.ctl("check", "cluster", "-v"), "-v shows no thresholds")
    equal(lab.plugin(lab.db1, "cluster", "-H", "localhost", "-p", "4001")[0], "OK")
    check("it is the master" in lab.db2.ctl("why-not", SERVICE), "why-not")
    lab.prometheus.shows("sum(failoverd_can_failover) == 3")
    # The two that are left out depend on the machine that runs the test.
    lab.prometheus.shows('absent(ALERTS{alertname!~"FailoverdStalls|FailoverdDiskFills"})')


def test_wrong_usage_is_unknown(lab):
    for words, said in (("", "usage"), ("lag --to db1", "usage"), ("lag -x", "usage"), ("lags", "last-failover"),
                        ("lag -w 9:1", "-w takes"), ("disk -c 5s", "-c takes"), ("lag nothing", "unknown service"),
                        ("lag -p 99999", "99999"), ("lag --timeout-result red", "red"), ("lag -p 9", "no answer")):
        state, line = lab.plugin(lab.db1, "-H", "127.0.0.1", *words.split())
        check(state == "UNKNOWN" and said in line, "%s: %s" % (words, line))


def test_percentages_mean_what_they_do_for_check_disk(lab):
    for warning, expected in (("100%", "WARNING"), ("0%", "OK"), ("0:100%", "OK"), ("@100%", "WARNING"), ("100", "OK")):
        state, line = lab.plugin(lab.db1, "-H", "127.0.0.1", "disk", "-w", warning, "-c", "0%")
        check(state == expected, "-w %s: %s" % (warning, line))


def test_metrics_are_well_formed_and_true(lab):
    for node in lab.nodes.values():
        text = run(*node.inside("curl", "-sf", "--noproxy", "*", "http://127.0.0.1:4001/metrics"))
        equal(run("promtool", "check", "metrics", input=text), "")
        equal("patroni_" in text, node is lab.db1, "Patroni's names on " + node.name)
    version, started, lsn = lab.db1.sql("SELECT current_setting('server_version_num'), extract(epoch FROM "
                                        "pg_postmaster_start_time()), pg_current_wal_flush_lsn() - '0/0'").split("|")
    lab.prometheus.shows('patroni_primary{scope="orders", name="db1"} == 1 and patroni_replica == 0 and '
                         "patroni_postgres_server_version == %s and abs(patroni_postmaster_start_time - %s) < 30 and "
                         "patroni_xlog_location >= %s and time() - patroni_dcs_last_seen < 30"
                         % (version, started, lsn))
    with configured(lab, """check "web" { plugin = "echo 'OK|time=0.25s;1;2'" }"""):
        lab.prometheus.shows('failoverd_check_value{check="web", label="time", unit="s"} == 0.25')


def test_answers_match_the_openapi_file(lab):
    """Also fails for a field that the file does not describe."""
    jsonschema = pytest.importorskip("jsonschema", reason="needs the package python3-jsonschema")
    api = json.loads((ROOT / "docs/reference/openapi.json").read_text(),
                     object_hook=lambda o: {"additionalProperties": False, **o} if "properties" in o else o)

    def answers(node, path, responses):
        body, status = run(*node.inside("curl", "-s", "--noproxy", "*", "-w", "\n%{http_code}",
                                        "http://127.0.0.1:4001" + path)).rsplit("\n", 1)
        schema = content(responses.get(status, responses["default"]))["application/json"]["schema"]
        validator = jsonschema.Draft202012Validator({**schema, "components": api["components"]})
        equal([(e.json_path, e.message) for e in validator.iter_errors(json.loads(body))], [], path)
        return status in responses

    def content(response):
        name = response.get("$ref", "").split("/")[-1]
        return api["components"]["responses"].get(name, response).get("content", {})

    asked = []
    for template, item in api["paths"].items():
        path = template.replace("{service}", SERVICE).replace("{check}", "replica").replace("{key}", "_failoverd")
        responses = item.get("get", {}).get("responses", {})
        if "{" in path or "202" in responses or "application/json" not in content(responses.get("200", {})):
            continue
        wait_for(path, lambda: any([answers(node, path, responses) for node in lab.nodes.values()]))
        asked.append(path)
    check(len(asked) > 30, "too few routes: %s" % asked)


def test_with_access_control_the_plugin_needs_a_token(lab):
    token = Path(lab.dir, "token")
    token.write_text(subprocess.check_output(lab.db1.inside(lab.build + "/failoverctl", "-c", lab.db1.conf, "token",
                                                            "add", "monitoring", "read"), text=True))
    lab.prometheus.shows("count(failoverd_access_refused_total) == 3")
    lab.db1.ctl("auth", "enable")
    words = ("two-masters", "-H", lab.db1.address)
    check("401" in lab.plugin(lab.db2, *words)[1], "served without a token")
    equal(lab.plugin(lab.db2, *words, "--token-file", str(token))[0], "OK")
    lab.db1.ctl("auth", "disable")
    lab.prometheus.alerts("RequestsRefused")


@pytest.mark.own_lab
def test_a_switchover_is_no_failover(lab):
    lab.turns(lab.witness, "service", "OK")
    lab.witness.ctl("switchover", SERVICE)
    lab.prometheus.shows('count(failoverd_failovers_total{reason="handover"} >= 1) == 3')
    lab.turns(lab.witness, "last-failover", "OK")
    lab.turns(lab.witness, "service", "OK")


@pytest.mark.long
def test_every_panel_of_the_board_has_data(lab):
    text = Path(lab.share, "grafana-dashboard.json").read_text()
    board = json.loads(text.replace("$cluster", "lab").replace("$service", SERVICE))
    for variable in board["templating"]["list"]:
        if variable["type"] == "query":
            selector, label = re.fullmatch(r"label_values\((.+), (\w+)\)", variable["query"]).groups()
            equal({series["metric"][label] for series in lab.prometheus.shows(selector)},
                  {{"cluster": "lab", "service": SERVICE}[variable["name"]]})
    for panel in board["panels"]:
        for target in panel["targets"]:
            lab.prometheus.shows(target["expr"])
