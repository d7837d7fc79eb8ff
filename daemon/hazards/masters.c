/* Orders that choose a master, or change what protects it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/hazards/internal.h"

#define LOSS "this can lose data that the new master does not have"

/* New databases differ by little, and one that has been in use has written more: */
#define MORE (UINT64_C(4) << 20) /* bytes of WAL, */
#define TRANSACTION 4096 /* of which one has about so many */

static bool is(const char *given, const char *word)
{
        return given && strcmp(given, word) == 0;
}

/* --- Moves */

static void needs_consent(json_t *hazard)
{
        (void)json_object_set_new(hazard, "needs_consent", json_true());
}

void hazard_add_costs(const struct hazard_case *c, const json_t *service, const char *to)
{
        const json_t *master = hazard_node(service, text_at(service, "holder"));
        const json_t *target = hazard_node(service, to);
        const char *name = text_at(service, "name");

        if (target == master)
                return;
        if (has_text(master, "unlogged"))
                needs_consent(
                        hazard_add(c, HAZARD_LOSS, "unlogged_tables",
                                   "a change of master empties the unlogged tables of %s (%s)",
                                   name, text_at(master, "unlogged")));
        if (has_text(master, "local_slots"))
                needs_consent(hazard_add(
                        c, HAZARD_LOSS, "local_slots",
                        "the logical slots of %s (%s) will not survive a change of master, so their consumers must be resynchronized",
                        name, text_at(master, "local_slots")));
        /* A switchover to such a node is refused in any case. */
        if (target && !is(c->order->verb, "switchover") &&
            integer_at(target, "failover_slots") < integer_at(master, "failover_slots"))
                needs_consent(hazard_add(
                        c, HAZARD_LOSS, "failover_slots",
                        "not all failover slots of %s are ready on %s, so their consumers may have to be resynchronized",
                        name, to));
}

void hazard_add_schedule(const struct hazard_case *c, const json_t *service, const char *fate)
{
        if (has_value(service, "scheduled_switchover"))
                hazard_add(c, HAZARD_NOTE, "earlier_order",
                           "the switchover of %s that is scheduled for %s %s",
                           text_at(service, "name"), text_at(service, "scheduled_switchover.at"),
                           fate);
}

/* A standby that commits no longer wait for is no successor, but a pair has no other target. */
static const char *likely_target(const json_t *service)
{
        const json_t *nodes = value_at(service, "nodes");
        bool is_first_master = is_at(json_array_get(nodes, 0), "node", text_at(service, "holder"));

        if (has_text(service, "can_failover.successor") || json_array_size(nodes) != 2)
                return text_at(service, "can_failover.successor");
        return text_at(json_array_get(nodes, is_first_master ? 1 : 0), "node");
}

void hazards_of_switchover(const struct hazard_case *c)
{
        const char *to = c->order->node ? c->order->node : likely_target(c->service);
        const char *unfit = problems_switchover_hazard(c->status, c->order->service, to);

        if (unfit && !c->order->is_scheduled)
                hazard_add(c, HAZARD_OUTAGE, "target_unfit", "%s", unfit);
        hazard_add_costs(c, c->service, to);
        if (c->order->is_scheduled)
                return;
        hazard_add_schedule(c, c->service, HAZARD_VOIDS_SCHEDULE);
        if (!bool_at(c->service, "paused"))
                return;
        /* Whoever has kept the master may take down all other nodes. */
        if (bool_at(c->service, "master_kept"))
                hazard_add(
                        c, HAZARD_REFUSED, "earlier_order",
                        "\"pause --keep-master\" keeps %s on %s until the resume, and the other nodes may be taken down meanwhile",
                        c->order->service, text_at(c->service, "holder"));
        if (bool_at(c->service, "database"))
                hazard_add(c, HAZARD_NOTE, "no_standby",
                           "%s is paused, so the database on %s stays down until the resume",
                           c->order->service, text_at(c->service, "holder"));
}

