/*
 * Asking the server how it is: its process (watch.c), and a few questions on a kept connection, one after the other.
 */
#include "actions/mysql/tasks/tasks.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/server.h"
#include "election/base/crc32c.h"
#include "election/base/memory.h"
#include "election/base/words.h"

#define CONNECT_RETRY (10 * USEC_PER_MSEC)
#define SEMI_SYNC(name) "'Rpl_semi_sync_master_" name "', 'Rpl_semi_sync_source_" name "', "
/* clang-format off */
#define SEMI_SYNC_SQL "SHOW GLOBAL STATUS WHERE variable_name IN (" SEMI_SYNC("wait_sessions") \
        SEMI_SYNC("clients") SEMI_SYNC("status") SEMI_SYNC("no_times") SEMI_SYNC("no_tx") \
        SEMI_SYNC("yes_tx") "'Slave_connections')"
/* clang-format on */

/* Why a master that does not answer us is known to serve its clients; or NULL. */
static const char *find_sign_of_life(struct agent *a)
{
        if (server_role(a) != ROLE_PRIMARY || a->watch.stopped)
                return NULL;
        if (session_is_crowded_out(a->server->watching))
                return "it is alive";
        return veto_holds(a) ? "its standbys receive new transactions" : NULL;
}

static void judge(struct agent *a, bool good, const char *reason)
{
        struct pulse *p = &a->server->pulse;
        const char *sign = good ? NULL : find_sign_of_life(a);
        char why[TEXT_SIZE];

        p->excuse[0] = '\0';
        if (sign)
                snprintf(p->excuse, sizeof(p->excuse), "%.200s, but %s", reason, sign);
        else if (good && a->server->view.waits_for_standby)
                snprintf(p->excuse, sizeof(p->excuse),
                         "commits wait for a standby to confirm them");

        if (good && (probe_has_failed(a, why) || login_has_failed(a, why)))
                health_note(a, LOOK_BAD, why);
        else if (good || sign)
                health_note(a, LOOK_GOOD, good ? a->lending.warning : "");
        else
                health_note(a, p->late || a->watch.stopped ? LOOK_SILENT : LOOK_BAD, reason);
}

static void remember(struct agent *a, const struct view *v)
{
        struct last_seen *last = &a->server->last;

        last->timeline = v->timeline;
        last->gtids = v->gtids;
        last->lsn = v->lsn;
        last->version = v->version;
        memcpy(last->system_id, v->system_id, sizeof(last->system_id));
        memcpy(a->server->log_index, v->log_index, sizeof(v->log_index));
}

static void look_at_applier(struct agent *a, const struct view *v)
{
        struct server *s = a->server;

        agent_warn(a, s->applier_warning, v->applier_error);
        if (v->applies || v->upstream[0] == '\0')
                s->apply_error[0] = '\0';
        if (v->applied != s->applied || v->lsn == v->applied)
                s->applied_at = v->asked;
        s->applied = v->applied;
}

/*
 * MariaDB empties its relay log when both threads start, as by STOP SLAVE; START SLAVE. We keep reporting the
 * earlier position, or a node that lacks those commits would seem to have all that were acknowledged. That
 * ends with a new master, which has every acknowledged commit.
 */
static void look_for_discarded(const struct agent *a, struct view *v)
{
        const struct view *before = &a->server->view;

        if (sync_is_unmanaged(&a->sync.wanted) ||
            !session_dialect(a->server->watching)->keep_received || !v->is_read_only ||
            v->upstream[0] == '\0' || strcmp(v->upstream, before->upstream) != 0 ||
            v->upstream_port != before->upstream_port || v->timeline > before->timeline)
                return;
        if (v->lsn >= before->lsn || v->applied < before->applied) /* the latter is a flashback */
                return;
        v->has_discarded = true;
        v->gtids = before->gtids;
        v->lsn = before->lsn;
}

