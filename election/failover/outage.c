/*
 * How long clients wait: from the last moment at which the service is known to have committed to
 * the first test commit behind a change. Every node keeps that moment by its own clock, and the
 * master reports it as an age. It is for people; nothing is decided by it.
 */
#include <inttypes.h>

#include "election/base/words.h"
#include "election/failover/failover-internal.h"

/* Whoever has ordered a change is answered after that, also if commits still wait. */
#define FIRST_COMMIT_TIMEOUT (10 * USEC_PER_SEC)

static bool is_open(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v);

        if (f->state != FAILOVER_MASTER && !handover_still_serves(f))
                return false;
        return !f->config.has_database ||
               (own->database == FAILOVER_DATABASE_RUNNING && !own->facts.awaits_commit &&
                (own->writable || f->change.leads));
}

/* Earlier versions report no outage, so their state has to tell. */
static void listen_to_master(struct failover *f, const struct failover_view *v)
{
        const struct failover_report *r = &v->reports[v->holder];
        bool serves = (r->state == FAILOVER_MASTER || r->state == FAILOVER_SWITCHING) &&
                      (!f->config.has_database || r->database == FAILOVER_DATABASE_RUNNING);

        if (!r->known || r->epoch != v->epoch)
                return;
        if (r->outage > 0)
                f->outage.served_at = instant_before(r->heard, r->outage);
        else if (serves)
                f->outage.served_at = instant_later(f->outage.served_at, r->heard);
        /* A renewal is a later sign of life than a report, but none of a master whose reports are missed. */
        if (r->outage == 0 && serves && v->lease == FAILOVER_LEASE_THEIRS &&
            instant_until(v->recorded_at, r->heard) <= f->config.report_interval)
                f->outage.served_at = instant_later(f->outage.served_at, v->recorded_at);
}

static void end(struct failover *f, const struct failover_view *v, bool has_committed)
{
        struct failover_effect *e = failover_add(f, FAILOVER_SERVED);
        struct failover_outage *o = &f->outage;

        o->is_ending = false;
        o->began = o->served_at;
        o->took = has_committed && o->served_at.usec != INSTANT_NEVER.usec
                          ? instant_until(v->now, o->served_at)
                          : 0;
        e->ok = has_committed;
        e->took = o->took;
}

void outage_change_is_complete(struct failover *f)
{
        f->outage.is_ending = true;
}

void outage_moved(struct failover *f, const struct failover_view *v)
{
        if (f->outage.is_ending)
                end(f, v, false);
}

void outage_look(struct failover *f, const struct failover_view *v)
{
        const struct database_facts *own = &own_report(f, v)->facts;
        struct failover_outage *o = &f->outage;
        bool was_well = o->is_well;

        /* Trouble is seen when it begins, unless this process has stood still. */
        if (was_well)
                o->served_at = instant_later(o->served_at, instant_earlier(v->now, v->demote_at));
        if (o->is_ending && is_open(f, v))
                end(f, v, true);
        o->is_well = is_open(f, v) && own->since_commit == 0;
        if (o->is_well)
                o->served_at = v->now;
        else if (own->since_commit > 0 && (was_well || is_open(f, v)))
                o->served_at = instant_before(v->now, own->since_commit);
        else if (v->holder != f->config.self && v->holder != NODE_NOBODY)
                listen_to_master(f, v);
        if (was_well && !o->is_well)
                failover_add(f, FAILOVER_REPORT);
}

bool outage_holds_answer(struct failover *f, const struct failover_view *v)
{
        struct instant limit = instant_after(f->since, FIRST_COMMIT_TIMEOUT);

        if (!f->outage.is_ending || instant_reached(limit, v->now))
                return false;
        f->wake = instant_earlier(f->wake, limit);
        return true;
}

const char *outage_describe(const struct failover *f, char ret[static FAILOVER_REASON_SIZE])
{
        usec_t took = f->outage.took;

        ret[0] = '\0';
        if (f->outage.is_ending)
                words_print(ret, FAILOVER_REASON_SIZE,
                            "no test commit has completed yet; see \"failoverctl status\"");
        else if (took > 0)
                words_print(ret, FAILOVER_REASON_SIZE,
                            "the %s was unavailable to clients for %" PRIu64 ".%03u s",
                            f->config.has_database ? "database" : "service", took / USEC_PER_SEC,
                            (unsigned)(took % USEC_PER_SEC / USEC_PER_MSEC));
        return ret;
}

usec_t failover_outage(const struct failover *f, const struct failover_view *v)
{
        /* A master that nobody has reached gives the service back, and its test commits have ended nothing. */
        bool is_unreached = f->trial.returns_to != NODE_NOBODY;
        struct instant served_at = is_unreached ? f->outage.began : f->outage.served_at;
        usec_t age = instant_until(v->now, served_at);

        if ((f->outage.is_well && !is_unreached) || served_at.usec == INSTANT_NEVER.usec ||
            v->holder != f->config.self)
                return 0;
        return age > 0 ? age : 1;
}
