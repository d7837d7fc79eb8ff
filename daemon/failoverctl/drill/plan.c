/* Whether a drill is safe now, and what it will hit. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/failoverctl/drill/drill.h"
#include "daemon/problems/problems.h"

#define SILENCE_MAX USEC_PER_SEC
#define TTL_MAX_MSEC 3600000 /* of the option ttl */
#define ELECTION_ALLOWANCE (5 * USEC_PER_SEC) /* of an isolation, beyond two TTLs */

bool drill_fail(struct drill *d, const char *format, ...)
{
        va_list arguments;

        va_start(arguments, format);
        (void)vsnprintf(d->text, sizeof(d->text), format, arguments);
        va_end(arguments);
        return false;
}

/* Asking. */

json_t *drill_status(struct drill *d)
{
        json_t *status = NULL;
        struct ctl_answer a;

        ctl_ask_one(d->c, 0, &(struct ctl_question){ .path = "/v1/status" }, &a);
        if (ctl_is_good(&a))
                status = json_incref(a.body);
        ctl_answer_done(&a);
        return status;
}

bool drill_is_well(struct drill *d, const json_t *status)
{
        const json_t *problems = json_object_get(status, "problems"), *problem;
        size_t i;

        if (!problems)
                return drill_fail(d, "failoverd does not answer on %s", d->here);
        json_array_foreach(problems, i, problem) {
                /* These can last in a healthy cluster, and drills cause the last one. */
                if (problem_severity(problem) == PROBLEM_NOTICE &&
                    (problem_is(problem, PROBLEM_EVIDENCE_UNPROVED) ||
                     problem_is(problem, PROBLEM_DATABASE_NOTE) ||
                     problem_is(problem, PROBLEM_REPEATED_CRASHES)))
                        continue;
                return drill_fail(d, "the cluster is not well: %s [%s]; see \"failoverctl status\"",
                                  text_at(problem, "text"), text_at(problem, "code"));
        }
        return true;
}

static void ask_member(struct drill *d, const char *member, const struct ctl_question *q,
                       struct ctl_answer *ret)
{
        *ret = (struct ctl_answer){ 0 };
        for (size_t i = 0; i < d->c->n_endpoints; i++)
                if (strcmp(d->c->endpoints[i].name, member) == 0) {
                        ctl_ask_one(d->c, i, q, ret);
                        return;
                }
}

int drill_ask_health(struct drill *d, const struct drill_service *s, const char *member)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char url[CTL_URL_SIZE];

        (void)snprintf(url, sizeof(url), "/v1/services/%s/primary", s->conf->name);
        ask_member(d, member, &(struct ctl_question){ .path = url, .silence_max = SILENCE_MAX },
                   &a);
        return a.status;
}

/* The checks of a service whose master is here. */

static bool is_supported(struct drill *d, const struct drill_service *s, const json_t *service)
{
        const struct conf_database *database = s->conf->database;

        if (bool_at(service, "standby_cluster") || (database && !conf_database_is_ours(database)))
                return drill_fail(d,
                                  "%s is a standby cluster or has an agent block, so a drill could "
                                  "not count its loss",
                                  s->conf->name);
        if (d->fault == DRILL_CRASH && !database)
                return drill_fail(d, "%s has no database that failoverd runs; use isolate or blip",
                                  s->conf->name);
        return true;
}

static bool can_fail_over(struct drill *d, const struct drill_service *s, const json_t *service)
{
        const json_t *readiness = json_object_get(service, "can_failover");
        const char *name = s->conf->name;

        if (!bool_at(readiness, "possible") || has_value(readiness, "code"))
                return drill_fail(d, "%s could not fail over: %s; see \"failoverctl why-not %s\"",
                                  name, text_at(readiness, "reason"), name);
        if (has_value(service, "order"))
                return drill_fail(d, "%s is switching over; wait until that has ended", name);
        return true;
}

/* This machine's fence device, if the member with @status has one for it, or has heard of one. */
static const json_t *device_in(const struct drill *d, const json_t *status)
{
        return json_object_get(find_by(json_object_get(status, "members"), "name", d->here),
                               "fence");
}

