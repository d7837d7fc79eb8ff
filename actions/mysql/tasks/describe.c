/* The server, in the words of the agent protocol. */
#include <errmsg.h>
#include <stdio.h>
#include <string.h>

#include "actions/mysql/server.h"
#include "election/base/words.h"

#define USUAL_SPEED 2000 /* transactions that are applied in a second */

#define TIMEOUT (5 * USEC_PER_SEC) /* for an applier that stands still */

enum { REASON_SHOWN = 159 }; /* bytes; the daemon cuts off the rest */

static const struct member *find_source(const struct agent *a)
{
        const struct view *v = &a->server->view;

        for (size_t i = 0; i < a->settings.n_members; i++)
                if (strcmp(a->settings.members[i].address, v->upstream) == 0 &&
                    a->settings.members[i].port == v->upstream_port)
                        return &a->settings.members[i];
        return NULL;
}

/* The member's name, or the address of an unknown client. */
static const char *upstream_name(const struct agent *a)
{
        const struct member *source = find_source(a);

        return source ? source->name : a->server->view.upstream;
}

bool server_find_upstream(const struct agent *a, struct member *ret)
{
        const struct member *source = find_source(a);

        if (!source || !a->server->view.is_read_only || !a->server->view.receives)
                return false;
        *ret = *source;
        return true;
}

/* The identity and version of a stopped server are those that it last reported. */
static void describe_stopped(const struct agent *a, struct status *s)
{
        const struct findings *disk = &a->server->directory;
        const struct last_seen *last = &a->server->last;

        if (!a->watch.inspected)
                return;
        if (disk->absent) {
                s->state = "absent";
                return;
        }
        s->facts.clean = disk->is_clean;
        s->version = last->version;
        s->timeline = last->timeline;
        memcpy(s->system_id, last->system_id, sizeof(s->system_id));
        s->lsn = disk->is_clean ? gtid_count(&disk->gtids) : last->lsn;
        gtid_print(disk->is_clean ? &disk->gtids : &last->gtids, s->gtid, sizeof(s->gtid));
}

/* Why received transactions are not being applied, for the operator; or empty. */
const char *server_applier_trouble(const struct agent *a)
{
        const struct view *v = &a->server->view;

        if (v->is_held)
                return VIEW_HELD;
        if (!v->is_read_only || v->lsn == v->applied)
                return "";
        if (v->has_discarded)
                return VIEW_DISCARDED;
        if (!v->applies)
                return "its SQL thread is stopped, so received transactions are not applied";
        if (v->delay > 0 ||
            !instant_reached(instant_after(a->server->applied_at, TIMEOUT), v->asked))
                return "";
        if (v->filter || a->server->filtered.has_gaps)
                return "a replication filter may have dropped transactions: run failoverctl clone";
        return "its SQL thread makes no progress: a client may be holding a lock";
}

/* For those who read only the reason: names the hazards briefly at its end, and shortens it if necessary. */
static void add_hazards(const struct server *server, struct status *s)
{
        unsigned rest = server->hazards;
        char also[REASON_SHOWN];
        size_t n = strlen(s->reason), room;
        /* Only a difference in the data justifies shortening another warning, or adding to an error. */
        bool is_optional = n > 0 && !(rest & HAZARD_DIFFERENCE);

        if (n == 0) {
                n = (size_t)snprintf(s->reason, sizeof(s->reason), "%s", server->hazard);
                rest &= rest - 1;
        }
        room = REASON_SHOWN -
               (size_t)snprintf(also, sizeof(also), "%s%s%s%s",
                                rest & HAZARD_DIFFERENCE ? "; verify found a difference" : "",
                                rest & HAZARD_TABLES ? "; non-InnoDB tables" : "",
                                rest & HAZARD_ACCOUNTS ? "; privileged accounts" : "",
                                rest > HAZARD_DIFFERENCE ? " (see preflight)" : "");
        if (rest == 0 || (is_optional && (n > room || !s->healthy)))
                return;
        if (n > room) {
                const char *space = memrchr(s->reason, ' ', room - strlen("..."));

                n = space ? (size_t)(space - s->reason) : 0;
                n += (size_t)snprintf(s->reason + n, sizeof(s->reason) - n, " ...");
        }
        snprintf(s->reason + n, sizeof(s->reason) - n, "%s", also);
}

static void list_findings(const struct agent *a, struct status *s)
{
        const struct view *v = &a->server->view;
        /* During a takeover, the receiver's failure to reach the old master is expected. */
        bool takes_over = a->step && (a->step->type == FAILOVER_STEP_FREEZE ||
                                      a->step->type == FAILOVER_STEP_PROMOTE);
        /* A stopped receiver keeps its last error, as between a freeze and the promotion. */
        bool is_stale = !v->is_receiver_on && (v->receiver_errno == CR_CONN_HOST_ERROR ||
                                               v->receiver_errno == CR_CONNECTION_ERROR);

        status_find(s, "health", a->health.reason);
        status_find(s, "disk", a->disk.reason);
        status_find(s, "applier_error", v->applier_error);
        status_find(s, "errant", a->server->errant.text);
        status_find(s, "promotion", a->server->apply_error);
        status_find(s, "applier", server_applier_trouble(a));
        status_find(s, "receiver", takes_over || is_stale ? "" : v->receiver_error);
        status_find(s, "degraded", a->server->pulse.excuse);
        status_find(s, "upkeep", server_role(a) == ROLE_PRIMARY ? a->server->settle_warning : "");
        status_find(s, "upkeep", a->server->privileged_warning);
        status_find(s, "log_filter", a->server->log_filter.warning);
        status_find(s, "package", a->server->package_warning);
        status_find(s, "settings_differ",
                    server_role(a) == ROLE_STANDBY ? a->server->drift_warning : "");
        if (server_role(a) != ROLE_PRIMARY)
                return;
        add_hazards(a->server, s);
        findings_add(&s->facts.findings, "data_differs", false, a->server->hazard_texts.difference);
        findings_add(&s->facts.findings, "table_engines", false, a->server->hazard_texts.tables);
        findings_add(&s->facts.findings, "privileged_accounts", true,
                     a->server->hazard_texts.accounts);
}

