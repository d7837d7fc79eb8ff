/* Orders that take a whole member away: maintenance, a drain, a stop of failoverd, and its removal. */
#include "daemon/hazards/internal.h"

static bool is_voter(const json_t *member)
{
        return (is_at(member, "role", "member") || is_at(member, "role", "witness")) &&
               !bool_at(member, "learning");
}

const char *hazards_drain_obstacle(const json_t *service)
{
        const json_t *node;
        size_t i;

        if (bool_at(service, "paused") || integer_at(service, "can_failover.candidates") == 0)
                return text_at(service, "can_failover.reason");
        /* A failover can do with a standby that has stopped receiving, but a switchover cannot. */
        json_array_foreach(value_at(service, "nodes"), i, node)
                if (!is_at(service, "holder", text_at(node, "node")) && bool_at(node, "streaming"))
                        return NULL;
        return bool_at(service, "database") ? "no standby streams from the master" : NULL;
}

/* Whether the service can fail over now, and could not once it has to do without the node @name. */
static bool failover_needs(const json_t *service, const char *name)
{
        return bool_at(service, "can_failover.possible") &&
               integer_at(service, "can_failover.candidates") == 1 &&
               (is_at(service, "holder", name) || is_at(service, "can_failover.successor", name));
}

static bool is_scheduled_target(const json_t *service, const char *name)
{
        if (has_text(service, "scheduled_switchover.to"))
                return is_at(service, "scheduled_switchover.to", name);
        return failover_needs(service, name);
}

/* --- Maintenance. A member in it may go down at any moment, but the order itself stops nothing. */

static bool is_vote_needed(const json_t *status, const char *name)
{
        json_int_t margin = integer_at(status, "raft.quorum_margin");
        const json_t *member;
        size_t i;

        json_array_foreach(value_at(status, "members"), i, member)
                if (bool_at(member, "up") && is_voter(member))
                        margin -= bool_at(member, "maintenance") || is_at(member, "name", name);
        return margin < 0;
}

static bool is_standby_needed(const struct hazard_case *c, const json_t *service)
{
        json_int_t n_left = -1; /* one of the others is the master */
        const json_t *node;
        size_t i;

        if (!is_at(service, "replication.mode", "strict") || !hazard_node(service, c->node))
                return false;
        json_array_foreach(value_at(service, "nodes"), i, node) {
                const char *name = text_at(node, "node");

                if (is_at(node, "node", c->node) || problems_node_is_silent(service, node) ||
                    bool_at(hazard_member(c->status, name), "maintenance"))
                        continue;
                n_left += is_at(service, "holder", name) ||
                          (bool_at(node, "streaming") &&
                           !problems_node_has(node, CONDITION_NEVER_SYNCHRONOUS));
        }
        return n_left < integer_at(service, "replication.wanted");
}

void hazards_of_maintenance(const struct hazard_case *c)
{
        const json_t *service;
        size_t i;

        if (!bool_at(c->status, "raft.current"))
                hazard_add(c, HAZARD_OUTAGE, "not_current", "%s has not caught up with the cluster",
                           text_at(c->status, "node"));
        if (is_vote_needed(c->status, c->node))
                hazard_add(
                        c, HAZARD_OUTAGE, "no_quorum",
                        "without %s, too few members are up and out of maintenance to form a quorum",
                        c->node);
        json_array_foreach(value_at(c->status, "services"), i, service) {
                const char *name = text_at(service, "name");

                if (is_standby_needed(c, service))
                        hazard_add(
                                c, HAZARD_OUTAGE, "commits_wait",
                                "service %s has replication = strict, so its commits would wait while %s is down",
                                name, c->node);
                if (is_at(service, "holder", c->node) && hazards_drain_obstacle(service))
                        hazard_add(c, HAZARD_OUTAGE, "cannot_move", "service %s cannot move: %s",
                                   name, hazards_drain_obstacle(service));
                else if (is_at(service, "holder", c->node))
                        hazard_add_costs(c, service, text_at(service, "can_failover.successor"));
                if (is_at(service, "holder", c->node))
                        hazard_add_schedule(c, service, HAZARD_VOIDS_SCHEDULE);
                else if (is_scheduled_target(service, c->node))
                        hazard_add_schedule(c, service,
                                            "is refused if this node is still in maintenance then");
                if (failover_needs(service, c->node))
                        hazard_add(c, HAZARD_WEAKER, "last_standby",
                                   "service %s cannot fail over while %s is in maintenance", name,
                                   c->node);
        }
}

