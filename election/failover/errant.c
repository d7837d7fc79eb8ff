/*
 * Transactions that a standby has and its master never had: somebody has written here. The set of the standby is taken
 * first, and the master's is one that it told later, when all that had come from there was in it. A busy master would
 * look wrong the other way round. What is found once counts when it is found again.
 */
#include <inttypes.h>
#include <stdio.h>

#include "election/failover/failover-internal.h"

/* a master tells its set by its last look, which is not older than this */
#define REPORT_AGE (2 * USEC_PER_SEC)
#define REPORT_LOOKS 2 /* and so many intervals */

static bool is_over(const struct failover_report *own)
{
        return own->role == FAILOVER_ROLE_PRIMARY || own->database == FAILOVER_DATABASE_ABSENT;
}

static bool can_compare(const struct failover *f, const struct failover_view *v)
{
        const struct failover_report *own = own_report(f, v), *master = &v->reports[v->holder];

        /* A master at which nobody can look only seems to stand still. */
        return v->lease == FAILOVER_LEASE_THEIRS && care_master_serves(f, v) && master->healthy &&
               own->role == FAILOVER_ROLE_STANDBY && position_counts_transactions(&own->position) &&
               position_counts_transactions(&master->position) && !master->position.gtids.partial;
}

/* @n_strays of them stand for more. */
static void describe(struct failover_errant *e, const struct gtid_set *surplus, uint64_t n_strays)
{
        char gtids[FAILOVER_REASON_SIZE - 80]; /* behind the longest number */

        gtid_print(surplus, gtids, sizeof(gtids));
        (void)snprintf(e->text, sizeof(e->text),
                       "has %s%" PRIu64 " transaction%s that the master does not have: %s",
                       n_strays > 0 ? "at least " : "", e->n, e->n == 1 ? "" : "s", gtids);
}

/*
 * Without gtid_strict_mode a MariaDB goes on with its master's numbers behind transactions of its own. Then only the
 * server that wrote them tells that they are others. A master that does not know that server may be a copy that has
 * never heard of it, so only what has come while we looked counts, and of that the last one is known. Returns how many
 * are new in @surplus.
 */
static uint64_t add_strays(struct failover_errant *e, const struct gtid_set *master,
                           struct gtid_set *surplus)
{
        struct gtid_set strays = { 0 };
        uint64_t n = 0;

        if (e->sample.kind != GTID_MARIADB)
                return 0;
        for (struct gtid_cursor c = gtid_begin(&e->sample); gtid_next(&c);) {
                struct gtid_range last = c.range;
                bool has_come = e->before.kind == GTID_MARIADB && !e->before.partial &&
                                !gtid_knows(&e->before, &last);

                if (gtid_knows(master, &last) || !(has_come || gtid_knows(&e->strays, &last)))
                        continue;
                gtid_add(&strays, GTID_MARIADB, &last);
                if (gtid_knows(surplus, &last))
                        continue;
                last.first = last.last;
                gtid_add(surplus, GTID_MARIADB, &last);
                n++;
        }
        e->strays = strays;
        return n;
}

static void compare(struct failover *f, const struct failover_view *v)
{
        struct failover_errant *e = &f->errant;
        bool was_suspected = e->is_suspected, was_certain = e->n > 0;
        const struct gtid_set *master = &v->reports[v->holder].position.gtids;
        struct gtid_set surplus;
        uint64_t n = gtid_subtract(&e->sample, master, &surplus),
                 n_strays = add_strays(e, master, &surplus);

        n += n_strays;
        e->is_suspected = n > 0;
        if (!was_suspected)
                return;
        e->n = n;
        e->needs_rejoin = n > 0 && (e->needs_rejoin || !was_certain);
        describe(e, &surplus, n_strays);
        if (n > 0 && !was_certain)
                failover_note(f, "the database here %s", e->text);
}

void errant_look(struct failover *f, const struct failover_view *v)
{
        struct failover_errant *e = &f->errant;
        usec_t age = REPORT_AGE + REPORT_LOOKS * f->config.options.health_interval;

        if (is_over(own_report(f, v)))
                *e = (struct failover_errant){ 0 };
        /* What was found stays true when the master is gone. */
        if (!can_compare(f, v)) {
                e->sampled_at = INSTANT_NEVER;
                return;
        }
        if (e->sampled_at.usec != INSTANT_NEVER.usec) {
                if (!instant_reached(instant_after(e->sampled_at, age),
                                     v->reports[v->holder].heard))
                        return;
                compare(f, v);
        }
        e->before = e->sample;
        e->sample = own_report(f, v)->position.gtids;
        e->sampled_at = v->now;
}

uint64_t failover_errant(const struct failover *f, const char **ret_text)
{
        *ret_text = f->errant.n > 0 ? f->errant.text : "";
        return f->errant.n;
}
