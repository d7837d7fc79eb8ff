/*
 * What must follow in a round of encore.c: who serves afterwards, who must not notice anything, and what
 * the history says. The rules are those of the manual, applied to the true state of the databases.
 */
#include <inttypes.h>
#include <string.h>

#include "election/service/keys.h"
#include "tests/sim/encore.h"

static const struct failover_options *options_of(const struct sim *s, node_id id)
{
        return &s->machines[id].settings[s->encore.service].options;
}

static bool is_standby(const struct sim *s, node_id id)
{
        return id != s->encore.master && id <= s->plan.n_candidates;
}

static bool receives(const struct encore *e, node_id id)
{
        return e->handicaps[id] < HANDICAP_BEHIND;
}

/* The higher, the better. A failback goes by the priority alone. */
static uint64_t merit_of(const struct sim *s, node_id id)
{
        const struct encore *e = &s->encore;
        const struct failover_options *o = options_of(s, id);
        uint64_t merit = e->lsns[id];

        if (e->happening->trigger == TRIGGER_FAILBACK)
                return o->priority;
        merit = merit << 1 | (e->handicaps[id] != HANDICAP_FLAWED);
        merit = merit << 8 | o->priority;
        return merit << 1 | (o->site[0] && strcmp(o->site, options_of(s, e->master)->site) == 0);
}

/*
 * With synchronous replication, a standby that is barred may be the only one with all commits. That
 * cannot be so if clients were idle, and the master could know whom not to wait for.
 */
static bool is_free_to_choose(const struct sim *s)
{
        const struct encore *e = &s->encore;

        if (sim_sync(s, e->service)->mode == SYNC_ASYNC)
                return true;
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                if (is_standby(s, id) &&
                    (!receives(e, id) || e->handicaps[id] == HANDICAP_RED ||
                     e->handicaps[id] == HANDICAP_DIFFERS || (handicap_bars(s, id) && !e->is_idle)))
                        return false;
        return true;
}

void verdict_foresee(struct sim *s)
{
        struct encore *e = &s->encore;
        bool is_handover = e->happening->kind == HANDOVER, has_laggard = false;

        e->struck_at = s->now;
        e->best = NODE_NOBODY;
        e->fetched = 0;
        memset(e->steps, 0, sizeof(e->steps));
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                e->lsns[id] = s->machines[id].hands[e->service].database.lsn;
        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++) {
                has_laggard |= is_standby(s, id) && e->handicaps[id] >= HANDICAP_BEHIND &&
                               e->handicaps[id] <= HANDICAP_FAR_BEHIND;
                if (is_standby(s, id) && !handicap_bars(s, id) && !e->is_held &&
                    (e->best == NODE_NOBODY || merit_of(s, id) > merit_of(s, e->best)))
                        e->best = id;
        }
        /* A hand-over to a standby that receives nothing is tried, and undone. */
        e->must_stay = e->happening->kind == HARMLESS ||
                       (is_handover && e->best == NODE_NOBODY && (e->is_held || !has_laggard) &&
                        !e->has_second_fault);
        if (e->happening->kind == LOSS)
                e->must_serve = e->best != NODE_NOBODY && is_free_to_choose(s) &&
                                !e->has_second_fault;
        else if (e->happening->kind == FORCED)
                e->must_serve = e->handicaps[e->standby] < HANDICAP_OTHER_SYSTEM &&
                                !e->has_second_fault;
        else if (is_handover)
                e->must_serve = e->best != NODE_NOBODY && !has_laggard && !e->has_second_fault;
        else
                e->must_serve = e->happening->kind != HARMLESS && !e->is_paused;
}

static bool has_no_gap(const struct sim *s, size_t service)
{
        return s->accepting[service] != NODE_NOBODY &&
               s->accepting_since[service] <= s->encore.struck_at;
}

/* While clients write, a master knows its standbys' positions only roughly. */
static bool is_choice_certain(const struct sim *s)
{
        const struct encore *e = &s->encore;

        return e->must_serve && !e->has_second_fault &&
               sim_sync(s, e->service)->mode == SYNC_ASYNC &&
               (e->happening->kind != HANDOVER || e->is_idle || !s->plan.has_database);
}

static void check_successor(struct sim *s, node_id id)
{
        const struct encore *e = &s->encore;
        const char *name = sim_node_name(s, id), *what = e->happening->name;

        if (e->happening->kind == FORCED && id == e->standby &&
            e->handicaps[id] != HANDICAP_OTHER_SYSTEM)
                return;
        if (e->is_held || e->happening->kind == RESTART ||
            (e->happening->kind == FORCED && !e->has_second_fault) ||
            (e->happening->kind == CRASH && options_of(s, e->master)->crash_restart))
                sim_fail(s, "%s, and the service moves to %s, although it must not", what, name);
        else if (handicap_bars(s, id))
                sim_fail(s, "%s, and %s takes over despite its handicap", what, name);
        else if (is_choice_certain(s) && merit_of(s, id) < merit_of(s, e->best))
                sim_fail(s, "%s, and %s takes over, although %s is better", what, name,
                         sim_node_name(s, e->best));
}

/* A master in the mode "sync" does without its standbys. One in "strict" needs enough of them. */
static bool must_commit(const struct sim *s)
{
        const struct encore *e = &s->encore;
        const struct sync_policy *p = sim_sync(s, e->service);
        unsigned n = 0;

        for (node_id id = 1; id <= (node_id)s->plan.n_candidates; id++)
                n += is_standby(s, id) && receives(e, id) && id != e->standby &&
                     !(e->happening->flags & IS_KEPT);
        return !e->is_idle && (p->mode == SYNC_SYNC || (p->mode == SYNC_STRICT && n >= p->number));
}