/* A failover to a node that waits for a fence device states that the old master is off (F6). */
void hazards_of_failover(const struct hazard_case *c)
{
        const char *victim = text_at(c->service, "fencing.powering_off");

        if (victim[0] && is_at(c->service, "holder", c->node))
                hazard_add(c, HAZARD_LOSS, "two_masters",
                           "unless %s is off, this can make two masters; also, " LOSS, victim);
        else
                hazard_add(c, HAZARD_LOSS, "data_loss", LOSS);
        hazard_add_costs(c, c->service, c->node);
        hazard_add_schedule(c, c->service, HAZARD_VOIDS_SCHEDULE);
}

void hazards_of_promote(const struct hazard_case *c)
{
        hazard_add(
                c, HAZARD_LOSS, "data_loss",
                "this loses all commits that have not arrived here, and the old primary must stay off");
}

void hazards_of_secede(const struct hazard_case *c)
{
        hazard_add(c, HAZARD_LOSS, "two_masters",
                   "there will be two masters if another member still runs");
}

/* --- The first master */

static uint64_t written_by(const json_t *node)
{
        const char *lsn = text_at(node, "lsn");
        char *rest;
        uint64_t high;

        if (has_value(node, "gtid"))
                return strtoull(lsn, NULL, 10) * TRANSACTION;
        if (is_at(node, "database", "absent"))
                return 0;
        high = strtoull(lsn, &rest, 16);
        return *rest == '/' ? high << 32 | strtoull(rest + 1, NULL, 16) : 0;
}

/* The node whose database has written most of all, if that is clearly more than ours has. */
static const json_t *find_other(const json_t *service, const char *here)
{
        const json_t *node, *most = NULL;
        uint64_t ours = 0;
        size_t i;

        json_array_foreach(value_at(service, "nodes"), i, node) {
                if (is_at(node, "node", here))
                        ours = written_by(node);
                else if (!most || written_by(node) > written_by(most))
                        most = node;
        }
        return most && written_by(most) > ours + MORE ? most : NULL;
}

/* On the wrong machine, the right database is closed: it accepts writes without the lease then. */
void hazards_of_bootstrap(const struct hazard_case *c)
{
        const json_t *other = find_other(c->service, c->node);
        bool is_first = is_at(c->service, "lease", "unused");

        /* A recovery replaces nothing yet, and outside a pause the member refuses to replace a database. */
        if (is(c->order->method, "recover") || (is_first ? !other : !bool_at(c->service, "paused")))
                return;
        if (is_first)
                hazard_add(
                        c, HAZARD_LOSS, "other_database",
                        "the database on %s has seen more writes than the one here, and would be shut down. "
                        "To keep it, run this command there instead",
                        text_at(other, "node"));
        else if (is(c->order->method, "follow-clone") || is(c->order->method, "follow-adopt"))
                hazard_add(
                        c, HAZARD_LOSS, "data_loss",
                        "this cluster would follow its upstream, and lose all transactions that the upstream lacks");
        else
                hazard_add(
                        c, HAZARD_LOSS, "data_loss",
                        "this node's database would replace the service's database. Any data that it lacks would be lost");
}

/* --- Pauses */

void hazards_of_pause(const struct hazard_case *c)
{
        bool is_strict = is_at(c->service, "replication.mode", "strict");
        bool is_kept = bool_at(c->service, "paused") && bool_at(c->service, "master_kept");

        if (is_kept && !is(c->order->master, "alone"))
                return; /* the earlier pause stays as it is */
        if (is_at(c->service, "order.type", "switchover") &&
            (c->order->master || !bool_at(c->service, "paused")))
                hazard_add(
                        c, HAZARD_NOTE, "earlier_order",
                        "this calls off the switchover that is under way, unless the master has begun to shut down");
        hazard_add_schedule(c, c->service, "is dropped if the service is still paused then");
        if (!c->order->master)
                hazard_add(
                        c, HAZARD_NOTE, "master_needs_quorum",
                        "the master shuts down until the resume if its failoverd stops or loses the quorum; --keep-master avoids that");
        else if (is_strict && !is(c->order->master, "alone"))
                hazard_add(
                        c, HAZARD_NOTE, "commits_wait",
                        "with \"replication = strict\", no commit completes without a standby; to do without one until the resume, add --force");
        else if (is_strict || is_at(c->service, "replication.mode", "sync"))
                hazard_add(
                        c, HAZARD_NOTE, "unprotected",
                        "until the resume, commits wait for no standby, and are safe on the master only");
}

