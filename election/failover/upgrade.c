/*
 * The record of a major upgrade: who may order one, who ends it, and whom it bars. The master's
 * work is in upgrade-master.c, and that of the other nodes in upgrade-standby.c.
 */
#include "election/failover/upgrade.h"

#include <stdarg.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

#define WRITE_RETRY (200 * USEC_PER_MSEC)
#define WRITE_OVERDUE (10 * USEC_PER_SEC) /* then the pause is an outage like any other */
/* A master that hears of the order later must not surprise anybody with a pause. */
#define TAKEN_UP_WITHIN (30 * USEC_PER_SEC)

const char *upgrade_stage_name(enum upgrade_stage stage)
{
        static const char *const names[UPGRADE_STAGES] = { "none",      "ordered",   "stopped",
                                                           "converted", "committed", "done",
                                                           "undone" };

        return stage < UPGRADE_STAGES ? names[stage] : "unknown";
}

const char *failover_phase_name(enum failover_phase phase)
{
        static const char *const names[FAILOVER_PHASES] = { "none",    "ready", "stop",    "settle",
                                                            "convert", "link",  "conclude" };

        return phase < FAILOVER_PHASES ? names[phase] : "unknown";
}

__attribute__((format(printf, 2, 3))) static bool object(char *ret_why, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(ret_why, FAILOVER_REASON_SIZE, format, ap);
        va_end(ap);
        return true;
}

/* --- The order */

static bool ignores_upgrades(const struct failover_report *r)
{
        return r->known && r->database != FAILOVER_DATABASE_UNKNOWN && !r->facts.upgrades;
}

/* U9. One that has fallen silent may come back as it was. */
static bool has_ignorant_member(const struct failover_config *c, const struct failover_view *v,
                                char *ret_why)
{
        for (unsigned i = 0; i < c->n_members; i++)
                if (ignores_upgrades(&v->reports[c->members[i]]))
                        return object(ret_why,
                                      "%s runs an agent that cannot upgrade a "
                                      "database; install this version there, or remove that member",
                                      failover_member(c, c->members[i]));
        return false;
}

bool upgrade_is_hindered(const struct failover_config *c, const struct failover_view *v,
                         char ret_why[static FAILOVER_REASON_SIZE])
{
        if (v->deposed)
                return object(ret_why, REASON_DEPOSED);
        if (v->follows)
                return object(ret_why, "the service is a standby cluster; upgrade its upstream, "
                                       "and attach it again");
        if (v->paused)
                return object(ret_why, "the service is paused");
        if (order_is_current(v, FAILOVER_ORDER_SWITCHOVER) ||
            order_is_current(v, FAILOVER_ORDER_FAILOVER))
                return object(ret_why, "a change of master has been ordered");
        return has_ignorant_member(c, v, ret_why);
}

bool failover_objects_to_upgrade(const struct failover_config *c, const struct failover_view *v,
                                 unsigned to, char ret_why[static FAILOVER_REASON_SIZE])
{
        const struct failover_report *master = &v->reports[v->holder];
        bool is_held = v->lease == FAILOVER_LEASE_OURS || v->lease == FAILOVER_LEASE_THEIRS;

        if (!c->has_database || !c->is_replaceable)
                return object(ret_why, "only PostgreSQL can be upgraded in this way");
        if (v->upgrade.version != 0 && !v->upgrade.has_ended)
                return object(ret_why, "another upgrade is in progress");
        if (upgrade_is_hindered(c, v, ret_why))
                return true;
        if (!is_held || !rank_is_fresh(c, v, v->holder) || master->state != FAILOVER_MASTER ||
            master->epoch != v->epoch || !master->writable || master->facts.database_version == 0)
                return object(ret_why, "the service has no working master; see failoverctl status");
        /* A report can arrive late. U6 must not depend on that. */
        if (v->upgrade.lineage.id != 0 &&
            master->facts.database_version != upgrade_in_force(&v->upgrade))
                return object(ret_why, "the master has not reported version %u, which is in force",
                              upgrade_in_force(&v->upgrade));
        if (to <= master->facts.database_version)
                return object(ret_why, "the database has version %u; name a later one",
                              (unsigned)master->facts.database_version);
        return false;
}

static struct upgrade_lineage lineage_of(uint64_t version)
{
        return (struct upgrade_lineage){ .versions = { .list = { (uint16_t)version }, .n = 1 } };
}

struct upgrade_record failover_order_upgrade(const struct failover_view *v, unsigned to,
                                             bool is_forced)
{
        unsigned from = (unsigned)v->reports[v->holder].facts.database_version;

        return (struct upgrade_record){
                .version = v->upgrade.version,
                .id = v->upgrade.id + 1,
                .stage = UPGRADE_ORDERED,
                .epoch = v->epoch,
                .master = v->holder,
                .from = from,
                .to = to,
                .is_forced = is_forced,
                .lineage = v->upgrade.lineage.id != 0 ? v->upgrade.lineage : lineage_of(from),
        };
}

