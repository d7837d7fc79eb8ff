"""Which test proves each claim of "failoverctl safety", and how a lab test asks for the claim that it then proves.

tests/docs/test_safety.py compares PROOFS with the table in daemon/failoverctl/services/safety-rules.c."""

import json

from expect import wait_for
from lab import SERVICE

FAULTS = "e2e/failover/test_faults.py::test_"
DRILL = "e2e/failover/test_drill.py::test_"
LOST = "e2e/failover/test_lost.py::test_"
KEPT = "e2e/failover/test_keep_master.py::test_kept_master_serves_alone_until_it_has_confirmed_the_resume"
PANIC = "e2e/watchdog/test_kernel.py::test_only_hardware_resets_a_kernel_that_hangs"
DIRECT = "e2e/watchdog/test_failures.py::test_"
LEASE = DIRECT + "the_standby_takes_over_after_the_lease_and_loses_what_it_lacks"
STRICT = DIRECT + "strict_replication_loses_no_commit_and_makes_the_new_master_wait"
WAITS = DIRECT + "a_successor_that_waits_is_promoted_only_after_the_power_off"
TRIES = DIRECT + "by_default_a_device_that_fails_only_delays_the_successor"
CLOUD = "cloud/test_cluster.py::test_a_master_that_reaches_only_the_cloud_leaves_it_alone"

# To the other nodes, these failures look alike: the master falls silent.
SILENT = "DEAD CUT_OFF HUNG KERNEL PAUSED"

# The failures, the code, and the test or the scenario, below tests/.
PROOFS = [
    ("CRASH", "server_gone", FAULTS + "killed_postmaster_fails_over"),
    ("CRASH", "address_removed", "e2e/mysql/test_groups.py::test_killed_server_loses_the_address_for_good"),
    ("CRASH", "no_server", "scenarios/checks-address.txt"),
    ("DEAD", "machine_gone", FAULTS + "killed_node_fails_over_and_comes_back"),
    ("CUT_OFF", "stops_itself", FAULTS + "isolated_primary_lets_go_first"),
    ("CUT_OFF", "kept", KEPT),
    ("HUNG KERNEL PAUSED", "kept",
     "e2e/failover/test_keep_master.py::test_kept_master_has_no_deadline_until_the_resume"),
    ("CUT_OFF", "cloud_moves", CLOUD),
    ("HUNG", "watchdog",
     "e2e/watchdog/test_devices.py::test_a_master_that_hangs_is_reset_before_the_standby_accepts_a_write"),
    ("HUNG", "gate",
     "e2e/addresses/test_failover.py::test_stopped_holder_does_not_answer_at_an_address_that_it_still_has"),
    ("HUNG", "gate_vips",
     "e2e/addresses/test_failover.py::test_stopped_holder_does_not_answer_at_an_address_that_it_still_has"),
    ("HUNG", "gate_leaks", FAULTS + "all_three_stopped_at_once"),
    ("HUNG", "no_gate", FAULTS + "without_the_gate_a_hung_master_still_accepts_writes"),
    ("KERNEL", "watchdog", PANIC),
    ("KERNEL", "nothing", PANIC),
    ("KERNEL", "nothing", DIRECT + "a_master_whose_kernel_recovers_serves_briefly_at_most"),
    ("PAUSED", "nothing", DIRECT + "a_paused_master_serves_for_up_to_a_ttl_when_it_resumes"),
    ("HUNG KERNEL PAUSED", "power_off", WAITS),
    ("HUNG KERNEL PAUSED", "power_off_tried", TRIES),
    ("KERNEL PAUSED", "fence_unproved", DIRECT + "a_device_that_has_failed_its_test_may_leave_the_master_on"),

    ("CRASH", "takeover", FAULTS + "killed_postmaster_fails_over"),
    ("CRASH", "restart", "scenarios/crash-restart.txt"),
    ("CRASH", "restart", "scenarios/manual-crash.txt"),
    ("CRASH", "restart", "scenarios/postmaster-dies-alone.txt"),
    ("CRASH", "until_resume", "e2e/failover/test_operators.py::test_pause_keeps_everything_as_it_is"),
    ("CRASH", "fence_always", DIRECT + "fencing_always_powers_off_a_master_whose_server_has_crashed"),
    ("CUT_OFF", "kept_serves", KEPT),
    (SILENT, "lease", LEASE),
    (SILENT, "no_takeover", DIRECT + "in_manual_mode_no_node_takes_over_until_the_operator_says_so"),
    ("DEAD", "no_takeover", "scenarios/too-much-loss.txt"),
    ("CUT_OFF", "no_takeover", "scenarios/paused-service-isolated.txt"),
    (SILENT, "fence_agent", TRIES),
    (SILENT, "fence_confirms", WAITS),
    ("CRASH " + SILENT, "strict", STRICT),
    # This test cuts the master off. The cloud is called after the promotion, whatever has caused that.
    ("CRASH " + SILENT, "cloud", CLOUD),

    ("CRASH", "no_commit", DRILL + "crash_needs_no_accepted_loss_with_synchronous_replication"),
    ("CRASH " + SILENT, "no_commit", STRICT),
    ("CRASH", "unreplicated", LOST + "crash_of_the_server_loses_what_the_standby_lacks"),
    ("DEAD", "unreplicated", LOST + "unique_values_are_counted_exactly"),
    (SILENT, "unreplicated", LEASE),
    ("CUT_OFF", "unreplicated", DRILL + "isolation_reports_the_outage_and_loss_that_clients_see"),
]


def predicts(node, failure, *codes, service=SERVICE):
    """Waits until "safety" on @node prints all @codes for @failure. The calling test must go on to prove them."""
    from_lab = getattr(node, "ctl_json", None)

    def has_codes():
        words = ["safety", service]
        report = from_lab(*words) if from_lab else json.loads(node.ctl("-o", "json", *words, check_status=False))
        return any(f["failure"] == failure and set(codes) <= {finding["code"] for finding in f["findings"]}
                   for f in (report or {}).get("failures", []))

    wait_for("safety to print %s for %s" % (" and ".join(codes), failure), has_codes, poll=0.2)
