/*
 * Fetches transactions from another standby before a promotion. That one may have more of the last master's,
 * if it could not be chosen or an operator has named this node. They would otherwise be lost.
 */
#include <inttypes.h>
#include <string.h>

#include "actions/mysql/base/base.h"
#include "actions/mysql/jobs/base/base.h"
#include "actions/mysql/jobs/jobs.h"
#include "election/base/cleanup.h"
#include "system/clock.h"

#define TIMEOUT (5 * USEC_PER_SEC) /* for a donor from which nothing comes */

/* What @donor can send: its binary log, plus its relay log if its applier runs. */
static const struct gtid_set *offer_of(const struct survey_answer *donor)
{
        return donor->applies ? &donor->received : &donor->applied;
}

static bool has_written_some(const struct survey_answer *server, const struct gtid_set *set)
{
        for (struct gtid_cursor c = gtid_begin(set); gtid_next(&c);)
                if (survey_is_origin(server, &c.range))
                        return true;
        return false;
}

static uint64_t count_more(const struct gtid_set *a, const struct gtid_set *b)
{
        return gtid_count(a) > gtid_count(b) ? gtid_count(a) - gtid_count(b) : 0;
}

/*
 * How many transactions @donor adds: none if it has gone another way, or has errant ones. Partial sets
 * do not show that, so await_donor() looks again.
 */
static uint64_t count_gain(const struct survey_answer *here, const struct survey_answer *donor)
{
        struct gtid_set surplus;
        uint64_t n = gtid_subtract(offer_of(donor), &here->applied, &surplus);

        if (!donor->is_standby || strcmp(donor->system_id, here->system_id) != 0)
                return 0;
        if (offer_of(donor)->partial || here->applied.partial)
                return count_more(offer_of(donor), &here->applied);
        if (!gtid_contains(offer_of(donor), &here->applied) || has_written_some(donor, &surplus))
                return 0;
        return n;
}

static int await_offer(struct work *w, MYSQL *m, const struct survey_answer *donor)
{
        struct instant late = INSTANT_FOREVER;
        uint64_t before = UINT64_MAX;
        struct survey_answer here;
        int r;

        while ((r = survey_server(w, m, &here)) == 0) {
                uint64_t missing = count_more(offer_of(donor), &here.received);

                if (missing == 0)
                        break;
                if (missing < before)
                        late = instant_after(clock_now(), TIMEOUT);
                before = missing;
                if (instant_reached(late, clock_now()) || !work_wait(w))
                        return work_fail(w,
                                         "continuing without %" PRIu64
                                         " transactions that %s has not sent",
                                         missing, donor->member->name);
        }
        return r;
}

/* Waits until @donor has applied all that we have, because a source refuses a replica that is ahead of it. */
static int await_donor(struct work *w, MYSQL *m, const struct survey_answer *donor)
{
        struct instant late = INSTANT_FOREVER;
        _cleanup_(sql_closep) MYSQL *there = NULL;
        uint64_t n = 0, before = UINT64_MAX;
        struct gtid_set surplus = { 0 };
        int r = sql_connect_member(w, donor->member, &there);

        if (r == 0)
                r = replica_get_surplus(w, there, m, &surplus, &n);
        if (r == 0 && has_written_some(donor, &surplus))
                return work_fail(w, "continuing without the transactions of %s: some are errant",
                                 donor->member->name);
        while (r == 0 && (r = replica_get_surplus(w, m, there, &surplus, &n)) == 0 && n > 0) {
                if (n < before)
                        late = instant_after(clock_now(), TIMEOUT);
                before = n;
                if (instant_reached(late, clock_now()) || !work_wait(w))
                        return work_fail(
                                w,
                                "continuing without the transactions that %s has received but not applied",
                                donor->member->name);
        }
        return r;
}

static int fetch(struct work *w, MYSQL *m, const struct survey_answer *here,
                 const struct survey_answer *donor)
{
        _cleanup_(sql_closep) MYSQL *there = NULL;

        work_log("info", "fetching %" PRIu64 " transactions from %s, which has received more",
                 count_gain(here, donor), donor->member->name);
        w->found->has_fetched = true;
        TRY(await_donor(w, m, donor));
        TRY(sql_connect_member(w, donor->member, &there));
        TRY(replica_stop(w, m));
        TRY(replica_start_from(w, m, there));
        return await_offer(w, m, donor);
}

int work_fetch(struct work *w)
{
        struct survey_answer here, others[MEMBERS_MAX];
        const struct survey_answer *best = &here;
        char last_master[NAME_SIZE] = "";
        _cleanup_(sql_closep) MYSQL *m = NULL;
        size_t n;

        TRY(sql_connect_here(w, &m));
        TRY(survey_server(w, m, &here));
        TRY(sql_get(w, m, "SELECT node FROM " TABLE_MASTERSHIPS " ORDER BY epoch DESC LIMIT 1",
                    last_master, sizeof(last_master)));
        if (last_master[0] == '\0')
                return 0;
        /* Clients are waiting, so the last master, which has probably failed, is not asked. */
        n = survey_members(w, last_master, w->settings->health_timeout / 2, others);
        for (size_t i = 0; i < n; i++)
                if (count_gain(&here, &others[i]) > count_gain(&here, best))
                        best = &others[i];
        return best == &here ? 0 : fetch(w, m, &here, best);
}
