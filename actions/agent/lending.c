/*
 * Shares one database connection among the periodic jobs, to spare the server a login for each. A forked job
 * inherits the socket, so only one may borrow it at a time, and it is closed if that job fails in
 * mid-protocol. A job that waits too long logs in by itself.
 *
 * An open connection hides that a server refuses new clients. So it is replaced regularly, and this file also
 * judges what a failed login means for the server's health.
 */
#include "actions/agent/lending.h"

#include <errno.h>

#include "actions/agent/agent.h"

#define TURN_LIMIT (3 * USEC_PER_SEC)
#define WRITE_EXCUSES (5 * USEC_PER_SEC)
/*
 * An unhealthy master hands over after 10 s. These two times ensure that a standby with the same fault is
 * unhealthy by then. The master then stays, and its clients keep their sessions.
 */
#define STANDBY_INTERVAL (10 * USEC_PER_SEC)
#define PRIMARY_GRACE (4 * USEC_PER_SEC)

bool lending_begin(struct agent *a, const void *borrower, struct instant due, struct loan *ret)
{
        struct lending *l = &a->lending;
        int r;

        if (!a->database->lend)
                return true;
        r = l->borrower || l->renewed.usec == INSTANT_NEVER.usec ? -EBUSY
                                                                 : a->database->lend(a, ret);
        if (r == 0)
                l->borrower = borrower;
        return r != -EBUSY || instant_reached(instant_after(due, TURN_LIMIT), clock_now());
}

void lending_end(struct agent *a, const void *borrower, bool ok)
{
        if (a->lending.borrower != borrower)
                return;
        a->lending.borrower = NULL;
        a->database->take_back(a, ok);
}

bool lending_renews(struct agent *a, usec_t interval_on_primary)
{
        usec_t interval = a->database->role(a) == ROLE_PRIMARY ? interval_on_primary
                                                               : STANDBY_INTERVAL;
        struct lending *l = &a->lending;
        struct instant now = clock_now();

        if (l->borrower || !instant_reached(instant_after(l->renewed, interval), now))
                return false;
        l->renewed = now;
        return true;
}

bool lending_judge(struct agent *a, bool is_shut)
{
        struct instant *since = &a->lending.shut_since, now = clock_now();

        if (!is_shut)
                *since = INSTANT_NEVER;
        else if (since->usec == INSTANT_NEVER.usec)
                *since = now;
        return is_shut && (a->database->role(a) != ROLE_PRIMARY ||
                           instant_reached(instant_after(*since, PRIMARY_GRACE), now));
}

bool lending_excuses(struct agent *a, bool is_overloaded, uint64_t lsn)
{
        bool is_primary = a->database->role(a) == ROLE_PRIMARY, excuses;
        struct lending *l = &a->lending;
        struct instant now = clock_now();

        if (l->lsn > 0 && lsn > l->lsn)
                l->excused_until = instant_after(now, WRITE_EXCUSES);
        l->lsn = is_primary ? lsn : 0;
        excuses = is_overloaded && is_primary && !instant_reached(l->excused_until, now);
        agent_warn(a, l->warning, excuses ? LENDING_EXCUSE : "");
        return excuses;
}
