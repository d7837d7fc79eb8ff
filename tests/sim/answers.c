/*
 * What clients were told, against what the history says about loss. In two of seven seeds, some
 * databases have a setting that acknowledges commits early, for all of the seed or for a part.
 * Losing such commits is allowed, as is any loss under asynchronous replication. Denying it is not.
 */
#include <stdio.h>
#include <string.h>

#include "election/node-internal.h"
#include "election/service/service-internal.h"
#include "tests/sim/sim.h"

#define NOTE_STAYS (30 * USEC_PER_SEC) /* as in actions/agent/report/unflushed.c */

enum setting {
        SETTING_SAFE,
        SETTING_LOCAL, /* commits do not wait for a standby */
        SETTING_UNFLUSHED, /* nor for the disk */
};

/* It is not drawn, because that would change the stories of all seeds. */
static enum setting setting_of(const struct sim *s, const struct machine *m)
{
        uint64_t kind = s->plan.seed % 7, rest = s->plan.seed / 7;

        if (kind > SETTING_UNFLUSHED || !s->plan.has_database || rest % 4 == m->id ||
            (rest % 3 == 0 && s->now > s->plan.length / 2))
                return SETTING_SAFE;
        return (enum setting)kind;
}

/* A primary's agent finds the setting. Only the note about the disk outlasts the server. */
void answers_report(const struct sim *s, const struct machine *m, size_t service,
                    struct node_database_status *ret)
{
        const struct database *d = &m->hands[service].database;

        if (d->running && d->open && d->in_force.number > 0 && setting_of(s, m) != SETTING_SAFE)
                (void)snprintf(ret->escape, sizeof(ret->escape), "a setting skips the standby");
        if (d->is_unflushed)
                (void)snprintf(ret->facts.unflushed, FACT_TEXT_SIZE, "a setting skips the disk");
}

void answers_acknowledge(struct sim *s, const struct machine *m, size_t service, uint64_t lsn)
{
        const struct database *d = &m->hands[service].database;
        struct told_clients *told = &s->told[service];

        if (told->by == m->id && told->data.timeline == d->timeline && told->data.lsn > lsn)
                return;
        told->by = m->id;
        told->data =
                (struct database){ .system_id = d->system_id, .timeline = d->timeline, .lsn = lsn };
}

/* The position of a database is what its disk has, so an unflushed commit lies behind it. */
void answers_write(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = &m->hands[service].database;
        enum setting setting = setting_of(s, m);

        d->is_unflushed &= setting == SETTING_UNFLUSHED || s->now < d->note_stays_until;
        if (setting != SETTING_SAFE || sim_sync(s, service)->mode == SYNC_ASYNC)
                answers_acknowledge(s, m, service, d->lsn + (setting == SETTING_UNFLUSHED));
}

void answers_shut_down(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = &m->hands[service].database;
        struct told_clients *told = &s->told[service];

        d->is_unflushed &= s->now < d->note_stays_until;
        if (told->by == m->id && told->data.lsn > d->lsn)
                told->data.lsn = d->lsn;
}

void answers_open(struct sim *s, struct machine *m, size_t service)
{
        struct database *d = &m->hands[service].database;
        struct told_clients *told = &s->told[service];

        if (d->running && d->open)
                return;
        if (told->by != NODE_NOBODY && !database_has_all(s, service, d, &told->data)) {
                told->lost_of |= node_set_of(told->by);
                told->lost_in_epoch = m->hands[service].epoch;
        }
        told->by = NODE_NOBODY;
        d->note_stays_until = d->is_unflushed ? s->now + NOTE_STAYS : 0;
        d->is_unflushed |= setting_of(s, m) == SETTING_UNFLUSHED;
}

void answers_moved(struct sim *s, const struct node_note *note)
{
        struct told_clients *told = &s->told[note->service];

        if (note->state_to != FAILOVER_MASTER)
                return;
        told->to_answer = told->lost_of;
        told->lost_of = 0;
}

static bool has_lost(const struct sim *s, size_t service, const char *name)
{
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                if (strcmp(sim_node_name(s, id), name) == 0)
                        return node_set_has(s->told[service].to_answer, id);
        return false;
}

/* Once the log has forked, each side knows only its own masters. */
void answers_check(struct sim *s, const struct machine *m, size_t service)
{
        const char *stored = m->engine.node->services->services[service].changes.pending;
        struct service_change change = { 0 };
        const struct failover_account *a = &change.account;

        if (!service_change_parse(stored, &change))
                sim_fail(s, "%s records a change that cannot be read", sim_node_name(s, m->id));
        if (s->tally.etcd_forks > 0 || s->disaster.survivor != NODE_NOBODY ||
            change.cause == FAILOVER_CAUSE_FIRST || a->certainty == CERTAINTY_NO_COMMITS)
                return;
        /* A copy whose original was cut off at once sees exactly what a rebooted machine sees. */
        if (m->original && a->certainty == CERTAINTY_SAME_NODE)
                return;
        if (a->from[0] && a->certainty == CERTAINTY_NONE) {
                s->tally.losses_admitted += has_lost(s, service, a->from);
                return;
        }
        s->tally.losses_ruled_out++;
        /* Without an account, a master that follows itself is taken to have lost nothing. */
        if (has_lost(s, service, a->from[0] ? a->from : change.node))
                sim_fail(s, "%s denies a loss: %s", sim_node_name(s, m->id), stored);
}
