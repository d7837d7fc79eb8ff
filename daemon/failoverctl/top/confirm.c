/* Switchover, pause and resume: the confirmation, and then the usual command. */
#include <curses.h>
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/top/top.h"
#include "daemon/hazards/hazards.h"
#include "daemon/problems/problems.h"

void top_order_next_target(struct top *t)
{
        const json_t *service = top_service(t), *nodes = json_object_get(service, "nodes");
        size_t n = json_array_size(nodes), at = 0;

        while (at < n && !is_at(json_array_get(nodes, at), "node", t->order.target))
                at++;
        for (size_t i = 1; i <= n; i++) {
                const char *name = text_at(json_array_get(nodes, (at + i) % n), "node");

                if (strcmp(name, text_at(service, "holder")) != 0) {
                        (void)snprintf(t->order.target, sizeof(t->order.target), "%s", name);
                        return;
                }
        }
}

void top_order_begin(struct top *t, enum ctl_exit (*run)(struct ctl *c))
{
        const json_t *service = top_service(t);

        if (!service)
                return;
        t->order.run = run;
        memcpy(t->order.service, t->service, sizeof(t->order.service));
        (void)snprintf(t->order.master, sizeof(t->order.master), "%s", text_at(service, "holder"));
        (void)snprintf(t->order.target, sizeof(t->order.target), "%s",
                       text_at(service, "can_failover.successor"));
        if (!t->order.target[0])
                top_order_next_target(t);
}

/* The master refuses a switchover to a node that has one of these problems. */
static const char *obstacle_on_target(const struct top *t)
{
        static const enum problem_code codes[] = {
                PROBLEM_NODE_SILENT,   PROBLEM_DATABASE_ABSENT, PROBLEM_DATABASE_DOWN,
                PROBLEM_NOT_STREAMING, PROBLEM_ADDRESS,         PROBLEM_CHECK_FAILING,
        };
        const json_t *p;
        size_t i;

        json_array_foreach(json_object_get(t->feed.status, "problems"), i, p)
                for (size_t k = 0; k < sizeof(codes) / sizeof(codes[0]); k++)
                        if (problem_is(p, codes[k]) && is_at(p, "service", t->order.service) &&
                            is_at(p, "node", t->order.target))
                                return text_at(p, "text");
        return NULL;
}

static const char *verb_of(const struct top *t)
{
        if (t->order.run == ctl_switchover)
                return "switchover";
        return t->order.run == ctl_pause_service ? "pause" : "resume";
}

/* Why the command cannot work, or would disturb other work; or NULL. */
static const char *obstacle(const struct top *t)
{
        const json_t *activity = problems_disturbed_activity(top_service(t), verb_of(t));

        if (top_feed_is_old(&t->feed) || top_feed_blinding(&t->feed))
                return "no member with a quorum answers";
        if (t->feed.is_read_only)
                return "this needs the role operate; start top with --token-file or --user";
        if (activity)
                return text_at(activity, "text");
        if (t->order.run != ctl_switchover)
                return NULL;
        if (!is_at(top_service(t), "holder", t->order.master))
                return "the master has changed meanwhile";
        return obstacle_on_target(t);
}

bool top_order_is_possible(const struct top *t)
{
        return !obstacle(t);
}

static void draw_obstacle(const struct top *t, struct sheet *s)
{
        if (t->order.run == ctl_switchover)
                sheet_put(s, CTL_BOLD, "Cannot switch %s over to %s", t->order.service,
                          t->order.target[0] ? t->order.target : "another node");
        else
                sheet_put(s, CTL_BOLD, "Cannot %s %s", verb_of(t), t->order.service);
        sheet_end_line(s);
        sheet_wrap(s, CTL_YELLOW, obstacle(t));
}

/* A view that follows every change asks no questions, so the member's rules are applied to its status here. */
static json_t *find_hazards(const struct top *t)
{
        return hazards_find(t->feed.status, NULL,
                            &(struct hazard_order){ .verb = "switchover",
                                                    .service = t->order.service,
                                                    .node = t->order.target });
}

static void draw_hazards(const json_t *hazards, struct sheet *s)
{
        const json_t *hazard;
        size_t i;

        json_array_foreach(hazards, i, hazard)
                sheet_wrap(s, hazard_kind(hazard) <= HAZARD_OUTAGE ? CTL_RED : CTL_YELLOW,
                           text_at(hazard, "text"));
}

static void draw_switchover(const struct top *t, struct sheet *s)
{
        const json_t *service = top_service(t);
        const json_t *node = ctl_node_in(service, t->order.target);
        json_auto_t *hazards = find_hazards(t);
        json_auto_t *loss = hazards_to_accept(hazards);
        char lag[32];

        sheet_put(s, CTL_BOLD, "Switch %s over from %s to %s?", t->order.service,
                  has_value(service, "holder") ? text_at(service, "holder") : "no master",
                  node ? t->order.target : "another node");
        sheet_end_line(s);
        sheet_wrap(
                s, CTL_PLAIN,
                loss ? "Expected loss: see below. The command asks once more."
                : bool_at(service, "database")
                        ? "Expected loss: none. If the target does not receive everything, the master resumes."
                        : "Expected loss: none. Clients have to reconnect.");
        if (has_value(node, "lag"))
                sheet_put(s, CTL_PLAIN, "%s is %s behind%s. ", t->order.target,
                          top_print_lag(node, integer_at(node, "lag"), lag), top_replay_note(node));
        sheet_wrap(s, CTL_YELLOW, text_at(node, "reason"));
        draw_hazards(hazards, s);
}

void top_draw_order(const struct top *t, struct sheet *s)
{
        bool pauses = t->order.run == ctl_pause_service;

        if (obstacle(t)) {
                draw_obstacle(t, s);
                return;
        }
        if (t->order.run == ctl_switchover) {
                draw_switchover(t, s);
                return;
        }
        sheet_put(s, CTL_BOLD, "%s %s?", pauses ? "Pause" : "Resume", t->order.service);
        sheet_end_line(s);
        sheet_wrap(
                s, CTL_PLAIN,
                pauses ? "Expected loss: none. Until you resume the service, no node takes over if its master fails."
                       : text_at(top_service(t), "on_resume"));
}

static void wait_for_enter(void)
{
        char key = 0;

        printf("Press Enter to return.");
        (void)fflush(stdout); /* nobody else could be told */
        while (key != '\n' && read(STDIN_FILENO, &key, 1) == 1)
                continue;
}

void top_order_run(struct top *t)
{
        struct ctl c = *t->ctl;

        /* Commands go to the first endpoint, and show it no token that is meant for the others. */
        c.endpoints[0] = c.endpoints[t->feed.member];
        if (t->feed.member != 0)
                c.login.is_for_others = false;
        c.n_wakes = 0;
        c.status = (struct ctl_answer){ 0 }; /* the copy fetches its own */
        c.options.arguments[0] = t->order.service;
        c.options.n_arguments = 1;
        c.options.to = t->order.run == ctl_switchover && t->order.target[0] ? t->order.target
                                                                            : NULL;
        (void)endwin(); /* the next refresh() returns to our screen */
        printf("Sending the command to %s.\n", text_at(t->feed.status, "node"));
        (void)fflush(stdout); /* nobody else could be told */
        /* The live view shows a pause and its end, but not a failure or the course of a switchover. */
        if (t->order.run(&c) != CTL_YES || t->order.run == ctl_switchover)
                wait_for_enter();
        ctl_answer_done(&c.status);
        t->order.run = NULL;
}
