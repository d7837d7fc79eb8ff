/* Problems that the agents' probes show: a proof has failed, or there is no recent one. */
#include <string.h>

#include "daemon/problems/internal.h"

/* clang-format off */
static const struct {
        enum problem_code code;
        const char *failure, *claim; /* both follow "the database on NODE" */
} kinds[PROOF_KINDS] = {
        [PROOF_COMMIT]      = { PROBLEM_COMMIT_FAILS,     "fails a test commit",          "completes commits" },
        [PROOF_SETTINGS]    = { PROBLEM_SETTINGS_INVALID, "has unusable settings",       "has settings that load" },
        [PROOF_CREDENTIALS] = { PROBLEM_CREDENTIALS_FAIL, "would be unable to rejoin the master", "can log in to the master" },
        [PROOF_REPLAY]      = { PROBLEM_REPLAY_STALLED,   "does not apply what it receives", "applies what it receives" },
        [PROOF_PROMOTION]   = { PROBLEM_CANNOT_PROMOTE,   "is not ready for a promotion", "could be promoted" },
        [PROOF_STANDBYS]    = { PROBLEM_STANDBY_CLOSED,   "could not follow a standby after a switchover", "can log in to its standbys" },
        [PROOF_RECEIVER]    = { PROBLEM_STANDBY_STALLED,  "receives nothing from the master", "receives data or keepalives from the master" },
};

static const struct {
        const char *what, *advice;
} waits[COMMIT_WAITS] = {
        [COMMIT_WAIT_STANDBY] = { " for a synchronous standby", "bring a standby back, or correct the database's list of synchronous standbys" },
        [COMMIT_WAIT_DISK]    = { " for the disk",              "check the disk of that database" },
        [COMMIT_WAIT_LOCK]    = { " for a lock",                "end the session that holds it" },
        [COMMIT_WAIT_UNKNOWN] = { "",                           "look at the sessions and the log of that database" },
};
/* clang-format on */

const json_t *proof_at(const json_t *node, enum proof_kind kind)
{
        return json_object_get(json_object_get(node, "proofs"), proof_kind_names[kind]);
}

bool proof_is_old(const json_t *proof)
{
        return integer_at(proof, "age_ms") > integer_at(proof, "ttl_ms");
}

/* The leader of a standby cluster is a standby, but has no master to rejoin. */
bool proof_is_due(const struct subject *s, const json_t *service, enum proof_kind kind)
{
        if (s->is_master && bool_at(service, "standby_cluster"))
                return kind != PROOF_CREDENTIALS && proof_applies(kind, false);
        return proof_applies(kind, s->is_master);
}

/* NULL if it does not apply, or if the member or its agent knows nothing of it. */
static const json_t *proof_of(const struct subject *s, const json_t *service, const json_t *node,
                              enum proof_kind kind)
{
        return proof_is_due(s, service, kind) ? proof_at(node, kind) : NULL;
}

static void add_waiting(const struct subject *s, const json_t *service, const json_t *node,
                        const char *text)
{
        enum commit_wait wait = COMMIT_WAIT_STANDBY;

        while (wait < COMMIT_WAIT_UNKNOWN &&
               !is_at(node, "commits_wait_for", commit_wait_names[wait]))
                wait++;
        if (wait == COMMIT_WAIT_STANDBY && bool_at(service, "replication.waits"))
                return; /* replication.c reports that */
        problem_advise(problem_add(s, PROBLEM_COMMITS_BLOCKED,
                                   "commits of service %s wait%s on %s%s%s", s->service,
                                   waits[wait].what, s->node, colon_before(text), text),
                       "%s", waits[wait].advice);
}

/* If even the test commit finds no connection, clients surely find none. */
static void add_full(const struct subject *s, enum proof_kind kind, const char *text)
{
        const char *full = kind == PROOF_CREDENTIALS ? "the master"
                           : kind == PROOF_STANDBYS  ? "a standby"
                                                     : s->node;
        json_t *problem = problem_add(
                s, PROBLEM_CONNECTIONS_FULL,
                "the database on %s has no free connection for a probe from %s%s%s", full, s->node,
                colon_before(text), text);

        if (kind == PROOF_COMMIT)
                problem_escalate(problem);
}

static void add_failure(const struct subject *s, enum proof_kind kind, const char *text)
{
        json_t *problem = problem_add(s, kinds[kind].code, "the database on %s %s%s%s", s->node,
                                      kinds[kind].failure, colon_before(text), text);

        if (kind == PROOF_CREDENTIALS && strstr(text, "pg_hba.conf"))
                problem_advise(
                        problem,
                        "run \"failoverctl preflight %s\" on each database node; it prints the "
                        "command that restores failoverd's block in pg_hba.conf",
                        s->service);
}

static bool is_up(const json_t *service, const json_t *node)
{
        return !problems_node_is_silent(service, node) && bool_at(node, "healthy");
}

/*
 * The master goes on trying a standby that has died, until it drops the connection, and one that cannot
 * be reached. Both faults have problems of their own.
 */
