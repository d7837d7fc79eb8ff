/* drain: this machine gives away what it holds, for people and for the service manager. */
#include "daemon/failoverctl/machine/drain.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-daemon.h>

#include "daemon/executor/reading/fallback.h"
#include "daemon/failoverctl/machine/manager.h"
#include "daemon/failoverctl/procedure/procedure.h"
#include "election/base/status/outcome.h"
#include "election/base/words.h"

#define DRAIN_TIMEOUT (60 * USEC_PER_SEC)
#define DRAIN_TIMEOUT_MAX (3600 * USEC_PER_SEC)
#define SILENCE_MAX (2 * USEC_PER_SEC) /* of the member here: one that hangs stops nothing */
#define ABSENCE_MAX (500 * USEC_PER_MSEC) /* one that has died is started again at once */
#define RESPITE_WAIT_MAX (4 * USEC_PER_SEC)
#define FOLLOW_MAX (10 * USEC_PER_SEC) /* until the database here is a standby of the new master */
#define NEWS_DELAY                                                                                 \
        (250 * USEC_PER_MSEC) /* until the master knows of a maintenance, and we of its answer */
#define PROGRESS_INTERVAL (3 * USEC_PER_SEC)
#define DRAIN_INTERVAL (20 * USEC_PER_MSEC)

/* On a busy machine, a restart of failoverd takes longer than a shorter lease allows by itself. */
enum { RESTART_TTL_MIN_MSEC = 1000 };

struct draining {
        struct ctl *c;
        usec_t began;
        usec_t timeout; /* of all */
        usec_t shown; /* progress, last */
        usec_t settled; /* since when the member has nothing left to do; 0: not yet */
        usec_t awaited; /* when a service was last on its way here; 0: never */
        struct ctl_answer status; /* before a restart */
        int64_t number; /* of this drain */
        json_t *held; /* the services that were here when it began, as an array */
        char only[CTL_SERVICE_LIST_SIZE]; /* the services to drain; empty: all */
        bool is_maintenance;
        bool may_stay; /* a restart of failoverd, for which services move only if they must */
        bool is_stop; /* what cannot move is shut down */
        bool is_shutdown; /* nobody needs a standby here */
};

static usec_t elapsed(const struct draining *d)
{
        return ctl_now() - d->began;
}

/* Asks the member here; one that has just died may be back soon. */
static void ask_here(const struct draining *d, enum ctl_method method, const char *url,
                     struct ctl_answer *ret)
{
        const struct ctl_question question = { .method = method,
                                               .path = url,
                                               .timeout = SILENCE_MAX };
        usec_t began = ctl_now();

        for (;;) {
                ctl_ask_one(d->c, 0, &question, ret);
                if (ret->status != 0 || ret->is_late || ctl_now() - began > ABSENCE_MAX)
                        return;
                ctl_answer_done(ret);
                ctl_pause(DRAIN_INTERVAL);
        }
}

static void announce(struct ctl *c, const char *path)
{
        const struct ctl_question q = { .method = CTL_POST, .path = path, .timeout = ABSENCE_MAX };
        struct ctl_answer a;

        ctl_ask_one(c, 0, &q, &a);
        ctl_answer_done(&a);
}

void ctl_announce_return(struct ctl *c)
{
        announce(c, "/v1/maintenance/restart?returning=true");
}

static bool is_held(const json_t *service)
{
        const char *state = text_at(service, "state");

        return strcmp(state, "standby") != 0 && strcmp(state, "candidate") != 0;
}

static void note_held(struct draining *d, const json_t *answer)
{
        json_t *service;
        size_t i;

        json_array_foreach(json_object_get(answer, "services"), i, service) {
                if (is_held(service))
                        (void)json_array_append(d->held, service);
        }
}

static bool was_held(const struct draining *d, const json_t *service)
{
        return find_by(d->held, "service", text_at(service, "service"));
}

/* Without a majority a lease cannot be given back, though all is closed. */
static bool is_closed(const json_t *service)
{
        return !is_held(service) || is_at(service, "state", "releasing");
}

static bool has_moved(const json_t *answer, const json_t *service)
{
        return is_closed(service) && has_value(service, "holder") &&
               !is_at(service, "holder", text_at(answer, "node"));
}

