"""The Ansible role, as far as it can be judged without machines."""

import json
import shutil
from pathlib import Path

import pytest

from expect import run
from package.deb import ROOT, plain_environment

ROLE = Path(ROOT, "packaging/ansible/roles/failoverd")


@pytest.fixture
def folder(tmp_path):
    """A copy, because the tools leave caches."""
    return shutil.copytree(ROLE.parent.parent, tmp_path / "ansible")


def run_in(folder, *command):
    environment = plain_environment() | {"HOME": str(folder.parent), "LANG": "C.UTF-8", "PATH": "/usr/bin:/bin"}
    return run(*command, cwd=folder, env=environment, input="", timeout=500)


@pytest.mark.busy
@pytest.mark.needs("ansible-lint")
def test_the_role_passes_ansible_lint(folder):
    run_in(folder, "ansible-lint", "--offline", "--strict", "--profile", "production", "site.yml", "roles/failoverd")


def test_the_role_has_the_manuals_settings_for_mariadb():
    def settings(path):
        return [line for line in path.read_text().splitlines() if line and not line.startswith("#")]

    assert settings(ROLE / "files/mariadb.cnf") == settings(Path(ROOT, "docs/examples/mariadb.cnf"))


@pytest.mark.busy
@pytest.mark.needs("ansible-core")
@pytest.mark.parametrize("database, path", [("postgresql", "/var/lib/pgsql/15/data"),
                                            ("mariadb", "/var/lib/mysql/mysql.sock")])
def test_the_configuration_for_rpm_systems_loads_with_its_values_intact(build, folder, database, path):
    result = str(folder / "failoverd.conf")
    variables = {"ansible_facts": {"os_family": "RedHat"}, "ansible_python_interpreter": "/usr/bin/python3",
                 "failoverd_database": database, "failoverd_service_options": {"members": ["db1", "db2"]},
                 "failoverd_member_options": {"api_port": 4011},
                 "failoverd_database_options": {"keep_diverged": False, "sslrootcert": r'/a "b" \c ${d}'}}
    run_in(folder, "ansible", "witness", "-c", "local", "-m", "template", "-a",
           "src=roles/failoverd/templates/failoverd.conf.j2 dest=" + result,
           "-e", "@roles/failoverd/defaults/main.yml", "-e", "@roles/failoverd/vars/main.yml",
           "-e", json.dumps(variables))
    dump = " ".join(run(build + "/failoverctl", "config", "dump", result).split())
    for expected in path, "api_port = 4011", "keep_diverged = false", '{ "db1", "db2" }', r'"/a \"b\" \\c \${d}"':
        assert expected in dump
