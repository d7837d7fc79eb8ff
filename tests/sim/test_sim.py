"""The simulator finds no violation. A failure prints the command that replays its seed."""

import hashlib
import os
import pathlib
import tempfile

import pytest

from expect import run
from harness.selection import skip_if_not_built
from lint.checkers import CACHE, ROOT

pytestmark = pytest.mark.busy


def simulate(program, *options):
    """A seed replays exactly, so the same code does not run again with options that it has passed."""
    skip_if_not_built(program)
    with tempfile.NamedTemporaryFile() as code:  # without what depends on the path of the clone
        run("objcopy", "--strip-debug", "-R", ".note.gnu.build-id", program, code.name, timeout=None)
        key = hashlib.sha256(pathlib.Path(code.name).read_bytes() + repr(options).encode())
    stamp = ROOT / CACHE / key.hexdigest()
    if not stamp.exists():
        run(program, "--jobs", str(os.cpu_count()), "--quiet", *options, timeout=None)
        stamp.parent.mkdir(parents=True, exist_ok=True)
        stamp.touch()


@pytest.mark.parametrize("seeds", [pytest.param("1-200", marks=pytest.mark.quick), "201-1200",
                                   pytest.param("1201-1500", marks=pytest.mark.long)])
def test_random_faults(build, seeds):
    simulate(build + "/sim", "--seeds", seeds, "--seconds", "60")


@pytest.mark.parametrize("seeds", [pytest.param("1-100", marks=pytest.mark.quick), "101-1000"])
def test_synchronous_replication(build, seeds):
    simulate(build + "/sim", "--sync", "--seeds", seeds, "--seconds", "60")


def test_fencing_with_paused_machines(build):
    simulate(build + "/sim", "--fence", "--seeds", "1-200", "--seconds", "60")


@pytest.mark.parametrize("options", [pytest.param("--seeds 1-50", marks=pytest.mark.quick), "--seeds 51-300",
                                     "--seeds 1-100 --sync", "--seeds 1-100 --fence"])
def test_external_etcd(build, options):
    simulate(build + "/sim", "--etcd", *options.split(), "--seconds", "60")


@pytest.mark.parametrize("seed", ["1459", "2382", "4046", "5152", "5918", "8532"])
def test_seed_that_once_failed_with_etcd(build, seed):
    simulate(build + "/sim", "--etcd", "--seed", seed, "--seconds", "60")


@pytest.mark.parametrize("options", [pytest.param("--seeds 1-40", marks=pytest.mark.quick), "--seeds 41-150",
                                     "--seeds 1-60 --sync --fence", "--seeds 1-150 --etcd"])
def test_progress_on_real_networks(build, options):
    simulate(build + "/sim", "--network", *options.split(), "--seconds", "10")


@pytest.mark.parametrize("options", [pytest.param("--seeds 1-30", marks=pytest.mark.quick), "--seeds 31-100 --sync",
                                     "--seeds 1-60 --fence", "--seeds 1-150 --etcd"])
def test_copy_of_a_running_machine(build, options):
    simulate(build + "/sim", "--twin", *options.split(), "--seconds", "5")


@pytest.mark.parametrize("seeds", [pytest.param("1-40", marks=pytest.mark.quick), "41-200"])
def test_secessions_and_standby_clusters(build, seeds):
    simulate(build + "/sim", "--disaster", "--seeds", seeds, "--seconds", "5")


@pytest.mark.parametrize("options", [pytest.param("--seeds 1-40", marks=pytest.mark.quick), "--seeds 41-150",
                                     "--seeds 1-80 --sync", "--seeds 1-80 --etcd", "--seeds 1-60 --sync --etcd",
                                     "--seeds 1-60 --fence"])
def test_any_order_at_any_time(build, options):
    simulate(build + "/sim", "--orders", *options.split(), "--seconds", "30")


@pytest.mark.long
@pytest.mark.parametrize("options", ["7000014", "7000151", "7000199", "7000200", "7000558", "7000833",
                                     "7100005 --etcd", "7100184 --etcd", "7100210 --etcd",
                                     "9000206 --sync --etcd", "9000307 --sync", "9100202 --sync --etcd",
                                     "9100018 --etcd", "9104036 --etcd", "9100856 --sync --etcd",
                                     "9101415 --sync --etcd", "9104183 --sync --etcd", "9104385 --sync --etcd",
                                     "9110734 --etcd", "9300337 --sync", "9500476 --sync --fence",
                                     "9400564 --sync --fence", "9700076 --sync", "9900315"])