/* --- Drain and stop */

void hazards_of_drain(const struct hazard_case *c)
{
        const json_t *service;
        size_t i;

        json_array_foreach(value_at(c->status, "services"), i, service) {
                if (!is_at(service, "holder", c->node))
                        continue;
                if (hazards_drain_obstacle(service)) {
                        hazard_add(c, HAZARD_NOTE, "cannot_move", "service %s cannot move: %s",
                                   text_at(service, "name"), hazards_drain_obstacle(service));
                        continue;
                }
                hazard_add_costs(c, service, text_at(service, "can_failover.successor"));
                hazard_add_schedule(c, service, HAZARD_VOIDS_SCHEDULE);
        }
}

/* An external etcd has the quorum then. */
static bool has_last_vote(const struct hazard_case *c)
{
        const json_t *member = hazard_member(c->status, c->node);

        return !has_value(c->status, "etcd") && has_value(c->status, "raft.quorum_margin") &&
               integer_at(c->status, "raft.quorum_margin") == 0 && is_voter(member);
}

static bool is_costly(const struct hazard_case *c, const json_t *service)
{
        json_auto_t *costs = json_array();
        struct hazard_case apart = *c;

        apart.list = costs;
        hazard_add_costs(&apart, service, text_at(service, "can_failover.successor"));
        return json_array_size(costs) > 0;
}

static void judge_stop_of_master(const struct hazard_case *c, const json_t *service)
{
        const char *name = text_at(service, "name");
        const char *obstacle = hazards_drain_obstacle(service);

        if (bool_at(service, "paused"))
                obstacle = "it is paused, and stays down until it is resumed";
        else if (!is_at(service, "mode", "automatic") &&
                 json_array_size(value_at(service, "nodes")) > 1)
                obstacle = "it has mode = manual";
        else if (has_last_vote(c) && json_array_size(value_at(c->status, "members")) > 1)
                obstacle = "the cluster loses its quorum";
        if (obstacle)
                hazard_add(
                        c, HAZARD_OUTAGE, "shuts_down",
                        "this stop shuts %s down: %s; \"failoverctl pause %s --keep-master\" before a stop keeps it serving",
                        name, obstacle, name);
        else if (is_costly(c, service))
                hazard_add(
                        c, HAZARD_OUTAGE, "awaits_return",
                        "this stop shuts %s down until this node is back, or recovery_timeout has passed, because a switchover would lose unlogged tables or logical slots; \"failoverctl drain\" before a stop names them, and offers to switch over",
                        name);
        else
                hazard_add(c, HAZARD_NOTE, "switches_over",
                           "this stop switches %s over to %s, and its clients must reconnect", name,
                           has_text(service, "can_failover.successor")
                                   ? text_at(service, "can_failover.successor")
                                   : "a standby");
}

