/*
 * The operator chooses the database of the service: the first one, or in a pause a restored or upgraded one. It is
 * prepared while nobody has the lease, and then takes the lease without a comparison of positions.
 */
#include "election/failover/failover-internal.h"

#define BUSY "this node is busy with a change of master"
#define STORE_RETRY (500 * USEC_PER_MSEC)

static bool has_server(const struct failover_report *own)
{
        return own->database == FAILOVER_DATABASE_RUNNING ||
               own->database == FAILOVER_DATABASE_HUNG ||
               own->database == FAILOVER_DATABASE_UNKNOWN;
}

static bool follows(enum failover_bootstrap how)
{
        return how == FAILOVER_BOOTSTRAP_FOLLOW_CLONE || how == FAILOVER_BOOTSTRAP_FOLLOW_ADOPT;
}

const char *failover_bootstrap_objection(const struct failover *f, const struct failover_view *v,
                                         enum failover_bootstrap how)
{
        if (v->lease == FAILOVER_LEASE_UNUSED)
                return f->state == FAILOVER_STANDBY ? NULL : BUSY;
        if (how == FAILOVER_BOOTSTRAP_INITDB || !f->config.is_replaceable)
                return "the service has already had a master";
        if (!v->paused)
                return "the service has already had a master; to replace its database, pause it first";
        if (v->lease == FAILOVER_LEASE_THEIRS)
                return "another node is the master: run this there, or stop failoverd there first";
        if (f->state == FAILOVER_MASTER)
                return has_server(own_report(f, v))
                               ? "the master's database is running: stop it first"
                               : NULL;
        return f->state == FAILOVER_STANDBY && v->lease == FAILOVER_LEASE_FREE ? NULL : BUSY;
}

static bool is_current(const struct failover *f, const struct failover_view *v)
{
        return f->first.epoch == v->epoch && (v->lease == FAILOVER_LEASE_UNUSED || v->paused);
}

static bool is_vacant(const struct failover_view *v)
{
        return v->lease == FAILOVER_LEASE_UNUSED || v->lease == FAILOVER_LEASE_FREE;
}

void bootstrap_begin(struct failover *f, const struct failover_view *v, enum failover_bootstrap how)
{
        f->first = (struct failover_first){ .how = how, .epoch = v->epoch, .is_wanted = true };
        (void)happen(f, v, MASTER_NOT_PRIMARY, "the operator is replacing the database");
}

static bool is_stored(const struct failover *f, const struct failover_view *v)
{
        if (v->deposed)
                return false;
        if (!follows(f->first.how) || v->lease == FAILOVER_LEASE_UNUSED)
                return v->follows == follows(f->first.how);
        return v->follows && v->stale_epoch == v->epoch && !node_set_has(v->stale, f->config.self);
}

/* Only when the database is ready, so that a failed step leaves the service what it was. */
static void store_kind(struct failover *f, const struct failover_view *v)
{
        if (!f->first.is_ready || !is_vacant(v) || is_stored(f, v))
                return;
        if (instant_reached(instant_after(f->first.stored_at, STORE_RETRY), v->now)) {
                failover_add(f, FAILOVER_FOLLOWS)->ok = follows(f->first.how);
                f->first.stored_at = v->now;
        }
        f->wake = instant_earlier(f->wake, instant_after(f->first.stored_at, STORE_RETRY));
}

void bootstrap_look(struct failover *f, const struct failover_view *v)
{
        enum failover_bootstrap how = f->first.how;
        bool is_long = how == FAILOVER_BOOTSTRAP_RECOVER ||
                       how == FAILOVER_BOOTSTRAP_ADOPT_RECOVERED || follows(how);

        if (!is_current(f, v))
                f->first.is_wanted = f->first.is_ready = false;
        store_kind(f, v);
        if (f->first.is_ready && is_vacant(v) && upgrade_precedes_bootstrap(f, v))
                upgrade_supersede(f, v);
        if (f->first.is_ready && is_stored(f, v) && sync_lacks_nomination(f, v))
                sync_nominate(f, v);
        if (f->first.is_ready && fencing_lacks_nomination(f, v))
                fencing_nominate(f, v);
        if (!f->first.is_wanted || !is_vacant(v))
                return;
        /* These go on in a pause, and the agent refuses a bootstrap until they end. */
        if (f->repair.kind == FAILOVER_STEP_START || f->repair.kind == FAILOVER_STEP_FREEZE)
                return;
        f->first.is_wanted = false;
        care_drop(f);
        care_run(f, v, FAILOVER_STEP_BOOTSTRAP,
                 is_long ? FAILOVER_CLONE_LIMIT : FAILOVER_REJOIN_LIMIT, NODE_NOBODY);
        f->effects[f->n_effects - 1].bootstrap = how;
}

bool bootstrap_is_ready(const struct failover *f, const struct failover_view *v)
{
        return f->first.is_ready && is_current(f, v) && is_vacant(v) && is_stored(f, v) &&
               !sync_lacks_nomination(f, v) && !fencing_lacks_nomination(f, v) &&
               !upgrade_precedes_bootstrap(f, v);
}