/*
 * An operator stops a delayed standby to keep a mistake from it, and may then remove the delay and run it up to that
 * point. It stays theirs, and counts as delayed, until they start it without an end.
 */
static void look_for_hold(struct agent *a, struct view *v)
{
        const struct view *before = &a->server->view;
        struct delayed *last = &a->server->last.delayed;

        if (v->is_read_only && v->upstream[0] != '\0' && (!v->applies || v->has_until))
                v->is_held = last->is_held || before->is_held ||
                             (before->delay > 0 && before->applies && !a->step &&
                              v->applier_error[0] == '\0');
        if (v->is_held && v->delay == 0)
                v->delay = last->delay;
        /*
         * A shutdown stops the applier too, so an operator's stop is remembered only after two looks have
         * seen it.
         */
        last->is_held = v->is_held && (last->is_held || (before->is_held && !a->closing.active));
        /* A clone, or a server that was reset for a moment, has no source and cannot tell. */
        if (!v->is_read_only || v->upstream[0] != '\0' || !a->step)
                last->delay = v->is_read_only ? v->delay : 0;
}

static bool is_steady(const struct view *v, const struct view *before)
{
        return v->lsn == before->lsn && v->applied == before->applied &&
               v->is_read_only == before->is_read_only &&
               v->semi_sync_sum == before->semi_sync_sum && v->wants_copy == before->wants_copy &&
               !v->waits_for_standby;
}

static void finish(struct agent *a, int error, const char *why)
{
        struct pulse *p = &a->server->pulse;
        struct view *v = &p->next;

        p->late = error == -ETIMEDOUT;
        if (a->watch.state != WATCH_ALIVE)
                return;
        if (error < 0 || !is_steady(v, &a->server->view))
                p->stirred = clock_now();
        if (error == 0) {
                v->known = true;
                look_for_discarded(a, v);
                if (v->is_receiver_on || !v->is_read_only)
                        a->server->tail = (struct gtid_set){ 0 };
                look_for_hold(a, v);
                a->server->view = *v;
                promotion_heard(a, v->is_read_only);
                if (!v->is_read_only)
                        a->needs_rewind = false;
                remember(a, v);
                look_at_applier(a, v);
                filtered_look(a);
                replay_look(a);
                receiver_look(a);
                probe_prove(a);
        }
        if (a->watch.stopped)
                judge(a, false, "the server was stopped by a signal");
        else
                judge(a, error == 0, why);
        status_send(a, false);
        step_poll(a);
        if (error == 0 && p->hurry)
                view_hurry(a);
}

static void ask(struct agent *a, const char *sql, session_answer *on_answer)
{
        if (session_query(a->server->watching, sql, a->settings.health_timeout, on_answer, a) < 0)
                finish(a, -ECONNRESET, session_trouble(a->server->watching));
}

static void on_waiting(MYSQL_RES *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct view *v = &a->server->pulse.next;
        uint64_t n_waiting = 0, n_acknowledged = 0;
        MYSQL_ROW row;

        while (result && (row = mysql_fetch_row(result)) && row[0] && row[1]) {
                if (strstr(row[0], "_wait_sessions"))
                        n_waiting += strtoull(row[1], NULL, 10);
                else if (strstr(row[0], "_yes_tx"))
                        n_acknowledged += strtoull(row[1], NULL, 10);
                else
                        v->semi_sync_sum = crc32c(v->semi_sync_sum, row[1], strlen(row[1]) + 1);
                if (strstr(row[0], "_clients"))
                        v->n_standbys = strtoul(row[1], NULL, 10);
                if (v->lsn != a->server->view.lsn)
                        continue;
                if (strstr(row[0], "_clients")) {
                        v->has_counted = true;
                } else if (strstr(row[0], "_status")) {
                        v->is_semi_sync = strcmp(row[1], "ON") == 0;
                } else if (strstr(row[0], "_wait_sessions")) {
                        v->waits_for_standby |= strtoul(row[1], NULL, 10) > 0;
                }
        }
        v->n_waiting = n_waiting;
        stall_see(a, n_waiting > 0, n_acknowledged);
        if (result && a->sync.wanted.number > 0 &&
            v->semi_sync_sum != a->server->view.semi_sync_sum)
                sync_hurry(a);
        finish(a, error == -EPROTO ? 0 : error, why);
}