/* Whether what follows the hand-over has come: the new master serves, and the database here follows it. */
static bool has_followed(const struct draining *d, const json_t *answer, const json_t *service)
{
        if (!was_held(d, service))
                return true;
        if (!has_moved(answer, service)) /* the target may yet take it, or this node again */
                return d->is_stop || is_at(service, "state", "master");
        return is_at(service, "holder_state", "master") &&
               (!has_value(service, "database") || bool_at(service, "streaming"));
}

/* A service has not moved before it is served there. */
static bool awaits_master(const struct draining *d, const json_t *answer, const json_t *service)
{
        return !d->is_stop && was_held(d, service) && has_moved(answer, service) &&
               !is_at(service, "holder_state", "master");
}

/* Until another member has reached the new master, the service may still come back. */
static bool is_on_trial(const struct draining *d, const json_t *answer)
{
        const json_t *service;
        size_t i;

        json_array_foreach(json_object_get(answer, "services"), i, service)
                if (!d->is_stop && was_held(d, service) && bool_at(service, "on_trial"))
                        return true;
        return false;
}

/* A trial has limits of its own, which allow for an elastic IP. A promotion here has none. */
static bool awaits_trial(const struct draining *d, const json_t *answer)
{
        const json_t *services = json_object_get(answer, "services");

        return is_on_trial(d, answer) && !find_by(services, "state", "candidate") &&
               !find_by(services, "state", "promoting");
}

static bool is_done(struct draining *d, const json_t *answer)
{
        const json_t *service;
        size_t i;

        if (!bool_at(answer, "settled") || is_on_trial(d, answer)) {
                d->settled = 0;
                return false;
        }
        if (d->settled == 0)
                d->settled = ctl_now();
        if (d->is_shutdown)
                return true;
        json_array_foreach(json_object_get(answer, "services"), i, service) {
                if (ctl_now() - d->settled <= FOLLOW_MAX ? !has_followed(d, answer, service)
                                                         : awaits_master(d, answer, service))
                        return false;
        }
        return true;
}

/* The master may have failed meanwhile. A stop has no time to ask, and a member of 1.2 names no epoch. */
static bool may_have_lost(const struct draining *d, const json_t *answer, const json_t *service)
{
        const char *name = text_at(service, "service");
        const json_t *before = find_by(d->held, "service", name);

        return !d->is_stop && has_moved(answer, service) && has_value(service, "database") &&
               has_value(before, "epoch") &&
               integer_at(before, "epoch") < integer_at(service, "epoch") &&
               !move_has_lost_nothing(d->c, name, integer_at(before, "epoch"));
}

static void print_service(const struct draining *d, const json_t *answer, const json_t *service)
{
        const char *name = text_at(service, "service"), *stays = text_at(service, "stays");

        if (has_moved(answer, service)) {
                const char *flaw = bool_at(service, "may_have_lost")
                                           ? "by a failover, and " OUTCOME_MAY_HAVE_LOST
                                           : text_at(service, "unreachable");

                ctl_print_colored(d->c, stdout, flaw[0] ? CTL_YELLOW : CTL_GREEN, "%s", name);
                printf(" has moved to %s%s%s\n", text_at(service, "holder"),
                       flaw[0] ? ", but " : "", flaw);
                return;
        }
        ctl_print_colored(d->c, stdout, CTL_YELLOW, "%s", name);
        printf(" %s%s%s\n",
               !is_closed(service) ? "stays here"
               : d->is_stop        ? "is shut down"
                                   : "has no master",
               stays[0] ? ": " : "", stays);
}

static enum ctl_exit print_end(const struct draining *d, const json_t *answer)
{
        enum ctl_exit exit_status = CTL_YES;
        json_t *service;
        size_t i;

        json_array_foreach(json_object_get(answer, "services"), i, service) {
                if (!was_held(d, service))
                        continue;
                if (may_have_lost(d, answer, service))
                        (void)json_object_set(service, "may_have_lost", json_true());
                if (bool_at(service, "may_have_lost") ||
                    (d->is_stop ? !is_closed(service) : !has_moved(answer, service)) ||
                    (has_text(service, "unreachable") && !d->is_stop && !d->c->options.force))
                        exit_status = CTL_NO;
                if (!d->c->options.json)
                        print_service(d, answer, service);
        }
        if (d->c->options.json)
                ctl_print_json(answer);
        else if (json_array_size(d->held) == 0)
                puts("nothing to switch over: this machine is not the master of any service");
        return exit_status;
}

