/* Measuring a drill's outage and loss, and judging them. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "daemon/failoverctl/drill/drill.h"
#include "daemon/problems/problems.h"

#define TIMEOUT_DEFAULT (600 * USEC_PER_SEC)
#define POLL_OUTAGE (20 * USEC_PER_MSEC)
#define POLL_RECOVERY (200 * USEC_PER_MSEC)

static usec_t elapsed(const struct drill *d)
{
        return ctl_now() - d->began;
}

static void show(const struct drill *d, const char *subject, const char *news)
{
        if (d->c->options.json)
                return;
        printf("%8.3f s  %s %s\n", (double)elapsed(d) / USEC_PER_SEC, subject, news);
        (void)fflush(stdout); /* for people who watch */
}

static bool is_here(const struct drill *d, const char *member)
{
        return member && strcmp(member, d->here) == 0;
}

/* A server that has diverged can seem to stream for a moment while it rejoins. */
static bool is_standby(const json_t *node)
{
        return bool_at(node, "streaming") && !problems_node_has(node, CONDITION_REJOINING);
}

/* The outage. */

static bool has_same_server(const struct drill_service *s, const json_t *service)
{
        return integer_at(service, "server_here.pid") == s->server_pid;
}

/* This node's health check passes for a while after the fault, though it serves nobody. */
static const char *find_master(struct drill *d, const struct drill_service *s,
                               const json_t *service)
{
        bool is_down = d->fault == DRILL_CRASH ? !service || has_same_server(s, service)
                                               : d->filter != NULL;

        for (size_t i = 0; i < s->conf->n_members; i++) {
                const char *member = conf_member_by_id(d->c->conf, s->conf->members[i])->name;

                if (!(is_down && is_here(d, member)) && drill_ask_health(d, s, member) == 200)
                        return member;
        }
        return NULL;
}

/* The health check passes while commits still wait. Custom agents make no test commits. */
static bool commits_wait(const struct drill_service *s, const json_t *service)
{
        const json_t *node;
        unsigned n = 0;
        size_t i;

        json_array_foreach(json_object_get(service, "nodes"), i, node)
                n += is_standby(node) && is_at(node, "upstream", s->master);
        return (s->conf->replication == CONF_STRICT && n < s->conf->sync_standbys.number) ||
               bool_at(ctl_node_in(service, s->master), "awaits_commit");
}

/* After a blip the master can still be suspended, so the first answer does not settle it. */
static void look_at(struct drill *d, struct drill_service *s, const json_t *service)
{
        if (!s->master || (d->fault == DRILL_BLIP && drill_ask_health(d, s, s->master) == 503)) {
                s->master = find_master(d, s, service);
                s->outage = 0;
        }
        if (s->master && s->outage == 0 && !commits_wait(s, service)) {
                char news[NAME_SIZE + 16];

                s->outage = elapsed(d);
                (void)snprintf(news, sizeof(news), "is served by %s", s->master);
                show(d, s->conf->name, news);
        }
}

/* Returns whether all services are served. */
static bool look(struct drill *d, const json_t *status)
{
        bool have_masters = true, are_served = true;

        for (size_t i = 0; i < d->n_services; i++) {
                struct drill_service *s = &d->services[i];

                look_at(d, s, ctl_service_in(status, s->conf->name));
                have_masters &= s->master != NULL;
                are_served &= s->outage > 0;
        }
        if (d->filter && (have_masters || elapsed(d) >= d->length)) {
                drill_end_fault(d);
                show(d, d->here, "is no longer cut off");
        }
        return are_served;
}

/* The recovery. */

/* A status can be older than the fault, so it must show a new lease, or one renewed since. */
static bool has_recovered(struct drill *d, const struct drill_service *s, const json_t *service)
{
        const json_t *node = ctl_node_in(service, d->here);
        bool is_renewed = d->fault == DRILL_CRASH || elapsed(d) > d->length + s->ttl;

        if (is_here(d, s->master) ? !is_renewed : integer_at(service, "epoch") == s->epoch)
                return drill_fail(d, "the lease of %s has not settled", s->conf->name);
        if (s->conf->database && !is_here(d, text_at(service, "holder")) && !is_standby(node))
                return drill_fail(d, "%s has not rejoined %s", d->here, s->conf->name);
        if (!bool_at(service, "can_failover.possible"))
                return drill_fail(d, "%s could not fail over again", s->conf->name);
        return true;
}

