/*
 * The machine goes down: databases that would outlive a stop of failoverd are closed in good order, before
 * the network goes and the service manager kills what is left.
 */
#include "daemon/base/journal.h"
#include "daemon/executor/agent/agent.h"
#include "daemon/executor/agent/steps.h"
#include "daemon/executor/grip.h"
#include "daemon/executor/internal.h"
#include "election/base/steps.h"

/* for an agent that does not watch the progress of the shutdown */
#define CLOSE_LIMIT (60 * USEC_PER_SEC)

/* An agent refuses what is older than anything it has seen, also before our start. */
static uint64_t newest_epoch(const struct agent *a)
{
        uint64_t epoch = 0;

        if (a->status)
                (void)message_get_u64(a->status, "epoch", &epoch); /* 0 if it is not told */
        return epoch > a->holding.service->epoch_seen ? epoch : a->holding.service->epoch_seen;
}

static void close_agents(struct service *s)
{
        for (size_t i = 0; i < s->n_agents; i++) {
                struct agent *a = s->agents[i];
                usec_t limit = conf_database_is_ours(a->conf) ? STEP_UNLIMITED : CLOSE_LIMIT;

                if (!a->database.is_running)
                        continue;
                log_event(&(struct log_fields){ .service = s->conf->name },
                          "the machine is shutting down: stopping the database");
                agent_demote(a, "fast", newest_epoch(a), instant_after(clock_now(), limit));
        }
}

void shutdown_close(struct executor *x)
{
        if (x->is_closing_all)
                return;
        x->is_closing_all = true;
        for (size_t i = 0; i < x->n_services; i++) {
                struct service *s = &x->services[i];

                if (s->grip == GRIP_HELD)
                        grip_let_go(s);
                else if (s->grip == GRIP_NONE)
                        close_agents(s);
        }
}

bool shutdown_is_closing(const struct service *s)
{
        for (size_t i = 0; i < s->n_agents; i++)
                if (steps_has(&s->agents[i]->steps, "demote") && s->agents[i]->database.is_running)
                        return true;
        return false;
}