def test_seed_that_once_made_no_progress(build, options):
    simulate(build + "/sim", "--network", "--seed", *options.split(), "--seconds", "10")


@pytest.mark.parametrize("seed", ["9107402", "9108111"])
def test_seed_that_once_failed_after_an_outage_of_etcd(build, seed):
    """In one of them, a standby took over beyond max_loss."""
    simulate(build + "/sim", "--network", "--seed", seed, "--sync", "--etcd", "--seconds", "10")


def test_seed_in_which_an_adopted_primary_was_not_in_the_record_of_fencing(build):
    simulate(build + "/sim", "--orders", "--fence", "--seed", "611", "--seconds", "60")


def test_seed_in_which_a_crash_during_a_switchover_hid_a_loss(build):
    simulate(build + "/sim", "--orders", "--seed", "1031", "--seconds", "60")


@pytest.mark.parametrize("options", ["998 --fence", "1841"])
def test_seed_in_which_a_failed_promotion_hid_a_loss(build, options):
    simulate(build + "/sim", "--orders", "--seconds", "60", "--seed", *options.split())


@pytest.mark.parametrize("options", ["9800063 --fence", "9900342"])
def test_seed_in_which_orders_once_left_no_master(build, options):
    simulate(build + "/sim", "--orders", "--sync", "--seed", *options.split())


@pytest.mark.parametrize("options", ["7776724 --seconds 15 --sync", "7772802 --sync --orders",
                                     "7784786 --sync --fence --orders", "7786876 --orders"])
def test_seed_that_once_raised_a_false_alarm(build, options):
    simulate(build + "/sim", "--seed", *options.split())


@pytest.mark.parametrize("options", ["--seeds 1-40", pytest.param("--seeds 1-60 --sync", marks=pytest.mark.long),
                                     pytest.param("--seeds 1-60 --orders", marks=pytest.mark.long)])
def test_closed_ports(build, options):
    simulate(build + "/sim", "--ports", *options.split(), "--seconds", "30")


@pytest.mark.parametrize("options", [pytest.param("--seeds 1-30 --sync", marks=pytest.mark.quick), "--seeds 1-60",
                                     "--seeds 31-90 --sync --orders", "--seeds 1-30 --sync --etcd",
                                     "--seeds 1-30 --fence",
                                     pytest.param("--seeds 31-300 --sync --etcd", marks=pytest.mark.long),
                                     pytest.param("--seeds 31-300 --fence", marks=pytest.mark.long)])
def test_major_upgrades(build, options):
    simulate(build + "/sim", "--upgrade", *options.split(), "--seconds", "30")


@pytest.mark.parametrize("options", ["--seeds 1-50", "--seeds 1-50 --sync", "--seeds 1-20 --sync --etcd",
                                     "--seeds 1-20 --orders --fence"])
def test_different_settings_and_trouble_that_comes_again(build, options):
    simulate(build + "/sim", "--varied", *options.split(), "--seconds", "15")


def test_members_come_and_go(build):
    simulate(build + "/sim", "--seeds", "100001-100100", "--seconds", "60", "--changes", "500")


def test_members_come_and_go_with_synchronous_replication(build):
    simulate(build + "/sim", "--sync", "--seeds", "1-40", "--seconds", "60", "--changes", "100")


def test_with_sanitizers(build):
    simulate(build + "/sanitized/sim", "--seeds", "1-40", "--seconds", "30")


@pytest.mark.quick
@pytest.mark.parametrize("seed", ["1718", "1874", "11313", "30164", "45278", "55789", "70756"])
def test_rare_case_of_synchronous_replication(build, seed):
    run(build + "/sim", "--sync", "--seed", seed, "--seconds", "60", timeout=None)


@pytest.mark.quick
def test_a_seed_replays_exactly(build):
    run(build + "/sim", "--self-test", "--seeds", "1-20", "--seconds", "20", timeout=None)
