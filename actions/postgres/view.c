/*
 * Asking the server how it is, in layers: its process (watch.c), a new connection (probe.c), and a query on a kept
 * connection.
 */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/server.h"
#include "actions/postgres/titles.h"

enum {
        PROBE_TICKS = 5, /* a new connection costs the server a process, so not every time */
};

#define LOGIN_INTERVAL (20 * USEC_PER_SEC)
#define CONNECT_RETRY (10 * USEC_PER_MSEC)
#define RECOVERY_PATIENCE (30 * USEC_PER_SEC) /* without progress; then its silence is a hang */
#define REFUSED_WITHIN (300 * USEC_PER_MSEC)

/*
 * One look at everything. What cannot be called in recovery stands behind CASE; the function behind
 * pg_stat_wal_receiver is asked by itself, since the view hides a receiver that only connects.
 * The text is longer than ISO C promises.
 */
__extension__ const char view_sql[] =
        "SELECT pg_is_in_recovery() AS in_recovery,"
        " CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_flush_lsn() END AS flushed,"
        " pg_last_wal_receive_lsn() AS received, pg_last_wal_replay_lsn() AS replayed,"
        " CASE WHEN NOT pg_is_in_recovery() THEN"
         " ('x' || substr(pg_walfile_name(pg_current_wal_insert_lsn()), 1, 8))::bit(32)::int8"
        " END AS write_timeline,"
        " (SELECT timeline_id FROM pg_control_checkpoint()) AS checkpoint_timeline,"
        " (SELECT min_recovery_end_timeline FROM pg_control_recovery()) AS recovery_timeline,"
        " CASE WHEN pg_is_in_recovery() AND w.received_tli IS NULL THEN"
         " (SELECT max(('x' || substr(name, 1, 8))::bit(32)::int8) FROM pg_ls_waldir()"
          " WHERE name ~ '^[0-9A-F]{24}$')"
        " END AS files_timeline,"
        " (pg_control_system()).system_identifier AS system_id,"
        " w.pid AS receiver, w.status AS receiver_status, w.received_tli AS received_timeline,"
        /* The host may be a name. After a change of timeline, conninfo is as we wrote it, with quotes. */
        " coalesce(substring(w.conninfo, ' hostaddr=''?([0-9a-f.:]+)['' ]'), w.sender_host) AS sender_host,"
        " w.sender_port AS sender_port,"
        " CASE WHEN w.pid IS NOT NULL AND starts_with(current_setting('primary_slot_name'), 'failoverd_')"
        " THEN (pg_stat_file('" WORK_REPLICATION_CONF "', true)).size IS NULL END AS was_removed,"
        " w.last_msg_send_time <> w.last_msg_receipt_time AS sender_spoke,"
        " current_setting('primary_conninfo') = '' AS frozen, current_setting('restore_command') <> '' AS has_archive,"
        " current_setting('primary_conninfo') <> '' AND NOT starts_with(current_setting('primary_slot_name'), 'failoverd_') AS is_set_by_others,"
        " CASE WHEN pg_is_in_recovery() AND concat(current_setting('recovery_target'),"
         " current_setting('recovery_target_lsn'), current_setting('recovery_target_name'),"
         " current_setting('recovery_target_time'), current_setting('recovery_target_xid')) <> '' THEN"
         " (pg_stat_file('recovery.signal', true)).size IS NOT NULL"
        " END AS has_target,"
        " CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END AS paused,"
        " CASE WHEN pg_is_in_recovery() AND pg_last_wal_receive_lsn() IS NULL THEN NOT EXISTS"
         " (SELECT FROM pg_stat_get_activity(NULL)"
          " WHERE wait_event IN ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream'))"
        " END AS has_more,"
        " (extract(epoch FROM current_setting('recovery_min_apply_delay')::interval) * 1000)::int8 AS delay_msec,"
        " CASE WHEN pg_is_in_recovery() AND current_setting('recovery_min_apply_delay') <> '0' THEN EXISTS"
         " (SELECT FROM pg_stat_get_activity(NULL) WHERE wait_event = 'RecoveryApplyDelay')"
        " END AS awaits_delay,"
        /* After half of this timeout, a receiver asks its sender for a sign of life. */
        " now() - w.last_msg_receipt_time > interval '2 s' +"
         " nullif(current_setting('wal_receiver_timeout'), '0')::interval / 2 AS sender_is_silent,"
        " current_setting('server_version_num') AS version, current_setting('" WORK_LEADER_SETTING
        "', true) = 'on' AS leads,"
        " CASE WHEN NOT pg_is_in_recovery() AND current_setting('synchronous_standby_names') <> '' THEN"
         " (" SENDERS_SQL ")"
        " END AS senders,"
        " CASE WHEN NOT pg_is_in_recovery() AND current_setting('synchronous_standby_names') <> '' THEN"
         " (SELECT true FROM pg_stat_get_activity(NULL) WHERE wait_event = 'SyncRep'"
          " AND application_name <> '" WORK_PROBE_NAME "' LIMIT 1)"
        " END AS clients_wait,"
        " (SELECT string_agg(flush_lsn::text, ' ' ORDER BY flush_lsn DESC) FROM pg_stat_get_wal_senders()"
         " WHERE sync_priority > 0) AS acknowledged,"
        " current_setting('session_preload_libraries') AS preloads,"
        " concat(pg_conf_load_time(), (SELECT sum(xmin::text::int8) FROM pg_db_role_setting),"
         " (SELECT sum(pid) FROM pg_stat_get_wal_senders() WHERE state = 'streaming')) AS news,"
        " EXISTS (SELECT FROM pg_get_replication_slots() WHERE slot_name = '" WORK_DEPOSED_SLOT
        "' AND temporary) AS deposed,"
        " (extract(epoch FROM pg_last_xact_replay_timestamp()) * 1e6)::int8 AS replayed_time, " USER_SLOTS_SQL
        " FROM pg_stat_get_wal_receiver() w";

