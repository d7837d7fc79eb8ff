"""Major upgrades of databases that use more than the defaults, and of the programs around them."""

import re
import shutil
import signal
from pathlib import Path

import pytest

import poolers
from expect import kill_pids, now, wait_for
from lab import VIP
from major.gates import Gates
from major.majorlab import MajorLab, all_programs, lab_with, own_folder
from major.shop import Shop
from procedures.commands import LIMIT
from synclab import wait_until_told

pytestmark = [pytest.mark.needs("postgresql-common"), pytest.mark.long]

APP = "host=%s user=app dbname=postgres" % VIP
PGBACKREST = """[global]
repo1-path={repository}
lock-path={repository}
spool-path={repository}/spool
log-level-file=off
start-fast=y
compress-type=lz4
[orders]
pg1-path={data}
pg1-socket-path={sockets}
"""


def require_tls(lab):
    """Members verify each other's certificates, and their rules reject anything else."""
    cert, key = own_folder(lab.dir + "/tls") + "/crt", lab.dir + "/tls/key"
    lab.db1.as_postgres("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=lab", "-keyout", key, "-out", cert, "-addext",
                        "subjectAltName=" + ",".join("IP:" + node.address for node in lab.databases()))
    lab.restart_with(ssl="on", ssl_cert_file=cert, ssl_key_file=key, ssl_ca_file=cert)
    lab.options = 'sslmode = verify-full  sslrootcert = "{0}"  sslcert = "{0}"  sslkey = "{1}"'.format(cert, key)
    lab.add_to_service("")
    lab.restart_with()


@pytest.mark.needs("openssl")
@lab_with(n_databases=3, replication="strict")
def test_tablespaces_wal_elsewhere_slots_and_tls_are_kept(lab):
    require_tls(lab)
    # One place has the version in its name, one does not, and the third node keeps the default.
    lab.db1.move_wal(lab.db1.dir + "/pg/wal")
    lab.db2.move_wal(lab.db2.dir + "/pg/15/wal")
    shop = Shop(lab, has_tablespace=True)
    lab.db1.sql("SELECT pg_create_physical_replication_slot('backup', true)")
    lab.upgrade(18, node=lab.db3)

    assert shop.check_upgraded(15) is lab.db1
    assert [Path(node.data_dir, "pg_wal").is_symlink() for node in lab.databases()] == [True, True, False]
    assert lab.db1.sql("SELECT count(*) FROM scratch") == "100"
    assert lab.db1.sql("SELECT restart_lsn IS NOT NULL FROM pg_replication_slots WHERE slot_name = 'backup'") == "t"
    assert lab.db1.sql("SELECT DISTINCT client_dn FROM pg_stat_ssl JOIN pg_stat_replication USING (pid)") == "/CN=lab"
    lab.remove_old()
    for node in lab.databases():
        assert [path.name[:5] for path in Path(node.dir, "pg/own/space").iterdir()] == ["PG_18"]
        assert len({path.parent for path in Path(node.dir, "pg").rglob("0000000*")}) == 1, "old WAL is left"
    shop.check_failover()
    assert lab.wait_safe()[0].sql("INSERT INTO scratch VALUES (1) RETURNING id") == "1"


