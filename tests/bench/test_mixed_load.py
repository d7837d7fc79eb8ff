"""Half a minute of "make mixed-load", with fewer keys, and without its bound on speed."""

import os
import subprocess
import sys

import pytest


@pytest.mark.long
@pytest.mark.timing
def test_mixed_load_costs_no_service_its_master(build, sandbox, pytestconfig):
    script = os.path.join(os.path.dirname(__file__), "mixed-load.py")
    subprocess.run([sys.executable, script, "--build", build, "--minutes", "0.5", "--keys", "50000", "--within", "inf"],
                   env=dict(os.environ, PYTHONPATH=os.pathsep.join(map(str, pytestconfig.getini("pythonpath")))),
                   check=True)
