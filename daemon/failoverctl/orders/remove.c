/* remove: the cluster gives a service up, and this machine gets its database back. */
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/machine/disown.h"
#include "daemon/failoverctl/orders/orders.h"
#include "election/base/words.h"
#include "system/files.h"

#define REMOVE_TIMEOUT (60 * USEC_PER_SEC)
#define RELEASE_PATIENCE (5 * USEC_PER_SEC)

static bool shares_option_files(const struct conf_database *a, const struct conf_database *b)
{
        return b && a != b && strcmp(a->kind, "mysql") == 0 && strcmp(b->kind, "mysql") == 0 &&
               strcmp(((const struct conf_mysql *)a)->config_file,
                      ((const struct conf_mysql *)b)->config_file) == 0;
}

static void find_hazards(struct plan *p, const struct conf_service *s)
{
        const struct conf *conf = p->c->conf;

        plan_avoid(p, conf->node.name, PROBLEM_SETTINGS_INVALID);
        for (size_t i = 0; i < s->n_vips; i++)
                if (s->vips[i]->routes[0] || s->vips[i]->rules[0])
                        plan_hazard(p, "the routes and rules of the virtual IPs will be removed");
        for (size_t i = 0; i < conf->n_services; i++) {
                const struct conf_service *other = conf->services[i];

                if (!find_by(value_at(p->c->status.body, "services"), "name", other->name))
                        continue;
                if (strcmp(other->reads_from, s->name) == 0)
                        plan_hazard(p, "service %s reads from this one; remove it first",
                                    other->name);
                if (shares_option_files(s->database, other->database))
                        plan_hazard(
                                p,
                                "service %s has the same option files, and needs their read_only",
                                other->name);
        }
}

static void describe(struct plan *p, const json_t *service)
{
        const struct conf_service *s = conf_service_by_name(p->c->conf, text_at(service, "name"));

        if (!s->database) {
                plan_step(p, "take the addresses of %s away, and let no node take them", s->name);
                plan_risk(p, "no node will have the addresses of %s", s->name);
                return;
        }
        if (!bool_at(service, "removed")) {
                find_hazards(p, s);
                plan_step(p, "keep the master, and let its commits wait for no standby");
                plan_step(p, "end failover, fencing and the gate for %s; its addresses stay here",
                          s->name);
        }
        plan_step(p,
                  "change the settings of the database here, so that it starts without failoverd");
        plan_step(p, "restart it under its own systemd unit, if it has one that is not active");
        plan_risk(
                p,
                "%s will have no failover, failoverd's health checks for it will fail, and the database here may restart once",
                s->name);
}

/* The agent guards the database for as long as the executor has the file of a hold. */
static enum ctl_exit await_removal(struct waiting *w)
{
        char hold[PATH_MAX];

        words_print(hold, sizeof(hold), "%s/%s.hold", w->c->conf->node.run_dir, w->service);
        for (; !waiting_is_late(w); ctl_pause(POLL_INTERVAL)) {
                const json_t *service = waiting_fetch(w);

                if (bool_at(service, "removed") && !bool_at(service, "paused") &&
                    !file_exists(hold))
                        return CTL_YES;
        }
        return waiting_end_late(w);
}

/* A kept master has its addresses even without failoverd, and then cannot learn of the removal. */
static void warn_of_kept_addresses(struct ctl *c)
{
        struct waiting w = waiting_begin(c, RELEASE_PATIENCE);
        const json_t *service;

        while (bool_at(service = waiting_fetch(&w), "master_kept") &&
               waiting_elapsed(&w) < RELEASE_PATIENCE)
                ctl_pause(POLL_INTERVAL);
        if (bool_at(service, "master_kept"))
                fputs("failoverctl: warning: the kept master may still have the addresses; start failoverd there before you delete the block\n",
                      stderr);
}

/* The member objects before the pause, so that a refusal changes nothing. */
static enum ctl_exit give_up(struct waiting *w, const struct conf_service *s, const char *order)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        enum ctl_exit exit_status = CTL_YES;
        char url[CTL_URL_SIZE];

        words_print(url, sizeof(url), "%s?dry_run=true", order);
        order_ask(w->c, CTL_GET, url, &a);
        if (!order_was_accepted(&a))
                return ctl_complain(w->c, &a);
        if (s->database)
                exit_status = pause_keep_master(w, true);
        return exit_status == CTL_YES ? order_post(w->c, order) : exit_status;
}

static enum ctl_exit await_writable(struct ctl *c)
{
        struct waiting w = waiting_begin(c, REMOVE_TIMEOUT);

        for (; !waiting_is_late(&w); ctl_pause(POLL_INTERVAL)) {
                const json_t *node = ctl_node_in(waiting_fetch(&w), c->conf->node.name);

                if (is_at(node, "database", "running") && is_at(node, "role", "primary"))
                        return CTL_YES;
        }
        return waiting_end(
                &w, CTL_TIMED_OUT,
                "the service is removed, but its database accepts no writes yet; read its log");
}

static enum ctl_exit hand_back(struct waiting *w, const struct conf_service *s)
{
        const json_t *service = ctl_service_in(w->c->status.body, s->name);
        const char *here = w->c->conf->node.name;
        /* Before a repetition, the administrator may have made a standby of it. */
        bool is_primary = is_at(service, "last_master", here) &&
                          !bool_at(ctl_node_in(service, here), "streaming");
        char unit[CTL_URL_SIZE];
        enum ctl_exit exit_status = disown_database(w->c, s, is_primary, unit);

        if (exit_status != CTL_YES)
                return exit_status;
        if (!unit[0])
                fputs("failoverctl: warning: no systemd unit is known for this database; see to it that it starts at boot\n",
                      stderr);
        else if (!w->c->options.json)
                printf("The database runs under %s.\n", unit);
        if (is_primary && s->n_vips > 0)
                fputs("failoverctl: warning: the virtual IPs do not survive a reboot; add them to this machine's network configuration\n",
                      stderr);
        return is_primary && unit[0] ? await_writable(w->c) : CTL_YES;
}

enum ctl_exit ctl_remove_service(struct ctl *c)
{
        struct waiting w = waiting_begin(c, REMOVE_TIMEOUT);
        const struct conf_service *s;
        struct plan p = { .c = c };
        enum ctl_exit exit_status;
        char url[CTL_URL_SIZE];

        if (!c->conf || c->options.endpoint || geteuid() != 0)
                return ctl_fail(
                        c, CTL_USAGE,
                        "remove changes this machine, so it needs root and takes no --endpoint");
        s = conf_service_by_name(c->conf, w.service);
        if (!s)
                return ctl_fail(c, CTL_USAGE, "unknown service \"%s\"", w.service);
        waiting_for_cluster(&w);
        exit_status = plan_make(&p, describe);
        if (exit_status != CTL_YES)
                return exit_status;
        order_url(url, s->name, "remove");
        p.order = bool_at(ctl_service_in(c->status.body, s->name), "removed") ? NULL : url;
        if (!plan_approve(&p, &exit_status))
                return exit_status;
        w = waiting_begin(c, REMOVE_TIMEOUT);
        if (p.order)
                exit_status = give_up(&w, s, p.order);
        if (exit_status == CTL_YES)
                exit_status = await_removal(&w);
        if (exit_status == CTL_YES && !s->database)
                warn_of_kept_addresses(c);
        if (exit_status == CTL_YES && s->database && conf_service_has_member(s, c->conf->self))
                exit_status = hand_back(&w, s);
        if (exit_status != CTL_YES)
                return exit_status;
        return waiting_end(&w, CTL_YES,
                           "removed; you can delete its block on the nodes, in any order");
}
