/* remove: the cluster gives a service up, and this machine gets its database back. */
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/machine/disown.h"
#include "daemon/failoverctl/procedure/procedure.h"
#include "election/base/words.h"
#include "system/files.h"

#define REMOVE_TIMEOUT (60 * USEC_PER_SEC)
#define RELEASE_TIMEOUT (5 * USEC_PER_SEC)

struct removal {
        const struct conf_service *conf;
        char url[CTL_URL_SIZE];
        usec_t released_by; /* or 0 */
};

/* --- Whether to begin */

static const struct conf_service *conf_of(const struct run *r)
{
        return ((const struct removal *)r->userdata)->conf;
}

static bool is_managed(const struct run *r)
{
        return !bool_at(r->service, "removed");
}

static enum step_state admit(struct run *r)
{
        waiting_for_cluster(&r->waiting, false);
        (void)run_fetch(r); /* the plan complains */
        return STEP_READY;
}

static void assess(struct run *r, struct plan *p)
{
        p->order = is_managed(r) ? ((struct removal *)r->userdata)->url : NULL;
        p->must_try = true; /* before the pause, so that a refusal changes nothing */
        plan_consult(p, (struct hazard_order){ .verb = "remove" });
}

/* --- The steps */

static bool has_managed_database(const struct run *r)
{
        return conf_of(r)->database && is_managed(r);
}

static bool has_managed_addresses(const struct run *r)
{
        return !conf_of(r)->database && is_managed(r);
}

static bool has_no_database(const struct run *r)
{
        return !conf_of(r)->database;
}

static bool has_database_here(const struct run *r)
{
        return conf_of(r)->database && conf_service_has_member(conf_of(r), r->c->conf->self);
}

static enum step_state look_kept(struct run *r)
{
        if (!r->has_acted)
                return STEP_READY;
        return pause_is_kept(r->service) ? STEP_DONE : run_wait(r, PAUSE_NOT_KEPT);
}

static enum ctl_exit keep_master(struct run *r)
{
        return pause_keep_master(r->c, true);
}

/* The step no longer applies once the member shows the removal. */
static enum step_state look_removed(struct run *r)
{
        return r->has_acted ? STEP_WAITS : STEP_READY;
}

static enum ctl_exit send_order(struct run *r)
{
        return run_post(r, ((struct removal *)r->userdata)->url);
}

/* The agent guards the database for as long as the executor has the file of a hold. */
static enum step_state look_unguarded(struct run *r)
{
        char hold[PATH_MAX];

        words_print(hold, sizeof(hold), "%s/%s.hold", r->c->conf->node.run_dir, conf_of(r)->name);
        if (bool_at(r->service, "paused") || file_exists(hold))
                return run_wait(r, "failoverd has not let go of the service yet");
        return STEP_DONE;
}

/* A kept master has its addresses even without failoverd, and then cannot learn of the removal. */
static enum step_state look_released(struct run *r)
{
        struct removal *x = r->userdata;

        if (x->released_by == 0)
                x->released_by = ctl_now() + RELEASE_TIMEOUT;
        if (!bool_at(r->service, "master_kept"))
                return STEP_DONE;
        if (ctl_now() < x->released_by)
                return STEP_WAITS;
        fputs("failoverctl: warning: the kept master may still have the addresses; start failoverd there before you delete the block\n",
              stderr);
        return STEP_DONE;
}

static enum ctl_exit hand_back(struct run *r)
{
        const struct conf_service *s = conf_of(r);
        /* Before a repetition, the administrator may have made a standby of it. */
        bool is_primary = is_at(r->service, "last_master", r->here) &&
                          !bool_at(ctl_node_in(r->service, r->here), "streaming");
        char unit[CTL_URL_SIZE];
        enum ctl_exit exit_status = disown_database(r->c, s, is_primary, unit);

        if (exit_status != CTL_YES)
                return exit_status;
        if (!unit[0])
                fputs("failoverctl: warning: no systemd unit is known for this database; see to it that it starts at boot\n",
                      stderr);
        else if (!r->c->options.json)
                printf("The database runs under %s.\n", unit);
        if (is_primary && s->n_vips > 0)
                fputs("failoverctl: warning: the virtual IPs do not survive a reboot; add them to this machine's network "
                      "configuration, so that they are there before the database starts\n",
                      stderr);
        (void)json_object_set_new(r->notes, "restarted_primary",
                                  json_boolean(is_primary && unit[0]));
        (void)run_fetch(r); /* the next step must not judge by the old server */
        return CTL_YES;
}

static bool has_restarted_primary(const struct run *r)
{
        return bool_at(r->notes, "restarted_primary");
}

static enum step_state look_writable(struct run *r)
{
        const json_t *own = ctl_node_in(r->service, r->here);

        if (is_at(own, "database", "running") && is_at(own, "role", "primary"))
                return STEP_DONE;
        return run_wait(
                r, "the service is removed, but its database accepts no writes yet; read its log");
}

static enum step_state look_done(struct run *r)
{
        words_print(r->result, sizeof(r->result),
                    "removed; you can delete its block on the nodes, in any order");
        return STEP_DONE;
}

#define BINDS "failover has ended for the service"

/* clang-format off */
static const struct step steps[] = {
        { "keep",     "keep the master, and let its commits wait for no standby",
          .applies = has_managed_database, .look = look_kept, .act = keep_master, .limit = REMOVE_TIMEOUT,
          .binds = "the service is paused, and its commits wait for no standby until \"failoverctl resume\"" },
        { "remove",   "end failover, fencing and the gate for {service}; its addresses stay here",
          .applies = has_managed_database, .look = look_removed, .act = send_order, .limit = REMOVE_TIMEOUT, .binds = BINDS },
        { "remove",   "take the addresses of {service} away, and let no node take them",
          .applies = has_managed_addresses, .look = look_removed, .act = send_order, .limit = REMOVE_TIMEOUT, .binds = BINDS },
        { "let-go",   NULL, .look = look_unguarded, .limit = REMOVE_TIMEOUT, .binds = BINDS },
        { "release",  NULL, .applies = has_no_database, .look = look_released },
        { "disown",   "change the settings of the database here, so that it starts without failoverd, and restart it under "
                      "its own systemd unit, if it has one that is not active",
          .applies = has_database_here, .act = hand_back, .binds = BINDS },
        { "writable", NULL, .applies = has_restarted_primary, .look = look_writable, .limit = REMOVE_TIMEOUT },
        { "result",   NULL, .look = look_done },
};
/* clang-format on */

const struct procedure remove_service = { "remove",       "remove {service}",
                                          STEPS(steps),   .covers_service = true,
                                          .admit = admit, .assess = assess };

enum ctl_exit ctl_remove_service(struct ctl *c)
{
        const char *name = c->options.arguments[0];
        struct removal x = { 0 };

        if (!c->conf || c->options.endpoint || geteuid() != 0)
                return ctl_fail(
                        c, CTL_USAGE,
                        "remove changes this machine, so it needs root and takes no --endpoint");
        x.conf = conf_service_by_name(c->conf, name);
        if (!x.conf)
                return ctl_fail(c, CTL_USAGE, "unknown service \"%s\"", name);
        order_url(x.url, name, "remove");
        return procedure_run(c, &remove_service, &x);
}