/* A successor follows its own configuration. @status is the local one. */
static bool is_spared_by(struct drill *d, const struct drill_service *s, const char *member,
                         const json_t *status)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        const json_t *service;
        const char *policy;

        ask_member(d, member, &(struct ctl_question){ .path = "/v1/status" }, &a);
        service = ctl_service_in(a.body, s->conf->name);
        if (!ctl_is_good(&a) || !service)
                return !device_in(d, status) ||
                       drill_fail(d,
                                  "cannot read the fencing policy of %s on %s; check its API port, "
                                  "and your credentials",
                                  s->conf->name, member);
        policy = text_at(service, "fencing.policy");
        if (!json_is_string(json_object_get(device_in(d, a.body), "agent")) ||
            strcmp(policy, "off") == 0 ||
            (d->fault == DRILL_CRASH && strcmp(policy, "always") != 0))
                return true;
        return drill_fail(d,
                          "in a failover of %s, %s would power off %s, and the drill with it; set "
                          "\"fencing = %s\" on all nodes for the drill",
                          s->conf->name, member, d->here,
                          d->fault == DRILL_CRASH ? "unverified" : "off");
}

static bool stays_powered(struct drill *d, const struct drill_service *s, const json_t *status)
{
        for (size_t i = 0; i < s->conf->n_members; i++) {
                const char *member = conf_member_by_id(d->c->conf, s->conf->members[i])->name;

                if (strcmp(member, d->here) != 0 && !is_spared_by(d, s, member, status))
                        return false;
        }
        return true;
}

/* The lag is as old as the last report. During an isolation, local clients commit until the lease ends. */
static bool loses_little(struct drill *d, const struct drill_service *s, const json_t *service)
{
        const json_t *loss = json_object_get(service, "possible_loss");
        usec_t risk = (usec_t)integer_at(loss, "ms") * USEC_PER_MSEC;

        if (!s->conf->database || s->is_synchronous)
                return true;
        if (!has_value(loss, "ms"))
                return drill_fail(d, "the lag of %s is not known; see \"failoverctl why-not %s\"",
                                  s->conf->name, s->conf->name);
        risk += d->fault == DRILL_CRASH ? s->conf->renew + s->conf->database->health_interval
                                        : s->ttl;
        if (risk <= d->c->options.accepted_loss)
                return true;
        return drill_fail(d,
                          "%s could lose the acknowledged commits of the last %.1f s; use "
                          "synchronous replication, or allow that with --accept-loss %us",
                          s->conf->name, (double)risk / USEC_PER_SEC,
                          (unsigned)(risk / USEC_PER_SEC) + 1);
}

static bool can_be_watched(struct drill *d, const struct drill_service *s)
{
        for (size_t i = 0; i < s->conf->n_members; i++) {
                const char *member = conf_member_by_id(d->c->conf, s->conf->members[i])->name;

                if (drill_ask_health(d, s, member) != (strcmp(member, d->here) == 0 ? 200 : 503))
                        return drill_fail(d,
                                          "the health check of %s on %s does not answer as it "
                                          "should; check its API port, and your credentials",
                                          s->conf->name, member);
        }
        return true;
}

/* The variable is "CLIENT PORT SERVER PORT". sudo removes it, so the plan warns too. */
static bool keeps_login(struct drill *d, const struct drill_service *s)
{
        const char *connection = getenv("SSH_CONNECTION");
        struct address server;
        char text[64];

        if (!connection || sscanf(connection, "%*s %*s %63s", text) != 1 ||
            address_parse(text, &server) < 0)
                return true;
        for (size_t i = 0; i < s->conf->n_vips; i++)
                if (address_equal(&s->conf->vips[i]->address, &server))
                        return drill_fail(d,
                                          "you are logged in through the virtual IP %s; log in "
                                          "through the address of %s",
                                          text, d->here);
        return true;
}

static bool has_service(const struct drill *d, const struct conf_service *conf)
{
        for (size_t i = 0; i < d->n_services; i++)
                if (d->services[i].conf == conf)
                        return true;
        return false;
}

/*
 * The status comes from an unprivileged process. If no service is repeated, the configuration bounds
 * the number of services and of their addresses. The TTL sets the length of an isolation.
 */
static bool is_plausible(struct drill *d, const struct conf_service *conf, const json_t *service)
{
        int64_t ttl_msec = integer_at(service, "ttl_ms");

        if (has_service(d, conf) || d->n_services == SERVICES_MAX)
                return drill_fail(d, "the status lists %s more than once", conf->name);
        if (ttl_msec <= 0 || ttl_msec > TTL_MAX_MSEC)
                return drill_fail(d, "the status has an invalid TTL for %s", conf->name);
        return true;
}