/* While a database advances with its checkpoint, our time begins anew, and so does the service manager's. */
static void extend(struct draining *d)
{
        if (d->c->options.timeout || elapsed(d) < USEC_PER_SEC)
                return;
        d->began = ctl_now();
        (void)sd_notifyf(0, "EXTEND_TIMEOUT_USEC=%" PRIu64,
                         d->timeout + d->timeout / 4); /* there may be none */
}

static void show_progress(struct draining *d, const json_t *answer)
{
        const json_t *service;
        size_t i;

        if (d->c->options.json || ctl_now() - d->shown < PROGRESS_INTERVAL)
                return;
        d->shown = ctl_now();
        json_array_foreach(json_object_get(answer, "services"), i, service)
                if (is_at(service, "state", "master") && has_text(service, "progress"))
                        printf("%s is still served here: %s\n", text_at(service, "service"),
                               text_at(service, "progress"));
        (void)fflush(stdout); /* for people who watch */
}

static enum step_state look_drained(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        struct draining *d = r->userdata;

        ask_here(d, CTL_GET, "/v1/drain", &a);
        if (bool_at(a.body, "flushing") || awaits_trial(d, a.body))
                extend(d);
        show_progress(d, a.body);
        if (a.status != 200)
                return run_end_told(r, ctl_complain(d->c, &a));
        if (integer_at(a.body, "number") != d->number)
                return run_end(r, CTL_TIMED_OUT,
                               "failoverd was restarted, or another drain has replaced this one");
        if (is_done(d, a.body))
                return run_end_told(r, print_end(d, a.body));
        if (elapsed(d) >= d->timeout)
                return run_end(
                        r, CTL_TIMED_OUT,
                        "timed out; see \"failoverctl status\" for the state of the services");
        return STEP_WAITS;
}

/* A service that has just arrived can leave only when its old master follows. */
static bool lacks_successor(struct draining *d)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        const json_t *service;
        size_t i;

        ask_here(d, CTL_GET, "/v1/status", &a);
        json_array_foreach(json_object_get(a.body, "services"), i, service)
                if (is_at(service, "holder", text_at(a.body, "node")) &&
                    !bool_at(service, "paused") &&
                    (has_value(service, "order") || hazards_drain_obstacle(service)))
                        return true;
        return false;
}

/* A drain ends at once on a standby, which a change of master that is under way would then promote. */
static enum step_state look_arrivals(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        struct draining *d = r->userdata;
        const json_t *service;
        size_t i;

        ask_here(d, CTL_GET, "/v1/drain", &a);
        if (a.status != 200)
                return STEP_DONE; /* the order is next, and its refusal belongs in the audit log */
        json_array_foreach(json_object_get(a.body, "services"), i, service) {
                const char *name = text_at(service, "service");

                if (!bool_at(service, "may_arrive"))
                        continue;
                if (d->awaited == 0 && !d->c->options.json)
                        fprintf(stderr,
                                "waiting for a change of master: %s may be moving to this node\n",
                                name);
                d->awaited = ctl_now();
                if (elapsed(d) < d->timeout)
                        return STEP_WAITS;
                return run_end(
                        r, CTL_TIMED_OUT,
                        "timed out: %s may still move to this node; see \"failoverctl status\"",
                        name);
        }
        if (d->is_maintenance && elapsed(d) < NEWS_DELAY)
                return STEP_WAITS;
        if (d->awaited != 0 && ctl_now() - d->awaited < FOLLOW_MAX && elapsed(d) < d->timeout &&
            lacks_successor(d))
                return STEP_WAITS;
        if (!d->c->options.timeout)
                d->began = ctl_now();
        return STEP_DONE;
}

static enum ctl_exit send_order(struct run *r)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        struct draining *d = r->userdata;
        char url[CTL_URL_SIZE];

        /* The core is through with it a little earlier than we, who want to say how it ended. */
        (void)snprintf(url, sizeof(url), "/v1/drain?within_ms=%" PRIu64 "%s",
                       (d->timeout - d->timeout / 10) / USEC_PER_MSEC,
                       d->is_stop ? "&stop=true" : "");
        if (!d->c->options.timeout)
                ctl_url_add(url, "patient", "true");
        if (d->is_shutdown)
                ctl_url_add(url, "shutdown", "true");
        if (d->c->options.force)
                ctl_url_add(url, "force", "true");
        if (d->c->options.yes)
                ctl_url_add(url, "accept_loss", "true");
        if (d->only[0])
                ctl_url_add(url, "services", d->only);
        ask_here(d, CTL_POST, url, &a);
        if (a.status != 202)
                return ctl_complain(d->c, &a);
        d->number = integer_at(a.body, "number");
        d->shown = ctl_now();
        note_held(d, a.body);
        return CTL_YES;
}

