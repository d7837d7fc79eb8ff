/* drain: this machine gives away what it holds, for people and for the service manager. */
#include "daemon/failoverctl/machine/drain.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-daemon.h>

#include "daemon/executor/reading/fallback.h"
#include "daemon/failoverctl/ctl.h"
#include "daemon/failoverctl/machine/manager.h"
#include "daemon/failoverctl/orders/plan.h"
#include "daemon/problems/problems.h"
#include "election/base/words.h"

#define DRAIN_TIMEOUT (60 * USEC_PER_SEC)
#define DRAIN_TIMEOUT_MAX (3600 * USEC_PER_SEC)
#define SILENCE_MAX (2 * USEC_PER_SEC) /* of the member here: one that hangs stops nothing */
#define ABSENCE_MAX (500 * USEC_PER_MSEC) /* one that has died is started again at once */
#define RESPITE_WAIT_MAX (4 * USEC_PER_SEC)
#define FOLLOW_MAX (10 * USEC_PER_SEC) /* until the database here is a standby of the new master */
#define PROGRESS_INTERVAL (3 * USEC_PER_SEC)
#define POLL_INTERVAL (20 * USEC_PER_MSEC)

/* On a busy machine, a restart of failoverd takes longer than a shorter lease allows by itself. */
enum { RESTART_TTL_MIN_MSEC = 1000 };

struct draining {
        struct ctl *c;
        usec_t began;
        usec_t timeout; /* of all */
        usec_t shown; /* progress, last */
        int64_t number; /* of this drain */
        json_t *held; /* names of the services that were here, as an array */
        char only[CTL_SERVICE_LIST_SIZE]; /* the services to drain; empty: all */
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
                ctl_pause(POLL_INTERVAL);
        }
}

static void announce(struct ctl *c, const char *path)
{
        const struct ctl_question q = { .method = CTL_POST, .path = path, .timeout = ABSENCE_MAX };
        struct ctl_answer a;

        ctl_ask_one(c, 0, &q, &a);
        ctl_answer_done(&a);
}

void ctl_announce_restart(struct ctl *c)
{
        announce(c, "/v1/maintenance/restart");
}

static bool is_held(const json_t *service)
{
        const char *state = text_at(service, "state");

        return strcmp(state, "standby") != 0 && strcmp(state, "candidate") != 0;
}

static void note_held(struct draining *d, const json_t *answer)
{
        const json_t *service;
        size_t i;

        json_array_foreach(json_object_get(answer, "services"), i, service) {
                if (is_held(service))
                        (void)json_array_append_new(d->held,
                                                    json_string(text_at(service, "service")));
        }
}

