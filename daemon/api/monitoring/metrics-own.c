/* The metrics of failoverd. "make docs" writes docs/reference/metrics.md from this table. */
#include <string.h>

#include "daemon/api/monitoring/metrics.h"
#include "daemon/gossip/gossip.h"
#include "daemon/problems/problems.h"
#include "election/base/status/gate-state.h"
#include "election/base/version.h"

static const struct counters *counters_of(const struct series *s)
{
        return &s->api->tallies[s->index];
}

static bool has_word(const json_t *object, const char *key, const char *word)
{
        const char *found = json_string_value(json_object_get(object, key));

        return found && strcmp(found, word) == 0;
}

static void put_build(const struct series *s)
{
        const struct label node = { s->labels, "node", s->api->conf->node.name };

        exposition_put(s->out, &(struct label){ &node, "version", failoverd_version }, 1);
}

static void put_gossip(const struct series *s)
{
        struct gossiper *gossiper = engine_gossiper(s->api->engine);
        unsigned n[GOSSIP_STATUSES] = { 0 };
        struct gossip_member m;

        if (!gossiper)
                return;
        for (size_t i = 0; gossip_member_at(gossiper_core(gossiper), i, &m); i++)
                n[m.status]++;
        for (enum gossip_status status = GOSSIP_ALIVE; status < GOSSIP_STATUSES; status++)
                series_put_for(s, "state", gossip_status_name(status), n[status]);
}

static void put_tls_refusals(const struct series *s)
{
        const char *reason;
        json_t *n;

        json_object_foreach(json_object_get(json_object_get(s->object, "tls"), "refused"), reason,
                            n)
                series_put_for(s, "reason", reason, json_number_value(n));
}

static void put_role(const struct series *s)
{
        for (enum failover_state state = 0; state < FAILOVER_STATES; state++) {
                const char *name = failover_state_name(state);

                series_put_for(s, "role", name, has_word(s->object, "state", name));
        }
}

static void put_fence(const struct series *s)
{
        series_put(s, !has_word(s->object, "state", "fenced"));
}

static void put_gate(const struct series *s)
{
        if (!json_object_get(s->object, "gate"))
                return;
        for (enum gate_state state = GATE_ON; state < GATE_STATES; state++)
                series_put_for(s, "state", gate_state_name(state),
                               has_word(s->object, "gate", gate_state_name(state)));
}

static void put_vip(const struct series *s)
{
        if (s->api->conf->services[s->index]->n_vips > 0)
                series_put(s, series_read(s->service, "addresses_here"));
}

static void put_split(const struct series *s)
{
        series_put(s, json_array_size(json_object_get(s->service, "writable_without_lease")) > 0);
}

/* Only a standby that still reports has "lag_ms"; the "lag" of any other is a memory. */
static void put_lag_bytes(const struct series *s)
{
        if (json_object_get(s->object, "lag_ms") && !json_object_get(s->object, "gtid"))
                series_put(s, series_read(s->object, "lag"));
}

static void put_lag_transactions(const struct series *s)
{
        if (json_object_get(s->object, "lag_ms") && json_object_get(s->object, "gtid"))
                series_put(s, series_read(s->object, "lag"));
}

static void put_commits_waiting(const struct series *s)
{
        if (!json_object_get(json_object_get(s->object, "proofs"), proof_kind_names[PROOF_COMMIT]))
                return;
        for (enum commit_wait wait = COMMIT_WAIT_NONE + 1; wait < COMMIT_WAITS; wait++)
                series_put_for(s, "cause", commit_wait_names[wait],
                               has_word(s->object, "commits_wait_for", commit_wait_names[wait]));
}

static void put_sync_wanted(const struct series *s)
{
        series_put(s, 1 - series_read(s->service, "replication.mode=async"));
}

static void put_escapes(const struct series *s)
{
        const json_t *escapes = json_object_get(json_object_get(s->service, "replication"),
                                                "escapes");

        if (escapes)
                series_put(s, (double)json_array_size(escapes));
}

static void put_loss_bytes(const struct series *s)
{
        if (series_read(s->service, "possible_loss.unit=bytes") == 1)
                series_put(s, series_read(s->service, "possible_loss.amount"));
}

