/* The exchange of terms, and the task that keeps them in files. */
#include "actions/agent/protection.h"

#include <string.h>

#include "actions/agent/agent.h"
#include "actions/agent/jobs/certificate.h"
#include "actions/agent/passwords.h"
#include "election/base/words.h"
#include "system/files.h"

#define REPEAT_INTERVAL (5 * USEC_PER_SEC) /* the engines keep no terms, and may lose some */
#define ASK_INTERVAL (500 * USEC_PER_MSEC) /* while a step waits */
#define STEP_PATIENCE (5 * USEC_PER_SEC)
#define RETRY (5 * USEC_PER_SEC)

bool protection_is_master(const struct agent *a)
{
        return hold_covers(a, a->epoch.highest, 0);
}

const struct terms *protection_terms_of(const struct agent *a, const char *member)
{
        for (size_t i = 0; i < MEMBERS_MAX; i++)
                if (strcmp(a->protection.others[i].member, member) == 0)
                        return &a->protection.others[i].terms;
        return NULL;
}

static bool is_stored(const struct protection *p)
{
        return p->n_stored == p->n_changes;
}

static bool is_other_member(const struct settings *s, const char *name)
{
        for (size_t i = 0; i < s->n_members; i++)
                if (strcmp(s->members[i].name, name) == 0)
                        return strcmp(name, s->node) != 0;
        return false;
}

/* --- Talking */

/* With @asks, the others answer at once. Nothing is told before it is on the disk. */
static void tell(struct agent *a, bool asks, usec_t unless_within)
{
        struct protection *p = &a->protection;
        struct terms now = p->own;

        now.is_master = protection_is_master(a);
        if (!settings_leave_password_open(&a->settings))
                now.password[0] = '\0';
        if (!p->is_active || !is_stored(p) ||
            (terms_equal(&now, &p->told) && p->told_at.usec != INSTANT_NEVER.usec &&
             !instant_reached(instant_after(p->told_at, unless_within), clock_now())))
                return;
        (void)link_send(a->link, json_pack("{s:s, s:b, s:o}", "type", "terms", "asks",
                                           asks || p->told_at.usec == INSTANT_NEVER.usec, "terms",
                                           terms_to_json(&now))); /* it is repeated */
        p->told = now;
        p->told_at = clock_now();
}

void protection_tell(struct agent *a)
{
        tell(a, false, REPEAT_INTERVAL);
}

static void note_change(struct agent *a)
{
        a->protection.n_changes++;
        task_look(a, &protection_store_task);
}

static void activate(struct agent *a)
{
        struct protection *p = &a->protection;

        if (p->is_active || !a->locked || !a->database->protection)
                return;
        if (!terms_load_password(&a->settings, &p->own) &&
            passwords_invent(p->own.password, sizeof(p->own.password)) < 0)
                return;
        p->is_active = true;
        note_change(a);
}

void protection_begin(struct agent *a)
{
        if (a->protection.is_ordered || terms_load_password(&a->settings, &a->protection.own))
                activate(a);
}

void protection_take_order(struct agent *a, const json_t *message)
{
        (void)message;
        a->protection.is_ordered = true;
        activate(a);
}

void protection_follow(struct agent *a)
{
        if (a->protection.is_active)
                note_change(a);
}

/* The place of @member, or else one that no member needs. */
static struct heard *place_for(struct agent *a, const char *member)
{
        struct heard *place = NULL;

        for (struct heard *h = a->protection.others; h < a->protection.others + MEMBERS_MAX; h++) {
                if (strcmp(h->member, member) == 0)
                        return h;
                if (!is_other_member(&a->settings, h->member))
                        place = h;
        }
        return place;
}

static bool adopt_password(struct terms *own, const struct terms *master)
{
        bool is_new = strcmp(own->password, master->password) != 0;
        bool demands = master->demands_password || (own->demands_password && !is_new);
        bool is_change = is_new || demands != own->demands_password;

        memcpy(own->password, master->password, sizeof(own->password));
        own->demands_password = demands;
        return is_change;
}