/* A standby's GTID set includes the transactions that its filter has dropped, so it must not take over. */
static void describe_filter(const struct agent *a, struct status *s)
{
        const char *filter = a->server->view.filter;
        char text[TEXT_SIZE] =
                "it has replicated through a filter and may lack data: run failoverctl clone";

        if (!filter && !a->server->filtered.has_gaps)
                return;
        if (filter)
                snprintf(
                        text, sizeof(text),
                        "%s filters out some of the master's data: remove it, then run failoverctl clone",
                        filter);
        status_find_as(s, "replication_filter", s->healthy, text);
        s->healthy = false;
}

/* What a running server will have before it becomes writable. */
static struct position position_with_tail(const struct server *server)
{
        const struct view *v = &server->view;
        struct position p = { .timeline = v->timeline, .lsn = v->lsn, .gtids = v->gtids };

        for (struct gtid_cursor c = gtid_begin(&server->tail); gtid_next(&c);)
                gtid_add(&p.gtids, c.kind, &c.range);
        p.lsn += gtid_count(&p.gtids) - gtid_count(&v->gtids);
        return p;
}

void server_describe(const struct agent *a, struct status *ret)
{
        const struct position position = position_with_tail(a->server);
        const struct view *v = &a->server->view;
        uint64_t n_errant;

        if (a->watch.state == WATCH_NONE) {
                describe_stopped(a, ret);
                return;
        }
        list_findings(a, ret);
        words_print(ret->facts.pending_restart, FACT_TEXT_SIZE, "%s", a->server->pending_restart);
        if (!v->known)
                return;
        /* A standby that cannot apply its relay log cannot take over. */
        ret->healthy = ret->healthy && v->applier_error[0] == '\0' &&
                       a->server->apply_error[0] == '\0' && !v->has_discarded;
        /* A standby that reports no streaming gets a rejoin, which is the cure for these faults. */
        ret->streaming = v->is_read_only && v->receives && v->applier_error[0] == '\0' &&
                         a->server->errant.n == 0;
        ret->frozen = v->is_read_only && !v->is_receiver_on;
        ret->facts.has_more = v->is_read_only && v->has_more;
        ret->facts.differs = v->is_read_only && a->server->differs;
        /* It must not take over before it is known whether verify has found it to differ. */
        if (v->is_read_only && !a->server->knows_difference && ret->healthy) {
                ret->healthy = false;
                ret->facts.unsure = true;
        }
        ret->facts.delay = v->is_read_only ? v->delay : 0;
        if (v->is_read_only && v->delay == 0)
                ret->facts.replay_left = replay_time_left(&a->server->pulse.speed, USUAL_SPEED);
        ret->facts.forgetful = !a->settings.own->syncs_relay_log;
        ret->timeline = v->timeline;
        /* Partial sets are ranked by these numbers, so errant transactions must not count. */
        n_errant = a->server->errant.n <= v->applied ? a->server->errant.n : 0;
        ret->lsn = position.lsn - n_errant;
        ret->replayed = v->applied - n_errant;
        ret->version = v->version;
        memcpy(ret->system_id, v->system_id, sizeof(ret->system_id));
        gtid_print(&position.gtids, ret->gtid, sizeof(ret->gtid));
        if (v->is_read_only)
                snprintf(ret->upstream, sizeof(ret->upstream), "%s", upstream_name(a));
        if (v->is_read_only)
                describe_filter(a, ret);
}

enum role server_role(const struct agent *a)
{
        const struct view *v = &a->server->view;

        return !v->known ? ROLE_UNKNOWN : v->is_read_only ? ROLE_STANDBY : ROLE_PRIMARY;
}

void server_position(const struct agent *a, struct position *ret)
{
        const struct findings *disk = &a->server->directory;

        /* unknown after a kill: the server may have written more than it last reported */
        *ret = (struct position){ 0 };
        if (a->watch.state == WATCH_ALIVE || a->watch.stuck)
                *ret = position_with_tail(a->server);
        else if (a->server->is_flushed)
                *ret = (struct position){ .timeline = a->server->last.timeline,
                                          .lsn = gtid_count(&a->server->flushed),
                                          .gtids = a->server->flushed };
        else if (a->watch.inspected && disk->is_clean)
                *ret = (struct position){ .timeline = a->server->last.timeline,
                                          .lsn = gtid_count(&disk->gtids),
                                          .gtids = disk->gtids };
}

const char *server_trouble(const struct agent *a)
{
        const struct view *v = &a->server->view;

        return v->applier_error[0] ? v->applier_error : session_trouble(a->server->watching);
}

void server_watch_writes(struct agent *a, struct task *t)
{
        if (!instant_reached(instant_after(a->server->pulse.stirred, VIEW_SETTLING), t->begun))
                t->is_calm = false;
}