/* --- Changes of the record */

void upgrade_write(struct failover *f, const struct failover_view *v,
                   const struct upgrade_record *next)
{
        struct failover_upgrade *u = &f->upgrade;

        if (u->written_over != v->upgrade.version)
                u->asked_at = v->now;
        if (u->written_over != v->upgrade.version ||
            instant_reached(instant_after(u->written_at, WRITE_RETRY), v->now)) {
                failover_add(f, FAILOVER_UPGRADE_RECORD)->upgrade = *next;
                u->written_over = v->upgrade.version;
                u->written_at = v->now;
        }
        f->wake = instant_earlier(f->wake, instant_after(u->written_at, WRITE_RETRY));
}

struct upgrade_record upgrade_undone(struct upgrade_record r, const char *why)
{
        r.stage = UPGRADE_UNDONE;
        r.standbys = 0;
        words_print(r.text, sizeof(r.text), "%s", why);
        return r;
}

bool upgrade_has_its_master(const struct failover_view *v)
{
        return v->upgrade.epoch == v->epoch && v->lease != FAILOVER_LEASE_FREE &&
               v->lease != FAILOVER_LEASE_UNUSED;
}

static bool is_ignored(struct failover *f, const struct failover_view *v)
{
        struct failover_upgrade *u = &f->upgrade;
        struct instant limit;

        if (u->seen != v->upgrade.id)
                u->seen_at = v->now;
        u->seen = v->upgrade.id;
        if (v->upgrade.stage != UPGRADE_ORDERED ||
            v->reports[v->upgrade.master].upgrade.joined == v->upgrade.id)
                return false;
        limit = instant_after(u->seen_at, TAKEN_UP_WITHIN);
        if (instant_reached(limit, v->now))
                return true;
        f->wake = instant_earlier(f->wake, limit);
        return false;
}

/* U2: why the open upgrade cannot be committed any more, as far as this node can tell. */
static bool is_lost(struct failover *f, const struct failover_view *v, char *ret_why)
{
        const struct upgrade_record *r = &v->upgrade;
        const char *master = failover_member(&f->config, r->master);
        bool is_own = r->master == f->config.self;

        if (is_own && f->upgrade.left == r->id)
                return object(ret_why, "%s", f->upgrade.why);
        if (!upgrade_has_its_master(v))
                return object(ret_why, "%s is no longer the master", master);
        if (v->drain != FAILOVER_DRAIN_NONE)
                return object(ret_why, "%s is being %s",
                              failover_member(&f->config, f->config.self),
                              v->drain == FAILOVER_DRAIN_STOP ? "stopped" : "drained");
        if (has_ignorant_member(&f->config, v, ret_why))
                return true;
        return !is_own && is_ignored(f, v) &&
               object(ret_why, "%s has not begun it in time", master);
}

/* Whichever master serves first closes the record, also if that is much later. */
static void end(struct failover *f, const struct failover_view *v)
{
        struct upgrade_record next = v->upgrade;
        bool has_paused = next.stage == UPGRADE_COMMITTED || next.last.lsn != 0 ||
                          f->upgrade.has_paused;

        if (f->state != FAILOVER_MASTER || f->upgrade.task != TASK_NONE ||
            outage_holds_answer(f, v))
                return;
        if (next.stage == UPGRADE_COMMITTED)
                next.stage = UPGRADE_DONE;
        next.has_ended = true;
        next.pause = has_paused && !f->outage.is_ending ? f->outage.took : 0;
        upgrade_write(f, v, &next);
}

static void stop_straggling(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        struct upgrade_record next = v->upgrade;

        if (f->state != FAILOVER_MASTER && (!own->streaming || upgrade_outdates(v, own)))
                return;
        next.lineage.stragglers &= (node_set)~node_set_of(f->config.self);
        upgrade_write(f, v, &next);
}

void upgrade_look(struct failover *f, const struct failover_view *v)
{
        const struct upgrade_record *r = &v->upgrade;
        char why[FAILOVER_REASON_SIZE];

        /* A master that serves must outlast the start of its agent, as it does without a record. */
        f->upgrade.keeps_lease = holds_lease(v) && f->state == FAILOVER_STANDBY &&
                                 upgrade_delays_promotion(f, v) &&
                                 !instant_reached(instant_after(f->since, FAILOVER_STEP_LIMIT),
                                                  v->now);
        if (!upgrade_is_under_way(r))
                f->upgrade.has_paused = false;
        if (upgrade_is_open(r)) {
                if (is_lost(f, v, why)) {
                        struct upgrade_record next = upgrade_undone(*r, why);

                        upgrade_write(f, v, &next);
                }
        } else if (upgrade_is_under_way(r)) {
                end(f, v);
        } else if (node_set_has(r->lineage.stragglers, f->config.self)) {
                stop_straggling(f, v);
        }
}

/* --- What follows from the outcome */