static void take_heartbeat(struct view *v, const struct dialect *d, MYSQL_RES *result,
                           MYSQL_ROW row)
{
        double seconds = strtod(rows_text(result, row, d->heartbeat_period), NULL);

        v->heartbeat.count = strtoull(rows_text(result, row, d->heartbeats), NULL, 10);
        v->heartbeat.period = (usec_t)(seconds * USEC_PER_SEC);
}

static void on_heartbeat(MYSQL_RES *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct view *v = &a->server->pulse.next;
        MYSQL_ROW row = result ? mysql_fetch_row(result) : NULL;

        if (row)
                take_heartbeat(v, session_dialect(a->server->watching), result, row);
        snprintf(v->heartbeat_refusal, sizeof(v->heartbeat_refusal), "%s", why);
        finish(a, error == -EPROTO ? 0 : error, why);
}

/* Before the first bootstrap there is no such table: then nobody knows whose data these are. */
static void on_identity(MYSQL_RES *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        const struct dialect *d = session_dialect(a->server->watching); /* NULL if it was lost */
        struct view *v = &a->server->pulse.next;
        MYSQL_ROW row = result ? mysql_fetch_row(result) : NULL;

        if (row) {
                snprintf(v->system_id, sizeof(v->system_id), "%s", row[0] ? row[0] : "");
                v->timeline = row[1] ? (uint32_t)strtoul(row[1], NULL, 10) : 0;
                v->wants_copy = row[2] && strcmp(row[2], "0") != 0;
        }
        if (row && !v->is_read_only && (v->lsn == a->server->view.lsn || a->sync.wanted.number > 0))
                ask(a, SEMI_SYNC_SQL, on_waiting);
        else if (d && d->heartbeat_sql && v->is_read_only && v->receives)
                ask(a, d->heartbeat_sql, on_heartbeat);
        else
                finish(a, error == -EPROTO ? 0 : error, why);
}

/* The source's own words, which are always English. */
static bool tells_of_purge(const struct dialect *d, const char *error)
{
        return strstr(error, d->purged[0]) || strstr(error, d->purged[1]) ||
               strstr(error, WORDS_OF(mysqld, "binlog truncated in the middle of event")) ||
               strstr(error, WORDS_OF(mysqld, "bogus data in log event"));
}

static void take_source(struct view *v, const struct dialect *d, MYSQL_RES *result, MYSQL_ROW row)
{
        const char *receiver = rows_text(result, row, d->receiver);
        const char *state = rows_text(result, row, d->receiver_state);

        snprintf(v->upstream, sizeof(v->upstream), "%s", rows_text(result, row, d->host));
        v->upstream_port = (uint16_t)strtoul(rows_text(result, row, d->port), NULL, 10);
        v->receives = strcmp(receiver, "Yes") == 0;
        v->is_receiver_on = strcmp(receiver, "No") != 0;
        v->is_greeting = strstr(state, WORDS_OF(mysqld, "Checking ")) ||
                         strstr(state, WORDS_OF(mysqld, "Registering "));
        v->applies = strcmp(rows_text(result, row, d->applier), "Yes") == 0;
        v->delay = strtoul(rows_text(result, row, "SQL_Delay"), NULL, 10) * USEC_PER_SEC;
        v->has_until = strcmp(rows_text(result, row, "Until_Condition"), "None") != 0;
        snprintf(v->receiver_error, sizeof(v->receiver_error), "%s",
                 rows_receiver_cause(rows_text(result, row, d->receiver_error)));
        v->receiver_errno = strtoul(rows_text(result, row, "Last_IO_Errno"), NULL, 10);
        v->has_more = d->keep_received && !v->is_receiver_on &&
                      !strstr(rows_text(result, row, d->applier_state), d->all_applied);
        v->heartbeat.place = strtoull(rows_text(result, row, d->source_place), NULL, 10);
        if (!d->heartbeat_sql)
                take_heartbeat(v, d, result, row);
        v->filter = rows_find_filter(result, row);
        v->is_purged = tells_of_purge(d, v->receiver_error);
        snprintf(v->applier_error, sizeof(v->applier_error), "%s",
                 rows_text(result, row, d->applier_error));
}