static bool is_failed_login_explained(const struct subject *s, const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (bool_at(node, "streaming") &&
                    (!is_up(service, node) ||
                     (s->is_master && is_at(node, "reach.state", "failed"))))
                        return true;
        return false;
}

static bool is_master_suspended(const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (is_at(node, "node", text_at(service, "holder")))
                        return is_at(node, "state", "suspended");
        return false;
}

bool problems_of_failed_proofs(const struct subject *s, const json_t *service, const json_t *node,
                               const char *reason)
{
        bool has_said_reason = false;

        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++) {
                /* Standbys try each other too, but need no proof of that. */
                const json_t *proof = kind == PROOF_STANDBYS ? proof_at(node, kind)
                                                             : proof_of(s, service, node, kind);
                const char *text = text_at(proof, "text");

                if (!is_at(proof, "state", "failed"))
                        continue;
                if (kind == PROOF_STANDBYS && is_failed_login_explained(s, service))
                        continue;
                if (kind == PROOF_CREDENTIALS && is_master_suspended(service))
                        continue;
                if (kind == PROOF_PROMOTION && problems_node_has(node, CONDITION_NEVER_PROMOTED))
                        continue;
                if (kind == PROOF_COMMIT && has_text(node, "commits_wait_for"))
                        add_waiting(s, service, node, text);
                else if (bool_at(proof, "server_full"))
                        add_full(s, kind, text);
                else
                        add_failure(s, kind, text);
                has_said_reason |= strcmp(text, reason) == 0;
        }
        return has_said_reason;
}

bool problems_node_is_delayed(const json_t *node)
{
        return is_at(proof_at(node, PROOF_REPLAY), "state", "delayed");
}

/*
 * Standbys are ranked by what they have received, which is mostly the same, and then by their replay.
 * The successor of the moment is no guide: under load it changes with each report.
 */
static bool has_better_standby(const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (bool_at(node, "streaming") && is_up(service, node) &&
                    !problems_node_is_delayed(node) &&
                    !problems_node_has(node, CONDITION_NEVER_PROMOTED))
                        return true;
        return false;
}

void problems_of_delay(const struct subject *s, const json_t *service, const json_t *node)
{
        const char *text = text_at(proof_of(s, service, node, PROOF_REPLAY), "text");

        if (s->is_master || problems_node_has(node, CONDITION_NEVER_PROMOTED))
                return;
        if (problems_node_is_delayed(node) && !has_better_standby(service))
                problem_add(s, PROBLEM_REPLAY_DELAYED,
                            "a failover to %s would have to wait for its delayed replay%s%s",
                            s->node, colon_before(text), text);
}

static bool has_streaming_standby(const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (bool_at(node, "streaming") && is_up(service, node))
                        return true;
        return false;
}

const char *proof_why_absent(const json_t *service)
{
        return bool_at(service, "database")
                       ? "its agent or its version of failoverd has no such probe"
                       : "failoverd only observes this database";
}

void problems_of_unproved(const struct subject *s, const json_t *service, const json_t *node)
{
        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++) {
                const json_t *proof = proof_at(node, kind);

                if (!proof_is_due(s, service, kind) ||
                    (proof && !is_at(proof, "state", "unproved")) ||
                    (kind == PROOF_STANDBYS && !has_streaming_standby(service)))
                        continue;
                problem_add(s, PROBLEM_EVIDENCE_UNPROVED,
                            "it is not proved that the database on %s %s: %s", s->node,
                            kinds[kind].claim,
                            proof ? text_at(proof, "text") : proof_why_absent(service));
                return;
        }
        if (!s->is_master && has_text(service, "holder") &&
            !json_is_number(json_object_get(node, "lag_ms")))
                problem_add(
                        s, PROBLEM_EVIDENCE_UNPROVED,
                        "it is not proved that the database on %s keeps up: its position cannot be compared with the master's",
                        s->node);
}

/* One problem for the node: its probes mostly lack a result for the same reason. */
void problems_of_missing_proofs(const struct subject *s, const json_t *service, const json_t *node)
{
        const char *pending = NULL;

        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++) {
                const json_t *proof = proof_of(s, service, node, kind);

                if (is_at(proof, "state", "denied")) {
                        problem_advise(
                                problem_add(s, PROBLEM_EVIDENCE_MISSING,
                                            "failoverd cannot test that the database on %s %s: %s",
                                            s->node, kinds[kind].claim, text_at(proof, "text")),
                                "run the statements that \"failoverctl grants %s\" prints on the master",
                                s->service);
                        return;
                }
                if (proof_is_old(proof) && !is_at(proof, "state", "failed")) {
                        problem_add(s, PROBLEM_EVIDENCE_MISSING,
                                    "for %.0f s nothing has shown that the database on %s %s",
                                    (double)integer_at(proof, "age_ms") / 1000, s->node,
                                    kinds[kind].claim);
                        return;
                }
                if (!pending && is_at(proof, "state", "pending"))
                        pending = kinds[kind].claim;
        }
        if (pending)
                problem_add(s, PROBLEM_EVIDENCE_PENDING, "checking that the database on %s %s",
                            s->node, pending);
        else
                problems_of_unproved(s, service, node);
}