static const char *text_of(const PGresult *result, const char *column)
{
        int i = PQfnumber(result, column);

        assert(i >= 0);
        return PQgetvalue(result, 0, i); /* empty for NULL */
}

static bool is_true(const PGresult *result, const char *column)
{
        return strcmp(text_of(result, column), "t") == 0;
}

static uint64_t lsn_of(const PGresult *result, const char *column)
{
        uint64_t lsn = 0;

        (void)lsn_parse(text_of(result, column), &lsn); /* null stays 0 */
        return lsn;
}

static uint32_t number_of(const PGresult *result, const char *column)
{
        return (uint32_t)strtoul(text_of(result, column), NULL, 10);
}

static uint32_t later(uint32_t a, uint32_t b)
{
        return a > b ? a : b;
}

/*
 * Whether WAL arrives, or would. A receiver says that it streams before its primary has answered, which may have
 * let go of what is asked for: so it has a message of its sender, or has lived longer than a refusal takes.
 */
static bool does_stream(struct view *v, const PGresult *result)
{
        uint32_t receiver = number_of(result, "receiver");
        struct instant now = clock_now();

        if (strcmp(text_of(result, "receiver_status"), "streaming") != 0)
                receiver = 0;
        if (v->streamer != receiver)
                v->streams_since = now;
        v->streamer = receiver;
        return receiver != 0 &&
               (is_true(result, "sender_spoke") ||
                instant_reached(instant_after(v->streams_since, REFUSED_WITHIN), now));
}

static void take_standby(struct agent *a, const PGresult *result)
{
        struct view *v = &a->server->view;
        uint64_t received = lsn_of(result, "received");
        uint32_t timeline = later(number_of(result, "checkpoint_timeline"),
                                  number_of(result, "recovery_timeline"));

        /* The control file lags; segments of a timeline are there once it has been received. */
        timeline = later(timeline, number_of(result, "files_timeline"));
        v->timeline = later(timeline, number_of(result, "received_timeline"));
        v->in_recovery = true;
        v->replayed = lsn_of(result, "replayed");
        v->replayed_time = strtoull(text_of(result, "replayed_time"), NULL, 10);
        /* Received is null or old until streaming begins; an archive may be ahead of it. */
        v->lsn = received > v->replayed ? received : v->replayed;
        v->receiver = *text_of(result, "receiver") != '\0';
        v->streaming = does_stream(v, result);
        v->has_archive = is_true(result, "has_archive");
        v->leads = is_true(result, "leads");
        v->is_set_by_others = !v->leads && is_true(result, "is_set_by_others");
        v->has_target = is_true(result, "has_target");
        v->paused = is_true(result, "paused");
        v->delay = number_of(result, "delay_msec") * USEC_PER_MSEC;
        v->awaits_delay = is_true(result, "awaits_delay");
        v->pings_sender = *text_of(result, "sender_is_silent") != '\0';
        v->sender_is_silent = is_true(result, "sender_is_silent");
        v->has_more = is_true(result, "has_more");
        v->frozen = is_true(result, "frozen") && !v->receiver;
        snprintf(v->upstream, sizeof(v->upstream), "%s", text_of(result, "sender_host"));
        /*
         * After "failoverctl remove", a standby has our slot but not our file, and needs a rejoin. Without a
         * port its source matches no member, so the engine orders one.
         */
        v->upstream_port = is_true(result, "was_removed")
                                   ? 0
                                   : (uint16_t)number_of(result, "sender_port");
}

