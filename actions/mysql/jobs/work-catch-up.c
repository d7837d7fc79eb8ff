/*
 * Prepares a switchover or a restart while clients are still served. It takes turns in waiting for the clients'
 * work and for the target to apply it, until a turn is short. An error that begins with REFUSED
 * cancels the change, unless the master is unhealthy, is stopping or has a forced order. Any other error lets
 * it go on.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "actions/agent/jobs/catch-up.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/data/data.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "election/base/status/conditions.h"
#include "system/clock.h"

#define REFUSED ERROR_REFUSAL_PREFIX
#define SHORT (200 * USEC_PER_MSEC)
#define BEARABLE (15 * USEC_PER_SEC) /* a few rounds of a target that stays seconds behind */
#define STOP_LIMIT (60 * USEC_PER_SEC)
#define HURRIED_LIMIT (5 * USEC_PER_SEC)

enum {
        TURNS_MAX = 20,
        HELD_MAX = 1000, /* transactions that a promotion applies in a moment */
};

struct chase {
        MYSQL *here, *there;
        struct gtid_set mark;
        bool has_long_work;
};

static int mark(struct work *w, void *userdata)
{
        struct chase *p = userdata;

        return replica_get_written(w, p->here, "the local server", &p->mark);
}

/* Returns 0 only if @standby has all of @master. */
static uint64_t count_missing(const struct gtid_set *standby, const struct gtid_set *master)
{
        if (survey_has_reached(standby, master))
                return 0;
        return gtid_count(master) > gtid_count(standby) ? gtid_count(master) - gtid_count(standby)
                                                        : 1;
}

/* A stopped or delayed applier waits for its promotion, and then clients wait for the applier. */
static int measure(struct work *w, void *userdata, struct backlog *ret)
{
        const struct chase *p = userdata;
        struct survey_answer target;
        struct gtid_set written;

        TRY(survey_server(w, p->there, &target));
        TRY(replica_get_written(w, p->here, "the local server", &written));
        *ret = (struct backlog){ .unreceived = count_missing(&target.received, &p->mark),
                                 .unapplied = count_missing(&target.applied, &p->mark),
                                 .whole = count_missing(&target.applied, &written) };
        ret->is_held = !target.applies && !p->has_long_work && ret->whole <= HELD_MAX;
        return 0;
}

/* The target needs about as long for a statement as the master did, and shows no progress meanwhile. */
static int await_backlog(struct work *w, MYSQL *here, MYSQL *there, const struct under_way *u)
{
        struct chase chase = { .here = here,
                               .there = there,
                               .has_long_work = u->longest >= UNDER_WAY_LONG };
        const struct catch_up how = { .target = w->order.details->target.name,
                                      .unit = "transactions",
                                      .grace = 2 * u->longest,
                                      .is_hurried = u->is_hurried,
                                      .userdata = &chase,
                                      .mark = mark,
                                      .measure = measure };
        usec_t took;

        return catch_up_await(w, &how, &took);
}

/* Refuses the switchover: afterwards, this server would need the login that has just failed with @error. */
static int refuse_login(struct work *w, int error)
{
        char cause[TEXT_SIZE];

        if (error == -EKEYREJECTED)
                return work_fail(
                        w, REFUSED "%s does not accept the password of %s; see: failoverctl status",
                        w->order.details->target.name, w->settings->replication_user);
        memcpy(cause, w->error, sizeof(cause));
        return work_fail(w, REFUSED "%s", cause);
}

/*
 * Checks the target for errant transactions, which a switchover would spread. The daemon notices them only
 * after some seconds.
 */
static int refuse_errant(struct work *w, MYSQL *here, MYSQL *there)
{
        char gtids[TEXT_SIZE / 2];
        struct gtid_set surplus;
        uint64_t n = 0;

        TRY(replica_get_surplus(w, there, here, &surplus, &n));
        if (n == 0)
                return 0;
        gtid_print(&surplus, gtids, sizeof(gtids));
        return work_fail(
                w, REFUSED "%s has %" PRIu64 " transaction%s that the master does not have: %s",
                w->order.details->target.name, n, n == 1 ? "" : "s", gtids);
}