/* The executor closes all databases of this machine for that signal, those of standbys as well. */
static void announce_shutdown(void)
{
        const char *main_pid = getenv("MAINPID");
        long pid = main_pid ? strtol(main_pid, NULL, 10) : 0;

        if (pid > 1 && kill((pid_t)pid, SIGPWR) < 0 && errno != ESRCH)
                fprintf(stderr, "failoverctl: cannot notify failoverd of the shutdown: %s\n",
                        strerror(errno));
}

/* What the service manager gives us, less a part for what comes behind us. */
static usec_t timeout_of(const struct ctl *c, const struct manager_intent *intent)
{
        usec_t timeout = c->options.timeout ? c->options.timeout : DRAIN_TIMEOUT;

        if (!c->options.timeout && intent->timeout)
                timeout = intent->timeout - intent->timeout / 5;
        return timeout < DRAIN_TIMEOUT_MAX ? timeout : DRAIN_TIMEOUT_MAX;
}

bool ctl_restart_needs_drain(const json_t *status)
{
        const json_t *service;
        bool needs = false;
        size_t i;

        json_array_foreach(json_object_get(status, "services"), i, service) {
                if (!is_at(service, "holder", text_at(status, "node")) ||
                    bool_at(service, "paused"))
                        continue;
                if (!is_at(service, "mode", "automatic"))
                        return false;
                needs = needs || (integer_at(service, "ttl_ms") < RESTART_TTL_MIN_MSEC &&
                                  !bool_at(service, "restart_secured"));
        }
        return needs;
}

static bool has_standby(const json_t *service)
{
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                if (!is_at(node, "node", text_at(service, "holder")) &&
                    !problems_node_is_silent(service, node))
                        return true;
        return false;
}

static bool is_abandoned(const json_t *service, const struct conf *next)
{
        const struct conf_service *s = conf_service_by_name(next, text_at(service, "name"));

        /* A standby that has already dropped this node from "members" seems silent to it. */
        return s ? !conf_service_has_member(s, next->self)
                 : !bool_at(service, "paused") && has_standby(service);
}

void ctl_list_abandoned(const json_t *status, const struct conf *next,
                        char ret[static CTL_SERVICE_LIST_SIZE])
{
        const json_t *service;
        size_t i;

        ret[0] = '\0';
        json_array_foreach(json_object_get(status, "services"), i, service) {
                size_t n = strlen(ret);

                if (is_at(service, "holder", text_at(status, "node")) &&
                    is_abandoned(service, next))
                        words_print(ret + n, CTL_SERVICE_LIST_SIZE - n, "%s%s", n > 0 ? "," : "",
                                    text_at(service, "name"));
        }
}

static bool lacks_respite(const json_t *status)
{
        const json_t *service;
        size_t i;

        json_array_foreach(json_object_get(status, "services"), i, service)
                if (has_value(service, "restart_within_ms") && !bool_at(service, "restart_secured"))
                        return true;
        return false;
}

/* Waiting costs nothing while the member answers and renews. */
static enum step_state look_extended(struct run *r)
{
        struct draining *d = r->userdata;
        struct ctl_answer next;

        if ((!r->is_begun && !has_text(d->status.body, "raft.leader")) ||
            !lacks_respite(d->status.body) || run_waited(r) >= RESPITE_WAIT_MAX)
                return STEP_DONE;
        ask_here(d, CTL_GET, "/v1/status", &next);
        if (next.status != 200) {
                ctl_answer_done(&next);
                return STEP_DONE;
        }
        ctl_answer_done(&d->status);
        d->status = next;
        return lacks_respite(next.body) ? STEP_WAITS : STEP_DONE;
}