static void take_primary(struct agent *a, const PGresult *result)
{
        struct view *v = &a->server->view;

        v->in_recovery = false;
        v->timeline = number_of(result, "write_timeline");
        v->lsn = lsn_of(result, "flushed");
        v->replayed = v->lsn;
        v->receiver = v->streaming = v->frozen = v->paused = v->has_more = v->awaits_delay = v->has_target = false;
        v->leads = false;
        v->delay = 0;
        v->upstream[0] = '\0';
        a->needs_rewind = false;
}

/* Commits that wait for N standbys are released up to the Nth highest of their positions. */
static void look_for_stall(struct agent *a, const PGresult *result)
{
        const char *rest = text_of(result, "acknowledged");
        char text[LSN_SIZE];
        uint64_t lsn = 0;

        for (unsigned i = 1; i < a->sync.wanted.number && *rest; i++) {
                rest += strcspn(rest, " ");
                rest += strspn(rest, " ");
        }
        snprintf(text, sizeof(text), "%.*s", (int)strcspn(rest, " "), rest);
        (void)lsn_parse(text, &lsn); /* with too few standbys it stays 0 */
        stall_see(a, is_true(result, "clients_wait"), lsn);
}

/*
 * Two sessions ask the same, and the order of their answers says nothing. A primary is believed to be a standby
 * again, as after the crash of a backend, only if that was asked after it had said that it is the primary.
 */
static bool is_outdated(const struct view *v, bool in_recovery, struct instant asked)
{
        return v->known && (asked.usec < v->asked.usec ||
                            (in_recovery && !v->in_recovery && asked.usec < v->taken.usec));
}

bool view_take(struct agent *a, const PGresult *result, struct instant asked)
{
        struct view *v = &a->server->view;

        if (!result || PQntuples(result) != 1)
                return false;
        if (is_outdated(v, is_true(result, "in_recovery"), asked))
                return true;
        /* Only a crash makes a standby of a running primary, and the recovery can be over before we look. */
        if (v->known && !v->in_recovery && is_true(result, "in_recovery"))
                crash_report_note(a);
        snprintf(v->system_id, sizeof(v->system_id), "%s", text_of(result, "system_id"));
        v->version = number_of(result, "version");
        if (is_true(result, "in_recovery"))
                take_standby(a, result);
        else
                take_primary(a, result);
        senders_look(a, text_of(result, "senders"));
        look_for_stall(a, result);
        user_slots_take(a, text_of(result, "physical_slots"), is_true(result, "has_user_slots"),
                        text_of(result, "local_slots"));
        if (v->in_recovery)
                crash_forget(a);
        else
                crash_note_primary(a);
        v->deposed = !v->in_recovery && is_true(result, "deposed");
        v->known = true;
        a->server->pulse.is_recovering = false;
        if (a->server->is_unchecked && !v->in_recovery)
                server_check_copy(a);
        v->asked = asked;
        v->taken = clock_now();
        promotion_heard(a, v->in_recovery);
        return true;
}

static void judge(struct agent *a, bool good, const char *reason)
{
        const struct pulse *p = &a->server->pulse;
        bool is_silent = p->probe_bad || p->late || a->watch.stopped;

        if (!good && p->is_recovering && !instant_reached(instant_after(a->moved, RECOVERY_PATIENCE), clock_now()))
                return;
        health_note(a, good ? LOOK_GOOD : is_silent ? LOOK_SILENT : LOOK_BAD, reason);
}

/* After authentication, a refusal is for everybody only if it names a library that every session loads. */
static bool is_shut(const struct server *s, const PGresult *result)
{
        const char *answer = strstr(session_trouble(s->probing), ":  ");
        char library[128];

        if (session_refusal(s->probing) == REFUSAL_NONE)
                return false;
        return s->pulse.probe_shut || (session_refusal(s->probing) == REFUSAL_OTHER && answer &&
                                       sscanf(answer, "%*[^\"]\"%127[^\"]", library) == 1 &&
                                       strstr(text_of(result, "preloads"), library));
}

