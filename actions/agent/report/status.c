/* Telling the executor how the server is. */
#include <stdio.h>
#include <string.h>

#include "actions/agent/agent.h"
#include "actions/agent/report/report.h"
#include "election/base/words.h"
#include "system/listeners.h"

#define STATUS_GAP_MAX USEC_PER_SEC /* the engine trusts a status for twice as long */

/*
 * The engine repeats its order, or that it has none, while the status has a different id. No order
 * has this one, so an engine of any version answers it.
 */
#define SYNC_ID_UNKNOWN ((INT64_C(1) << 53) - 1)

static const char *state_of(const struct agent *a)
{
        if (a->watch.stuck)
                return "crashed";
        if (a->watch.state == WATCH_NONE)
                return a->watch.crashed ? "crashed" : "down";
        if (a->watch.state == WATCH_REAPING)
                return "stopping";
        if (a->watch.foreign)
                return "foreign";
        if (a->closing.active || a->watch.is_stopping)
                return "stopping";
        if (a->health.hung)
                return "hung";
        return a->database->role(a) != ROLE_UNKNOWN ? "running" : "starting";
}

static const char *role_of(const struct agent *a)
{
        static const char *const names[] = {
                [ROLE_UNKNOWN] = "none",
                [ROLE_PRIMARY] = "primary",
                [ROLE_STANDBY] = "standby",
        };

        return names[a->watch.state == WATCH_NONE ? ROLE_UNKNOWN : a->database->role(a)];
}

static const char *disk_name_of_state(enum disk_state state)
{
        static const char *const names[] = {
                [DISK_WELL] = "well",
                [DISK_REFUSES] = "refuses",
                [DISK_HANGS] = "hangs",
        };

        return names[state];
}

/*
 * A large server takes long to die, and a hang is noticed later still. Either has begun between the
 * last good look and the next one, so half of that time counts.
 */
static void fill_commits(const struct agent *a, struct database_facts *ret)
{
        const struct test_commits *c = &a->commits;
        bool answers = a->watch.state == WATCH_ALIVE && a->database->role(a) == ROLE_PRIMARY && a->health.bad == 0;
        usec_t silence = instant_until(clock_now(), c->answered);

        ret->awaits_commit = c->is_awaited && a->may_write && a->watch.state != WATCH_NONE;
        if (c->is_awaited || c->answered.usec == INSTANT_NEVER.usec)
                return;
        if (a->disk.state != DISK_WELL || a->proofs.list[PROOF_COMMIT].state == PROOF_FAILED)
                ret->since_commit = instant_until(clock_now(), c->last);
        else if (!answers)
                ret->since_commit = silence - usec_shorter(silence, a->settings.health_interval) / 2;
}

/* A stopped postmaster lets nobody in, however busy its children are. */
static bool is_busy(const struct agent *a)
{
        return !a->watch.stopped && !instant_reached(a->health.busy_until, clock_now());
}

static void fill_alive(const struct agent *a, struct status *s)
{
        s->postmaster = a->watch.pid;
        s->postmaster_start = a->watch.start;
        s->healthy = a->health.healthy && !a->closing.active && a->disk.state == DISK_WELL;
        s->writable = a->may_write && (a->database->role(a) != ROLE_UNKNOWN || a->health.hung);
        s->facts.working = a->health.hung ? is_busy(a) : headway_is_made(a);
        s->facts.outdated = a->upgrade.is_due;
        s->facts.unsure = !a->health.healthy && !a->health.ill;
        if (a->closing.active)
                status_find(s, "shutdown", a->closing.reason);
}

/* How far it came is still known; all else has ended. */
static void fill_stuck(const struct agent *a, struct status *s)
{
        s->postmaster = 0;
        s->postmaster_start = 0;
        s->role = "none";
        s->writable = s->healthy = s->streaming = false;
        status_find_as(s, "stuck", true, "killed, but its processes have not exited yet");
        if (a->disk.state != DISK_WELL)
                status_find_as(s, "disk", true, a->disk.reason);
}

/* A server opens its ports while it starts, so they are looked up only when it has come further. */
static void fill_listeners(struct agent *a, struct status *s)
{
        const struct status *last = &a->sent;

        if (s->postmaster == last->postmaster && s->state == last->state && s->role == last->role) {
                memcpy(s->listeners, last->listeners, sizeof(s->listeners));
                s->n_listeners = last->n_listeners;
        } else if (s->postmaster > 0) {
                int n = listeners_of(s->postmaster, s->listeners, STATUS_LISTENERS_MAX);

                if (n < 0)
                        agent_log(a, "warning", "cannot list the server's ports, so the gate can guard only the configured one: %s", strerror(-n));
                s->n_listeners = n < 0 ? 0 : (size_t)n;
        }
}

