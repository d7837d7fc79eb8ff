"""The clouds' official clients judge the stand-ins. The checks are in judges.py, which cannot be imported before
those clients have been fetched."""

import importlib

import pytest


@pytest.mark.parametrize("judge, provider", [
    ("hcloud_agrees", "hetzner"), ("pydo_agrees", "digitalocean"), ("google_agrees_on_aliases", "gcp-alias"),
    ("google_agrees_on_routes", "gcp-route"), ("azure_agrees", "azure-ip")])
def test_official_client(b, cloud, judge):
    getattr(importlib.import_module("cloud.judges"), judge)(b, cloud)
