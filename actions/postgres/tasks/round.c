/* The "round": maintenance queries that are not urgent. They run in turn on one connection, every ten seconds. */
#include <string.h>

#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"
#include "election/base/buffer.h"

#define ROUND_INTERVAL (10 * USEC_PER_SEC)
#define QUESTION_LIMIT (5 * USEC_PER_SEC)

static const struct question *const questions[] = {
        &senders_of_nobody, &slots_of_nobody, &slots_of_members,
        &slots_idle,        &archive_late,    &access_rights,
};

enum {
        QUESTIONS = sizeof(questions) / sizeof(questions[0]),
};

static void ask_next(struct agent *a);

static void on_answer(const PGresult *result, int error, const char *why, void *userdata)
{
        struct agent *a = userdata;
        const struct question *q = questions[a->server->round.next];

        if (error < 0)
                agent_log(a, "warning", "%s: %s", q->trouble, why);
        else if (q->take)
                q->take(a, result);
        if (error >= 0 && q->hurries && PQntuples(result) > 0)
                a->server->round.again = instant_after(clock_now(), USEC_PER_SEC);
        a->server->round.next++;
        ask_next(a);
}

static bool ask(struct agent *a, const struct question *q)
{
        struct buffer sql = { 0 };
        bool ok;

        buffer_put_text(&sql, q->before);
        if (q->put)
                q->put(&sql, &a->settings);
        if (q->after)
                buffer_put_text(&sql, q->after);
        buffer_put_u8(&sql, '\0');
        ok = session_query(a->server->probing, (const char *)sql.bytes, QUESTION_LIMIT, on_answer,
                           a) == 0;
        buffer_done(&sql);
        return ok;
}

/* A step ends the round. */
static void ask_next(struct agent *a)
{
        while (a->server->round.next < QUESTIONS &&
               questions[a->server->round.next]->is_for_standby &&
               (!a->server->view.in_recovery || a->server->view.leads))
                a->server->round.next++;
        if (a->server->round.next < QUESTIONS && a->server->view.known &&
            task_may_start(a, &round_task) && ask(a, questions[a->server->round.next]))
                return;
        a->server->round.next = QUESTIONS;
        step_poll(a);
        tasks_offer_loan(a);
}

void round_ready(struct agent *a)
{
        if (!a->server->round.is_due || !a->server->view.known ||
            !session_is_free(a->server->probing))
                return;
        a->server->round.is_due = false;
        a->server->round.next = 0;
        ask_next(a);
}

static void tend(struct agent *a)
{
        struct instant now = clock_now();

        round_ready(a); /* the connection may have been lent */
        if (!instant_reached(a->server->round.again, now) || !a->server->view.known)
                return;
        a->server->round.again = instant_after(now, ROUND_INTERVAL);
        a->server->round.is_due = true;
        session_ensure(a->server->probing);
        round_ready(a);
}

static void forget(struct agent *a)
{
        a->server->round = (struct round){ .again = a->server->round.again };
        a->server->idle_slots = (struct idle_slots){ 0 };
        a->server->archive_warning[0] = '\0';
}

const struct task_kind round_task = { .tend = tend, .forget = forget };