static void print_margins(const json_t *status)
{
        const json_t *service;
        size_t i;

        json_array_foreach(json_object_get(status, "services"), i, service)
                if (has_value(service, "restart_within_ms"))
                        printf("%s: the lease %s, so failoverd must be back within %.1f s\n",
                               text_at(service, "name"),
                               bool_at(service, "restart_secured") ? "is extended"
                                                                   : "could not be extended",
                               (double)integer_at(service, "restart_within_ms") / 1000);
}

static enum ctl_exit announce_restart(struct run *r)
{
        struct draining *d = r->userdata;
        struct conf_complaint ignored;
        bool is_refused = d->c->is_config_refused ||
                          (d->c->conf && ctl_is_renamed(d->c->conf, &ignored));
        char fallback[PATH_MAX];

        if (is_refused && !fallback_find(fallback)) {
                puts("failoverd would refuse to start with this configuration, so its services "
                     "are switched over first");
                d->may_stay = false;
                return CTL_YES;
        }
        /* A member that does not answer renews nothing, so the restart must not wait for it. */
        ctl_ask_one(d->c, 0,
                    &(struct ctl_question){
                            .method = CTL_GET, .path = "/v1/status", .timeout = ABSENCE_MAX },
                    &d->status);
        if (d->c->conf && !is_refused)
                ctl_list_abandoned(d->status.body, d->c->conf, d->only);
        if (has_text(d->status.body, "raft.leader"))
                announce(d->c, "/v1/maintenance/restart?respite=true");
        return CTL_YES;
}

/* Says what a restart does with the services, and ends the procedure if they stay. */
static enum step_state decide_restart(struct run *r)
{
        struct draining *d = r->userdata;
        bool has_short_lease = ctl_restart_needs_drain(d->status.body);

        if (!has_short_lease)
                print_margins(d->status.body);
        d->is_stop = d->only[0] != '\0';
        if (has_short_lease) {
                d->only[0] = '\0';
                printf("a lease is too short for a restart, so the services are switched over%s first\n",
                       d->is_stop ? " or shut down" : "");
        } else if (d->is_stop) {
                printf("the new configuration no longer runs these services here, so they are switched over or shut down first: %s\n",
                       d->only);
        } else {
                puts("failoverd is only restarting: services stay here, unless they are suspended");
        }
        if (has_short_lease || d->is_stop)
                return STEP_DONE;
        d->is_shutdown = false;
        return run_end_told(r, CTL_YES);
}

static bool may_stay(const struct run *r)
{
        return ((const struct draining *)r->userdata)->may_stay;
}

static bool is_stop(const struct run *r)
{
        return ((const struct draining *)r->userdata)->is_stop;
}

static bool is_by_operator(const struct run *r)
{
        return !r->c->options.for_stop;
}

#define NOT_BEGUN                                                                                  \
        "nothing is drained yet, and a service may still move to this node; repeat the command"
#define GOES_ON                                                                                    \
        "the drain goes on in the background.\nTo follow it, repeat the command.\n"                \
        "To keep a service here, run \"failoverctl cancel\" before it shuts down"

/* clang-format off */
static const struct step steps[] = {
        { "announce", .applies = may_stay, .act = announce_restart },
        { "extend",   .applies = may_stay, .look = look_extended, .interval = DRAIN_INTERVAL },
        { "decide",   .applies = may_stay, .look = decide_restart },
        { "arrivals", .applies = is_by_operator, .look = look_arrivals, .interval = DRAIN_INTERVAL, .leaves = NOT_BEGUN },
        { "order",    .act = send_order },
        { "stop",     .applies = is_stop, .look = look_drained, .interval = DRAIN_INTERVAL },
        { "move",     .look = look_drained, .interval = DRAIN_INTERVAL, .leaves = GOES_ON },
};
/* clang-format on */

const struct procedure drain_here = { "drain", "drain", STEPS(steps), .record = RECORD_NONE,
                                      .tell_end = run_tell_failure };

static void describe(struct plan *p, const json_t *status)
{
        json_auto_t *hazards = plan_fetch_hazards(p->c, &(struct hazard_order){ .verb = "drain" });
        json_auto_t *loss = hazards_to_accept(hazards);
        const json_t *service;
        size_t i;

        words_print(p->risk, sizeof(p->risk), "%s", loss ? json_string_value(loss) : "");
        json_array_foreach(value_at(status, "services"), i, service) {
                const char *name = text_at(service, "name");

                if (!is_at(service, "holder", text_at(status, "node")))
                        continue;
                if (hazards_drain_obstacle(service))
                        plan_step(p, "leave %s here: %s", name, hazards_drain_obstacle(service));
                else
                        plan_step(p, "switch %s over to the best standby", name);
        }
        if (is_at(status, "raft.leader", text_at(status, "node")))
                plan_step(p, "let another member lead the cluster");
}

