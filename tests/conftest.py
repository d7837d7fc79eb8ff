"""Loads the project's pytest plugins. tests/README.md explains how to run and write tests."""

import os

import environment

pytest_plugins = ["harness.isolation", "harness.journal", "harness.labs", "harness.alerts", "harness.selection",
                  "harness.summary", "harness.tiers"]

environment.clean()

# Some tests run make, which must not inherit the options and the job server of the make that runs pytest.
for name in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL"):
    os.environ.pop(name, None)
