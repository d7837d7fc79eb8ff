"""Fixtures for the tests of failoverd-cloud. Every test here runs under the seal of seal.py."""

import os
import subprocess
import tempfile

import pytest

from cloud import neutrons, seal
from cloud.rig import Bench
from harness import init
from harness.labs import shared_lab


@pytest.fixture(scope="module")
def packages():
    """Makes moto and the clouds' clients importable."""
    if not init.is_isolated():
        pytest.skip("needs root")
    try:
        folder = seal.fetch_packages()
    except subprocess.CalledProcessError as error:
        pytest.skip("needs python3-venv and the packages in tests/cloud/requirements.txt: " + error.stderr[-300:])
    with seal.importing_from(folder):
        yield


@shared_lab
def folder(packages):
    """A temporary folder in a sealed sandbox. The tests of a file share it, and with it the servers of OpenStack."""
    home = tempfile.mkdtemp()
    with seal.sealed(home):
        try:
            yield home
        finally:
            neutrons.Installation.cache_clear()


@pytest.fixture
def b(build, folder, provider):
    if provider == "openstack" and not os.path.isdir(neutrons.ROOT):
        pytest.skip('needs keystone and neutron, which "make emulators" unpacks')
    with Bench(build, folder, provider) as made:
        yield made


@pytest.fixture
def cloud(b):
    return b.cloud
