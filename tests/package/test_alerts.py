"""The shipped alert rules, evaluated by Prometheus's own tool."""
import json
import pathlib
import re
import subprocess

import pytest

pytestmark = pytest.mark.needs("prometheus")

ROOT = pathlib.Path(__file__).resolve().parents[2]


def case(code):
    member = 'cluster="c", instance="db1"'
    series = ['failoverd_problem{%s, code="%s", severity="critical", service="s", node="db1"}' % (member, code),
              'failoverd_problems{%s, severity="critical"}' % member,
              'failoverd_build_info{%s, node="db1"}' % member]
    if code not in ("no_quorum", "removed"):
        series.append("failoverd_raft_has_leader{%s}" % member)
    count = 'count(ALERTS{alertstate="firing", severity="critical"}) # ' + code  # promtool prints it on failure
    return {"interval": "30s",
            "input_series": [{"series": name, "values": "1+0x10"} for name in series],
            "promql_expr_test": [{"expr": count, "eval_time": "3m", "exp_samples": [{"labels": "{}", "value": 1}]}]}


def evaluate(folder, cases):
    path = folder / "cases.yml"
    path.write_text(json.dumps({"rule_files": [str(ROOT / "packaging/monitoring/prometheus-alerts.yml")],
                                "evaluation_interval": "30s", "tests": cases}))
    result = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr


def test_a_critical_problem_raises_one_critical_alert(tmp_path):
    codes = re.findall(r"^## `([a-z_]+)`$", (ROOT / "docs/reference/problems.md").read_text(), re.MULTILINE)
    assert "commit_fails" in codes
    evaluate(tmp_path, [case(code) for code in codes + ["of_a_later_version"]])


def story(series, values, **alerts_by_minute):
    """One member's @series has one of the @values in each minute. An alert of None means that none fires."""
    def expect(minute, alert):
        return {"expr": 'count by (alertname, service) (ALERTS{alertstate="firing"})', "eval_time": minute[1:] + "m",
                "exp_samples": [{"labels": '{alertname="Failoverd%s", service="s"}' % alert, "value": 1}] * bool(alert)}

    return {"interval": "1m",
            "input_series": [{"series": 'failoverd_%s cluster="c", service="s"}' % series, "values": values}],
            "promql_expr_test": [expect(minute, alert) for minute, alert in alerts_by_minute.items()]}


def test_a_loss_alerts_until_it_is_acknowledged_and_a_crash_for_a_while(tmp_path):
    evaluate(tmp_path, [
        story("unacknowledged_losses{", "0 1x90 0", m0=None, m1="CommitsLost", m91="CommitsLost", m92=None),
        story("unacknowledged_possible_losses{", "1 0 1x90 0", m0=None, m4="LossUnknown", m92="LossUnknown", m93=None),
        story("last_crash_timestamp_seconds{", "_ 60x20", m0=None, m1="Crashed", m15="Crashed", m17=None),
        story('problem{code="repeated_crashes", severity="notice",', "1 stale", m0="CrashesRepeat", m1=None)])
