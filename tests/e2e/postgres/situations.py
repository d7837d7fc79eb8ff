"""Situations and checks that several tests of the PostgreSQL agent share."""
import contextlib
import os
import shutil
import subprocess

from agents import BIN, USER


def own_folder(path, mode=0o700):
    os.makedirs(path, exist_ok=True)
    shutil.chown(path, USER, USER)
    os.chmod(path, mode)
    return path


def programs_with(w, program, script):
    """A bin_dir in which @script stands in for @program."""
    path = own_folder(os.path.join(w.dir, "bin"), 0o755)
    for name in set(os.listdir(BIN)) - {program}:
        os.symlink(os.path.join(BIN, name), os.path.join(path, name))
    with open(os.path.join(path, program), "w", encoding="ascii") as file:
        file.write(script)
    os.chmod(file.name, 0o755)
    return path


@contextlib.contextmanager
def real_time():
    """A recovery or checkpoint is over in a moment, so the thread that stops it must not wait for the CPU."""
    with contextlib.suppress(PermissionError):  # in some containers
        os.sched_setscheduler(0, os.SCHED_FIFO | os.SCHED_RESET_ON_FORK, os.sched_param(1))
    try:
        yield
    finally:
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))


def back_up(w, node, *options):
    backup = w.dir + "/backup"
    subprocess.run(node.inside(BIN + "/pg_basebackup", "-h", w.dir, "-p", str(node.port), "-c", "fast", "-N", "-D",
                               backup, *options), check=True, cwd="/", capture_output=True)
    return backup


def copies(agent):
    return [m["text"] for m in agent.all("log") if m["text"].startswith("copying ") and m["level"] != "progress"]


def follows(w, one, two, number):
    one.sql("INSERT INTO t VALUES (%d)" % number)
    w.caught_up(one, two)
    assert two.sql("SELECT count(*) FROM t WHERE id = %d" % number) == "1"


def diverged(w):
    """db-2 is the primary now, and db1 has a commit that nobody else has, is closed, and needs a rewind."""
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a2.run("freeze", 1)
    one.sql("INSERT INTO t VALUES (1000)")
    a1.run("demote", 1, mode="fast")
    a2.hold(2)
    a2.run("promote", 2)
    a2.run("checkpoint", 2)
    return one, a1, two, a2


def own_settings(node, *lines):
    """Later lines win, but not over what failoverd includes."""
    with open(node.data + "/postgresql.conf", encoding="utf-8") as f:
        text = f.read()
    at = text.index("\n# Added by failoverd")
    with open(node.data + "/postgresql.conf", "w", encoding="utf-8") as f:
        f.write(text[:at] + "\n" + "\n".join(lines) + text[at:])


def raise_on_primary(one, a1, **settings):
    own_settings(one, *("%s = %d" % pair for pair in settings.items()))
    a1.run("demote", 1, mode="fast")
    a1.run("promote", 1)