static bool add_service(struct drill *d, const struct conf_service *conf, const json_t *status)
{
        const json_t *service = ctl_service_in(status, conf->name);
        const json_t *server = json_object_get(service, "server_here");
        struct drill_service *s;

        if (!is_plausible(d, conf, service))
                return false;
        s = &d->services[d->n_services++];
        *s = (struct drill_service){
                .conf = conf,
                .epoch = integer_at(service, "epoch"),
                .ttl = (usec_t)integer_at(service, "ttl_ms") * USEC_PER_MSEC,
                .is_synchronous = bool_at(service, "possible_loss.promised"),
                .restarts_in_place = problems_restarts_in_place(service),
                .server_pid = integer_at(server, "pid"),
                .server_start = integer_at(server, "start"),
                .n_splits = integer_at(service, "two_masters.count"),
        };
        return is_supported(d, s, service) && can_fail_over(d, s, service) &&
               stays_powered(d, s, status) && loses_little(d, s, service) && keeps_login(d, s) &&
               can_be_watched(d, s);
}

/* The plan. */

/*
 * An isolation must move every service, and a blip none. TCP's backoff can double the length of a
 * blip.
 */
static usec_t length_of(const struct drill *d)
{
        usec_t shortest = UINT64_MAX, longest = 0;

        for (size_t i = 0; i < d->n_services; i++) {
                usec_t ttl = d->services[i].ttl;

                shortest = ttl < shortest ? ttl : shortest;
                longest = ttl > longest ? ttl : longest;
        }
        return d->fault == DRILL_BLIP ? shortest / 4 : 2 * longest + ELECTION_ALLOWANCE;
}

static void tell_of_master(const struct drill *d, const struct drill_service *s, FILE *plan)
{
        const char *fate = "fails over";

        if (d->fault == DRILL_BLIP)
                fate = "stalls, and should not fail over";
        else if (d->fault == DRILL_CRASH && s->restarts_in_place)
                fate = "is restarted, or fails over";
        fprintf(plan, "  %s %s%s\n", s->conf->name, fate,
                s->conf->database && !s->is_synchronous ? "; acknowledged commits can be lost"
                                                        : "");
}

static void tell_of_other(const struct drill *d, const struct conf_service *conf, FILE *plan)
{
        if (has_service(d, conf))
                return;
        if (strcmp(conf->reads_from, d->name) == 0)
                fprintf(plan, "  %s, the address for its readers, can move\n", conf->name);
        else if (d->fault != DRILL_CRASH && conf_service_has_member(conf, d->c->conf->self))
                fprintf(plan, "  %s is without its standby %s meanwhile%s\n", conf->name, d->here,
                        conf->replication != CONF_ASYNC ? "; its commits can wait" : "");
}

static void tell(const struct drill *d, FILE *plan)
{
        char length[32];

        if (d->fault == DRILL_CRASH)
                fprintf(plan, "This kills the database server of %s on %s.\n", d->name, d->here);
        else
                fprintf(plan, "This cuts %s off from the cluster and from its clients for %s%s.\n",
                        d->here, d->fault == DRILL_ISOLATE ? "at most " : "",
                        ctl_print_msec((int64_t)(d->length / USEC_PER_MSEC), length));
        for (size_t i = 0; i < d->n_services; i++)
                tell_of_master(d, &d->services[i], plan);
        for (size_t i = 0; i < d->c->conf->n_services; i++)
                tell_of_other(d, d->c->conf->services[i], plan);
        fputs("A login through a virtual or elastic IP ends when that address moves.\n", plan);
}

static bool is_master_here(struct drill *d, const json_t *service)
{
        if (!is_at(service, "holder", d->here))
                return drill_fail(d, "%s is not the master of %s; run the drill on %s", d->here,
                                  d->name,
                                  has_value(service, "holder") ? text_at(service, "holder")
                                                               : "the master, once there is one");
        if (bool_at(service, "paused"))
                return drill_fail(d, "%s is paused; run \"failoverctl resume %s\" first", d->name,
                                  d->name);
        return true;
}

bool drill_plan(struct drill *d, FILE *plan)
{
        json_auto_t *status = drill_status(d);
        const json_t *service;
        size_t i;

        if ((status && !is_master_here(d, ctl_service_in(status, d->name))) ||
            !drill_is_well(d, status))
                return false;
        d->n_services = 0;
        json_array_foreach(json_object_get(status, "services"), i, service) {
                const char *name = text_at(service, "name");
                const struct conf_service *conf = conf_service_by_name(d->c->conf, name);

                if (!conf)
                        return drill_fail(d, "%s is running, but not in the configuration", name);
                if (!is_at(service, "holder", d->here) ||
                    (d->fault == DRILL_CRASH && strcmp(name, d->name) != 0))
                        continue;
                if (!add_service(d, conf, status))
                        return false;
        }
        d->length = length_of(d);
        tell(d, plan);
        return true;
}
