"""Debian's Prometheus and Nagios on the client's machine of a lab, with the files that failoverd installs for them."""

import json
import os
import re
import shutil
import time
from pathlib import Path

from expect import equal, run, wait_for

NAGIOS = """cfg_file={share}/nagios.cfg
cfg_file={dir}/objects.cfg
log_file={dir}/log
lock_file={dir}/lock
object_cache_file={dir}/cache
status_file={dir}/status
temp_file={dir}/temp
temp_path={dir}
check_result_path={dir}
query_socket={dir}/query
command_file={dir}/commands
service_perfdata_file={dir}/results
service_perfdata_file_template=$HOSTNAME$ $SERVICEDESC$ $SERVICESTATE$ $SERVICEPERFDATA$
process_performance_data=1
check_external_commands=1
execute_service_checks=0
check_for_updates=0
check_workers=1
retain_state_information=0
use_syslog=0
nagios_user=nagios
nagios_group=nagios
"""


def define(kind, **fields):
    return "define %s {\n%s}\n" % (kind, "".join("%s %s\n" % field for field in fields.items()))


class Nagios:
    """@modes: the options of each. It checks when it is told to."""

    def __init__(self, lab, share, modes):
        self.dir = Path(lab.dir, "nagios")
        self.dir.mkdir()
        shutil.chown(self.dir, "nagios")
        objects = [define("command", command_name="nothing", command_line="/bin/true"),
                   define("contact", contact_name="nobody", host_notification_commands="nothing",
                          service_notification_commands="nothing")]
        objects += [define("host", host_name=n.name, address=n.address, max_check_attempts=1)
                    for n in lab.nodes.values()]
        objects += [define("service", host_name="*", service_description=mode, max_check_attempts=1,
                           check_command="check_failoverd!%s!%s" % (mode, options)) for mode, options in modes.items()]
        (self.dir / "objects.cfg").write_text("".join(objects))
        (self.dir / "main.cfg").write_text(NAGIOS.format(dir=self.dir, share=share))
        run("nagios4", "-v", str(self.dir / "main.cfg"))
        lab.follow_program(lab.client, "nagios4", str(self.dir / "main.cfg"))
        wait_for("Nagios", lambda: "command file worker" in (self.dir / "log").read_text(), poll=0.1)

    def state(self, node, mode):
        """By a check that it makes now."""
        def results():
            return re.findall(r"^%s %s (\w+)" % (node.name, mode), (self.dir / "results").read_text(), re.M)

        before, at = len(results()), time.time()
        commands = os.open(self.dir / "commands", os.O_WRONLY | os.O_NONBLOCK)
        os.write(commands, ("[%d] SCHEDULE_FORCED_SVC_CHECK;%s;%s;%d\n" % (at, node.name, mode, at)).encode())
        os.close(commands)
        return wait_for("a result in Nagios", lambda: results()[before:], poll=0.1)[-1]


class Prometheus:
    def __init__(self, lab, share):
        self.lab = lab
        config = Path(lab.dir, "prometheus.yml")
        targets = [{"targets": [n.address + ":4001"], "labels": {"instance": n.name}} for n in lab.nodes.values()]
        config.write_text(json.dumps({"global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
                                      "rule_files": [share + "/prometheus-alerts.yml"],
                                      "scrape_configs": [{"job_name": "failoverd", "static_configs": targets}]}))
        run("promtool", "check", "config", str(config))
        lab.follow_program(lab.client, "prometheus", "--config.file", str(config), "--storage.tsdb.path",
                           lab.dir + "/tsdb", "--web.listen-address", "127.0.0.1:9090")

    def query(self, expression):
        """The series that it yields now, or None while Prometheus starts."""
        text = run("ip", "netns", "exec", self.lab.client, "curl", "-s", "--noproxy", "*", "--data-urlencode",
                   "query=" + expression, "http://127.0.0.1:9090/api/v1/query", check=False)
        if not text.startswith("{"):
            return None
        answer = json.loads(text)
        equal(answer.get("error"), None, expression)
        return answer["data"]["result"]

    def shows(self, expression):
        return wait_for(expression, lambda: self.query(expression), poll=0.3)

    def alerts(self, *names):
        """Pending counts: the minutes until they fire are Prometheus's business."""
        for name in names:
            self.shows('ALERTS{alertname="Failoverd%s"}' % name)