static void fill_crash(struct agent *a, struct status *s)
{
        bool runs = strcmp(s->state, "running") == 0;

        if (runs && (a->database->role(a) == ROLE_PRIMARY || s->streaming))
                a->crash = (struct crash_report){ 0 };
        a->crash.has_run |= runs;
        s->facts.crashed_at = a->crash.wall;
        s->facts.crashed_epoch = a->crash.epoch;
}

static void fill_protection(const struct agent *a, struct status *s)
{
        const struct protection *p = &a->protection;
        const char *flaw = p->store_error[0]   ? p->store_error
                           : p->apply_error[0] ? p->apply_error
                                               : p->flaw;

        if (!p->is_active)
                return;
        s->facts.passwordless = settings_leave_password_open(&a->settings) &&
                                !p->own.demands_password;
        words_print(s->facts.unprotected, FACT_TEXT_SIZE, "%s", flaw);
        if (p->needs_restart && s->facts.pending_restart[0] == '\0')
                words_print(s->facts.pending_restart, FACT_TEXT_SIZE, "ssl_cert");
}

static struct status status_now(struct agent *a)
{
        struct status s;

        memset(&s, 0, sizeof(s)); /* compared as bytes, so padding counts */
        s.state = state_of(a);
        s.role = role_of(a);
        s.epoch = a->epoch.highest;
        s.facts.needs_rewind = a->needs_rewind;
        s.facts.cloning = a->step && a->step->type == FAILOVER_STEP_CLONE;
        s.facts.replacing = s.facts.cloning && a->step->is_final;
        s.facts.transfers_tail = a->database->send_tail && a->disk.state != DISK_HANGS;
        if (a->step && a->step->type == FAILOVER_STEP_SEND_TAIL)
                words_print(s.facts.tail_secret, sizeof(s.facts.tail_secret), "%s", a->step->order.secret);
        s.disk = disk_name_of_state(a->disk.state);
        if (a->watch.state != WATCH_NONE)
                fill_alive(a, &s);
        /* The disk is behind most of what else is seen. */
        if (a->disk.state != DISK_WELL)
                status_find(&s, "disk", a->disk.reason);
        fill_commits(a, &s.facts);
        s.facts.stall = a->stall.length;
        words_print(s.facts.unflushed, sizeof(s.facts.unflushed), "%s", a->unflushed.setting);
        words_print(s.facts.progress, sizeof(s.facts.progress), "%s", a->progress.text);
        a->database->describe(a, &s);
        fill_protection(a, &s);
        if (a->watch.state == WATCH_ALIVE)
                status_find_as(&s, "password",
                               s.healthy &&
                                       (s.reason[0] == '\0' || s.facts.findings.list[0].is_note),
                               a->password_warning);
        if (a->watch.stuck)
                fill_stuck(a, &s);
        fill_crash(a, &s);
        fill_listeners(a, &s);
        return s;
}

/* Positions and durations move all the time and are no news by themselves. */
static bool is_news(const struct status *a, const struct status *b)
{
        struct status x, y;

        memcpy(&x, a, sizeof(x));
        memcpy(&y, b, sizeof(y));
        x.lsn = x.replayed = y.lsn = y.replayed = 0;
        x.facts.replay_left = y.facts.replay_left = 0;
        x.facts.since_commit = x.facts.since_commit > 0;
        y.facts.since_commit = y.facts.since_commit > 0;
        x.facts.replayed_time = y.facts.replayed_time = 0;
        memset(x.gtid, 0, sizeof(x.gtid));
        memset(y.gtid, 0, sizeof(y.gtid));
        return memcmp(&x, &y, sizeof(x)) != 0;
}

static void put_facts(json_t *status, const struct database_facts *facts)
{
        for (const struct fact *f = fact_table; f->key; f++) {
                json_t *value;

                if (!f->is_always_sent && !fact_is_set(f, facts))
                        continue;
                if (f->type == FACT_TEXT)
                        value = json_string(fact_text(f, facts));
                else if (f->type == FACT_FLAG)
                        value = json_boolean(fact_number(f, facts));
                else
                        value = json_integer((json_int_t)fact_number(f, facts));
                (void)json_object_set_new(status, fact_agent_key(f).s,
                                          value); /* or it is missing */
        }
}

