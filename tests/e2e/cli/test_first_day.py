"""The mistakes of a first day, and what "config check" and the guided set-up say about them. Nothing here starts."""

import os
import subprocess

import pytest

pytestmark = [pytest.mark.quick, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

FILE = """node "%s" { data_dir = "DIR/data"  run_dir = "DIR/run"  user = root }
cluster "c" {
  member "db1" { address = "10.0.0.1" }
  member "db2" { address = "10.0.0.2" }
  member "witness" { address = "10.0.0.3"  role = witness }
}
service "web" { vip { address = "10.0.0.100" }  %s }
"""

# This machine is 10.0.0.2. Another host on its network has the addresses in $NEIGHBOUR.
NETWORK = """
mount -t tmpfs tmpfs /run
[ ! -d /var/lib/failoverd ] || mount -t tmpfs tmpfs /var/lib/failoverd
ip netns add other
ip link add eth0 type veth peer name eth0 netns other
ip address add 10.0.0.2/24 dev eth0
for address in $NEIGHBOUR; do ip -n other address add $address/24 dev eth0; done
ip link set lo up; ip link set eth0 up; ip -n other link set eth0 up
until ip link show eth0 | grep -q 'state UP' && ip -n other link show eth0 | grep -q 'state UP'; do sleep 0.01; done
exec "$@"
"""


@pytest.fixture
def on_db2(build, tmp_path):
    """Runs a program with the configuration @text. Returns its exit status and all that it has said."""
    path = tmp_path / "failoverd.conf"

    def run(program, *words, text=None, neighbour="10.0.0.1 10.0.0.3", mode=0o644):
        if text:
            path.write_text(text.replace("DIR", str(tmp_path)))
            path.chmod(mode)
        done = subprocess.run(["unshare", "-nm", "sh", "-ec", NETWORK, "sh", os.path.join(build, program), "--config",
                               str(path), *words], env=os.environ | {"NEIGHBOUR": neighbour}, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
        return done.returncode, done.stdout
    return run


def test_file_of_another_member_is_refused_before_it_leaves_a_log(on_db2, tmp_path):
    status, said = on_db2("failoverctl", "config", "check", text=FILE % ("db1", ""))
    assert status == 1 and 'write node "db2"' in said
    status, said = on_db2("failoverd")
    assert status != 0 and 'write node "db2"' in said
    assert not (tmp_path / "data/raft").exists()
    assert on_db2("failoverctl", "config", "check", text=FILE % ("db2", ""))[0] == 0


@pytest.mark.parametrize("command", [("config", "check"), ("preflight", "web")])
def test_virtual_ip_of_another_host_is_named(on_db2, command):
    text = FILE % ("db2", "")
    assert "another host" not in on_db2("failoverctl", *command, text=text)[1]
    assert "another host" in on_db2("failoverctl", *command, neighbour="10.0.0.1 10.0.0.3 10.0.0.100")[1]


def test_gossip_key_that_all_can_read_gets_a_warning(on_db2):
    text = FILE % ("db2", "") + 'gossip { key = "%s" }\n' % ("A" * 43 + "=")
    status, said = on_db2("failoverctl", "config", "check", text=text)
    assert status == 0 and "failoverd.conf:8: warning: key: every user" in said
    assert "every user" not in on_db2("failoverctl", "config", "check", text=text, mode=0o640)[1]


def test_patronis_words_get_their_equivalents(on_db2):
    said = on_db2("failoverctl", "config", "check", text=FILE % ("db2", "synchronous_mode = true"))[1]
    assert "write replication = sync" in said
    said = on_db2("failoverctl", "config", "dump", text=FILE % ("db2", "max_loss = 16mb  failback_delay = 2m"))[1]
    assert "16MB" in said and "2min" in said


GOOD = "--database none --member db2=10.0.0.2 --member db1=10.0.0.1 --witness witness=10.0.0.3 --vip 10.0.0.100"


@pytest.mark.parametrize("old, new, status, words", [
    ("none", "none", 0, 'node "db2"'),
    ("none", "/nowhere", 2, "found no database"),
    ("--witness witness=10.0.0.3", "", 2, "--witness NAME=ADDRESS"),
    ("witness=10.0.0.3", "10.0.0.3", 2, "NAME=ADDRESS"),
    ("witness=10.0.0.3", "witness=10.0.0.1", 2, "twice"),
    ("--vip 10.0.0.100", "", 2, "--vip ADDRESS"),
    ("10.0.0.100", "10.0.0.1", 2, "no valid configuration"),
    ("10.0.0.100", "10.0.0.255", 4, "choose another address"),
    ("10.0.0.100", "10.0.0.50", 4, "another host"),
    ("10.0.0.100", '10.0.0.100 --service a"b', 2, "letters"),
    (GOOD, "--join db2@10.0.0.1/4001/AB", 2, "not a whole token"),
])
def test_setup_tries_its_answers(on_db2, tmp_path, old, new, status, words):
    result = on_db2("failoverctl", "setup", "--dry-run", *GOOD.replace(old, new).split(),
                    neighbour="10.0.0.1 10.0.0.3 10.0.0.50")
    assert result[0] == status and words in result[1], result[1]
    assert os.listdir(tmp_path) == []


def test_setup_never_replaces_a_configuration(on_db2):
    status, said = on_db2("failoverctl", "setup", "--dry-run", *GOOD.split(), text="# mine\n")
    assert status == 4 and "never replaced" in said
