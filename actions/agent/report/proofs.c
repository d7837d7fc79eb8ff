/* Keeps the last result of each probe, and decides when a failure has lasted long enough. */
#include <string.h>

#include "actions/agent/agent.h"
#include "actions/agent/report/report.h"
#include "election/base/charset.h"
#include "election/base/crc32c.h"

#define TIMEOUT (3 * USEC_PER_SEC) /* covers a switchover, or a machine that is busy */
#define RETRY (500 * USEC_PER_MSEC)
/* Shorter than the others: behind a firewall, a failure takes two connect timeouts to count. */
#define STANDBYS_INTERVAL (5 * USEC_PER_SEC)
#define STANDBYS_CALM_INTERVAL (20 * USEC_PER_SEC)
#define CHANGES_INTERVAL (5 * USEC_PER_SEC)
/* For the logins to one other node, which take up to 14 round trips. An older result is late anyway. */
#define LOGINS_LIMIT (PROOF_INTERVAL + PROOF_SLACK)

static void note(struct agent *a, enum proof_kind kind, const struct proof *result)
{
        struct instant now = clock_now(), *since = &a->proofs.failing_since[kind];
        struct proof *p = &a->proofs.list[kind];
        bool is_news = p->state != result->state;
        bool is_bad = result->state == PROOF_FAILED || result->state == PROOF_DENIED;

        if (!proof_is_relevant(a, kind))
                return;
        if (!is_bad)
                *since = INSTANT_NEVER;
        else if (since->usec == INSTANT_NEVER.usec)
                *since = now;
        if (is_bad && !instant_reached(instant_after(*since, TIMEOUT), now))
                return;

        if (is_news && is_bad)
                agent_log(a, "warning", "the %s probe fails: %s", proof_kind_names[kind],
                          result->text);
        else if (is_news && p->state == PROOF_FAILED && result->state == PROOF_PASSED)
                agent_log(a, "info", "the %s probe passes again", proof_kind_names[kind]);
        *p = *result;
        charset_make_plain(p->text);
        a->proofs.at[kind] = now;
        a->proofs.doubted[kind] = INSTANT_NEVER;
        if (is_news)
                status_send(a, true);
}

static void note_text(struct agent *a, enum proof_kind kind, struct proof result, const char *text)
{
        proof_set_text(&result, text);
        note(a, kind, &result);
}

void proof_pass(struct agent *a, enum proof_kind kind, const char *text)
{
        note_text(a, kind, (struct proof){ .state = PROOF_PASSED }, text);
}

void proof_fail(struct agent *a, enum proof_kind kind, const char *text)
{
        note_text(a, kind, (struct proof){ .state = PROOF_FAILED }, text);
}

void proof_deny(struct agent *a, enum proof_kind kind, const char *text)
{
        note_text(a, kind, (struct proof){ .state = PROOF_DENIED }, text);
}

void proof_skip(struct agent *a, enum proof_kind kind, const char *text)
{
        note_text(a, kind, (struct proof){ .state = PROOF_UNPROVED }, text);
}

void proof_replay_is_delayed(struct agent *a, const char *text)
{
        note_text(a, PROOF_REPLAY, (struct proof){ .state = PROOF_DELAYED }, text);
}

void proof_commit_waits(struct agent *a, enum commit_wait wait, const char *text)
{
        note_text(a, PROOF_COMMIT, (struct proof){ .state = PROOF_FAILED, .wait = wait }, text);
}

/* A job that was killed has no results, so the old ones stay until they expire. */
void proofs_take(struct agent *a, struct task *t, const struct work_result *result)
{
        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++) {
                bool is_known;

                if (result->proofs[kind].state == PROOF_NOT_OFFERED || !proof_is_relevant(a, kind))
                        continue;
                note(a, kind, &result->proofs[kind]);
                t->is_calm = t->is_calm && result->proofs[kind].state == PROOF_PASSED;
                if (!t->is_calm) /* the run may have begun before a change */
                        a->proofs.doubted[kind] = clock_now();
                /* Refused logins fill the server's log, so a known failure is tried less often. */
                is_known = a->proofs.list[kind].state == PROOF_FAILED && kind != PROOF_COMMIT;
                if (result->proofs[kind].state == PROOF_FAILED)
                        t->again = instant_after(clock_now(), is_known ? TIMEOUT : RETRY);
                if (proof_is_shut_out(a, kind))
                        t->again = instant_after(clock_now(), PROOF_QUIET_INTERVAL);
        }
}

static void watch_situation(struct agent *a, struct task *t)
{
        uint32_t situation = task_may_start(a, t->kind) ? a->database->role(a) : ROLE_UNKNOWN;
        struct member upstream;

        if (a->database->find_upstream(a, &upstream))
                situation = crc32c(situation, upstream.name, strlen(upstream.name));
        if (situation != a->proofs.situation)
                tasks_hurry(a);
        a->proofs.situation = situation;
}

