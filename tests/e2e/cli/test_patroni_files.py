"""The dry run of from-patroni, on files alone."""

import json
from pathlib import Path

import pytest

from expect import run

FILES = Path(__file__).parents[2] / "machines/patroni-files"
PIGSTY = (FILES / "pigsty.yml").read_text()
KEEPALIVED = (FILES / "pigsty-keepalived.conf").read_text()


@pytest.fixture
def dry_run(build, tmp_path):
    """In a network of its own, where it finds no other test's Patroni."""
    def translate(*texts, options=("--keep-etcd",)):
        for i, text in enumerate(texts):
            (tmp_path / str(i)).write_bytes(text if isinstance(text, bytes) else text.encode())
        said = run("unshare", "-rn", str(Path(build, "failoverctl").resolve()), "-o", "json", "from-patroni",
                   "--dry-run", *options, *map(str, range(len(texts))), check=False, cwd=tmp_path)
        result = json.loads(said)
        return result["configuration"], {n["subject"]: (n["kind"], n["place"]) for n in result["notes"]}

    return translate


def test_settings_are_translated_or_named(dry_run):
    configuration, notes = dry_run(PIGSTY, KEEPALIVED)
    for line in ('endpoints = { "http://10.0.0.3:2379" }', 'prefix = "/pg/pg-test.failoverd-',
                 'node "pg-test-1"', "replication = strict", "max_loss = 2097152", 'data_dir = "/pg/data"',
                 "clone_max_rate = 1000MiB", 'address = "10.0.0.100/24"', 'label = "eth0:pg"', '"version=15"'):
        assert line in configuration
    assert notes["pg_cluster"] == ("risk", "0:58")
    assert {subject for subject, (kind, _) in notes.items() if kind in ("refused", "risk")} == {
        "Patroni", "pg_cluster", "postgresql.callbacks.on_start", "postgresql.callbacks.on_role_change"}


def test_witness_is_a_member(dry_run):
    configuration, _ = dry_run(PIGSTY, options=("--witness", "w=10.0.0.9"))
    assert 'member "w" { address = "10.0.0.9"  role = witness }' in configuration


def test_join_word_that_was_cut_is_refused(build):
    said = run(build + "/failoverctl", "from-patroni", "--dry-run", "--join", "db2@10.0.0.1/4001", check=False)
    assert "--join takes the whole word" in said


def test_files_from_windows_mean_the_same(dry_run):
    texts = [text.replace("\n", "\r\n").encode("utf-8-sig") for text in (PIGSTY, KEEPALIVED)]
    assert dry_run(*texts, options=()) == dry_run(PIGSTY, KEEPALIVED, options=())


@pytest.mark.parametrize("old, new, subject, kind", [
    ("log:", "citus: {group: 0, database: app}\nlog:", "citus", "refused"),
    ("    pg_cluster:", "    standby_cluster: {host: a}\n    pg_cluster:", "standby_cluster", "refused"),
    ("    pg_cluster:", "    slots: {s: {plugin: pgoutput}}\n    pg_cluster:", "slots.s", "risk"),
    ("  nosync:", "  replicatefrom: a\n  nosync:", "tags.replicatefrom", "risk"),
    ("etcd3:", "consul:\n  register_service: yes", "consul", "risk"),
    ("log:", "novelty: false\nlog:", "novelty", "risk"),
    ("  allowlist:", "  ciphers: HIGH\n  allowlist:", "restapi.ciphers", "risk"),
    ("  allowlist:", "  verify_client: required\n  certfile: /a\n  allowlist:", "restapi.verify_client", "refused"),
    ("  device:", "  driver: testing\n  device:", "watchdog.driver", "risk"),
    ("      password: 'DBUser", "      sslcert: /a\n      password: 'DBUser",
     "postgresql.authentication.replication.sslcert", "risk"),
    ("    on_start:", "    on_stop: python3 vip.py\n    on_start:", "postgresql.callbacks.on_stop", "risk"),
    ("    pg_cluster:", "    pause: true\n    pg_cluster:", "pause", "risk"),
    ("log:", "synchronous_mode: false\nlog:", "synchronous_mode", "dropped"),
])
def test_what_would_break_is_named_with_its_line(dry_run, old, new, subject, kind):
    configuration, notes = dry_run(PIGSTY.replace("\n" + old, "\n" + new, 1))
    assert notes[subject] == (kind, "0:%d" % (PIGSTY[:PIGSTY.index("\n" + old)].count("\n") + 2))
    assert "replication = strict" in configuration


def test_strict_mode_blocks_commits_no_sooner_than_patronis(dry_run):
    configuration, notes = dry_run(PIGSTY.replace("    pg_cluster:", "    synchronous_node_count: 2\n    pg_cluster:"))
    assert notes["synchronous_node_count"][0] == "risk"
    assert "replication = strict" in configuration and "sync_standbys = 1" in configuration


@pytest.mark.parametrize("mode, translated", [("", "automatic"), ("mode: Require", "required"), ("mode: off", None)])
def test_watchdog_stays_also_if_it_is_on_by_default(dry_run, mode, translated):
    configuration, notes = dry_run(PIGSTY.replace("mode: off", mode).replace("/dev/watchdog", "/dev/null"))
    assert ("watchdog {\n        mode = %s" % translated in configuration) == bool(translated)
    assert ("watchdog {" in configuration) == ("watchdog.mode" in notes) == bool(translated)


def test_port_is_as_closed_as_patronis(dry_run):
    tls = "  certfile: /a\n  cafile: /b\n  verify_client: %s\n  allowlist:"
    for verify in ("optional", "required"):
        configuration, _ = dry_run(PIGSTY.replace("  allowlist:", tls % verify))
        assert 'listen = "10.0.0.1:8008"' in configuration and "require_tls = true" in configuration
        assert ("ca_file" in configuration) == (verify == "required")


@pytest.mark.parametrize("vip_manager, is_taken", [
    ("ip: 10.0.0.100\nnetmask: 24\ninterface: eth0\ntrigger-key: /pg/pg-test/leader\n", True),
    ('VIP_IP="10.0.0.100"\nVIP_MASK=24\nVIP_KEY="/pg/pg-test/leader"\n', True),
    ("ip: 10.0.0.100\nmask: 24\nkey: pg/pg-test/leader\n", True),
    ("ip: 10.0.0.100\nnetmask: 24\ndcs-type: patroni\ntrigger-key: /replica\n", False),
    ("ip: 10.0.0.100\nnetmask: 24\ntrigger-key: /pg/other/leader\n", False),
    (KEEPALIVED.replace("/leader", "/haproxy"), False),
    (KEEPALIVED.replace("state BACKUP", "use_vmac"), False),
    (KEEPALIVED + "vrrp_instance web { virtual_ipaddress { 10.0.0.101 } }\n", False),
], ids=["yaml", "variables", "former-names", "replica", "other-cluster", "haproxy", "vmac", "two-instances"])
def test_only_an_address_that_follows_the_primary_is_taken_over(dry_run, vip_manager, is_taken):
    assert ('address = "10.0.0.100/24"' in dry_run(PIGSTY, vip_manager)[0]) == is_taken
