/* bootstrap and restore: the operator chooses the database of the service. */
#include <string.h>

#include "daemon/failoverctl/machine/disown.h"
#include "daemon/failoverctl/procedure/procedure.h"
#include "election/base/words.h"

#define RECORD_LIMIT (60 * USEC_PER_SEC)

/* The userdata of these procedures. */
struct choice {
        const char *method; /* of the order */
        char url[CTL_URL_SIZE];
};

bool bootstrap_is_master_here(const json_t *status, const json_t *service,
                              char text[static PROBLEM_TEXT_SIZE])
{
        const char *here = text_at(status, "node");

        words_print(text, PROBLEM_TEXT_SIZE, "%s is the %s %s", here,
                    bool_at(service, "standby_cluster") ? "leader of the standby cluster"
                                                        : "master of",
                    text_at(service, "name"));
        return is_at(service, "holder", here) &&
               is_at(ctl_node_in(service, here), "state", "master");
}

/* --- Whether to begin */

static enum step_state admit_if_needed(struct run *r)
{
        const struct problem_claim claim = { .node = r->here,
                                             .covers_service = true,
                                             .procedure = r->procedure->name };
        char text[PROBLEM_TEXT_SIZE];

        if (integer_at(r->service, "epoch") > 0)
                return run_end(r, CTL_YES, "the service has had a master");
        if (problems_find_conflict(r->status, r->service, &claim, text))
                return run_wait(r, "%s", text);
        return need_informed_member(r);
}

/* The exit status stays that of a refusal. */
static enum step_state end_if_done(struct run *r)
{
        const json_t *own = ctl_node_in(r->service, r->here);
        bool opens = r->c->options.open, is_paused = bool_at(r->service, "paused");
        char text[PROBLEM_TEXT_SIZE];

        if (!bootstrap_is_master_here(r->status, r->service, text) ||
            !is_at(own, "database", "running"))
                return STEP_READY;
        if (is_paused && opens)
                return run_end(
                        r, CTL_REFUSED,
                        "%s, and its database is open. If that is the restored one, all that is left is: failoverctl resume %s",
                        text, r->waiting.service);
        if (is_paused || (!opens && strcmp(r->procedure->name, "bootstrap") != 0))
                return STEP_READY; /* the member says what is missing */
        return run_end(r, CTL_REFUSED, "already done: the service has already had a master, and %s",
                       text);
}

static enum step_state admit(struct run *r)
{
        const struct choice *choice = r->userdata;
        enum step_state state = r->c->options.if_needed ? admit_if_needed(r) : STEP_READY;

        r->waiting.changed = json_false();
        if (state != STEP_READY)
                return state;
        waiting_for_cluster(&r->waiting, true);
        (void)run_fetch(r); /* the plan complains */
        state = end_if_done(r);
        if (state == STEP_READY && r->service && r->c->options.dry_run &&
            strcmp(choice->method, "adopt") == 0 && ctl_adoption_needs_restart(r->c))
                return run_end_told(
                        r,
                        ctl_fail(
                                r->c, CTL_NO,
                                "the server must be restarted once for its settings: repeat with --restart"));
        return state;
}

static bool stands(const struct run *r, const json_t *record)
{
        const json_t *own = ctl_node_in(r->service, r->here);

        if (integer_at(r->service, "epoch") == integer_at(record, "notes.epoch"))
                return true; /* the lease is still to come */
        return is_at(r->service, "holder", r->here) &&
               (!is_at(own, "state", "master") || is_at(own, "database", "running"));
}

static void assess_recovery(struct run *r, struct plan *p)
{
        p->order = ((struct choice *)r->userdata)->url;
        if (is_at(r->service, "holder", r->here))
                plan_step(p, "give up the lease and the addresses");
}

static void assess(struct run *r, struct plan *p)
{
        const struct choice *choice = r->userdata;

        p->order = choice->url;
        plan_consult(p, (struct hazard_order){ .verb = "bootstrap", .method = choice->method });
}

/* --- The steps */

/* A new mastership proves it even if the member has restarted, and has forgotten its step. */
static enum step_state look_prepared(struct run *r)
{
        if (!has_value(r->notes, "epoch"))
                (void)json_object_set(r->notes, "epoch", value_at(r->service, "epoch"));
        else if (integer_at(r->service, "epoch") > integer_at(r->notes, "epoch") &&
                 is_at(r->service, "holder", r->here))
                return STEP_DONE;
        return work_look(r, "bootstrap");
}

static enum ctl_exit send_order(struct run *r)
{
        return run_post(r, ((struct choice *)r->userdata)->url);
}

static enum step_state look_master(struct run *r)
{
        if (bootstrap_is_master_here(r->status, r->service, r->result))
                return STEP_DONE;
        if (has_text(r->service, "holder") && !is_at(r->service, "holder", r->here))
                return run_give_up(r, "%s has become the master instead",
                                   text_at(r->service, "holder"));
        return STEP_WAITS;
}

static enum ctl_exit relieve_unit(struct run *r)
{
        disown_relieve_unit(r->c, true);
        return CTL_YES;
}

static enum step_state look_done(struct run *r)
{
        (void)bootstrap_is_master_here(r->status, r->service, r->result);
        return STEP_DONE;
}

