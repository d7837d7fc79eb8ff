/*
 * Which of several endpoints gets a command that stays with one member. Commands that are not named here use
 * ctl_ask(), which moves on by itself, or need the local configuration.
 */
#include "daemon/failoverctl/ctl.h"

#define CHOICE_TIMEOUT (3 * USEC_PER_SEC) /* for a member that accepts the connection, but hangs */

typedef enum ctl_exit command_function(struct ctl *c);

static bool is_among(const struct ctl_command *command, command_function *const *list)
{
        while (*list && *list != command->run)
                list++;
        return *list != NULL;
}

/* It acts on the machine that gets it, so another member must not stand in. */
static bool is_for_one_node(const struct ctl *c, const struct ctl_command *command)
{
        static command_function *const always[] = { ctl_bootstrap, ctl_clone,  ctl_drain,
                                                    ctl_restore,   ctl_secede, ctl_join,
                                                    ctl_leave,     ctl_tags,   ctl_monitor,
                                                    NULL };

        if (command->run == ctl_restart)
                return !c->options.all;
        if (command->run == ctl_maintenance)
                return c->options.n_arguments < 2;
        return is_among(command, always);
}

static bool is_for_any_member(const struct ctl *c, const struct ctl_command *command)
{
        static command_function *const list[] = { ctl_switchover,
                                                  ctl_failover,
                                                  ctl_cancel,
                                                  ctl_pause_service,
                                                  ctl_resume_service,
                                                  ctl_restart,
                                                  ctl_maintenance,
                                                  ctl_wait,
                                                  ctl_promote,
                                                  ctl_upgrade,
                                                  ctl_settings,
                                                  ctl_lost,
                                                  ctl_backup,
                                                  ctl_members,
                                                  ctl_force_leave,
                                                  ctl_event,
                                                  ctl_query,
                                                  ctl_reachability,
                                                  ctl_rtt,
                                                  ctl_keys,
                                                  ctl_config,
                                                  NULL };

        return is_among(command, list) && !is_for_one_node(c, command);
}

/* The first that has a quorum; otherwise the first that answers, or else the very first. */
static size_t find_best(struct ctl *c)
{
        const struct ctl_question question = { .path = "/v1/status", .timeout = CHOICE_TIMEOUT };
        size_t alive = c->n_endpoints;

        for (size_t i = 0; i < c->n_endpoints; i++) {
                _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };

                ctl_ask_one(c, i, &question, &a);
                if (ctl_is_good(&a) && has_value(a.body, "raft.leader"))
                        return i;
                if (a.status != 0 && i < alive)
                        alive = i;
        }
        return alive < c->n_endpoints ? alive : 0;
}

enum ctl_exit ctl_choose_member(struct ctl *c, const struct ctl_command *command)
{
        struct ctl_endpoint chosen;
        size_t best;

        if (c->options.endpoint == c->login.endpoints && is_for_one_node(c, command))
                return ctl_fail(
                        c, CTL_USAGE,
                        "%s acts on one node; run it there, or add --endpoint with one of %s",
                        command->name, c->login.endpoints);
        if (!c->options.endpoint || c->n_endpoints == 1 || !is_for_any_member(c, command))
                return CTL_YES;
        best = find_best(c);
        chosen = c->endpoints[best];
        c->endpoints[best] = c->endpoints[0];
        c->endpoints[0] = chosen;
        return CTL_YES;
}
