/*
 * Measures outages as clients see them: from the last known commit on one primary to the first test commit on
 * the next.
 */
#include <sys/param.h>

#include "actions/agent/agent.h"

/* The pause is a twentieth of the wait so far, which limits both the load and the error of the measurement. */
#define TRY_PART 20
#define TRY_MIN (3 * USEC_PER_MSEC)
#define TRY_MAX USEC_PER_SEC

static void on_try(void *userdata)
{
        struct agent *a = userdata;
        struct test_commits *c = &a->commits;
        usec_t pause = instant_until(clock_now(), c->opened) / TRY_PART;

        if (!c->is_awaited || a->database->role(a) != ROLE_PRIMARY)
                return;
        if (a->suspension.is_active || !a->database->try_commit(a)) {
                loop_timer_start(&c->timer, MIN(MAX(pause, TRY_MIN), TRY_MAX));
                return;
        }
        c->is_awaited = false;
        c->last = c->answered = clock_now();
        status_send(a, false);
}

void commits_init(struct agent *a)
{
        loop_timer_init(&a->commits.timer, a->base, on_try, a);
}

void commits_expect(struct agent *a)
{
        if (a->database->try_commit && a->database->role(a) != ROLE_PRIMARY)
                a->commits.is_awaited = true;
}

void commits_try(struct agent *a)
{
        a->commits.opened = clock_now();
        loop_timer_trigger(&a->commits.timer);
}

void commits_look(struct agent *a)
{
        struct test_commits *c = &a->commits;
        struct position here;

        c->answered = a->database->role(a) == ROLE_PRIMARY ? clock_now() : INSTANT_NEVER;
        a->database->position(a, &here);
        /* While commits hang, the log can grow all the same, so growth proves no commit. */
        if (here.lsn != c->lsn && a->proofs.list[PROOF_COMMIT].state != PROOF_FAILED)
                c->last = clock_now();
        c->lsn = here.lsn;
        if (a->proofs.list[PROOF_COMMIT].state == PROOF_PASSED)
                c->last = instant_later(c->last, a->proofs.at[PROOF_COMMIT]);
}
