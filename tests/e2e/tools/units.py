"""Stands in for systemd on the bus of a test: the file FOLDER/UNIT has the state of a unit.
If the script FOLDER/load-state exists, it prints the LoadState. Orders are accepted, and have no effect.

    units.py BUS FOLDER"""

import pathlib
import re
import subprocess
import sys

from jeepney import HeaderFields, MessageType, message_bus, new_error, new_method_return
from jeepney.io.blocking import open_dbus_connection

bus = open_dbus_connection(sys.argv[1], auth_timeout=30)
bus.send_and_get_reply(message_bus.RequestName("org.freedesktop.systemd1"))
print("ready", flush=True)
script = pathlib.Path(sys.argv[2], "load-state")
while True:
    call = bus.receive()
    if call.header.message_type != MessageType.method_call:
        continue
    method = call.header.fields[HeaderFields.member]
    if method != "Get":
        bus.send(new_method_return(call, "o", ("/job/1",)) if method == "StartUnit" else new_method_return(call))
        continue
    if call.body[0] != "org.freedesktop.systemd1.Unit":
        bus.send(new_error(call, "org.freedesktop.DBus.Error.UnknownObject"))
        continue
    label = call.header.fields[HeaderFields.path].removeprefix("/org/freedesktop/systemd1/unit/")
    unit = pathlib.Path(sys.argv[2], re.sub("_(..)", lambda m: chr(int(m[1], 16)), label))
    active, load = (unit.read_text(), "loaded") if unit.exists() else ("inactive", "not-found")
    if call.body[1] == "LoadState" and script.exists():
        load = subprocess.check_output(["sh", script], text=True).strip()
    properties = {"org.freedesktop.systemd1.Unit": {"ActiveState": active, "LoadState": load}}
    bus.send(new_method_return(call, "v", (("s", properties[call.body[0]][call.body[1]]),)))