static bool is_overloaded(const struct agent *a)
{
        const struct server *s = a->server;

        return s->pulse.probe_starved || (s->pulse.probe_bad && probe_finds_awake(s->probe, a->watch.pid));
}

static void judge_shut(struct agent *a)
{
        const char *trouble = session_trouble(a->server->probing), *answer = strstr(trouble, ":  ");
        char reason[TEXT_SIZE];

        snprintf(reason, sizeof(reason), "it accepts no new client: %.200s", answer ? answer + strlen(":  ") : trouble);
        judge(a, false, reason);
}

/* A reload, a role's setting or a new standby need not wait for the next search for changes. */
static void look_for_news(struct agent *a, const char *news)
{
        struct task *t = task_of(a, &changes_probe);
        struct pulse *p = &a->server->pulse;

        if (t->worker || strcmp(p->news, news) == 0)
                return;
        t->again = clock_now();
        snprintf(p->news, sizeof(p->news), "%s", news);
        task_look(a, &changes_probe);
        if (!a->server->view.in_recovery)
                sync_hurry(a); /* a new setting may bypass the standbys */
}

static void on_answer(const PGresult *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        bool ok = view_take(a, result, session_asked(a->server->watching));

        a->server->pulse.late = error == -ETIMEDOUT;
        if (ok)
                a->server->pulse.probe_busy = false; /* the last probe may date from the start */
        if (a->watch.state != WATCH_ALIVE)
                return;
        if (!ok)
                judge(a, false, why);
        else if (a->watch.stopped)
                judge(a, false, "the postmaster was stopped by a signal");
        else if (lending_excuses(a, is_overloaded(a), a->server->view.lsn))
                judge(a, true, LENDING_EXCUSE);
        else if (a->server->pulse.probe_bad)
                judge(a, false, "new connections get no answer");
        else if (lending_judge(a, is_shut(a->server, result)))
                judge_shut(a);
        else
                judge(a, true, "");
        if (ok) {
                standby_look(a);
                look_for_news(a, text_of(result, "news"));
        }
        status_send(a, false);
        step_poll(a);
        if (ok && a->server->pulse.hurry)
                view_hurry(a);
}

static bool ask(struct agent *a)
{
        return session_query_prepared(a->server->watching, view_sql, a->settings.health_timeout,
                                      on_answer, a) == 0;
}

static void keep_acting(struct agent *a)
{
        if (a->step)
                session_ensure(a->server->acting);
        else
                session_keep(a->server->acting);
}

void view_hurry(struct agent *a)
{
        a->server->pulse.hurry = false;
        if (a->watch.state != WATCH_ALIVE || a->watch.foreign)
                return;
        /* It refuses each connection until then, and complains in its log. */
        if (a->watch.phase != PIDFILE_STARTING) {
                session_ensure(a->server->watching);
                keep_acting(a);
        }
        if (session_is_free(a->server->watching)) {
                (void)ask(a); /* failing, it has told so already */
                return;
        }
        a->server->pulse.hurry = true;
        if (!session_is_connected(a->server->watching))
                loop_timer_start(&a->server->retry, CONNECT_RETRY);
}

static void on_retry(void *userdata)
{
        struct agent *a = userdata;

        if (!a->server->pulse.hurry || a->server->view.known)
                return;
        watch_look(a); /* its file says when it lets somebody in */
        view_hurry(a);
}

static bool has_checkpointer(const struct agent *a)
{
        pid_t pids[CLUSTER_PROCESSES_MAX];
        int n = cluster_processes(&postgres_signs, a->watch.data_dir, pids);

        for (int i = 0; i < n; i++)
                if (title_is(pids[i], "checkpointer"))
                        return true;
        return n <= 0 || n == CLUSTER_PROCESSES_MAX; /* for all that we know */
}

/* A quick shutdown can remove the pid file before we have read it again. */
static bool is_shutting_down(const struct agent *a)
{
        struct sighting p;

        return a->database->find(a, &p) < 0 || p.pid != a->watch.pid || p.is_stopping;
}

/*
 * When one of its processes has crashed, the server ends all others and recovers, under the same postmaster, which
 * tells it to clients only. While it sets up a large shared memory anew, it does not even do that.
 */
