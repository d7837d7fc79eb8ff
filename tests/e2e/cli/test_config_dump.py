"""What scripts read from "failoverctl config dump", and that its output means the same as the original."""

import os
import shutil

import pytest

from expect import check, equal, run

pytestmark = pytest.mark.quick

CLUSTER = """node "a" { %s }
cluster "c" {
  member "a" { address = "127.0.0.1" }
  member "b" { address = "127.0.0.2" }
  member "w" { address = "127.0.0.3"  role = witness }
}
service "x" { %s  vip { address = "127.0.0.100"  interface = "lo" } }
"""


@pytest.fixture
def dump(build, tmp_path):
    """Dumps a configuration with a failoverctl whose prefix is tmp_path."""
    os.mkdir(tmp_path / "bin")
    program = shutil.copy(build + "/failoverctl", tmp_path / "bin")

    def dumped(text):
        (tmp_path / "failoverd.conf").write_text(text)
        return run(program, "config", "dump", str(tmp_path / "failoverd.conf"))
    return dumped


def values(dumped, key):
    return [line.partition(" = ")[2] for line in dumped.splitlines() if line.lstrip().startswith(key + " = ")]


@pytest.mark.parametrize("given", ["", 'members = { "b", "a" }', 'members = { "*" }'])
def test_it_names_the_members_of_a_service(dump, given):
    dumped = dump(CLUSTER % ("", given))
    equal(values(dumped, "members"), ['{ "a", "b" }'])
    equal(dump(dumped), dumped, "the dump of the dump")


@pytest.mark.parametrize("given, shown", [("", '{ "a", "b", "c" }'), ('members = { "a", "b" }', '{ "a", "b" }')])
def test_a_dumped_service_is_open_to_new_members_if_the_original_was(dump, given, shown):
    dumped = dump(CLUSTER % ("", given))
    grown = dumped.replace('cluster "c" {', 'cluster "c" { member "c" { address = "127.0.0.4" }')
    check(grown != dumped, dumped)
    equal(values(dump(grown), "members"), [shown])


def test_the_dump_of_a_full_cluster_loads(dump):
    more = "".join('member "m%d" { address = "127.0.1.%d" }\n' % (n, n) for n in range(1, 7))
    dumped = dump((CLUSTER % ("", "")).replace("role = witness }", "}\n" + more))
    equal(values(dumped, "members")[0].count(","), 8)
    equal(dump(dumped), dumped, "the dump of the dump")


def test_it_names_the_directory_of_the_agents(dump, tmp_path):
    equal(values(dump(CLUSTER % ("", "")), "libexec_dir"), ['"%s/libexec/failoverd"' % tmp_path.resolve()])
    equal(values(dump(CLUSTER % ('libexec_dir = "/opt/agents"', "")), "libexec_dir"), ['"/opt/agents"'])