void protection_take_terms(struct agent *a, const json_t *message)
{
        const char *member = message_get_string(message, "member");
        struct protection *p = &a->protection;
        struct heard *h;
        struct terms t;
        bool is_change;

        if (!member || !is_other_member(&a->settings, member) ||
            terms_from_json(json_object_get(message, "terms"), &t) < 0)
                return;
        activate(a); /* the cluster has been closed, whatever it is now */
        h = place_for(a, member);
        if (!p->is_active || !h)
                return;
        is_change = strcmp(h->member, member) != 0 || !terms_equal(&h->terms, &t);
        words_print(h->member, sizeof(h->member), "%s", member);
        h->terms = t;
        if (t.is_master && t.password[0] != '\0' && !protection_is_master(a) &&
            adopt_password(&p->own, &t)) {
                p->own.is_ready = false;
                is_change = true;
        }
        if (message_is_true(message, "asks"))
                tell(a, false, 0);
        if (is_change)
                note_change(a);
}

bool protection_holds_up(struct agent *a, const struct step *s)
{
        const struct terms *source;

        if (!a->protection.is_active ||
            (s->type != FAILOVER_STEP_BOOTSTRAP && s->type != FAILOVER_STEP_CLONE) ||
            instant_reached(instant_after(s->begun, STEP_PATIENCE), clock_now()))
                return false;
        if (!is_stored(&a->protection))
                return true;
        if (!s->order.has_primary || s->order.primary.is_upstream)
                return false;
        source = protection_terms_of(a, s->order.primary.name);
        if (source && source->is_master && source->tls != TERMS_UNKNOWN)
                return false;
        tell(a, true, ASK_INTERVAL);
        return true;
}

/* --- The files */

static int write_private(struct work *w, const char *name, const char *text)
{
        const char *path = work_state_file(w, name);
        int r = terms_write(path, text);

        return r < 0 ? work_fail_errno(w, r, "cannot write %s", path) : 0;
}

static int accept_text(struct work *w, const char *text)
{
        TRY(write_private(w, TERMS_ACCEPTED, text));
        return file_exists(work_state_file(w, TERMS_PREVIOUS))
                       ? work_remove(w, work_state_file(w, TERMS_PREVIOUS))
                       : 0;
}

int protection_accept_password(struct work *w)
{
        _cleanup_(freep) char *text = NULL;

        if (!w->settings->has_automatic_password)
                return 0;
        TRY(work_read(w, w->settings->passfile, &text));
        return accept_text(w, text);
}

static int store(struct work *w)
{
        const struct protection *p = w->order.protection;
        const struct settings *s = w->settings;
        const char *text = work_text("%s%s\n", w->database->protection->passfile_prefix,
                                     p->own.password);

        TRY(write_private(w, TERMS_PASSFILE, text));
        if (p->own.demands_password &&
            (s->has_automatic_password || settings_leave_password_open(s)))
                TRY(accept_text(w, text));
        for (const struct heard *h = p->others; h < p->others + MEMBERS_MAX; h++) {
                int r = h->member[0] ? terms_store_tls(s, h->member, &h->terms) : 0;

                if (r < 0)
                        return work_fail_errno(w, r, "cannot write in %s", s->state_dir);
        }
        return s->has_automatic_tls ? certificate_keep(w, work_state_file(w, TERMS_CERTIFICATE))
                                    : 0;
}

static void watch_store(struct agent *a, struct task *t)
{
        (void)t;
        tell(a, false, REPEAT_INTERVAL);
}

static bool is_store_due(const struct agent *a)
{
        return !is_stored(&a->protection);
}

static void prepare_store(struct agent *a, struct work_order *order, struct details *details)
{
        (void)details;
        order->protection = &a->protection;
        a->protection.n_storing = a->protection.n_changes;
}

static void on_stored(struct agent *a, struct task *t, const struct work_result *result)
{
        agent_warn(a, a->protection.store_error, result->ok ? "" : result->error);
        if (!result->ok) {
                t->again = instant_after(clock_now(), RETRY);
                return;
        }
        a->protection.n_stored = a->protection.n_storing;
        tell(a, false, REPEAT_INTERVAL);
}

const struct task_kind protection_store_task = {
        .job = store,
        .limit = 60 * USEC_PER_SEC,
        .outlives_server = true,
        .watch = watch_store,
        .is_due = is_store_due,
        .prepare = prepare_store,
        .on_done = on_stored,
};