bool upgrade_outdates(const struct failover_view *v, const struct failover_report *r)
{
        return v->upgrade.lineage.id != 0 && r->facts.database_version != 0 &&
               r->facts.database_version < upgrade_in_force(&v->upgrade);
}

bool upgrade_bars(const struct failover_view *v, const struct failover_report *r,
                  char ret_why[static FAILOVER_REASON_SIZE])
{
        if (r->facts.upgrade != 0)
                return object(ret_why, "its database is held for an upgrade");
        return upgrade_outdates(v, r) &&
               object(ret_why, "its data have version %u, and the service was upgraded to %u",
                      (unsigned)r->facts.database_version, upgrade_in_force(&v->upgrade));
}

bool upgrade_delays_promotion(const struct failover *f, const struct failover_view *v)
{
        if (upgrade_is_open(&v->upgrade) && v->upgrade.epoch != v->epoch) /* U3 */
                return true;
        return (v->upgrade.lineage.id != 0 || upgrade_is_under_way(&v->upgrade)) &&
               own_report(f, v)->database == FAILOVER_DATABASE_UNKNOWN;
}

bool failover_correct_recorded(struct failover_view *v)
{
        const struct upgrade_checkpoint *origin = &v->upgrade.lineage.origin;

        if (origin->system_id == 0 ||
            (v->has_recorded && v->recorded.system_id == origin->system_id))
                return false;
        v->has_recorded = true;
        v->recorded = (struct failover_position){ .system_id = origin->system_id,
                                                  .timeline = origin->timeline,
                                                  .lsn = origin->lsn };
        return true;
}

struct upgrade_arguments upgrade_arguments_for(const struct failover *f,
                                               const struct failover_view *v,
                                               enum failover_phase phase)
{
        const struct upgrade_record *r = &v->upgrade;
        const struct failover_report *own = own_report(f, v);
        bool lacks_version = upgrade_outdates(v, own) ||
                             (own->database == FAILOVER_DATABASE_ABSENT && r->lineage.id != 0);
        struct upgrade_arguments a = { .phase = phase,
                                       .id = r->id,
                                       .from = r->from,
                                       .to = r->to,
                                       .is_forced = r->is_forced,
                                       .last = r->last,
                                       .versions = r->lineage.versions };

        if (phase != FAILOVER_PHASE_CONCLUDE)
                return a;
        if (own->facts.upgrade != 0)
                a.id = own->facts.upgrade;
        else if (lacks_version)
                a.id = r->lineage.id;
        /* A node with an older marker has taken no part in that commit, so it is not linked. */
        a.is_committed = a.id <= r->lineage.id;
        a.is_linked = a.is_committed && node_set_has(r->lineage.linked, f->config.self) &&
                      (own->facts.upgrade != 0 || !lacks_version);
        return a;
}

/* --- The operator replaces the database */

static bool has_other_version(const struct failover *f, const struct failover_view *v)
{
        uint64_t own = own_report(f, v)->facts.database_version;

        return own != 0 && own != upgrade_in_force(&v->upgrade);
}

bool upgrade_precedes_bootstrap(const struct failover *f, const struct failover_view *v)
{
        const struct upgrade_record *r = &v->upgrade;

        return r->stage != UPGRADE_UNHEARD_OF &&
               (upgrade_is_open(r) || r->lineage.origin.system_id != 0 || has_other_version(f, v) ||
                own_report(f, v)->database == FAILOVER_DATABASE_UNKNOWN);
}

void upgrade_supersede(struct failover *f, const struct failover_view *v)
{
        struct upgrade_record next = v->upgrade;

        if (upgrade_is_open(&next) || own_report(f, v)->database == FAILOVER_DATABASE_UNKNOWN)
                return;
        next.lineage.origin = (struct upgrade_checkpoint){ 0 };
        if (has_other_version(f, v))
                next.lineage = lineage_of(own_report(f, v)->facts.database_version);
        upgrade_write(f, v, &next);
}

/* --- For the others */

struct upgrade_report failover_upgrade_report(const struct failover *f)
{
        return (struct upgrade_report){ .joined = f->upgrade.joined, .left = f->upgrade.left };
}

bool failover_is_upgrading(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);
        const struct failover_upgrade *u = &f->upgrade;

        if (is_acting(f))
                return u->has_paused && u->n_failures == 0 &&
                       (u->written_over != v->upgrade.version ||
                        !instant_reached(instant_after(u->asked_at, WRITE_OVERDUE), v->now));
        if (upgrade_is_open(&v->upgrade) &&
            (!rank_is_fresh(&f->config, v, v->holder) || !upgrade_has_its_master(v)))
                return false;
        if (u->joined == 0 || u->joined == u->left || f->repair.n_failures > 0)
                return false;
        return own->facts.upgrade == u->joined || f->repair.kind == FAILOVER_STEP_UPGRADE ||
               (!instant_reached(u->settles_by, v->now) && !(own->streaming && own->healthy));
}