static void put_loss_transactions(const struct series *s)
{
        if (series_read(s->service, "possible_loss.unit=transactions") == 1)
                series_put(s, series_read(s->service, "possible_loss.amount"));
}

static void put_loss_seconds(const struct series *s)
{
        series_put(s, series_read(s->service, "possible_loss.ms") / 1000);
}

static void put_checks(const struct series *s)
{
        static const char *const states[] = { "green", "red", "undecided", "unchecked" };
        const json_t *check;
        size_t i;

        json_array_foreach(json_object_get(s->service, "checks_here"), i, check) {
                const struct label name = { s->labels, "check",
                                            json_string_value(json_object_get(check, "name")) };

                for (size_t j = 0; name.value && j < sizeof(states) / sizeof(states[0]); j++)
                        exposition_put(s->out, &(struct label){ &name, "state", states[j] },
                                       has_word(check, "state", states[j]));
        }
}

static void put_broken_checks(const struct series *s)
{
        const json_t *check;
        size_t i;

        json_array_foreach(json_object_get(s->service, "checks_here"), i, check) {
                const char *name = json_string_value(json_object_get(check, "name"));

                if (name)
                        series_put_for(s, "check", name, has_word(check, "result", "UNKNOWN"));
        }
}

static struct label label_from(const struct label *before, const json_t *object, const char *key)
{
        const char *value = json_string_value(json_object_get(object, key));

        return (struct label){ before, key, value ? value : "" };
}

static void put_check_values(const struct series *s)
{
        const json_t *check, *value;
        size_t i, j;

        json_array_foreach(json_object_get(s->service, "checks_here"), i, check) {
                struct label name = label_from(s->labels, check, "name");

                name.name = "check";
                json_array_foreach(json_object_get(check, "values"), j, value) {
                        const struct label label = label_from(&name, value, "label");
                        const struct label unit = label_from(&label, value, "unit");

                        exposition_put(s->out, &unit, series_read(value, "value"));
                }
        }
}

static bool have_same_labels(const json_t *a, const json_t *b)
{
        static const char *const keys[] = { "code", "severity", "service", "node" };

        for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
                if (!json_equal(json_object_get(a, keys[i]), json_object_get(b, keys[i])))
                        return false;
        return true;
}

/* Prometheus rejects a series that appears twice. */
static bool repeats_labels(const json_t *problems, size_t index)
{
        for (size_t i = 0; i < index; i++)
                if (have_same_labels(json_array_get(problems, i), json_array_get(problems, index)))
                        return true;
        return false;
}

static void put_problems(const struct series *s)
{
        const json_t *problems = json_object_get(s->object, "problems"), *problem;
        size_t i;

        json_array_foreach(problems, i, problem) {
                const struct label code = label_from(s->labels, problem, "code");
                const struct label severity = label_from(&code, problem, "severity");
                const struct label service = label_from(&severity, problem, "service");
                const struct label node = label_from(&service, problem, "node");

                if (!repeats_labels(problems, i))
                        exposition_put(s->out, &node, 1);
        }
}

static void put_problem_counts(const struct series *s)
{
        unsigned n[PROBLEM_SEVERITIES] = { 0 };
        const json_t *problem;
        size_t i;

        json_array_foreach(json_object_get(s->object, "problems"), i, problem)
                n[problem_severity(problem)]++;
        for (enum problem_severity severity = 0; severity < PROBLEM_SEVERITIES; severity++)
                series_put_for(s, "severity", problem_severity_name(severity), n[severity]);
}

static void put_elastic_match(const struct series *s)
{
        if (series_read(s->service, "held_here") == 1)
                series_put(s, series_read(s->object, "elastic_ip.state=held"));
}

static void put_changes(const struct series *s)
{
        for (enum failover_cause cause = 0; cause < FAILOVER_CAUSES; cause++)
                if (failover_cause_changes_master(cause))
                        series_put_for(s, "reason", failover_cause_name(cause),
                                       (double)counters_of(s)->n_changes[cause]);
}

