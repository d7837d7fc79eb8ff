/* Switchover, pause and resume: the confirmation, and then the usual command. */
#include <curses.h>
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/top/top.h"

void top_order_next_target(struct top *t)
{
        const json_t *service = top_service(t), *nodes = json_object_get(service, "nodes");
        size_t n = json_array_size(nodes), at = 0;

        while (at < n &&
               strcmp(ctl_string(json_array_get(nodes, at), "node"), t->order.target) != 0)
                at++;
        for (size_t i = 1; i <= n; i++) {
                const char *name = ctl_string(json_array_get(nodes, (at + i) % n), "node");

                if (strcmp(name, ctl_string(service, "holder")) != 0) {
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
        (void)snprintf(t->order.target, sizeof(t->order.target), "%s",
                       ctl_string(json_object_get(service, "can_failover"), "successor"));
        if (!t->order.target[0])
                top_order_next_target(t);
}

static void draw_switchover(const struct top *t, struct sheet *s)
{
        const json_t *service = top_service(t);
        const json_t *node = top_find(json_object_get(service, "nodes"), "node", t->order.target);
        char lag[32];

        sheet_put(s, CTL_BOLD, "Switch %s over from %s to %s?", t->order.service,
                  ctl_has(service, "holder") ? ctl_string(service, "holder") : "no master",
                  node ? t->order.target : "another node");
        sheet_end_line(s);
        sheet_wrap(
                s, CTL_PLAIN,
                ctl_bool(service, "database")
                        ? "Expected loss: none. If the target does not receive everything, the master resumes."
                        : "Expected loss: none. Clients have to reconnect.");
        if (ctl_has(node, "lag"))
                sheet_put(s, CTL_PLAIN, "%s is %s behind. ", t->order.target,
                          top_print_lag(node, ctl_number(node, "lag"), lag));
        sheet_wrap(s, CTL_YELLOW, ctl_string(node, "reason"));
}

void top_draw_order(const struct top *t, struct sheet *s)
{
        bool pauses = t->order.run == ctl_pause_service;

        if (t->order.run == ctl_switchover) {
                draw_switchover(t, s);
                return;
        }
        sheet_put(s, CTL_BOLD, "%s %s?", pauses ? "Pause" : "Resume", t->order.service);
        sheet_end_line(s);
        sheet_wrap(
                s, CTL_PLAIN,
                pauses ? "Expected loss: none. Until you resume the service, no node takes over if its master fails."
                       : "Failover and repairs start again. If the master has failed, a failover follows at once.");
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

        /* Commands go to the first endpoint: the local member, which knows its users, if there is one. */
        if (c.options.endpoint)
                c.endpoints[0] = c.endpoints[t->feed.member];
        c.n_wakes = 0;
        c.options.arguments[0] = t->order.service;
        c.options.n_arguments = 1;
        c.options.to = t->order.target[0] ? t->order.target : NULL;
        (void)endwin(); /* the next refresh() returns to our screen */
        (void)t->order.run(&c); /* it has printed the result */
        wait_for_enter();
        t->order.run = NULL;
}