static enum step_state look_recovered(struct run *r)
{
        words_print(r->result, sizeof(r->result),
                    "to make this database the master, run: failoverctl restore %s --open",
                    r->waiting.service);
        return STEP_DONE;
}

/* Until a renewal has recorded the new timeline, a failover could choose a standby and undo the restore. */
static enum step_state look_recorded(struct run *r)
{
        const json_t *own = ctl_node_in(r->service, r->here);

        if (is_at(own, "role", "primary") && is_at(own, "state", "master") &&
            has_value(own, "timeline") &&
            integer_at(r->service, "recorded_timeline") == integer_at(own, "timeline"))
                return STEP_DONE;
        return run_wait(r, "the new timeline is not in the store yet");
}

static enum step_state look_resumed(struct run *r)
{
        words_print(r->result, sizeof(r->result),
                    "%s is the master of %s, which is resumed, and its standbys are rejoining",
                    r->here, r->waiting.service);
        return r->has_acted || !bool_at(r->service, "paused") ? STEP_DONE : STEP_READY;
}

static enum ctl_exit resume(struct run *r)
{
        char url[CTL_URL_SIZE];

        order_url(url, r->waiting.service, "resume");
        return run_post(r, url);
}

static bool is_paused(const struct run *r)
{
        return bool_at(r->service, "paused");
}

/* clang-format off */
#define PREPARE(text) { "prepare", text, .look = look_prepared, .act = send_order, .binds = PROBLEM_BOOTSTRAP_BINDS }
#define LEASE   { "lease", "give the lease and the addresses to {node}, and shut down the service's writable databases on other nodes", \
                  .look = look_master }
#define UNIT    { "unit", NULL, .act = relieve_unit }
#define RESULT  { "result", NULL, .look = look_done }

static const struct step initdb[]        = { PREPARE("create a new database on {node}"), LEASE, UNIT, RESULT };
static const struct step adopt[]         = { PREPARE("set up the database on {node} for replication"), LEASE, UNIT, RESULT };
static const struct step adopt_restart[] = { PREPARE("set up the database on {node} for replication, and restart it if its settings need that"),
                                             LEASE, UNIT, RESULT };
static const struct step standby[]       = { PREPARE("replace the database on {node} with a clone of the upstream"), LEASE, UNIT, RESULT };

static const struct step recover[] = {
        PREPARE("recover the backup on {node} to its target, and keep it read-only"),
        UNIT,
        { "result", NULL, .look = look_recovered },
};

static const struct step open_up[] = {
        PREPARE("end the recovery on {node}"),
        LEASE,
        UNIT,
        { "timeline", "wait until the store has the new timeline", .applies = is_paused, .look = look_recorded, .limit = RECORD_LIMIT },
        { "resume",   "resume the service, and rewind or clone its standbys", .look = look_resumed, .act = resume },
};

#define FIRST(options, table) \
        { "bootstrap", "bootstrap {service} " options, STEPS(table), .limit = SETUP_TIMEOUT, .covers_service = true, \
          .ends_alone = true, .admit = admit, .assess = assess, .stands = stands }

const struct procedure bootstrap_initdb        = FIRST("--initdb", initdb);
const struct procedure bootstrap_adopt         = FIRST("--adopt", adopt);
const struct procedure bootstrap_adopt_restart = FIRST("--adopt --restart", adopt_restart);
const struct procedure bootstrap_standby       = FIRST("--standby", standby);
const struct procedure bootstrap_standby_adopt = FIRST("--standby --adopt", adopt);

const struct procedure restore_recover = { "restore", "restore {service}", STEPS(recover), .limit = SETUP_TIMEOUT,
                                           .covers_service = true, .ends_alone = true, .admit = admit, .assess = assess_recovery };
const struct procedure restore_open    = { "open", "restore {service} --open", STEPS(open_up), .limit = SETUP_TIMEOUT,
                                           .covers_service = true, .admit = admit, .assess = assess };
/* clang-format on */

/* --- The commands */

static enum ctl_exit choose(struct ctl *c, const struct procedure *p, const char *method)
{
        struct choice choice = { .method = method };

        order_url_by_options(choice.url, c, "bootstrap");
        ctl_url_add(choice.url, "method", method);
        if (c->options.yes)
                ctl_url_add(choice.url, "confirmed", "true");
        return procedure_run(c, p, &choice);
}

enum ctl_exit ctl_bootstrap(struct ctl *c)
{
        const struct ctl_options *o = &c->options;

        if (o->standby ? o->initdb || o->restart : o->initdb == o->adopt) {
                fputs("failoverctl: give either --initdb or --adopt, or else --standby with or without --adopt\n",
                      stderr);
                return CTL_USAGE;
        }
        if (o->standby)
                return o->adopt ? choose(c, &bootstrap_standby_adopt, "follow-adopt")
                                : choose(c, &bootstrap_standby, "follow-clone");
        if (o->initdb)
                return need_point_to_preflight(c, choose(c, &bootstrap_initdb, "initdb"));
        return need_point_to_preflight(
                c, o->restart ? choose(c, &bootstrap_adopt_restart, "adopt-restart")
                              : choose(c, &bootstrap_adopt, "adopt"));
}

enum ctl_exit ctl_restore(struct ctl *c)
{
        return c->options.open ? choose(c, &restore_open, "adopt-recovered")
                               : choose(c, &restore_recover, "recover");
}