static bool was_held(const struct draining *d, const json_t *service)
{
        const char *name = text_at(service, "service");
        const json_t *held;
        size_t i;

        json_array_foreach(d->held, i, held) {
                if (strcmp(json_string_value(held), name) == 0)
                        return true;
        }
        return false;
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

/* @since: when all was settled; 0: not yet. */
static bool is_done(const struct draining *d, const json_t *answer, usec_t *since)
{
        const json_t *service;
        size_t i;

        if (!bool_at(answer, "settled") || is_on_trial(d, answer)) {
                *since = 0;
                return false;
        }
        if (*since == 0)
                *since = ctl_now();
        if (d->is_shutdown || ctl_now() - *since > FOLLOW_MAX)
                return true;
        json_array_foreach(json_object_get(answer, "services"), i, service) {
                if (!has_followed(d, answer, service))
                        return false;
        }
        return true;
}

static void print_service(const struct draining *d, const json_t *answer, const json_t *service)
{
        const char *name = text_at(service, "service"), *stays = text_at(service, "stays");

        if (has_moved(answer, service)) {
                ctl_print_colored(d->c, stdout, CTL_GREEN, "%s", name);
                printf(" has moved to %s%s%s\n", text_at(service, "holder"),
                       has_text(service, "unreachable") ? ", but " : "",
                       text_at(service, "unreachable"));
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
        const json_t *service;
        size_t i;

        json_array_foreach(json_object_get(answer, "services"), i, service) {
                if (!was_held(d, service))
                        continue;
                if ((d->is_stop ? !is_closed(service) : !has_moved(answer, service)) ||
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

static enum ctl_exit follow(struct draining *d)
{
        usec_t settled = 0;

        d->shown = ctl_now();
        for (;;) {
                enum ctl_exit exit_status = CTL_TIMED_OUT;
                struct ctl_answer a;
                bool ends;

                ask_here(d, CTL_GET, "/v1/drain", &a);
                if (bool_at(a.body, "flushing") || awaits_trial(d, a.body))
                        extend(d);
                show_progress(d, a.body);
                ends = true;
                if (a.status != 200)
                        exit_status = ctl_complain(d->c, &a);
                else if (integer_at(a.body, "number") != d->number)
                        fputs("failoverctl: failoverd was restarted, or another drain has replaced this one\n",
                              stderr);
                else if (is_done(d, a.body, &settled))
                        exit_status = print_end(d, a.body);
                else if (elapsed(d) >= d->timeout)
                        fputs("failoverctl: timed out; see \"failoverctl status\" for the state of the services\n",
                              stderr);
                else
                        ends = false;
                ctl_answer_done(&a);
                if (ends)
                        return exit_status;
                ctl_pause(POLL_INTERVAL);
        }
}

static enum ctl_exit drain(struct draining *d)
{
        enum ctl_exit exit_status = CTL_YES;
        struct ctl_answer a;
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
        if (a.status == 202) {
                d->number = integer_at(a.body, "number");
                note_held(d, a.body);
        } else {
                exit_status = ctl_complain(d->c, &a);
        }
        ctl_answer_done(&a);
        if (!d->is_stop)
                ctl_on_interrupt(
                        "the drain goes on in the background.\nTo follow it, repeat the command.\n"
                        "To keep a service here, run \"failoverctl cancel\" before it shuts down");
        return exit_status == CTL_YES ? follow(d) : exit_status;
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

/* Replaces @status with the last one. Waiting costs nothing while the member answers and renews. */
static void secure_respite(const struct draining *d, struct ctl_answer *status)
{
        usec_t began = ctl_now();

        announce(d->c, "/v1/maintenance/restart?respite=true");
        while (lacks_respite(status->body) && ctl_now() - began < RESPITE_WAIT_MAX) {
                struct ctl_answer next;

                ctl_pause(POLL_INTERVAL);
                ask_here(d, CTL_GET, "/v1/status", &next);
                if (next.status != 200) {
                        ctl_answer_done(&next);
                        return;
                }
                ctl_answer_done(status);
                *status = next;
        }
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

/* Says what a restart does with the services, and returns whether they are to move. */
static bool plan_restart(struct draining *d)
{
        struct conf_complaint ignored;
        struct ctl_answer a;
        bool is_refused = d->c->is_config_refused ||
                          (d->c->conf && ctl_is_renamed(d->c->conf, &ignored));
        char fallback[PATH_MAX];
        bool has_short_lease;

        if (is_refused && !fallback_find(fallback)) {
                puts("failoverd would refuse to start with this configuration, so its services "
                     "are switched over first");
                return true;
        }
        /* A member that does not answer renews nothing, so the restart must not wait for it. */
        ctl_ask_one(d->c, 0,
                    &(struct ctl_question){
                            .method = CTL_GET, .path = "/v1/status", .timeout = ABSENCE_MAX },
                    &a);
        if (d->c->conf && !is_refused)
                ctl_list_abandoned(a.body, d->c->conf, d->only);
        if (has_text(a.body, "raft.leader"))
                secure_respite(d, &a);
        has_short_lease = ctl_restart_needs_drain(a.body);
        if (!has_short_lease)
                print_margins(a.body);
        ctl_answer_done(&a);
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
        return has_short_lease || d->is_stop;
}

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
static bool is_loss_accepted(struct ctl *c)
{
        json_auto_t *hazards = fetch_hazards(c, "drain");
        json_auto_t *loss = hazards_to_accept(hazards);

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
        struct draining d = { .c = c, .began = ctl_now(), .is_stop = c->options.for_stop };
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
        if (intent.is_restart && !plan_restart(&d))
                return CTL_YES;
        if (d.is_stop && !intent.is_restart && !intent.is_shutdown && !c->options.json)
                warn_of_shutdowns(c);
        if (!c->options.for_stop && !is_loss_accepted(c))
                return CTL_REFUSED;
        if (!c->options.for_stop)
                d.began = ctl_now(); /* the operator may have taken time to answer */
        d.timeout = timeout_of(c, &intent);
        d.is_shutdown = intent.is_shutdown;
        d.held = json_array();
        exit_status = drain(&d);
        json_decref(d.held);
        if (intent.is_shutdown)
                announce_shutdown();
        return exit_status;
}