def test_a_logical_consumer_misses_nothing_in_a_second_upgrade(lab):
    shop = Shop(lab)
    lab.restart_with(wal_level="logical")
    lab.upgrade(17)
    shop.check_upgraded(15)

    lab.db1.sql("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
    since, feed = now(), Path(lab.dir, "feed")
    lab.follow_program(lab.client, lab.bin + "/pg_recvlogical", "--dbname", APP, "--slot=feed", "--start",
                       "--status-interval=1", "--fsync-interval=1", "--file=%s" % feed)
    wait_for("the consumer", feed.read_text, poll=0.1)
    lab.upgrade(18)
    shop.check_upgraded(17)
    committed = {str(n) for n, at in shop.clients.acks() if at > since + 1}
    wait_for("all commits to be decoded", limit=LIMIT, poll=0.5,
             condition=lambda: committed <= set(re.findall(r"ledger: INSERT: n\[bigint\]:(\d+)", feed.read_text())))


@pytest.mark.needs("pgbouncer")
def test_clients_of_pgbouncer_see_no_error_whether_it_goes_back_or_forward(lab):
    shop, gate, dsn = Shop(lab), Gates(lab).pg_upgrade, poolers.dsn(poolers.ELSEWHERE)
    poolers.start(lab, lab.client)
    lab.add_to_service(poolers.hooks(lab).replace("timeout = 10s", "timeout = 120s"))
    lab.db1.sql("CREATE TABLE visits (at timestamptz)")
    Path(lab.dir, "visit.sql").write_text("INSERT INTO visits VALUES (now());\n")
    bench = lab.follow_program(lab.client, lab.bin + "/pgbench", "--no-vacuum", "--client=8", "--rate=20",
                               "--time=86400", "--file=%s/visit.sql" % lab.dir, dsn)

    def visits():
        return int(lab.db1.sql("SELECT count(*) FROM visits"))

    def wait_for_visits():
        before = visits()
        wait_for("pgbench to go on", lambda: visits() > before or bench.process.poll() is not None, poll=0.2)

    wait_for_visits()
    gate.close()
    command = lab.begin_upgrade(18)
    gate.wait(command)
    kill_pids(lab.db1.pids_of("pg_upgrade"))
    gate.open()
    command.expect(1)
    kill_pids([bench.process.pid], signal.SIGSTOP)  # the tables are compared one node after the other
    shop.check_undone(18)
    kill_pids([bench.process.pid], signal.SIGCONT)
    wait_for_visits()
    lab.upgrade(18)
    wait_for_visits()

    kill_pids([bench.process.pid], signal.SIGALRM)  # its time is over
    status, said = bench.process.wait(timeout=LIMIT), "\n".join(bench.lines)
    assert status == 0 and "error" not in said and not re.search("failed transactions: [^0]", said), said
    assert "actually processed: %d\n" % visits() in said


@pytest.fixture(scope="session")
def older_postgreses():
    """Debian 12's pgBackRest knows no version after 15."""
    return all_programs((14, 15))


@pytest.fixture
def older_lab(older_postgreses, sandbox, build):
    with MajorLab(build, older_postgreses, first=14) as lab:
        yield lab.start_pair()


def archive_all(master):
    last = master.sql("SELECT pg_walfile_name(pg_switch_wal())")
    wait_for("the archive", lambda: not Path(master.data_dir, "pg_wal/archive_status", last + ".ready").exists() and
             master.sql("SELECT last_archived_wal FROM pg_stat_archiver") >= last, LIMIT, 0.2)


@pytest.mark.needs("pgbackrest")
def test_pgbackrest_goes_on_archiving_and_restores_the_new_version(older_lab):
    lab, master = older_lab, older_lab.db1
    repository = own_folder(lab.dir + "/repository")
    tool = [shutil.which("pgbackrest"), "--config=%s/pgbackrest.conf" % lab.own, "--stanza=orders"]

    def configure():
        for node in lab.databases():
            Path(node.dir, "pg/own/pgbackrest.conf").write_text(
                PGBACKREST.format(repository=repository, data=node.data_dir, sockets=node.socket_dir))

    configure()
    master.as_postgres(*tool, "stanza-create")
    lab.restart_with(archive_mode="on", archive_command=" ".join(tool) + " archive-push %p")
    shop = Shop(lab)
    master.as_postgres(*tool, "backup")
    gate = Gates(lab).before_restart
    gate.close()
    command = lab.begin_upgrade(15)
    gate.wait(command)
    last = master.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")
    gate.open()
    print(command.expect(0).said)
    lab.follow(15)
    assert list(Path(repository).glob("archive/orders/14-1/*/%s-*" % last)), "the old WAL's end is not archived"

    archive_all(master)
    wait_until_told(master, "pgbackrest.conf", "status")
    configure()
    shop.check_upgraded(14)
    master.as_postgres(*tool, "backup")
    shop.check_failover()
    lab.db2.sql("CREATE TABLE last AS SELECT 'of the new master' AS word")
    archive_all(lab.db2)

    copy, sockets = own_folder(lab.dir + "/copy") + "/data", lab.dir + "/copy"
    lab.witness.as_postgres("cp", master.dir + "/pg/own/pgbackrest.conf", lab.own)
    lab.witness.as_postgres(*tool, "--pg1-path=" + copy, "--archive-mode=off", "restore")
    Path(copy, "standby.signal").unlink(missing_ok=True)
    lab.witness.as_postgres(lab.bin + "/pg_ctl", "-D", copy, "-l", copy + ".log", "-t", "240", "-o",
                            "-h '' -k " + sockets, "start")
    wait_for("the last commit in the copy", poll=0.2, condition=lambda: "of the new master" in lab.witness.as_postgres(
        lab.bin + "/psql", "-h", sockets, "-c", "TABLE last", check=False))