static json_t *listeners_json(const struct status *s)
{
        json_t *list = json_array();
        char text[ADDRESS_SIZE];

        for (size_t i = 0; i < s->n_listeners; i++) {
                endpoint_print(&s->listeners[i], text, sizeof(text));
                (void)json_array_append_new(list, json_string(text)); /* the configured port remains */
        }
        return list;
}

/* Of the disks of data and log, the one with the smaller share left. */
static const struct disk_space *disk_fullest(const struct disk *d)
{
        const struct disk_space *data = &d->spaces[0], *log = &d->spaces[1];

        return (double)log->room * (double)data->size < (double)data->room * (double)log->size
                       ? log
                       : data;
}

/* The answer to the order of synchronous replication; NULL if there is nothing to say. */
static json_t *sync_json(const struct agent *a)
{
        const struct sync *s = &a->sync;
        json_int_t id = s->wanted.is_known ? (json_int_t)s->found.id : SYNC_ID_UNKNOWN;
        const char *stranger = s->stranger.text,
                   *other = s->trouble[0] ? s->trouble : s->found.escape;
        char escape[TEXT_SIZE];

        if (!a->database->synchronize || (sync_is_unmanaged(&s->wanted) && s->found.id == 0))
                return NULL;
        words_print(escape, sizeof(escape), "%s%s%s", stranger, stranger[0] && other[0] ? "; " : "",
                    other);
        return json_pack("{s:I, s:i, s:I, s:s}", "id", id, "number",
                         stranger[0] ? 0 : (int)s->found.number, "lsn", (json_int_t)s->found.lsn,
                         "escape", escape);
}

static json_t *status_json(struct agent *a, const struct status *s)
{
        const struct disk_space *space = disk_fullest(&a->disk);
        json_t *status = json_pack(
                "{s:s, s:s, s:s, s:b, s:b, s:s, s:i, s:I, s:s, s:I, s:I, s:I, s:b, s:s, s:b, s:i, s:I, s:s, s:s*, s:I}",
                "type", "status", "state", s->state, "role", s->role, "writable", s->writable,
                "healthy", s->healthy, "reason", s->reason, "postmaster", (int)s->postmaster,
                "postmaster_start", (json_int_t)s->postmaster_start, "system_id", s->system_id,
                "timeline", (json_int_t)s->timeline, "lsn", (json_int_t)s->lsn, "replayed",
                (json_int_t)s->replayed, "streaming", s->streaming, "upstream", s->upstream,
                "frozen", s->frozen, "version", (int)s->version,
                "epoch", (json_int_t)s->epoch, "disk", s->disk, "gtid", s->gtid[0] ? s->gtid : NULL,
                "at", (json_int_t)clock_now().usec);

        put_facts(status, &s->facts);
        (void)json_object_set_new(status, "findings", status_findings_json(s));
        (void)json_object_set_new(status, "listeners", listeners_json(s));
        (void)json_object_set_new(status, "sync", sync_json(a)); /* takes no NULL */
        (void)json_object_set_new(status, "proofs", proofs_json(a));
        if (a->database->add_to_status)
                a->database->add_to_status(a, status);
        /* It changes all the time, and is never the reason for a status. */
        if (space->size > 0)
                (void)json_object_update_new(status, json_pack("{s:I, s:I}", "disk_size",
                                                               (json_int_t)space->size, "disk_free",
                                                               (json_int_t)space->room));
        return status;
}

void status_send(struct agent *a, bool always)
{
        struct status s;

        if (!a->locked)
                return;
        /* At the start nothing is said before the first look at the data directory. */
        if (a->watch.state == WATCH_NONE && !a->watch.inspected && !a->watch.crashed &&
            !a->sent.state)
                return;
        s = status_now(a);
        if (!always && is_news(&s, &a->sent) == false)
                return;
        memcpy(&a->sent, &s, sizeof(s));
        (void)link_send(a->link, status_json(a, &s)); /* whoever does not read will miss it */
}

static bool may_leave_out(struct agent *a)
{
        struct status s;

        if (a->health.has_left_out || 2 * a->health.tick.interval > STATUS_GAP_MAX ||
            !hold_covers(a, a->hold.epoch, 0) || a->hold.suspend_until.usec == INSTANT_NEVER.usec)
                return false;
        s = status_now(a);
        return !is_news(&s, &a->sent) && s.facts.since_commit == 0 && s.lsn == a->sent.lsn && strcmp(s.gtid, a->sent.gtid) == 0;
}

void status_repeat(struct agent *a)
{
        a->health.has_left_out = may_leave_out(a);
        if (!a->health.has_left_out)
                status_send(a, true);
}