static void judge_stop(const struct hazard_case *c, const json_t *service)
{
        const char *name = text_at(service, "name"), *master = text_at(service, "holder");

        if (!master[0])
                hazard_add(c, HAZARD_NOTE, "unchanged", "%s has no master, so nothing is shut down",
                           name);
        else if (bool_at(service, "master_independent"))
                hazard_add(c, HAZARD_NOTE, "unchanged",
                           "%s stays on %s, which is kept as its master", name, master);
        else if (is_at(service, "holder", c->node))
                judge_stop_of_master(c, service);
        else if (has_last_vote(c))
                hazard_add(
                        c, HAZARD_OUTAGE, "no_quorum",
                        "this stop takes the quorum away, so %s shuts %s down; \"failoverctl pause %s --keep-master\" before a stop keeps it serving",
                        master, name, name);
        else if (failover_needs(service, c->node))
                hazard_add(c, HAZARD_WEAKER, "last_standby",
                           "%s stays on %s, but cannot fail over without %s", name, master,
                           c->node);
        else if (!has_value(c->status, "etcd") &&
                 integer_at(c->status, "raft.quorum_margin") == 1 &&
                 is_voter(hazard_member(c->status, c->node)))
                hazard_add(c, HAZARD_WEAKER, "last_vote",
                           "%s stays on %s, but goes down if one more member fails", name, master);
        else
                hazard_add(c, HAZARD_NOTE, "unchanged", "%s stays on %s", name, master);
}

/* Says something of every service, because the removal of the package shows it. */
void hazards_of_stop(const struct hazard_case *c)
{
        const json_t *service;
        size_t i;

        json_array_foreach(value_at(c->status, "services"), i, service)
                judge_stop(c, service);
}

/* --- Removal */

/* Whether the cluster survives a failure now, and would not without the member. */
static bool takes_last_spare_vote(const struct hazard_case *c)
{
        const json_t *own = hazard_member(c->status, c->node), *member;
        json_int_t n_left = 0, n_up = 0;
        size_t i;

        if (has_value(c->status, "etcd") || !is_voter(own) ||
            integer_at(c->status, "raft.quorum_margin") < 1)
                return false;
        json_array_foreach(value_at(c->status, "members"), i, member) {
                bool stays = member != own && is_voter(member);

                n_left += stays;
                n_up += stays && bool_at(member, "up");
        }
        return n_up <= n_left / 2 + 1;
}

/* Whether strict commits would wait after any failure of a database node, once @name is gone. */
static bool takes_last_spare_standby(const json_t *service, const char *name)
{
        json_int_t n_left = -1; /* one of the others is the master */
        bool is_counted = false;
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(service, "nodes"), i, node) {
                if (problems_node_has(node, CONDITION_NEVER_SYNCHRONOUS) &&
                    !is_at(service, "holder", text_at(node, "node")))
                        continue;
                is_counted |= is_at(node, "node", name);
                n_left += !is_at(node, "node", name);
        }
        return is_at(service, "replication.mode", "strict") && is_counted &&
               n_left <= integer_at(service, "replication.wanted");
}

void hazards_of_member_remove(const struct hazard_case *c)
{
        const json_t *service;
        size_t i;

        json_array_foreach(value_at(c->status, "services"), i, service) {
                const char *name = text_at(service, "name");

                /* The leader refuses this one even if it is forced, unless the lease has run out. */
                if (is_at(service, "holder", c->node))
                        (void)json_object_set_new(
                                hazard_add(c, HAZARD_OUTAGE, "is_master",
                                           "\"%s\" is master of %s; switch over first", c->node,
                                           name),
                                "rechecked", json_true());
                if (hazard_commits_need(service, c->node))
                        hazard_add(
                                c, HAZARD_REFUSED, "commits_wait",
                                "service %s has replication = strict, so all its commits would wait without %s",
                                name, c->node);
                else if (takes_last_spare_standby(service, c->node))
                        hazard_add(
                                c, HAZARD_WEAKER, "no_spare_standby",
                                "service %s has replication = strict, so without %s its commits wait whenever a database node is down, even after a failover; to avoid that, run: failoverctl config set %s.replication=sync",
                                name, c->node, name);
                if (hazard_is_healthy_standby(service, c->node))
                        hazard_add(c, HAZARD_WEAKER, "healthy_standby",
                                   "%s is a healthy standby of %s", c->node, name);
        }
        if (takes_last_spare_vote(c))
                hazard_add(c, HAZARD_WEAKER, "last_vote",
                           "without %s, the cluster loses its quorum if any other member fails",
                           c->node);
}