static void look_for_recovery(struct agent *a)
{
        struct pulse *p = &a->server->pulse;

        if (!a->server->view.known || session_is_connected(a->server->watching) || a->closing.active ||
            a->watch.phase == PIDFILE_STOPPING || (!p->probe_busy && has_checkpointer(a)))
                return;
        agent_log(a, "warning", "one of the server's processes has crashed: the server is recovering");
        if (!is_shutting_down(a))
                crash_report_note(a);
        a->server->view = (struct view){ 0 };
        a->server->speed = (struct replay_speed){ 0 };
        p->is_recovering = p->hurry = true;
        loop_timer_start(&a->server->retry, CONNECT_RETRY);
        health_wait(a, "");
        recovery_look(a);
        status_send(a, false);
}

void view_doubt(struct agent *a)
{
        if (a->watch.state == WATCH_ALIVE && a->server->view.known && !a->closing.active)
                probe_ask(a->server->probe);
}

static void on_probe(enum probe_answer answer, void *userdata)
{
        struct agent *a = userdata;
        bool starting = a->watch.phase != PIDFILE_READY;

        if (a->watch.state != WATCH_ALIVE)
                return;
        a->server->pulse.probe_busy = answer == PROBE_BUSY;
        a->server->pulse.probe_shut = answer == PROBE_SHUT || answer == PROBE_STARVED;
        a->server->pulse.probe_starved = answer == PROBE_STARVED;
        a->server->pulse.probe_bad = answer == PROBE_SILENT || (answer == PROBE_REFUSED && !starting);
        look_for_recovery(a);
        if (!a->server->pulse.probe_bad || session_is_connected(a->server->watching))
                return;
        judge(a, false, "new connections get no answer");
        status_send(a, false);
}

static void judge_without_session(struct agent *a)
{
        const char *trouble = session_trouble(a->server->watching);

        look_for_recovery(a);
        if (a->watch.stopped)
                judge(a, false, "the postmaster was stopped by a signal");
        else if (a->watch.phase != PIDFILE_READY || a->server->pulse.probe_busy)
                health_wait(a, trouble);
        else if (*trouble)
                judge(a, false, trouble); /* else it connects just now */
}

static bool new_clients_are_in_doubt(const struct agent *a)
{
        const struct server *s = a->server;

        return !session_is_connected(s->watching) || !session_is_connected(s->probing) ||
               !probe_is_needless(s->probe, a->watch.pid);
}

static void keep_probing(struct agent *a)
{
        struct session *s = a->server->probing;

        if (!a->server->view.known || a->closing.active)
                return;
        if (!session_is_connected(s)) /* the next one is new anyway */
                (void)lending_renews(a, 0);
        else if (session_is_free(s) && lending_renews(a, LOGIN_INTERVAL))
                session_reset(s);
        session_keep(s);
}

void view_look(struct agent *a)
{
        struct server *s = a->server;

        if (a->watch.state != WATCH_ALIVE || a->watch.foreign)
                return;
        if ((s->pulse.ticks++ % PROBE_TICKS == 0 && new_clients_are_in_doubt(a)) || !a->health.healthy ||
            a->health.bad > 0 || s->pulse.probe_bad || s->pulse.probe_shut || session_refusal(s->probing) == REFUSAL_OTHER)
                probe_ask(s->probe);
        session_ensure(s->watching);
        keep_acting(a);
        keep_probing(a);
        if (session_refusal(s->background) != REFUSAL_NONE)
                session_ensure(s->background);
        if (session_is_free(s->watching))
                (void)ask(a);
        else if (!session_is_connected(s->watching))
                judge_without_session(a);
        else if (a->watch.stopped)
                judge(a, false, "the postmaster was stopped by a signal");
}

void view_forget(struct agent *a)
{
        struct server *s = a->server;

        session_reset(s->watching);
        session_reset(s->acting);
        session_reset(s->background);
        session_reset(s->probing);
        probe_reset(s->probe);
        s->view = (struct view){ 0 };
        s->senders = (struct senders){ 0 };
        s->pulse = (struct pulse){ 0 };
}

void view_init(struct agent *a)
{
        a->server->probe = probe_new(a->base, &a->settings, on_probe, a);
        loop_timer_init(&a->server->retry, a->base, on_retry, a);
}

void view_done(struct agent *a)
{
        probe_free(a->server->probe);
        loop_timer_done(&a->server->retry);
}