/* Channels with a name are the administrator's own. */
static void on_sources(MYSQL_RES *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        const struct dialect *d = session_dialect(a->server->watching);
        struct view *v = &a->server->pulse.next;
        MYSQL_ROW row;

        if (error < 0) {
                finish(a, error, why);
                return;
        }
        while (result && (row = mysql_fetch_row(result))) {
                if (*rows_text(result, row, d->channel) != '\0')
                        continue;
                take_source(v, d, result, row);
                rows_add_received(&v->gtids, a->server->pulse.written,
                                  rows_text(result, row, d->received));
        }
        if (a->server->view.known && !a->server->view.has_more)
                v->has_more = false;
        v->lsn = gtid_count(&v->gtids);
        ask(a,
            "SELECT system_id, (SELECT max(epoch) FROM " TABLE_MASTERSHIPS
            "), (SELECT count(*) FROM " TABLE_COPIES " WHERE error = '') FROM " TABLE_SERVICE,
            on_identity);
}

static void on_state(MYSQL_RES *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct view *v = &a->server->pulse.next;
        MYSQL_ROW row = result && mysql_num_fields(result) == STATE_COLUMNS
                                ? mysql_fetch_row(result)
                                : NULL;
        const char *read_only = row && row[STATE_IS_READ_ONLY] ? row[STATE_IS_READ_ONLY] : "";
        int r = rows_parse_read_only(read_only);
        _cleanup_(freep) char *committing = NULL;
        const char *written;
        char text[TEXT_SIZE];

        if (!row) {
                finish(a, error < 0 ? error : -EPROTO, why);
                return;
        }
        if (r < 0) {
                snprintf(text, sizeof(text), ROWS_UNKNOWN_READ_ONLY, read_only);
                finish(a, r, text);
                return;
        }
        v->is_read_only = r > 0;
        written = row[STATE_WRITTEN] ? row[STATE_WRITTEN] : "";
        free(a->server->pulse.written);
        a->server->pulse.written = must_copy(written, strlen(written));
        rows_add_gtids(&v->gtids, written);
        committing = rows_find_committing(row[STATE_OWNED] ? row[STATE_OWNED] : "");
        rows_add_received(&v->gtids, written, committing);
        snprintf(v->log_index, sizeof(v->log_index), "%s",
                 row[STATE_LOG_INDEX] ? row[STATE_LOG_INDEX] : "");
        v->version = dialect_version_number(row[STATE_VERSION] ? row[STATE_VERSION] : "");
        v->applied = gtid_count(&v->gtids);
        ask(a, session_dialect(a->server->watching)->sources_sql, on_sources);
}

static void on_digest(MYSQL_RES *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        struct pulse *p = &a->server->pulse;
        MYSQL_ROW row = result ? mysql_fetch_row(result) : NULL;
        const char *digest = row ? row[0] : NULL;
        struct instant asked = p->next.asked;

        if (error < 0 && error != -EPROTO) {
                finish(a, error, why);
        } else if (digest && p->digest && strcmp(digest, p->digest) == 0) {
                p->next = a->server->view;
                p->next.asked = asked;
                finish(a, 0, "");
        } else {
                free(p->digest);
                p->digest = digest ? must_copy(digest, strlen(digest)) : NULL;
                ask(a, session_dialect(a->server->watching)->state_sql, on_state);
        }
}

