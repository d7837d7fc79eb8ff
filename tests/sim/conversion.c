/*
 * The agent's part in a major upgrade, by its contract. A new version continues the tree of
 * timelines, so that database_has_all() works across it. The engine is told another system id, and
 * in odd seeds timelines that count from 1 again.
 */
#include "election/base/words.h"
#include "tests/sim/sim.h"

#define VERSION_FIRST 15
#define WAL_OF_CONVERSION 5000
#define WAL_OF_OLD_SERVER 100 /* which the conversion starts once more */

unsigned conversion_version(const struct database *d)
{
        return VERSION_FIRST + d->edition.n_upgrades;
}

static struct failover_position position_told(const struct sim *s, const struct database *d,
                                              bool of_copy)
{
        uint64_t origin = of_copy ? d->marker.copy.origin : d->edition.origin;
        uint64_t timeline = of_copy ? origin : d->timeline;

        return (struct failover_position){
                .system_id = d->system_id + 2 * origin,
                .timeline = origin != 0 && s->plan.seed % 2 == 1 ? timeline - origin + 1 : timeline,
                .lsn = of_copy ? d->marker.copy_lsn : d->lsn,
        };
}

/* A converted master shows its copy, as if it were a primary: nobody may record that. */
void conversion_report(const struct sim *s, const struct database *d,
                       struct node_database_status *ret)
{
        if (!s->plan.has_upgrades)
                return;
        ret->facts.upgrades = true;
        ret->facts.upgrade = d->marker.id;
        if (d->marker.phase != FAILOVER_PHASE_NONE)
                words_print(ret->facts.upgrade_phase, FACT_TEXT_SIZE, "%s",
                            failover_phase_name(d->marker.phase));
        if (!d->exists)
                return;
        ret->facts.database_version = conversion_version(d);
        ret->position = position_told(s, d, d->marker.phase == FAILOVER_PHASE_CONVERT);
}

bool conversion_refuses(const struct database *d, enum failover_step step)
{
        return d->marker.id != 0 &&
               (step_specs[step].starts_server || step == FAILOVER_STEP_CLONE ||
                step == FAILOVER_STEP_BOOTSTRAP);
}

static const char *stop(struct sim *s, struct machine *m, size_t service,
                        const struct upgrade_arguments *a)
{
        struct database *d = &m->hands[service].database;

        if (d->marker.id != 0 || !d->running || !d->open || d->suspended)
                return "no primary runs here";
        d->marker.id = a->id;
        if (d->hung)
                return "the database does not end";
        database_close(s, m, service, true);
        d->marker.phase = a->phase;
        s->upgrades[service].has_opened = false;
        return NULL;
}

static bool is_at(const struct sim *s, const struct database *d, const struct upgrade_checkpoint *c)
{
        struct failover_position p = position_told(s, d, false);

        return d->exists && p.system_id == c->system_id && p.timeline == c->timeline &&
               p.lsn == c->lsn;
}

static const char *settle(struct sim *s, struct machine *m, size_t service,
                          const struct upgrade_arguments *a)
{
        struct database *d = &m->hands[service].database;

        if (d->marker.id != 0 && d->marker.id != a->id)
                return "another upgrade has not been concluded";
        d->marker.id = a->id;
        if (d->marker.phase != FAILOVER_PHASE_NONE)
                return NULL;
        if (!d->running || d->hung || d->primary)
                return "no standby runs here";
        database_close(s, m, service, true);
        if (!is_at(s, d, &a->last))
                return "it has not stopped at the last checkpoint";
        d->marker.phase = a->phase;
        return NULL;
}

static const char *convert(struct sim *s, struct database *d, size_t service,
                           const struct upgrade_arguments *a)
{
        struct database copy = *d;

        if (d->marker.id != a->id || d->marker.phase != FAILOVER_PHASE_STOP)
                return "the database was not stopped";
        database_new_timeline(s, service, &copy);
        if (copy.timeline == d->timeline)
                return "the model has no more timelines";
        d->marker.copy = (struct edition){ d->edition.n_upgrades + 1, copy.timeline };
        d->marker.copy_lsn = d->lsn + WAL_OF_CONVERSION;
        d->marker.phase = a->phase;
        d->lsn += WAL_OF_OLD_SERVER;
        return NULL;
}

static const char *link_files(struct sim *s, struct machine *m, size_t service,
                              const struct node_run *run)
{
        struct database *d = &m->hands[service].database;
        const struct machine *master = sim_machine(s, run->peer);
        const struct marker *there = &master->hands[service].database.marker;

        if (d->marker.id != run->upgrade.id || d->running || !is_at(s, d, &run->upgrade.last))
                return "it has not stopped at the last checkpoint";
        if (!machine_is_awake(s, master) || there->id != run->upgrade.id ||
            there->phase != FAILOVER_PHASE_CONVERT || network_is_cut(s, m->id, master->id) ||
            network_is_cut(s, master->id, m->id))
                return "the master's bundle cannot be fetched";
        d->marker = *there;
        d->marker.phase = FAILOVER_PHASE_LINK;
        return NULL;
}

static void adopt_copy(struct sim *s, const struct machine *m, struct database *d)
{
        if (d->marker.copy.origin == 0) {
                sim_fail(s, "%s counts as linked, but has not proved that it has all commits",
                         sim_node_name(s, m->id));
                return;
        }
        d->edition = d->marker.copy;
        d->timeline = d->edition.origin;
        d->lsn = d->marker.copy_lsn;
}

static const char *conclude(struct sim *s, struct machine *m, size_t service,
                            const struct upgrade_arguments *a)
{
        struct database *d = &m->hands[service].database;

        if (d->marker.id != 0 && d->marker.id != a->id)
                return "the marker is of another upgrade";
        upgrades_check_outcome(s, m, service, a);
        if (d->marker.id != 0 && a->is_committed && a->is_linked)
                adopt_copy(s, m, d);
        d->marker = (struct marker){ 0 };
        if (!d->exists || conversion_version(d) >= a->versions.list[a->versions.n - 1])
                return NULL;
        STORY(s, m, "its data are of an old version, and are put aside");
        database_close(s, m, service, false);
        *d = (struct database){ .is_retired = true, .ordered = d->ordered };
        s->tally.upgrade_clones++;
        return NULL;
}

const char *conversion_step(struct sim *s, struct machine *m, size_t service,
                            const struct node_run *run)
{
        struct database *d = &m->hands[service].database;

        STORY(s, m, "its agent runs the phase %s", failover_phase_name(run->upgrade.phase));
        upgrades_aim(s, m, service);
        switch (run->upgrade.phase) {
        case FAILOVER_PHASE_READY:
                return d->running && !d->hung ? NULL : "the database does not run";
        case FAILOVER_PHASE_STOP:
                return stop(s, m, service, &run->upgrade);
        case FAILOVER_PHASE_SETTLE:
                return settle(s, m, service, &run->upgrade);
        case FAILOVER_PHASE_CONVERT:
                return convert(s, d, service, &run->upgrade);
        case FAILOVER_PHASE_LINK:
                return link_files(s, m, service, run);
        case FAILOVER_PHASE_CONCLUDE:
                return conclude(s, m, service, &run->upgrade);
        case FAILOVER_PHASE_NONE:
        case FAILOVER_PHASES:
                break;
        }
        return "unknown phase";
}