/* A kept master whose failoverd is stopped looks just like a dead one, except to its standbys. */
static const json_t *find_witness_of_life(const json_t *service)
{
        const json_t *master = hazard_node(service, text_at(service, "holder")), *node;
        size_t i;

        if (!bool_at(service, "master_kept") ||
            (!problems_node_is_silent(service, master) && is_at(master, "role", "standby")))
                return NULL;
        json_array_foreach(value_at(service, "nodes"), i, node)
                if (problems_streams_from_master(service, node))
                        return node;
        return NULL;
}

void hazards_of_resume(const struct hazard_case *c)
{
        const json_t *standby = find_witness_of_life(c->service);

        if (!is(c->order->master, "off"))
                return;
        if (standby)
                hazard_add(c, HAZARD_REFUSED, "two_masters",
                           "%s still streams from %s, so there would be two masters",
                           text_at(standby, "node"), text_at(c->service, "holder"));
        hazard_add(c, HAZARD_LOSS, "data_loss", LOSS);
        hazard_add(
                c, HAZARD_NOTE, "two_masters",
                "if the master is still running, even without failoverd, there will be two masters");
        hazard_add(
                c, HAZARD_NOTE, "data_loss",
                "a standby that takes over lacks all commits that it has not received, regardless of max_loss");
}

/* --- Removal */

static bool shares_option_files(const struct conf_database *a, const struct conf_database *b)
{
        return b && a != b && strcmp(a->kind, "mysql") == 0 && strcmp(b->kind, "mysql") == 0 &&
               strcmp(((const struct conf_mysql *)a)->config_file,
                      ((const struct conf_mysql *)b)->config_file) == 0;
}

static void judge_dependents(const struct hazard_case *c, const struct conf_service *s)
{
        bool has_routing = false;

        for (size_t i = 0; i < s->n_vips; i++)
                has_routing |= s->vips[i]->routes[0] || s->vips[i]->rules[0];
        if (has_routing)
                hazard_add(c, HAZARD_OUTAGE, "routes",
                           "the routes and rules of the virtual IPs will be removed");
        for (size_t i = 0; i < c->conf->n_services; i++) {
                const struct conf_service *other = c->conf->services[i];

                if (!find_by(value_at(c->status, "services"), "name", other->name))
                        continue;
                if (strcmp(other->reads_from, s->name) == 0)
                        hazard_add(c, HAZARD_OUTAGE, "readers",
                                   "service %s reads from this one; remove it first", other->name);
                if (shares_option_files(s->database, other->database))
                        hazard_add(
                                c, HAZARD_OUTAGE, "option_files",
                                "service %s has the same option files, and needs their read_only",
                                other->name);
        }
}

void hazards_of_remove(const struct hazard_case *c)
{
        const char *name = c->order->service;
        const struct conf_service *s = c->conf ? conf_service_by_name(c->conf, name) : NULL;

        if (s ? !s->database : !bool_at(c->service, "database")) {
                hazard_add(c, HAZARD_LOSS, "no_addresses", "no node will have the addresses of %s",
                           name);
                return;
        }
        hazard_add(
                c, HAZARD_LOSS, "no_failover",
                "%s will have no failover, failoverd's health checks for it will fail, and the database here may restart once",
                name);
        if (bool_at(c->service, "removed"))
                return;
        hazard_add_problem(c, c->node, PROBLEM_SETTINGS_INVALID);
        if (s)
                judge_dependents(c, s);
}