bool verdict_look(struct sim *s, bool is_late)
{
        struct encore *e = &s->encore;
        node_id serving = s->accepting[e->service];
        const char *what = e->happening->name;
        bool is_powered_off = e->happening->kind == CRASH && s->plan.fencing.when == FENCING_ALWAYS;
        bool is_back = serving != NODE_NOBODY && !has_no_gap(s, e->service);

        if (e->happening->flags & OF_ONE_SERVICE && !e->has_second_fault && !is_powered_off &&
            !has_no_gap(s, 1 - e->service))
                sim_fail(s, "%s, and the other service has a gap", what);
        if (e->must_stay && !has_no_gap(s, e->service))
                sim_fail(s, "%s, and the service has a needless gap", what);
        if (is_back && serving != e->master) {
                check_successor(s, serving);
                e->successor = serving;
                s->tally.encores++;
                return true;
        }
        if (is_back && (e->happening->kind == CRASH || e->happening->kind == RESTART))
                return true;
        if (is_late && e->must_serve)
                sim_fail(s, "%s, and after %" PRIu64 " ms %s", what,
                         (s->now - e->struck_at) / USEC_PER_MSEC,
                         serving == NODE_NOBODY ? "nobody serves" : "nothing has changed");
        if (is_late && e->must_stay && must_commit(s) &&
            s->now > s->acknowledged_at[e->service] + USEC_PER_SEC)
                sim_fail(s, "%s, and commits go on waiting", what);
        return is_late;
}

void verdict_note_step(struct sim *s, const struct machine *m, const struct node_note *note)
{
        struct encore *e = &s->encore;
        bool has_hook = m->settings[e->service].options.hook_limits[FAILOVER_STEP_BEFORE_PROMOTE];

        if (!e->happening || note->service != e->service)
                return;
        e->steps[m->id] |= 1U << note->step;
        if (note->step == FAILOVER_STEP_PROMOTE && m->id != e->master && e->must_serve &&
            e->successor == NODE_NOBODY && !e->has_second_fault && has_hook &&
            !(e->steps[m->id] & 1U << FAILOVER_STEP_BEFORE_PROMOTE))
                sim_fail(s, "%s is promoted without before_promote", sim_node_name(s, m->id));
}

/* The first change of master since the happening; its epoch is 0 if there is none. */
static struct service_change find_change(struct sim *s)
{
        const struct store *store = node_store(s->machines[1].engine.node);
        struct service_change first = { 0 }, change;
        char path[SERVICE_KEY_PATH_SIZE];
        const struct store_node *history;

        service_key_path(SERVICE_KEY_HISTORY, s->services[s->encore.service].name, path);
        if (store_get(store, path, &history) != STORE_OK)
                return first;
        for (const struct store_node *n = store_node_first(history); n; n = store_node_next(n))
                if (service_change_parse(store_node_view(n).value, &change) &&
                    change.epoch > s->encore.epoch &&
                    (first.epoch == 0 || change.epoch < first.epoch))
                        first = change;
        return first;
}

/* Whether all that @a admits covers what the successor lacks, and it calls nothing missing that is not. */
static bool bounds_loss(const struct encore *e, const struct failover_account *a)
{
        uint64_t had = e->lsns[e->master], has = e->lsns[e->successor];
        uint64_t lost = had > has ? had - has : 0;
        uint64_t unseen = e->is_idle ? 0 : (a->unseen / SIM_TICK + 1) * SIM_WRITE_MAX;

        return a->behind <= lost && lost <= a->behind + unseen && a->unseen > 0;
}

void verdict_check_history(struct sim *s)
{
        const struct encore *e = &s->encore;
        const struct failover_account *a;
        struct service_change change;

        if (e->successor == NODE_NOBODY || e->has_second_fault)
                return;
        change = find_change(s);
        a = &change.account;
        if (strcmp(change.node, sim_node_name(s, e->successor)) != 0 ||
            strcmp(a->from, sim_node_name(s, e->master)) != 0)
                sim_fail(s, "%s, and the history lacks that change", e->happening->name);
        else if (change.cause != e->happening->cause ||
                 a->departure.trigger != e->happening->trigger ||
                 a->departure.crashed != (e->happening->kind == CRASH))
                sim_fail(s, "%s, and the history says: %s, %s", e->happening->name,
                         failover_cause_name(change.cause),
                         failover_trigger_name(a->departure.trigger));
        else if (s->plan.has_database && e->happening->kind == HANDOVER &&
                 a->certainty != CERTAINTY_HANDOVER)
                sim_fail(s, "%s, and the history does not rule out a loss", e->happening->name);
        else if (e->happening->kind == FORCED && a->certainty == CERTAINTY_HANDOVER &&
                 !node_set_has(e->fetched, e->successor))
                sim_fail(s, "the history takes a forced failover for a hand-over without loss");
        else if (a->certainty == CERTAINTY_NONE && e->happening->trigger == TRIGGER_SILENCE &&
                 !bounds_loss(e, a))
                sim_fail(s,
                         "%" PRIu64 " of %" PRIu64 " is left, and the history says: %" PRIu64
                         " behind, %" PRIu64 " ms unseen",
                         e->lsns[e->successor], e->lsns[e->master], a->behind,
                         a->unseen / USEC_PER_MSEC);
}
