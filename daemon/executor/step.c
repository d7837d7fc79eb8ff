/*
 * The steps of a role change: the engine asks for one, the executor sets addresses itself and
 * passes the rest on to the agent of the database; each is answered exactly once.
 */
#include "daemon/executor/step.h"

#include <inttypes.h>
#include <stdio.h>

#include "daemon/base/journal.h"
#include "daemon/executor/address/address.h"
#include "daemon/executor/agent/agent.h"
#include "daemon/executor/agent/steps.h"
#include "daemon/executor/grip.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/scripts/hooks.h"
#include "election/base/steps.h"

#define OPENING_LIMIT (60 * USEC_PER_SEC) /* for agents of others */

/* What the engine asks for, read from its message. */
struct request {
        uint64_t id;
        uint64_t epoch;
        struct instant deadline;
        struct instant begun;
        enum failover_step type;
        const struct step_spec *kind; /* NULL: the step is unknown */
};

static void answer(struct service *s, const struct request *q, const char *error)
{
        const struct step step = { .id = q->id, .epoch = q->epoch };

        steps_answer(s, &step, error, instant_until(clock_now(), q->begun));
}

static void refuse(struct service *s, const struct request *q, const char *why)
{
        (void)log_warning(0, "refused step %s of %s under epoch %" PRIu64 ": %s",
                          q->kind ? q->kind->name : "(unknown)", s->conf->name, q->epoch, why);
        answer(s, q, why);
}

/* Why @q is not even tried, or NULL. */
static const char *refusal(const struct service *s, const struct request *q)
{
        if (!q->kind)
                return "unknown step";
        if (q->epoch < s->epoch_seen)
                return "its epoch is out of date";
        if (instant_reached(q->deadline, clock_now()))
                return "its deadline has passed";
        if (q->kind->runner == RUN_BY_AGENT && !service_database(s))
                return "the service has no database here";
        if (q->kind->needs_hold && !grip_allows(s, q->epoch, ADDRESS_BUDGET))
                return "this node's lease is missing or about to expire, or the service is being released";
        if (!q->kind->ends_service && s->grip > GRIP_HELD)
                return "the service is being released";
        if (q->kind->runner == RUN_BY_AGENT && service_database(s)->steps.n == STEPS_MAX)
                return "too many steps are waiting";
        return NULL;
}

static void run_address_step(struct service *s, const struct request *q)
{
        bool is_add = q->type == FAILOVER_STEP_ADDRESS_ADD;
        char error[REASON_SIZE] = "";
        int r;

        r = is_add ? addresses_add(s, error, sizeof(error))
                   : addresses_remove(s, error, sizeof(error));
        if (r < 0)
                (void)log_error(0, "%s: %s", s->conf->name, error);
        else if (s->addresses.n > 0)
                log_event(&(struct log_fields){ .service = s->conf->name,
                                                .epoch = q->epoch,
                                                .took = instant_until(clock_now(), q->begun) },
                          is_add ? "addresses are in place" : "addresses are removed");
        if (r < 0 || !elastic_delays(s, &(struct step){ .id = q->id, .epoch = q->epoch }))
                answer(s, q, error);
        grip_reconsider(s);
}

/*
 * Our own agents see for themselves whether a recovery goes on. Who else opens a server has to
 * end: nobody is served meanwhile, and others could take over.
 */
static struct instant deadline_for(const struct agent *a, const struct request *q)
{
        if (!q->kind->may_write || conf_database_is_ours(a->conf))
                return q->deadline;
        return instant_earlier(q->deadline, instant_after(q->begun, OPENING_LIMIT));
}

static void run_agent_step(struct service *s, const struct request *q, json_t *message)
{
        const struct step step = {
                .id = q->id,
                .epoch = q->epoch,
                .name = q->kind->name,
                .deadline = deadline_for(service_database(s), q),
                .may_write = q->kind->may_write,
        };
        json_t *args = json_object_get(message, "args");

        agent_run(service_database(s), &step, json_is_object(args) ? json_incref(args) : NULL);
}

/* A hook point, or "power_off". */
static void run_script_step(struct service *s, const struct request *q, const json_t *message)
{
        const struct step step = { .id = q->id, .epoch = q->epoch, .name = q->kind->name, .deadline = q->deadline };
        const char *target = message_get_string(json_object_get(message, "args"), "target");

        if (q->kind->runner == RUN_BY_FENCE)
                fence_power_off(s, &step, target);
        else
                hooks_run(s, &step, target);
}

static void run_now(struct service *s, json_t *message)
{
        enum failover_step type = failover_step_by_name(message_get_string(message, "step"));
        struct request q = {
                .type = type,
                .kind = type != FAILOVER_STEP_NONE ? &step_specs[type] : NULL,
                .begun = clock_now(),
        };
        const char *why;

        if (!message_get_u64(message, "id", &q.id) || q.id >= STEP_ID_OURS ||
            !message_get_u64(message, "epoch", &q.epoch) ||
            !message_get_u64(message, "deadline", &q.deadline.usec)) {
                (void)log_warning(0, "ignored an incomplete step of %s", s->conf->name);
                return;
        }
        why = refusal(s, &q);
        if (why) {
                refuse(s, &q, why);
                return;
        }
        /* A role change is never suspended. The next hold says what follows this step. */
        grip_end_suspension(s, "the engine has given up");
        s->epoch_seen = q.epoch;
        if (q.kind->may_write)
                service_gate_guard_server(s);
        if (q.kind->may_write || type == FAILOVER_STEP_ADDRESS_ADD)
                hooks_opening(s);
        else if (type == FAILOVER_STEP_ADDRESS_REMOVE)
                hooks_closing(s);
        if (q.kind->runner == RUN_BY_AGENT)
                run_agent_step(s, &q, message);
        else if (q.kind->runner == RUN_BY_ADDRESSES)
                run_address_step(s, &q);
        else
                run_script_step(s, &q, message);
}

static void run_address_step_that_waits(struct service *s)
{
        json_t *message = s->address_step;

        s->address_step = NULL;
        if (message)
                run_now(s, message);
        json_decref(message);
}

static void arm_address_turn(struct executor *x)
{
        const struct timeval at_once = { 0 };

        if (evtimer_add(x->address_turn, &at_once) < 0)
                (void)log_warning(0, "cannot schedule the next virtual IP");
}

void step_address_turn(evutil_socket_t fd, short what, void *executor)
{
        struct executor *x = executor;
        size_t i = 0;

        (void)fd;
        (void)what;
        while (i < x->n_services && !x->services[i].address_step)
                i++;
        if (i == x->n_services)
                return;
        run_address_step_that_waits(&x->services[i]);
        arm_address_turn(x);
}

/*
 * Addresses take some milliseconds, and a machine may take over many services at once: between two of them the holds of
 * the others are taken.
 */
void step_run(struct service *s, json_t *message)
{
        enum failover_step type = failover_step_by_name(message_get_string(message, "step"));

        run_address_step_that_waits(s);
        if (type == FAILOVER_STEP_ADDRESS_ADD) {
                s->address_step = json_incref(message);
                arm_address_turn(s->executor);
        } else {
                run_now(s, message);
        }
}

void step_cancel(struct service *s, uint64_t id)
{
        hooks_cancel(s, id);
        if (s->fence.step.id == id)
                fence_cancel(s);
        if (service_database(s))
                agent_cancel(service_database(s), id);
}

void step_forget(struct service *s)
{
        fence_cancel(s);
        json_decref(s->address_step);
        s->address_step = NULL;
}
