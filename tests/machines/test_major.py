"""A major upgrade of Debian's PostgreSQL by the Ansible role, under the real unit, while clients write."""

import pytest

from expect import Failure, now
from machines.guided import status
from machines.pair import CONFIGURATION, MARKS, POSTGRESQL, SERVICE, Pair
from machines.play import Play

pytestmark = [*MARKS, pytest.mark.needs("ansible-core"), pytest.mark.long]

# A release of Debian has one version, so the new one is that of the next release. All that it needs is installed, and
# apt finds the package itself among those that it has loaded.
SUITE, NEW = {"15": ("trixie", 17), "17": ("forky", 18)}.get(POSTGRESQL, ("", 0))
NEXT_RELEASE = r"""
sed -n '1s/ [a-z]* main$/ {suite} main/p' /etc/apt/sources.list >/etc/apt/sources.list.d/next.list
printf 'Package: *\nPin: release n={suite}\nPin-Priority: 100\n' >/etc/apt/preferences.d/next
apt-get update -q
needed=$(apt-cache show postgresql-{new} | sed -n '/^$/q; s/^Depends: //p')
apt-get satisfy -y -q --no-install-recommends -t {suite} "$needed"
apt-get install -y -q --download-only postgresql-{old} postgresql-{new}
apt-cache -o Dir::Cache::pkgcache=pkgcache.bin -o Dir::Cache::srcpkgcache=srcpkgcache.bin gencaches
"""


@pytest.fixture(scope="session")
def two_versions(image):
    try:
        return image.after(NEXT_RELEASE.format(suite=SUITE, old=POSTGRESQL, new=NEW))
    except Failure as failure:
        pytest.skip("needs PostgreSQL %d of Debian %s: %s" % (NEW, SUITE, str(failure).strip().splitlines()[-1]))


@pytest.fixture
def lab(two_versions, sandbox, build):
    with Pair(build, two_versions) as lab:
        lab.boot()
        yield lab


def clusters(machine):
    """Debian's view: the port and the state of each, by version."""
    return {int(words[0]): (words[2], words[3].split(",")[0])
            for words in map(str.split, machine.run("pg_lsclusters", "--no-header").splitlines())}


def check_new_version(lab):
    lab.witness.run("failoverctl", "wait", "well", timeout=200)
    for machine in lab.databases():
        assert lab.ask(machine, "SHOW data_directory") == "/var/lib/postgresql/%d/main" % NEW
        assert lab.ask(machine, "SHOW config_file") == "/etc/postgresql/%d/main/postgresql.conf" % NEW
        assert lab.ask(machine, "SHOW work_mem") == "7MB"
        online = {version: port for version, (port, state) in clusters(machine).items() if state == "online"}
        assert online == {NEW: "5432"}
        assert machine.run("systemctl", "list-units", "--failed", "--no-legend", "postgresql*", "failoverd*") == ""
    lab.check_nothing_lost()


def test_the_role_upgrades_debians_postgresql_for_good(lab):
    play = Play(lab, pg_hba=["host all app 10.0.0.0/24 scram-sha-256"], service_options={"ttl": "20s"})
    play.run()
    lab.add_clients()
    lab.on_each(lab.databases(), "pg_conftool", POSTGRESQL, "main", "set", "work_mem", "7MB")
    lab.begin_writing()
    old = lab.db1.read(CONFIGURATION)
    assert "failoverd_postgresql_upgrade" in play.fail(postgresql_version=NEW)

    # Older packages create an empty cluster beside the one that runs.
    lab.db2.run("apt-get", "install", "-y", "-q", "postgresql-%d" % NEW, timeout=300)
    lab.db2.run("pg_createcluster", str(NEW), "main", "--start", timeout=300)
    said = lab.db2.run("failoverctl", "upgrade", SERVICE, "--to", str(NEW), "--dry-run", check=False, timeout=300)
    assert "pg_dropcluster" in said and "install postgresql-%d" % NEW in said, said
    lab.db2.run("pg_dropcluster", "--stop", str(NEW), "main")

    since = now()
    play.run("--check", postgresql_version=NEW, postgresql_upgrade=True)
    assert lab.db1.read(CONFIGURATION) == old and not lab.errors(since)
    play.run(postgresql_version=NEW, postgresql_upgrade=True)
    assert lab.judge(since, moves=0)[0] is lab.db1
    assert status(lab.witness)["services"][0]["upgrade"]["linked"] == ["db2"]
    assert "/%d/" % NEW in lab.db1.read(CONFIGURATION)
    check_new_version(lab)

    since = now()
    assert play.run(postgresql_version=NEW) == 0
    assert not lab.errors(since)
    play.run()  # from an inventory that nobody has updated
    assert lab.db1.read(CONFIGURATION) == old

    for machine in reversed(lab.wait_whole()):
        since = now()
        machine.begin_reboot()
        machine.finish_reboot()
        machine.wait_up()
        lab.judge(since, moves=1)
    check_new_version(lab)

    for machine in lab.databases():
        machine.run("pg_ctlcluster", "--skip-systemctl-redirect", POSTGRESQL, "main", "start", check=False)
        assert clusters(machine)[int(POSTGRESQL)][1] == "down"
    lab.db1.run("failoverctl", "upgrade", SERVICE, "--remove-old", "--yes")
    lab.on_each(lab.databases(), "apt-get", "purge", "-y", "-q", "postgresql-" + POSTGRESQL)
    assert [list(clusters(machine)) for machine in lab.databases()] == [[NEW]] * 2
    lab.witness.run("failoverctl", "restart", SERVICE, "--all", timeout=300)
    check_new_version(lab)