/* It connects each time, because a firewall may forget a connection during an hour's wait for a statement. */
static int await_target(struct work *w, MYSQL *here, const struct under_way *u)
{
        const struct member *target = &w->order.details->target;
        _cleanup_(sql_closep) MYSQL *there = NULL;
        int r = sql_connect_member(w, target, &there);

        if (r == 0)
                r = await_backlog(w, here, there, u);
        if (r == -ECANCELED)
                return r;
        /* Also after a wait that has failed otherwise, which does not stop the switchover. */
        if (differences_find(w, here, target->name) > 0)
                return work_fail(
                        w,
                        REFUSED
                        "verify found different data on %s: repair the copy that is wrong, then verify again",
                        target->name);
        if (!there)
                return refuse_login(w, r);
        if (refuse_errant(w, here, there) == 0)
                return r;
        return mysql_ping(there) == 0
                       ? -EIO
                       : work_fail(w, REFUSED "lost the connection to %s", target->name);
}

/*
 * A turn is a wait for the work, one for the target, and the next one for the work. What ran when the turn
 * began has ended and is applied. So all that can still be cut off, or be left for the target, is younger than
 * the turn. On a busy server, turns stop getting shorter.
 */
static int take_turns(struct work *w, MYSQL *here)
{
        struct under_way u = { .is_hurried = w->order.details->is_hurried };
        struct instant begun = clock_now();
        usec_t before = u.is_hurried ? 0 : USEC_INFINITY;

        TRY(under_way_await(w, here, &u));
        for (unsigned n = 0; n < TURNS_MAX; n++) {
                usec_t first = u.took, turn;
                struct instant next;

                if (w->order.details->has_target)
                        TRY(await_target(w, here, &u));
                next = clock_now();
                TRY(under_way_await(w, here, &u));
                turn = instant_until(clock_now(), begun);
                if (turn <= SHORT || (turn >= before - before / 8 && turn <= BEARABLE &&
                                      usec_longer(first, u.took) < UNDER_WAY_LONG))
                        return 0;
                before = turn;
                begun = next;
        }
        if (u.longest < UNDER_WAY_LONG)
                return work_fail(w, REFUSED "%s does not keep up with the master",
                                 w->order.details->target.name);
        return work_fail(w, REFUSED "clients keep beginning long work, such as %s", u.what);
}

static int roll_back(struct work *w, MYSQL *here)
{
        char tables[HAZARDS_LIST_SIZE];

        return under_way_roll_back(w, here, hazards_find_tables(w->settings->data_dir, tables));
}

/* A stop cannot be called off, so it has only so much time for the clients' work. */
static int prepare_stop(struct work *w, MYSQL *here)
{
        struct work limited = *w;

        limited.order.deadline = instant_after(
                clock_now(),
                usec_shorter(STOP_LIMIT, instant_until(w->order.deadline, clock_now()) / 2));
        if (take_turns(&limited, here) == 0)
                return 0;
        TRY(roll_back(w, here));
        return await_target(w, here, &(struct under_way){ 0 });
}

int work_catch_up(struct work *w)
{
        const struct details *details = w->order.details;
        _cleanup_(sql_closep) MYSQL *here = NULL;

        if (details->is_hurried)
                w->order.deadline = instant_earlier(w->order.deadline,
                                                    instant_after(clock_now(), HURRIED_LIMIT));
        TRY(sql_connect_here(w, &here));
        /* An unfit target is refused before a long wait. */
        if (details->has_target && !details->is_hurried)
                TRY(await_target(w, here, &(struct under_way){ 0 }));
        if (w->order.is_forced)
                return roll_back(w, here);
        return w->order.is_for_stop && details->has_target ? prepare_stop(w, here)
                                                           : take_turns(w, here);
}
