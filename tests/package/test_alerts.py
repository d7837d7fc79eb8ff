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


def test_a_critical_problem_raises_one_critical_alert(tmp_path):
    codes = re.findall(r"^## `([a-z_]+)`$", (ROOT / "docs/reference/problems.md").read_text(), re.MULTILINE)
    assert "commit_fails" in codes
    path = tmp_path / "cases.yml"
    path.write_text(json.dumps({"rule_files": [str(ROOT / "packaging/monitoring/prometheus-alerts.yml")],
                                "evaluation_interval": "30s",
                                "tests": [case(code) for code in codes + ["of_a_later_version"]]}))
    result = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