static void put_crashes(const struct series *s)
{
        if (s->api->conf->services[s->index]->database)
                series_put(s, (double)counters_of(s)->n_crashes);
}

static void put_last_crash(const struct series *s)
{
        series_put(s, series_read(problems_last_crash(s->service), "time_ms"));
}

static void put_change_times(const struct series *s)
{
        exposition_put_histogram(s->out, s->labels, &counters_of(s)->changes);
}

static void put_step_times(const struct series *s)
{
        for (enum failover_step step = 0; step < FAILOVER_STEPS; step++) {
                const struct label action = { s->labels, "action", failover_step_name(step) };

                if (counters_of(s)->steps[step].n > 0)
                        exposition_put_histogram(s->out, &action, &counters_of(s)->steps[step]);
        }
}

/* Zeros, too: increase() misses the first failure of a series that begins with it. */
static void put_step_failures(const struct series *s)
{
        for (enum failover_step step = FAILOVER_STEP_NONE + 1; step < FAILOVER_STEPS; step++)
                if (!step_specs[step].is_protocol_only)
                        series_put_for(
                                s, "action", failover_step_name(step),
                                (double)(counters_of(s)->n_steps_failed[step] +
                                         engine_hook_failures(s->api->engine, s->index, step)));
}

/* clang-format off */
const struct metric metrics_own[] = {
        { "failoverd_build_info", OF_DAEMON, NULL, put_build,
          "Always 1, with this node's name and version." },
        { "failoverd_up", OF_DAEMON, "raft.current", NULL,
          "1 once this member has caught up with the cluster after its start." },
        { "failoverd_problem", OF_DAEMON, NULL, put_problems,
          "1 for each problem that this member sees, by code, severity, service and node." },
        { "failoverd_problems", OF_DAEMON, NULL, put_problem_counts,
          "The number of problems that this member sees, by severity." },
        { "failoverd_start_time_seconds", OF_DAEMON, "started_ms", NULL,
          "When the engine started. The counters start at that time." },
        { "failoverd_loop_stall_seconds_max", OF_DAEMON, "longest_stall_ms", NULL,
          "The longest delay of the engine's timer in the last minute." },
        { "failoverd_disk_writable", OF_DAEMON, "disk.state=well", NULL,
          "1 if there is space for failoverd's log, and its disk does not hang." },
        { "failoverd_disk_free_bytes", OF_DAEMON, "disk.free", NULL,
          "Free space on the disk of failoverd's data directory." },
        { "failoverd_disk_size_bytes", OF_DAEMON, "disk.size", NULL,
          "Size of the disk of failoverd's data directory." },
        { "failoverd_tls_certificate_expiry_timestamp_seconds", OF_DAEMON, "tls.expires", NULL,
          "When this member's certificate expires." },
        { "failoverd_tls_handshakes_total", OF_DAEMON, "tls.handshakes", NULL,
          "TLS handshakes." },
        { "failoverd_tls_refused_total", OF_DAEMON, NULL, put_tls_refusals,
          "Connections refused by TLS, by reason." },
        { "failoverd_access_enabled", OF_DAEMON, "access.enabled", NULL,
          "1 if clients need credentials." },
        { "failoverd_access_orders_total", OF_DAEMON, "access.orders", NULL,
          "Commands that this member has received." },
        { "failoverd_access_refused_total", OF_DAEMON, "access.refused", NULL,
          "Requests refused for wrong credentials or missing roles." },
        { "failoverd_raft_term", OF_DAEMON, "raft.term", NULL,
          "The Raft term, which increases with each election." },
        { "failoverd_raft_is_leader", OF_DAEMON, "raft.role=leader", NULL,
          "1 if this member leads the cluster." },
        { "failoverd_raft_has_leader", OF_DAEMON, "raft.leader?", NULL,
          "1 if this member knows a leader." },
        { "failoverd_raft_commit_index", OF_DAEMON, "raft.commit", NULL,
          "The index of the last committed log entry." },
        { "failoverd_raft_commit_lag_entries", OF_DAEMON, "raft.uncommitted", NULL,
          "Entries of this member's log that are not committed yet." },
        { "failoverd_etcd_writable", OF_DAEMON, "etcd.writable", NULL,
          "1 if this member is in step with its external etcd, and may write to it." },
        { "failoverd_quorum_margin", OF_DAEMON, "raft.quorum_margin", NULL,
          "How many more voters can fail; negative without a quorum." },
        { "failoverd_gossip_members", OF_DAEMON, NULL, put_gossip,
          "Members of the gossip pool, by state." },
        { "failoverd_peer_up", OF_PEER, "up", NULL,
          "1 if the peer is connected and responds." },
        { "failoverd_clock_offset_seconds", OF_PEER, "clock_offset_ms", NULL,
          "How far the peer's wall clock is ahead of this member's." },
        { "failoverd_fence_device_ok", OF_PEER, "fence.state=passed", NULL,
          "1 if the peer's fence device has passed its last tests." },

        { "failoverd_has_master", OF_SERVICE, "holder?", NULL,
          "1 if a node holds the lease, as far as this member knows." },
        { "failoverd_lease_held", OF_SERVICE, "held_here", NULL,
          "1 if this node holds the lease." },
        { "failoverd_lease_remaining_seconds", OF_SERVICE, "lease_left_ms", NULL,
          "How long the lease lasts unless it is renewed." },
        { "failoverd_epoch", OF_SERVICE, "epoch", NULL,
          "The epoch, which increases with each new master." },
        { "failoverd_automatic", OF_SERVICE, "mode=automatic", NULL,
          "1 unless the service is in manual mode." },
        { "failoverd_paused", OF_SERVICE, "paused", NULL,
          "1 if the service is paused." },
        { "failoverd_can_failover", OF_SERVICE, "can_failover.possible", NULL,
          "1 if another node would take over if the master's machine died now." },
        { "failoverd_candidates_ready", OF_SERVICE, "can_failover.candidates", NULL,
          "Standbys that are eligible to take over." },
        { "failoverd_sync_wanted", OF_SERVICE, NULL, put_sync_wanted,
          "1 if replication is sync or strict." },
        { "failoverd_sync_guarantee", OF_SERVICE, "replication.protected", NULL,
          "1 while every acknowledged commit is also on a standby, unless it bypassed synchronous replication." },
        { "failoverd_sync_copies", OF_SERVICE, "replication.copies", NULL,
          "The number of standbys that each acknowledged commit has reached." },
        { "failoverd_sync_blocked", OF_SERVICE, "replication.waits", NULL,
          "1 while commits wait because there are too few standbys." },
        { "failoverd_sync_escapes", OF_SERVICE, NULL, put_escapes,
          "Nodes with a setting that lets commits bypass synchronous replication." },
        { "failoverd_loss_bound_bytes", OF_SERVICE, NULL, put_loss_bytes,
          "Bytes that a failover to the best standby could lose, according to the last reports." },
        { "failoverd_loss_bound_transactions", OF_SERVICE, NULL, put_loss_transactions,
          "Transactions that a failover could lose, for databases with GTIDs." },
        { "failoverd_loss_bound_seconds", OF_SERVICE, NULL, put_loss_seconds,
          "Seconds of writes that a failover could lose." },
        { "failoverd_split_brain_suspected", OF_SERVICE, NULL, put_split,
          "1 while a database accepts writes without the lease." },
        { "failoverd_split_brains_total", OF_SERVICE, "two_masters.count", NULL,
          "Times that a database accepted writes without the lease, or a lease expired early." },
        { "failoverd_failovers_total", OF_SERVICE, NULL, put_changes,
          "Changes of master, by reason: handover, released, expired, check, unhealthy, address, unknown." },
        { "failoverd_failover_duration_seconds", OF_SERVICE, NULL, put_change_times,
          "Time from the last known commit of one master to the first test commit on the next." },
        { "failoverd_last_failover_timestamp_seconds", OF_SERVICE, "last_failover.time_ms", NULL,
          "When the master last changed other than by a planned switchover." },
        { "failoverd_crashes_total", OF_SERVICE, NULL, put_crashes,
          "Crashes of the master's database, whether it then recovered in place or failed over." },
        { "failoverd_last_crash_timestamp_seconds", OF_SERVICE, NULL, put_last_crash,
          "When the master's database last crashed." },
        { "failoverd_unacknowledged_losses", OF_SERVICE, "unacknowledged.losses", NULL,
          "Reports of lost transactions that no operator has acknowledged." },
        { "failoverd_unacknowledged_lost_transactions", OF_SERVICE, "unacknowledged.transactions", NULL,
          "The transactions that those reports have counted." },
        { "failoverd_unacknowledged_possible_losses", OF_SERVICE, "unacknowledged.doubts", NULL,
          "Failovers and restarts that may have lost commits, and that no operator has acknowledged." },
        { "failoverd_database_disk_writable", OF_SERVICE, "disk_here.state=well", NULL,
          "1 if the disks of this node's database accept writes." },
        { "failoverd_database_disk_free_bytes", OF_SERVICE, "disk_here.free", NULL,
          "Free space on the fullest of the database's disks." },
        { "failoverd_database_disk_size_bytes", OF_SERVICE, "disk_here.size", NULL,
          "Size of the fullest of the database's disks." },

        { "failoverd_role", OF_SELF, NULL, put_role,
          "1 for this node's role in the service, 0 for the other roles." },
        { "failoverd_fence_result", OF_SELF, NULL, put_fence,
          "0 while this node cannot verify that it has released the service, otherwise 1." },
        { "failoverd_gate_state", OF_SELF, NULL, put_gate,
          "1 for the state of the kernel's gate on this node: on, off, unavailable, failing." },
        { "failoverd_vip_present", OF_SELF, NULL, put_vip,
          "1 if the service's virtual IPs are set on this node." },
        { "failoverd_eip_owner_match", OF_SELF, NULL, put_elastic_match,
          "On the master: 1 if the cloud confirms that the elastic IPs point to this node." },
        { "failoverd_eip_unknown", OF_SELF, "elastic_ip.state=unknown", NULL,
          "1 if this node cannot find out from the cloud where the elastic IPs are." },
        { "failoverd_check_state", OF_SELF, NULL, put_checks,
          "1 for the state of each check on this node: green (passing), red (failing), undecided, unchecked." },
        { "failoverd_check_broken", OF_SELF, NULL, put_broken_checks,
          "1 if the check's last result was UNKNOWN, which is ignored." },
        { "failoverd_check_value", OF_SELF, NULL, put_check_values,
          "The performance data of a plugin's last result, by check, label and unit." },
        { "failoverd_database_healthy", OF_SELF, "healthy", NULL,
          "1 if this node's database runs and is healthy." },
        { "failoverd_database_writable", OF_SELF, "writable", NULL,
          "1 if this node's database accepts writes, and its commits do not hang." },
        { "failoverd_database_streaming", OF_SELF, "streaming", NULL,
          "1 if this node's database streams from another one." },
        { "failoverd_database_outdated", OF_SELF, "outdated", NULL,
          "1 if this node's database is still running binaries that an upgrade has replaced." },
        { "failoverd_action_duration_seconds", OF_SELF, NULL, put_step_times,
          "Time that steps took on this node, by action." },
        { "failoverd_action_failures_total", OF_SELF, NULL, put_step_failures,
          "Steps and hooks that failed on this node, by action." },

        { "failoverd_replication_lag_bytes", OF_NODE, NULL, put_lag_bytes,
          "Bytes of the master's log that the standby has not received." },
        { "failoverd_replication_lag_transactions", OF_NODE, NULL, put_lag_transactions,
          "Transactions that the standby has not received, for databases with GTIDs." },
        { "failoverd_replication_lag_seconds", OF_NODE, "lag_ms", NULL,
          "The age of the oldest data on the master that the standby has not received." },
        { "failoverd_commits_waiting", OF_NODE, NULL, put_commits_waiting,
          "1 while all commits on the node wait, by cause: standby, disk, lock, unknown." },
        { "failoverd_diverged", OF_NODE, "divergence?", NULL,
          "1 if the standby has data that are not in the master's history." },
        { 0 },
};
/* clang-format on */