static void describe_stop(struct plan *p, const json_t *status)
{
        json_auto_t *hazards = plan_fetch_hazards(p->c, &(struct hazard_order){ .verb = "stop" });
        const json_t *hazard;
        size_t i;

        (void)status;
        json_array_foreach(hazards, i, hazard)
                plan_step(p, "%s", text_at(hazard, "text"));
}

static enum ctl_exit run_dry(struct ctl *c)
{
        struct plan plan = { .c = c, .is_of_node = true };
        enum ctl_exit exit_status = plan_make(&plan,
                                              c->options.for_stop ? describe_stop : describe);

        return exit_status == CTL_YES ? plan_judge(&plan) : exit_status;
}

/* A member that does not answer must not hold the stop up. */
static json_t *fetch_hazards(struct ctl *c, const char *verb)
{
        ctl_answer_done(&c->status);
        ctl_ask_one(c, 0, &(struct ctl_question){ .path = "/v1/status", .timeout = ABSENCE_MAX },
                    &c->status);
        return plan_fetch_hazards(c, &(struct hazard_order){ .verb = verb });
}

/* Without consent the master keeps such a service, also if the member could not be asked here. */
static bool is_loss_accepted(const struct draining *d)
{
        struct ctl *c = d->c;
        json_auto_t *hazards = fetch_hazards(c, "drain");
        json_auto_t *loss = hazards_to_accept(hazards);
        const json_t *hazard;
        size_t i;

        /* "maintenance begin" has warned already. */
        json_array_foreach(hazards, i, hazard)
                if (is_at(hazard, "code", "earlier_order") && !c->options.json &&
                    !d->is_maintenance)
                        fprintf(stderr, "failoverctl: warning: %s\n", text_at(hazard, "text"));
        if (!loss)
                return true;
        if (c->options.yes && !c->options.json)
                fprintf(stderr, "failoverctl: warning: %s\n", json_string_value(loss));
        c->options.yes = ctl_is_confirmed(c, NULL, json_string_value(loss));
        return c->options.yes;
}

static void warn_of_shutdowns(struct ctl *c)
{
        json_auto_t *hazards = fetch_hazards(c, "stop");
        const json_t *hazard;
        size_t i;

        json_array_foreach(hazards, i, hazard)
                if (hazard_kind(hazard) <= HAZARD_OUTAGE)
                        fprintf(stderr, "failoverctl: warning: %s\n", text_at(hazard, "text"));
}

enum ctl_exit ctl_drain(struct ctl *c)
{
        struct draining d = { .c = c,
                              .began = ctl_now(),
                              .is_stop = c->options.for_stop,
                              .is_maintenance = c->options.n_arguments > 0 };
        struct manager_intent intent = { 0 };
        enum ctl_exit exit_status;
        int r = c->options.for_stop && !c->options.dry_run ? manager_ask(&intent) : 0;

        if (c->options.dry_run)
                return run_dry(c);
        if (r < 0) {
                fprintf(stderr,
                        "failoverctl: cannot ask the service manager whether this is a restart, so services stay "
                        "here: %s\n",
                        strerror(-r));
                return CTL_UNKNOWN;
        }
        if (c->options.for_stop && !intent.is_restart && getenv("MAINPID")) /* nor is it a crash */
                fallback_forbid();
        if (d.is_stop && !intent.is_restart && !intent.is_shutdown && !c->options.json)
                warn_of_shutdowns(c);
        if (!c->options.for_stop && !is_loss_accepted(&d))
                return CTL_REFUSED;
        if (!c->options.for_stop)
                d.began = ctl_now(); /* the operator may have taken time to answer */
        d.timeout = timeout_of(c, &intent);
        d.is_shutdown = intent.is_shutdown;
        d.may_stay = intent.is_restart;
        d.held = json_array();
        exit_status = procedure_run(c, &drain_here, &d);
        ctl_answer_done(&d.status);
        json_decref(d.held);
        if (d.is_shutdown)
                announce_shutdown();
        return exit_status;
}
