/* The member list that the cluster keeps, as the engine tells it: for the agents, for failoverctl, and for people. */
#include "daemon/base/journal.h"
#include "daemon/executor/agent/agent.h"
#include "daemon/executor/files.h"
#include "daemon/executor/internal.h"
#include "daemon/executor/member-list.h"

/* Nobody edits the files when a member with a host name moves. Our own sockets stay where they are. */
static void follow_names(struct executor *x)
{
        for (size_t i = 0; i < x->conf->cluster.n_members; i++) {
                struct conf_member *m = x->conf->cluster.members[i];

                for (size_t k = 0; k < x->n_places && m->host_name[0] && m->id != x->conf->self;
                     k++)
                        if (conf_member_by_name(x->conf, x->places[k].name) == m)
                                m->address = x->places[k].api.address;
        }
}

/* Whoever has changed the files expects it to count. */
static void warn(const struct executor *x)
{
        struct conf_changes changes = { 0 };

        conf_compare_members(x->conf, x->places, x->n_places, &changes);
        for (size_t i = 0; i < changes.n; i++)
                (void)log_warning(
                        0,
                        "%s. The cluster's value applies. Correct the files or, if they are right, run: "
                        "%s",
                        changes.list[i].text, changes.list[i].advice);
        conf_changes_done(&changes);
}

void members_take(struct executor *x, const json_t *message)
{
        json_t *list = json_object_get(message, "members");

        if (!json_is_array(list) || json_equal(list, x->members))
                return;
        json_decref(x->members);
        x->members = json_incref(list);
        x->n_places = member_list_parse(list, x->places);
        follow_names(x);
        files_write_members(x);
        for (size_t i = 0; i < x->n_services; i++) {
                for (size_t j = 0; j < x->services[i].n_agents; j++)
                        agent_configure(x->services[i].agents[j]);
        }
        warn(x);
        conf_watch_members_changed(x);
}
