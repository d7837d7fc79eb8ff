/* wait: until the member here, which may still be starting, sees a quorum, a master or no problem. */
#include <string.h>

#include "daemon/failoverctl/orders/orders.h"
#include "election/base/words.h"

#define WAIT_TIMEOUT (300 * USEC_PER_SEC)
#define WAIT_INTERVAL (200 * USEC_PER_MSEC)

static bool hinders_quorum(const json_t *problem)
{
        return problem_is(problem, PROBLEM_REMOVED) || problem_is(problem, PROBLEM_NO_QUORUM) ||
               problem_is(problem, PROBLEM_NOT_CURRENT);
}

static bool hinders_master(const json_t *problem)
{
        return hinders_quorum(problem) || problem_is(problem, PROBLEM_NO_MASTER) ||
               problem_is(problem, PROBLEM_MASTER_NOT_SERVING) ||
               problem_is(problem, PROBLEM_NOT_WRITABLE);
}

/* An upgrade leaves them on purpose, often for weeks. The text of an agent's finding ends with its code. */
static bool tells_of_old_files(const json_t *problem)
{
        const char *code = strrchr(text_at(problem, "text"), '(');

        return problem_is(problem, PROBLEM_DATABASE_NOTE) && code &&
               strcmp(code, "(old_files)") == 0;
}

/*
 * Some proofs never come, for example without clients. Past crashes are nothing to wait for,
 * and a rolling upgrade must not wait for what follows it.
 */
static bool hinders_well(const json_t *problem)
{
        return !problem_is(problem, PROBLEM_EVIDENCE_UNPROVED) &&
               !problem_is(problem, PROBLEM_NOT_CLOSED) &&
               !problem_is(problem, PROBLEM_REPEATED_CRASHES) && !tells_of_old_files(problem);
}

static const struct goal {
        const char *name;
        bool (*is_hindered_by)(const json_t *problem);
        bool needs_master;
        const char *reached;
} goals[] = {
        { "quorum", hinders_quorum, false, "there is a quorum" },
        { "master", hinders_master, true, "a master is serving" },
        { "well", hinders_well, true, "no fault is known" },
};

/* A lease outlasts its holder, so only a report counts that has come since we began to wait. */
static bool is_served(const struct waiting *w, const json_t *service, usec_t asked_after)
{
        const json_t *master = ctl_node_in(service, text_at(service, "holder"));

        return is_at(service, "lease", "held") && is_at(master, "state", "master") &&
               !problems_node_is_silent(service, master) &&
               (is_at(service, "holder", text_at(w->c->status.body, "node")) ||
                (usec_t)integer_at(master, "age_ms") * USEC_PER_MSEC < asked_after) &&
               (!has_value(master, "database") || is_at(master, "database", "running"));
}

/* NULL if the goal is reached. */
static const char *find_obstacle(const struct waiting *w, const struct goal *goal,
                                 const json_t *problems, usec_t asked_after)
{
        const struct ctl_answer *a = &w->c->status;
        const json_t *item;
        size_t i;

        if (!ctl_is_good(a))
                return a->status == 0 ? a->problem : text_at(a->body, "error");
        json_array_foreach(problems, i, item)
                if (goal->is_hindered_by(item) && (!w->service || !has_text(item, "service") ||
                                                   is_at(item, "service", w->service)))
                        return text_at(item, "text");
        if (!has_value(a->body, "raft.leader") || !bool_at(a->body, "raft.current"))
                return "this member has not caught up with a quorum";
        json_array_foreach(value_at(a->body, "services"), i, item)
                if (goal->needs_master && (!w->service || is_at(item, "name", w->service)) &&
                    !is_served(w, item, asked_after))
                        return "a service has no master that is serving";
        return NULL;
}

struct progress {
        const struct goal *goal;
        enum ctl_exit exit_status;
};

static bool is_over(struct waiting *w, const json_t *service, void *progress)
{
        struct progress *p = progress;
        struct ctl *c = w->c;
        usec_t asked_after = waiting_elapsed(w);
        const json_t *status = ctl_fetch_status_here(c);
        json_auto_t *problems = ctl_is_good(&c->status) ? ctl_problems(status) : NULL;
        const char *obstacle = find_obstacle(w, p->goal, problems, asked_after);
        char text[PLAN_TEXT_SIZE + 16];

        (void)service;
        words_print(text, sizeof(text), "timed out: %s", obstacle ? obstacle : "");
        if (c->status.status / 100 == 4)
                p->exit_status = ctl_complain(c, &c->status);
        else if (problems && w->service && !ctl_service_in(status, w->service))
                p->exit_status = ctl_fail(c, CTL_USAGE, "unknown service \"%s\"", w->service);
        else if (!obstacle)
                p->exit_status = waiting_end(w, CTL_YES, p->goal->reached);
        /* However short the timeout, a master gets the time for its next report. */
        else if (waiting_elapsed(w) >= (c->options.timeout ? c->options.timeout : WAIT_TIMEOUT) &&
                 find_obstacle(w, p->goal, problems, USEC_INFINITY))
                p->exit_status = waiting_end(w, CTL_TIMED_OUT, text);
        else
                return false;
        return true;
}

static enum ctl_exit await(struct ctl *c, const struct goal *goal)
{
        struct waiting w = { .c = c,
                             .service = c->options.arguments[1],
                             .began = ctl_now(),
                             .timeout = USEC_INFINITY,
                             .interval = WAIT_INTERVAL,
                             .skips_status = true };
        struct progress p = { .goal = goal };

        (void)waiting_until(&w, is_over, &p); /* the look has the limit */
        return p.exit_status;
}

enum ctl_exit ctl_wait(struct ctl *c)
{
        for (size_t i = 0; i < sizeof(goals) / sizeof(goals[0]); i++)
                if (strcmp(c->options.arguments[0], goals[i].name) == 0)
                        return await(c, &goals[i]);
        return ctl_fail(c, CTL_USAGE, "wait takes quorum, master or well, not \"%s\"",
                        c->options.arguments[0]);
}
