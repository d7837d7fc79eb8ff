/* The elastic addresses of a service as something that it holds, and as one report. */
#include "daemon/executor/agent/elastic.h"

#include <signal.h>
#include <string.h>

#include "daemon/executor/agent/elastic-agent.h"
#include "daemon/executor/internal.h"
#include "election/base/try.h"

static bool may_act(const struct elastic *e)
{
        for (size_t i = 0; i < e->n; i++)
                if (e->agents[i]->may_act)
                        return true;
        return false;
}

static unsigned severity(const struct elastic_status *status)
{
        if (status->is_stuck)
                return 4;
        if (strcmp(status->state, "unknown") == 0)
                return status->is_in_place ? 2 : 3;
        return strcmp(status->state, "held") != 0;
}

/* Names the address if there are several. */
static json_t *words_of(const struct elastic_agent *a, const char *text)
{
        return a->service->elastic.n > 1 && text[0] ? json_sprintf("%s: %s", a->conf->address, text)
                                                    : json_string(text);
}

/* Of several, the one that is worst off speaks for all. */
static void report(struct service *s)
{
        const struct elastic_agent *worst = s->elastic.agents[0], *blocked = worst;
        uint64_t epoch = worst->status.epoch;
        bool is_in_place = true, is_proved = true;

        for (size_t i = 0; i < s->elastic.n; i++) {
                const struct elastic_agent *a = s->elastic.agents[i];

                if (severity(&a->status) > severity(&worst->status))
                        worst = a;
                if (!blocked->status.obstacle[0])
                        blocked = a;
                if (a->status.epoch != epoch)
                        epoch = 0;
                is_in_place &= a->status.is_in_place;
                is_proved &= a->status.is_proved;
        }
        executor_tell_engine(s->executor,
                             json_pack("{s:s, s:s, s:I, s:s, s:b, s:o, s:b, s:b, s:o}", "type",
                                       "elastic", "service", s->conf->name, "epoch",
                                       (json_int_t)epoch, "state", worst->status.state, "stuck",
                                       (int)worst->status.is_stuck, "reason",
                                       words_of(worst, worst->status.reason), "in_place",
                                       (int)is_in_place, "proved", (int)is_proved, "obstacle",
                                       words_of(blocked, blocked->status.obstacle)));
}

static void answer_step(struct service *s, const char *error)
{
        struct elastic *e = &s->elastic;

        if (e->has_step)
                steps_answer(s, &e->step, error, instant_until(clock_now(), e->unwanted_since));
        e->has_step = false;
}

static void on_idle(struct service *s)
{
        if (may_act(&s->elastic))
                return;
        answer_step(s, "");
        grip_reconsider(s);
}

static void held(struct holding *h)
{
        const struct elastic *e = &h->service->elastic;

        for (size_t i = 0; i < e->n; i++)
                elastic_agent_instruct(e->agents[i]);
}

void elastic_want(struct service *s, bool is_wanted)
{
        struct elastic *e = &s->elastic;

        if (e->n == 0 || e->is_wanted == is_wanted)
                return;
        answer_step(s, "the elastic IPs are needed on this node again");
        e->is_wanted = is_wanted;
        e->unwanted_since = clock_now();
        held(&e->holding);
}

bool elastic_delays(struct service *s, const struct step *step)
{
        struct elastic *e = &s->elastic;

        if (e->is_wanted || !may_act(e))
                return false;
        answer_step(s, "superseded by a later step");
        e->step = *step;
        e->has_step = true;
        return true;
}

void elastic_greet(struct service *s)
{
        s->elastic.has_step = false; /* it was the last engine's */
        if (s->elastic.n > 0)
                report(s);
}

static void let_go(struct holding *h, enum let_go how)
{
        const struct elastic *e = &h->service->elastic;

        elastic_want(h->service, false);
        for (size_t i = 0; how != LET_GO_SOFTLY && i < e->n; i++)
                if (e->agents[i]->may_act)
                        child_signal(&e->agents[i]->supervisor.child, SIGKILL);
}

/* The cloud knows no gate, so these are released. addresses_resume() asks for them again. */
static void suspend(struct holding *h)
{
        let_go(h, h->service->grip == GRIP_SUSPENDED ? LET_GO_HARD : LET_GO_SOFTLY);
}

/* An agent that is told of the end may detach its address. Its successor only looks. */
static void abandon(struct holding *h)
{
        h->service->elastic.is_wanted = false;
        let_go(h, LET_GO_KILL);
}

static bool may_serve(const struct holding *h)
{
        return h->service->elastic.is_wanted || may_act(&h->service->elastic);
}

/* The other addresses save whether they are wanted, and are loaded first. */
static int save(const struct holding *h, json_t *file)
{
        (void)h, (void)file;
        return 0;
}

static void load(struct holding *h, const json_t *file)
{
        (void)file;
        h->service->elastic.is_wanted = h->service->addresses.wanted;
}

static const struct holding_kind elastic_holding = {
        .remains = "an elastic IP may still be moved here",
        .held = held,
        .let_go = let_go,
        .may_serve = may_serve,
        .abandon = abandon,
        .suspend = suspend,
        .save = save,
        .load = load,
};

int elastic_new(struct service *s)
{
        static const struct elastic_events events = { .changed = report, .idle = on_idle };
        struct elastic *e = &s->elastic;

        for (; e->n < s->conf->n_elastic_ips; e->n++)
                TRY(elastic_agent_new(s, s->conf->elastic_ips[e->n], &events, &e->agents[e->n]));
        if (e->n > 0)
                holding_add(s, &elastic_holding, &e->holding);
        return 0;
}

void elastic_done(struct service *s)
{
        while (s->elastic.n > 0)
                elastic_agent_free(s->elastic.agents[--s->elastic.n]);
}