/* The old master counts its loss before it rejoins, but the event may wait for the store. */
static bool is_over(struct drill *d, const json_t *status)
{
        if (!drill_is_well(d, status))
                return false;
        for (size_t i = 0; i < d->n_services; i++)
                if (!has_recovered(d, &d->services[i],
                                   ctl_service_in(status, d->services[i].conf->name)))
                        return false;
        return !bool_at(status, "history_pending") ||
               drill_fail(d, "%s has not written all its events to the history", d->here);
}

/* The loss. */

/* Reads what clock_print_wall() prints; 0 if there is no such key. */
static uint64_t wall_at(const json_t *o, const char *key)
{
        struct tm tm = { 0 };
        const char *msec = strptime(text_at(o, key), "%Y-%m-%dT%H:%M:%S.", &tm);

        if (!msec)
                return 0;
        return (uint64_t)timegm(&tm) * USEC_PER_SEC + strtoul(msec, NULL, 10) * USEC_PER_MSEC;
}

static void count_loss(struct drill *d, struct drill_service *s)
{
        char url[CTL_URL_SIZE];
        const json_t *event;
        struct ctl_answer a;
        size_t i;

        (void)snprintf(url, sizeof(url), "/v1/services/%s/history", s->conf->name);
        ctl_ask_one(d->c, 0, &(struct ctl_question){ .path = url }, &a);
        s->is_counted = ctl_is_good(&a);
        json_array_foreach(json_object_get(a.body, "events"), i, event) {
                const json_t *loss = json_object_get(event, "details");

                if (!is_at(event, "kind", "lost") || !is_here(d, text_at(event, "node")) ||
                    wall_at(event, "at") < d->began_wall)
                        continue;
                s->is_counted &= loss && !has_value(loss, "incomplete");
                s->n_lost += integer_at(loss, "transactions");
                s->lost_span += wall_at(loss, "last") - wall_at(loss, "first");
        }
        ctl_answer_done(&a);
}

/* The verdict. */

static bool has_passed(struct drill *d, const struct drill_service *s, const json_t *service)
{
        const char *name = s->conf->name;
        bool must_move = d->fault == DRILL_ISOLATE ||
                         (d->fault == DRILL_CRASH && !s->restarts_in_place);

        if (integer_at(service, "two_masters.count") > s->n_splits)
                return drill_fail(d, "%s may have had two masters", name);
        if (must_move && is_here(d, s->master))
                return drill_fail(d, "no other node took over %s", name);
        if (d->fault == DRILL_BLIP && (!is_here(d, s->master) || !has_same_server(s, service)))
                return drill_fail(d, "the master of %s did not survive the blip", name);
        if (s->conf->database && !s->is_counted)
                return drill_fail(d, "the loss of %s could not be counted exactly", name);
        if (!s->is_synchronous && s->lost_span > d->c->options.accepted_loss)
                return drill_fail(d, "%s lost more than you accepted", name);
        return true;
}

static bool judge(struct drill *d, const json_t *status)
{
        show(d, "the cluster", "is well again");
        for (size_t i = 0; i < d->n_services; i++)
                if (d->services[i].conf->database)
                        count_loss(d, &d->services[i]);
        for (size_t i = 0; i < d->n_services; i++)
                if (!has_passed(d, &d->services[i],
                                ctl_service_in(status, d->services[i].conf->name)))
                        return false;
        d->text[0] = '\0';
        return true;
}

enum step_state drill_watch(struct run *r)
{
        struct drill *d = r->userdata;
        usec_t timeout = d->c->options.timeout ? d->c->options.timeout : TIMEOUT_DEFAULT;
        json_auto_t *status = NULL;
        bool are_served;

        if (!r->is_begun)
                show(d, d->here,
                     d->fault == DRILL_CRASH ? "has lost its database server" : "is cut off");
        if (ctl_is_woken(d->c))
                return run_end_told(r, CTL_NO);
        status = drill_status(d);
        are_served = look(d, status);
        if (!are_served)
                (void)drill_fail(d, "the outage has not ended; see \"failoverctl status\"");
        else if (is_over(d, status))
                return run_end_told(r, judge(d, status) ? CTL_YES : CTL_NO);
        r->waiting.interval = are_served ? POLL_RECOVERY : POLL_OUTAGE;
        return elapsed(d) >= timeout ? run_end_told(r, CTL_TIMED_OUT) : STEP_WAITS;
}
