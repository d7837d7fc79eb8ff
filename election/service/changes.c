/*
 * The history's changes of master. The new master writes one after its promotion, but its engine can end first, and the
 * store can lose the write. That would also hide what a failover has lost. So the master checks that the history names it.
 */
#include <string.h>

#include "election/base/words.h"
#include "election/service/service-internal.h"

#define CHECK_INTERVAL (60 * USEC_PER_SEC)

struct search {
        const char *wanted;
        bool has_wanted;
        struct service_change latest; /* its epoch is 0 if the history is empty */
};

static void examine(const char *value, void *userdata)
{
        struct search *found = userdata;
        struct service_change change;

        found->has_wanted |= strcmp(value, found->wanted) == 0;
        if (service_change_parse(value, &change) && change.epoch >= found->latest.epoch)
                found->latest = change;
}

static void search_history(const struct service_node *n, const struct node_service *s,
                           struct search *found)
{
        char path[SERVICE_KEY_PATH_SIZE];

        service_key_path(SERVICE_KEY_HISTORY, s->config.name, path);
        backend_visit(n->node, path, examine, found);
}

/* A second write adds a second entry, so the first must have had its time to take effect. */
static void postpone_check(const struct service_node *n, struct node_service *s)
{
        s->changes.check_at = instant_after(n->now, 2 * n->config.request_timeout);
}

/* Who the history ends with, or NULL. See check_last_master() for an empty one. */
static const char *last_master(const struct service_node *n, const struct node_service *s,
                               const struct service_change *latest)
{
        return latest->epoch != 0
                       ? latest->node
                       : service_key_get(n, SERVICE_KEY_LAST_MASTER, s->config.name).text;
}

/*
 * A node that follows itself may have taken over from another node under its previous lease, and have failed before it
 * could record that. So a history that ends with another node raises a doubt. If it ends with this node, the likely cause
 * is a second reboot during a recovery. Then only asynchronous replication raises one, because any master in between can
 * have lost commits, and only if the history still has an entry whose epoch shows the gap.
 */
static void doubt_after_gap(const struct service_node *n, const struct node_service *s,
                            struct failover_account *a)
{
        struct search found = { .wanted = "" };
        const char *last;

        if (a->certainty != CERTAINTY_SAME_NODE)
                return;
        search_history(n, s, &found);
        last = last_master(n, s, &found.latest);
        if (!last || found.latest.epoch >= a->from_epoch)
                return;
        if (strcmp(last, a->from) == 0 && (found.latest.epoch == 0 || sync_exists(&s->view.sync)))
                return;
        a->certainty = CERTAINTY_NONE;
        words_print(a->doubt, sizeof(a->doubt), "how it got its previous lease is not on record");
}

static void write_pending(struct service_node *n, struct node_service *s)
{
        service_key_write(n, s, SERVICE_KEY_HISTORY,
                          (struct service_write){ .action = SERVICE_APPEND,
                                                  .value = s->changes.pending,
                                                  .ttl = HISTORY_TTL });
        postpone_check(n, s);
}

void service_changes_add(struct service_node *n, struct node_service *s,
                         const struct failover_effect *f)
{
        struct service_change change = { .epoch = s->view.epoch,
                                         .wall = n->wall,
                                         .took = f->took,
                                         .cause = f->cause,
                                         .account = f->account };

        words_print(change.node, sizeof(change.node), "%s", service_member_name(n, n->config.self));
        words_print(change.text, sizeof(change.text), "%s", f->text);
        doubt_after_gap(n, s, &change.account);
        service_change_print(&change, s->changes.pending);
        write_pending(n, s);
}

/*
 * Changes expire, so an empty history cannot tell a master of long standing from one whose change is missing. Once it
 * has been empty, a key without a TTL names the last master that it had.
 */
static void check_last_master(struct service_node *n, struct node_service *s,
                              const struct service_change *latest)
{
        const char *self = service_member_name(n, n->config.self);
        const char *named = service_key_get(n, SERVICE_KEY_LAST_MASTER, s->config.name).text;
        const char *last = last_master(n, s, latest);

        if (last && strcmp(last, self) != 0 && latest->epoch < s->view.epoch)
                service_changes_add(n, s,
                                    &(struct failover_effect){ .cause = FAILOVER_CAUSE_UNKNOWN,
                                                               .text = CHANGE_AFTER_RESTART });
        else if (!last || (named && strcmp(named, self) != 0))
                service_key_write(n, s, SERVICE_KEY_LAST_MASTER,
                                  (struct service_write){ .action = SERVICE_PUT, .value = self });
}

void service_changes_look(struct service_node *n, struct node_service *s)
{
        struct search found = { .wanted = s->changes.pending };

        if (failover_state(s->failover) != FAILOVER_MASTER)
                return;
        if (backend_state(n->node) != SERVICE_STORE_REACHABLE)
                postpone_check(n, s);
        if (!instant_reached(s->changes.check_at, n->now))
                return;
        s->changes.check_at = instant_after(n->now, CHECK_INTERVAL);
        search_history(n, s, &found);
        if (found.has_wanted)
                s->changes.pending[0] = '\0';
        if (s->changes.pending[0])
                write_pending(n, s);
        else
                check_last_master(n, s, &found.latest);
}

/* The changes after one mastership, as far as they have been read. */
struct chain {
        uint64_t first_epoch, epoch;
        char master[NAME_SIZE];
        bool is_broken;
};

/* What a new master knew counts only if it took over from the master before. */
static void extend(const char *value, void *userdata)
{
        struct chain *c = userdata;
        struct service_change change;

        if (!service_change_parse(value, &change) || change.epoch <= c->first_epoch ||
            (change.epoch == c->epoch && failover_cause_changes_master(change.cause)))
                return; /* earlier, or written twice */
        c->is_broken |= change.account.certainty == CERTAINTY_NONE || !change.account.from[0] ||
                        (c->master[0] && strcmp(change.account.from, c->master) != 0);
        c->epoch = change.epoch;
        memcpy(c->master, change.node, sizeof(c->master));
}

bool service_changes_rule_out_loss(const struct service_node *n, const struct node_service *s,
                                   uint64_t epoch, node_id master)
{
        struct chain c = { .first_epoch = epoch, .epoch = epoch };
        char path[SERVICE_KEY_PATH_SIZE];

        if (!s->config.failover.has_database || s->view.follows)
                return true;
        if (master != NODE_NOBODY)
                words_print(c.master, sizeof(c.master), "%s", service_member_name(n, master));
        service_key_path(SERVICE_KEY_HISTORY, s->config.name, path);
        backend_visit(n->node, path, extend, &c);
        extend(s->changes.pending, &c);
        return !c.is_broken && c.epoch != epoch &&
               strcmp(c.master, service_member_name(n, n->config.self)) == 0;
}