/*
 * On an idle master, one cheap query can confirm the last view. It misses a new replication source, which the
 * stamp shows.
 */
static bool is_idle_master(struct agent *a)
{
        struct pulse *p = &a->server->pulse;
        uint32_t before = p->stamp;

        p->stamp = task_of(a, &changes_probe)->stamp;
        return server_role(a) == ROLE_PRIMARY && !a->step && a->server->view.upstream[0] == '\0' &&
               p->stamp == before &&
               instant_reached(instant_after(p->stirred, VIEW_SETTLING), clock_now());
}

static void begin(struct agent *a)
{
        struct session *s = a->server->watching;

        a->server->pulse.next = (struct view){ .asked = clock_now() };
        if (!session_dialect(s)) {
                judge(a, false, DIALECTS);
                return;
        }
        if (is_idle_master(a)) {
                ask(a, session_dialect(s)->digest_sql, on_digest);
                return;
        }
        free(TAKE_PTR(a->server->pulse.digest));
        ask(a, session_dialect(s)->state_sql, on_state);
}

void view_hurry(struct agent *a)
{
        struct session *s = a->server->watching;

        a->server->pulse.hurry = false;
        if (a->watch.state != WATCH_ALIVE || a->watch.foreign || a->closing.active)
                return;
        session_ensure(s);
        if (session_is_free(s)) {
                begin(a);
                return;
        }
        a->server->pulse.hurry = true;
        if (!session_is_connected(s))
                loop_timer_start(&a->server->retry, CONNECT_RETRY);
}

static void on_retry(void *userdata)
{
        struct agent *a = userdata;

        if (a->server->pulse.hurry)
                view_hurry(a);
}

static void on_ready(void *userdata)
{
        struct agent *a = userdata;

        if (session_is_free(a->server->watching))
                view_hurry(a);
        step_poll(a);
}

/* A lost connection often is the first sign of a crash, but the pidfd is the proof. */
static void on_lost(void *userdata)
{
        struct agent *a = userdata;

        watch_look(a);
        step_poll(a);
}

/* A server that has never answered is still starting, and its recovery may take long. */
static void judge_without_session(struct agent *a)
{
        const char *trouble = session_trouble(a->server->watching);

        if (a->watch.stopped)
                judge(a, false, "the server was stopped by a signal");
        else if (!a->server->view.known && !session_is_refused(a->server->watching))
                health_wait(a, trouble);
        else if (*trouble)
                judge(a, false, trouble); /* else it connects just now */
}

void view_look(struct agent *a)
{
        struct session *s = a->server->watching;

        if (a->watch.state != WATCH_ALIVE || a->watch.foreign || a->closing.active)
                return;
        session_ensure(s);
        if (session_is_free(s))
                begin(a);
        else if (!session_is_connected(s))
                judge_without_session(a);
        else if (a->watch.stopped)
                judge(a, false, "the server was stopped by a signal");
}

void view_forget(struct agent *a)
{
        session_reset(a->server->watching);
        a->server->view = (struct view){ 0 };
        a->server->tail = (struct gtid_set){ 0 };
        free(a->server->pulse.written);
        free(a->server->pulse.digest);
        a->server->pulse = (struct pulse){ 0 };
}

void view_init(struct agent *a)
{
        const struct session_events events = { .on_ready = on_ready, .on_lost = on_lost };
        struct server *s = a->server;

        s->watching = session_new(a->base, &a->settings, SESSION_SETUP, &events, a);
        loop_timer_init(&s->retry, a->base, on_retry, a);
}

void view_done(struct agent *a)
{
        session_free(a->server->watching);
        free(a->server->pulse.written);
        free(a->server->pulse.digest);
        loop_timer_done(&a->server->retry);
}
