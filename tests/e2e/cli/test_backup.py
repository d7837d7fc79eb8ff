"""How "failoverctl backup" writes its file. The test plays the member."""
import http.server
import json
import threading

import pytest

from expect import equal, run


@pytest.mark.quick
def test_backup_is_on_disk_when_the_command_ends(build, tmp_path):
    snapshot, backup, syncs = (tmp_path / name for name in ("snapshot", "backup", "syncs"))

    class Member(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps({"file": str(snapshot)}).encode())

    snapshot.write_text("keys")
    syncs.touch()
    with http.server.HTTPServer(("127.0.0.1", 0), Member) as member:
        threading.Thread(target=member.handle_request, daemon=True).start()
        run("env", f"LD_PRELOAD={build}/e2e/shim-syncs.so", f"SHIM_SYNCS={syncs}", f"{build}/failoverctl",
            "--endpoint", f"http://127.0.0.1:{member.server_port}", "backup", str(backup))
    equal([line.split(" ", 1)[1] for line in syncs.read_text().splitlines()],
          [f"sync {backup}.part", f"rename {backup}", f"sync {tmp_path}"], "the calls")
