"""Loads the project's pytest plugins. docs/contributing.md explains how to run and write tests."""

pytest_plugins = ["harness.isolation", "harness.labs", "harness.selection", "harness.summary"]
