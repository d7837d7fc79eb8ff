"""A system bus of the lab's own, on which tools/units.py answers for systemd."""

import pathlib

from expect import wait_for

UNITS = str(pathlib.Path(__file__).parent / "tools/units.py")
BUS = """<busconfig><listen>%s</listen><policy context="default">
<allow user="*"/><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>"""


def start_systemd_mock(lab):
    """Returns the value for DBUS_SYSTEM_BUS_ADDRESS."""
    bus = "unix:path=%s/bus" % lab.dir
    pathlib.Path(lab.dir, "bus.conf").write_text(BUS % bus)
    daemon = lab.follow_program(lab.client, "dbus-daemon", "--print-address", "--config-file", lab.dir + "/bus.conf")
    wait_for("the bus", lambda: any(line.startswith(bus) for line in daemon.lines), poll=0.1)
    units = lab.follow_program(lab.client, "/usr/bin/python3", UNITS, bus, lab.dir)
    wait_for("the stand-in for systemd", lambda: any(line.startswith("ready") for line in units.lines), poll=0.1)
    return bus
