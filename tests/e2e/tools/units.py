"""Stands in for systemd on the bus of a test: the file FOLDER/UNIT has the state of a unit.

    units.py BUS FOLDER"""

import pathlib
import re
import sys

from jeepney import HeaderFields, MessageType, message_bus, new_method_return
from jeepney.io.blocking import open_dbus_connection

bus = open_dbus_connection(sys.argv[1], auth_timeout=30)
bus.send_and_get_reply(message_bus.RequestName("org.freedesktop.systemd1"))
while True:
    call = bus.receive()
    if call.header.message_type != MessageType.method_call:
        continue
    label = call.header.fields[HeaderFields.path].removeprefix("/org/freedesktop/systemd1/unit/")
    unit = pathlib.Path(sys.argv[2], re.sub("_(..)", lambda m: chr(int(m[1], 16)), label))
    active, load = (unit.read_text(), "loaded") if unit.exists() else ("inactive", "not-found")
    properties = {"org.freedesktop.systemd1.Unit": {"ActiveState": active, "LoadState": load}}
    bus.send(new_method_return(call, "v", (("s", properties[call.body[0]][call.body[1]]),)))
