"""The master keeps its lease whatever its host does: users or files that hang, and files with mistakes."""

import contextlib
import os
import pathlib
import shutil
import signal

import pytest

from addresses.holders import without_service_manager
from expect import LIMIT, check, equal, run, wait_for
from harness.isolation import tmpfs
from harness.labs import shared_lab
from tlslab import Authority, Member, TlsLab, read, replace

HANDLER = 'gossip { handler "query" { command = "id -un >%s/ran"  user = "%s" } }\n'


class Host(Member):
    """Started as by systemd, with its configuration on NFS."""

    def __init__(self, lab, name, number):
        super().__init__(lab, name, number)
        os.mkdir(self.dir + "/nfs")
        os.chmod(self.dir, 0o777)
        self.conf = self.dir + "/nfs/failoverd.conf"
        self.shim = shutil.copy(lab.build + "/e2e/shim-outside.so", self.dir)

    def configure(self):
        super().configure()
        replace(self.conf, read(self.conf).replace("{ vip", "{ ttl = 30s  vip"))

    def start(self):
        return self.spawn(self.build + "/failoverd", "-c", self.conf, env=dict(
            os.environ, RUNTIME_DIRECTORY=self.dir + "/run", LD_PRELOAD=self.shim, SHIM_OUTSIDE=self.dir,
            ASAN_OPTIONS="verify_asan_link_order=0"))

    @contextlib.contextmanager
    def hanging(self, server):
        waiting = pathlib.Path(self.dir, server + "-hangs")
        waiting.touch()
        waiting.chmod(0o666)
        try:
            yield waiting
        finally:
            waiting.unlink()

    def status(self):
        return self.ctl("status", check_status=False)


@shared_lab
def lab(build):
    with without_service_manager(), TlsLab(build, kind=Host) as lab:
        lab.start()
        yield lab


def other_than(lab, member):
    return next(m for m in lab.stores if m is not member)


@pytest.fixture
def master(lab):
    with lab.keeping_the_lease():
        master = next(m for m in lab.stores if m.name == lab.mastership()[0])
        yield master
        master.more = ""
        master.reload("")
    wait_for("the end of the problem", lambda: "[config_invalid]" not in other_than(lab, master).status(), poll=0.2)


def run_handler(lab, member):
    """This takes the loops of both engine and executor. Returns the handler's user."""
    ran = pathlib.Path(member.dir, "ran")
    ran.unlink(missing_ok=True)

    def has_run():
        other_than(lab, member).ctl("query", "user", "--timeout", "1s", check_status=False)
        return ran.exists() and ran.read_text().strip()

    return wait_for("the handler", has_run, poll=0.2)


def add_handler(member, user="daemon"):
    member.more = HANDLER % (member.dir, user)
    member.configure()


@pytest.mark.parametrize("server", ["ldap", "nfs"])
def test_neither_reload_nor_restart_waits_for_the_outside(lab, master, server):
    add_handler(master)
    master.ctl("reload")
    with master.hanging(server) as waiting:
        master.children[-1].send_signal(signal.SIGHUP)
        wait_for("the reload to hang", waiting.read_text)
        equal(run_handler(lab, master), "daemon")
        master.restart()
        equal(run_handler(lab, master), "daemon")


@pytest.mark.long
def test_a_reload_without_the_user_database_takes_only_known_users(lab, master):
    with master.hanging("ldap"):
        add_handler(master, "bin")
        said = master.ctl("reload", check_status=False)
        check("the user database does not answer for bin" in said, said)
        add_handler(master, "nobody")
        master.ctl("reload")
        equal(run_handler(lab, master), "nobody")


def test_certificates_that_hang_are_only_a_problem(lab, master):
    replace(master.dir + "/nfs/crl", Authority(lab, "company").revocation_list())
    master.reload('crl_file = "%s/nfs/crl"' % master.dir)
    engine = master.engine()
    with master.hanging("nfs"):
        master.wait_problem("a file system that hangs")
    master.wait_tls("no problem", lambda tls: not tls["problems"])
    equal(master.engine(), engine)


@pytest.mark.parametrize("right, wrong, end", [
    ("profile", "profil", signal.SIGTERM), ("profile", "profil", signal.SIGKILL),
    ('"store"', '"stroe"', signal.SIGTERM), ("tls {", 'tls { crl_file = "/no/such/file"', signal.SIGTERM),
    ("ttl =", 'agent { command = "/bin/cat"  user = "no-such-user" } ttl =', signal.SIGTERM),
], ids=["syntax", "crash", "name", "file", "user"])
def test_a_restart_ignores_files_with_a_mistake(lab, master, right, wrong, end):
    replace(master.conf, read(master.conf).replace(right, wrong))
    known = len(master.log())
    master.children[-1].send_signal(end)
    master.children[-1].wait(LIMIT)
    master.start()
    master.wait_said("restarting with the previous configuration", known)
    master.wait_said("has caught up with the cluster", known)
    wait_for("the problem", lambda: "[config_invalid]" in other_than(lab, master).status(), poll=0.2)


def test_a_hook_on_a_noexec_file_system_is_a_problem(lab, master):
    folder = pathlib.Path(master.dir, "var")
    folder.mkdir()
    with tmpfs(str(folder)):
        (folder / "hook").touch(0o755)
        run("mount", "-o", "remount,noexec", str(folder))
        hook = 'hook "after_demote" { command = "%s/hook" } ' % folder
        replace(master.conf, read(master.conf).replace("ttl =", hook + "ttl ="))
        master.restart()  # with the new mount
        check("is on a noexec file system; move it" in master.ctl("config", "check"), "config check is silent")
        wait_for("the problem", lambda: "hook after_demote cannot run" in master.status(), poll=0.2)


@pytest.mark.spoils_lab
def test_a_start_after_a_stop_needs_valid_files(lab):
    member = next(m for m in lab.stores if m.name != lab.mastership()[0])
    run("ip", "netns", "exec", member.name, lab.build + "/failoverctl", "-c", member.conf, "drain", "--for-stop",
        env=dict(os.environ, RUNTIME_DIRECTORY=member.dir + "/run", MAINPID=str(member.children[-1].pid)))
    member.kill()
    replace(member.conf, read(member.conf).replace("profile", "profil"))
    equal(member.start().wait(LIMIT), os.EX_CONFIG)