static int stamp(struct work *w)
{
        work_stamp_file(w, w->settings->passfile);
        return w->database->stamp(w);
}

/* If the search for changes has failed, assume that there are some. */
static void on_stamped(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        if (!result->ok)
                tasks_hurry(a);
}

const struct task_kind changes_probe = {
        .job = stamp,
        .interval = CHANGES_INTERVAL,
        .limit = PROOF_LIMIT,
        .borrows = true,
        .watch = watch_situation,
        .on_done = on_stamped,
};

static bool has_upstream(const struct agent *a)
{
        struct member upstream;

        return a->database->find_upstream(a, &upstream);
}

/* The next upstream may be another server. */
static void watch_upstream(struct agent *a, struct task *t)
{
        if (has_upstream(a))
                return;
        task_reset(a, t->kind);
        proof_forget(a, PROOF_CREDENTIALS);
}

static void prepare_login(struct agent *a, struct work_order *order, struct details *details)
{
        (void)details;
        order->has_primary = a->database->find_upstream(a, &order->primary);
}

static void prepare_upstream_login(struct agent *a, struct work_order *order,
                                   struct details *details)
{
        prepare_login(a, order, details);
        order->is_upstream = true;
}

static int log_in(struct work *w)
{
        work_prove(w, PROOF_CREDENTIALS, w->database->try_login(w),
                   "this standby can log in to the master, to replicate and to rejoin");
        return 0;
}

/* Logins to a far node take seconds. They count towards the interval, or the result would age. */
static void take_logins(struct agent *a, struct task *t, const struct work_result *result)
{
        t->again = instant_after(t->begun, t->kind->interval);
        proofs_take(a, t, result);
}

static void take_upstream_login(struct agent *a, struct task *t, const struct work_result *result)
{
        take_logins(a, t, result);
        if (a->database->on_login)
                a->database->on_login(a, t, result);
}

const struct task_kind credentials_probe = {
        .job = log_in,
        .interval = PROOF_INTERVAL,
        .calm_interval = PROOF_CALM_INTERVAL,
        .limit = LOGINS_LIMIT,
        .watch = watch_upstream,
        .is_due = has_upstream,
        .prepare = prepare_upstream_login,
        .on_done = take_upstream_login,
};

static bool reaches_other_standbys(struct work *w)
{
        const struct settings *s = w->settings;
        const struct member master = w->order.primary;
        int r = 0;

        for (size_t i = 0; r == 0 && i < s->n_members; i++) {
                if (&s->members[i] == settings_self(s) ||
                    strcmp(s->members[i].name, master.name) == 0)
                        continue;
                w->order.primary = s->members[i];
                r = w->database->try_login(w);
        }
        w->order.primary = master;
        w->error[0] = '\0';
        w->is_server_full = w->is_unanswered = false;
        return r == 0;
}

/* A standby that does not stream is skipped: that is reported already, and its server may be down. */
static int visit_streaming(struct work *w)
{
        const struct settings *s = w->settings;
        bool streams[MEMBERS_MAX] = { false };
        unsigned n_tried = 0;
        int r = w->database->find_streaming(w, streams);

        if (r < 0)
                return r;
        for (size_t i = 0; r == 0 && i < s->n_members; i++) {
                if (&s->members[i] == settings_self(s) || !streams[i])
                        continue;
                w->order.primary = s->members[i];
                r = w->database->try_login(w);
                n_tried++;
        }
        work_prove(w, PROOF_STANDBYS, r,
                   n_tried > 0 ? "this node can log in to the standbys that stream from the master"
                               : "none was streaming at the last probe, which repeats every 5 s");
        if (n_tried == 0)
                w->proofs[PROOF_STANDBYS].state = PROOF_UNPROVED;
        return 0;
}

/* A standby needs a login to the master to learn which others stream, so it asks only after a failure. */
static int visit_standbys(struct work *w)
{
        if (!w->order.has_primary || !reaches_other_standbys(w))
                return visit_streaming(w);
        work_prove(w, PROOF_STANDBYS, 0, "this node can log in to the other standbys");
        return 0;
}

static bool may_have_standbys(const struct agent *a)
{
        return proof_is_relevant(a, PROOF_STANDBYS);
}

static void prepare_visits(struct agent *a, struct work_order *order, struct details *details)
{
        if (a->database->role(a) != ROLE_PRIMARY)
                prepare_login(a, order, details);
}

static void limit_visits(struct agent *a, struct task *t)
{
        if (t->worker &&
            instant_until(clock_now(), t->begun) > LOGINS_LIMIT + proof_time_for_standbys(a))
                task_reset(a, t->kind);
}

const struct task_kind standbys_probe = {
        .job = visit_standbys,
        .interval = STANDBYS_INTERVAL,
        .calm_interval = STANDBYS_CALM_INTERVAL,
        .limit = USEC_INFINITY,
        .borrows = true,
        .watch = limit_visits,
        .is_due = may_have_standbys,
        .prepare = prepare_visits,
        .on_done = take_logins,
};
