/* Each check has one look under way at most, and one timer: for its limit, then for the next one. */
#include "daemon/checks/checks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "daemon/base/entropy.h"
#include "daemon/base/journal.h"
#include "daemon/base/message-bytes.h"
#include "daemon/checks/internal.h"
#include "election/base/charset.h"
#include "election/base/memory.h"
#include "system/clock.h"
#include "system/loop.h"

/* Behind its timeout a look is ended, and says so. One that hangs in the kernel does not. */
#define STUCK_AFTER (2 * USEC_PER_SEC)
#define UNKNOWN_TOLD_EVERY (600 * USEC_PER_SEC)
#define HOOKS_PROBED_EVERY (5 * USEC_PER_SEC)

struct check {
        struct checks *all;
        struct counter counter;
        struct perfdata perfdata; /* of the last result */
        struct loop_timer timer;
        uint64_t look; /* the id of the one under way; 0: none */
        struct instant began;
        struct instant failing_since; /* the end of the first bad look in a row; or NEVER */
        bool is_void; /* it was begun in another role */
        struct event *probe; /* waits for the result of a built-in one */
        struct instant quiet_until; /* the journal has heard that it does not vote */
};

struct checks {
        struct checks_config config;
        const struct conf_service *service;
        enum failover_state state;
        struct check *list[CONF_CHECKS_MAX];
        size_t n;
        uint64_t last_look;
        struct loop_timer sum; /* comes when a counter has changed */
        struct failover_findings told;
        char hook_problem[FAILOVER_REASON_SIZE]; /* of one that is being retried */
        char hook_failures[CONF_HOOKS_MAX][FAILOVER_REASON_SIZE]; /* of those that are not */
        struct result hook_programs; /* see probe_start_hooks() */
        struct loop_timer hooks_timer;
        struct event *hooks_probe;
};

static bool applies(const struct check *c, enum failover_state state)
{
        if (c->counter.conf->when == CONF_WHEN_MASTER)
                return state == FAILOVER_MASTER;
        return c->counter.conf->when == CONF_WHEN_ALWAYS || failover_stands_by(state);
}

/*
 * A standby's check may fail because the master has died, and red would then prevent the failover.
 * So the deciding result counts only if the master has outlived the first bad one.
 */
static bool may_be_masters_fault(const struct check *c)
{
        const struct checks_config *config = &c->all->config;

        return !c->counter.is_red && c->counter.n_bad + 1 >= c->counter.conf->fall &&
               !instant_reached(c->failing_since,
                                config->master_seen(config->service, config->userdata));
}

/*
 * While we open or close the service ourselves, it is no news that it does not answer. Nor is it
 * that a standby does not replicate when there is no master.
 */
static bool is_excused(const struct check *c)
{
        enum failover_state state = c->all->state;

        if (c->counter.conf->when == CONF_WHEN_STANDBY)
                return state != FAILOVER_STANDBY || may_be_masters_fault(c);
        return state != FAILOVER_MASTER && !failover_stands_by(state);
}

/* Results. */

/* Or an empty text. */
static const char *first_hook_problem(const struct checks *all)
{
        const char *problem = all->hook_problem;

        for (size_t i = 0; i < CONF_HOOKS_MAX && !problem[0]; i++)
                problem = all->hook_failures[i];
        return problem;
}

static struct failover_checks sum_in(const struct checks *all, enum failover_state state)
{
        const struct counter *list[CONF_CHECKS_MAX] = { 0 };
        const char *hook_problem = first_hook_problem(all);
        struct failover_checks sum;
        size_t n = 0;

        for (size_t i = 0; i < all->n; i++)
                if (applies(all->list[i], state))
                        list[n++] = &all->list[i]->counter;
        sum = counter_sum(list, n);
        if (sum.color == FAILOVER_RED) {
                /* A failed check says more than a failed hook. */
        } else if (all->hook_programs.status != RESULT_OK) {
                (void)snprintf(sum.problem, sizeof(sum.problem), "%s", all->hook_programs.text);
                sum.conditions = CONDITION_HOOK_FAILED | CONDITION_HOOK_UNUSABLE;
                if (all->hook_programs.status == RESULT_CRITICAL)
                        sum.conditions |= CONDITION_PROMOTION_WOULD_FAIL;
        } else if (hook_problem[0]) {
                memcpy(sum.problem, hook_problem, sizeof(sum.problem));
                sum.conditions = CONDITION_HOOK_FAILED;
        }
        charset_make_plain(sum.problem); /* reports and reasons cut it at any byte */
        return sum;
}

static bool same_sum(const struct failover_checks *a, const struct failover_checks *b)
{
        return a->color == b->color && a->conditions == b->conditions &&
               strcmp(a->problem, b->problem) == 0;
}

static void on_sum(void *userdata)
{
        struct checks *all = userdata;
        const struct failover_findings now = { .as_master = sum_in(all, FAILOVER_MASTER),
                                               .as_standby = sum_in(all, FAILOVER_STANDBY) };

        if (same_sum(&now.as_master, &all->told.as_master) &&
            same_sum(&now.as_standby, &all->told.as_standby))
                return;
        all->told = now;
        all->config.changed(all->config.service, &now, all->config.userdata);
}

static void tell(const struct check *c, int priority, const char *what)
{
        const struct counter *t = &c->counter;

        log_event(&(struct log_fields){ .priority = priority, .service = c->all->service->name },
                  "check %s %s%s%s", t->conf->name, what, t->last.text[0] ? ": " : "",
                  t->last.text);
}

static void record_turn(const struct check *c)
{
        const struct counter *t = &c->counter;
        const struct result words = result_of(t->last.status, "%s is %s%s%s", t->conf->name,
                                              failover_color_name(counter_color(t)),
                                              t->last.text[0] ? ": " : "", t->last.text);

        c->all->config.turned(c->all->service->name, words.text, c->all->config.userdata);
}

static void count(struct check *c, struct result result)
{
        enum failover_color before = counter_color(&c->counter);

        if (c->is_void)
                return;
        c->perfdata.n = 0;
        if ((result.status == RESULT_UNKNOWN && c->counter.conf->unknown_is_bad) ||
            (result.status != RESULT_OK && c->counter.conf->script[0]))
                result.status = RESULT_CRITICAL;
        if (counter_is_bad(&c->counter, &result) && c->failing_since.usec == INSTANT_NEVER.usec)
                c->failing_since = clock_now();
        else if (!counter_is_bad(&c->counter, &result) && result.status != RESULT_UNKNOWN)
                c->failing_since = INSTANT_NEVER;
        counter_add(&c->counter, &result, is_excused(c));
        if (counter_color(&c->counter) != before)
                tell(c, c->counter.is_red ? LOG_WARNING : LOG_INFO,
                     c->counter.is_red ? "is red" : "is green");
        if (c->counter.is_red != (before == FAILOVER_RED))
                record_turn(c);
        if (result.status == RESULT_UNKNOWN && instant_reached(c->quiet_until, c->began)) {
                tell(c, LOG_WARNING, "gave no usable result");
                c->quiet_until = instant_after(c->began, UNKNOWN_TOLD_EVERY);
        }
        loop_timer_trigger(&c->all->sum);
}

static void end_look(struct check *c, struct result result)
{
        count(c, result);
        c->look = 0;
        loop_timer_start(
                &c->timer,
                instant_until(instant_after(c->began, c->counter.conf->interval), clock_now()));
}

/* Looks. */

static void close_probe(struct event *probe)
{
        int fd;

        if (!probe)
                return;
        fd = event_get_fd(probe);
        event_free(probe);
        (void)close(fd); /* only read from */
}

static void on_probed(evutil_socket_t fd, short what, void *userdata)
{
        struct check *c = userdata;
        struct result result;

        (void)what;
        if (read(fd, &result, sizeof(result)) != (ssize_t)sizeof(result))
                result = result_of(RESULT_UNKNOWN, "its result was lost");
        close_probe(TAKE_PTR(c->probe));
        end_look(c, result);
}

static int start_probe(struct check *c)
{
        int fd = probe_start(c->counter.conf);

        if (fd < 0)
                return fd;
        c->probe = event_new(c->all->config.base, fd, EV_READ, on_probed, c);
        (void)event_add(c->probe, NULL); /* fails only without memory */
        return 0;
}

static int start_plugin(const struct check *c)
{
        const struct checks *all = c->all;
        const struct conf *conf = all->config.conf;
        json_t *variables = json_pack(
                "{s:s, s:s, s:s, s:s}", "FAILOVER_SERVICE", all->service->name, "FAILOVER_ROLE",
                all->state == FAILOVER_MASTER ? "master" : "standby", "FAILOVER_SELF",
                conf->node.name, "FAILOVER_CLUSTER", conf->cluster.name);

        return link_send(all->config.executor,
                         json_pack("{s:s, s:s, s:s, s:I, s:o}", "type", "check", "service",
                                   all->service->name, "check", c->counter.conf->name, "id",
                                   (json_int_t)c->look, "environment", variables));
}

static void end_plugin(struct check *c, const json_t *message)
{
        const char *reason = message_get_string(message, "reason");
        struct plugin_end end = {
                .status = (int)json_integer_value(json_object_get(message, "status")),
                .reason = reason ? reason : "",
                .has_only_errors = message_is_true(message, "only_errors"),
        };
        struct buffer output = { 0 };

        (void)message_get_bytes(message, "output", &output); /* or it is empty */
        end.output = (const char *)output.bytes;
        end.n_output = output.n;
        end_look(c, result_of_plugin(&end));
        buffer_put_u8(&output, '\0');
        if (c->counter.conf->plugin[0] && !c->is_void && end.status >= 0 && !end.has_only_errors)
                perfdata_parse((const char *)output.bytes, &c->perfdata);
        buffer_done(&output);
}

void checks_answered(struct checks *all, const json_t *message)
{
        uint64_t id;

        if (!message_get_u64(message, "id", &id))
                return;
        for (size_t i = 0; i < all->n; i++)
                if (all->list[i]->look == id)
                        end_plugin(all->list[i], message);
}

void checks_retrying(struct checks *all, const json_t *message)
{
        const char *service = message_get_string(message, "service");
        const char *reason = message_get_string(message, "reason");

        if (!service || !reason || strcmp(service, all->service->name) != 0)
                return;
        (void)snprintf(all->hook_problem, sizeof(all->hook_problem), "%s%s", reason,
                       reason[0] ? "; it is being retried" : ""); /* may be cut */
        loop_timer_trigger(&all->sum);
}

void checks_hook_ended(struct checks *all, size_t hook, const char *failure)
{
        char *text = all->hook_failures[hook];

        text[0] = '\0';
        if (failure)
                (void)snprintf(text, FAILOVER_REASON_SIZE, "%s",
                               result_of(RESULT_CRITICAL, "hook %s", failure).text);
        loop_timer_trigger(&all->sum);
}

void checks_forget_hooks(struct checks *all)
{
        memset(all->hook_failures, 0, sizeof(all->hook_failures));
        loop_timer_trigger(&all->sum);
}

static void on_hooks_probed(evutil_socket_t fd, short what, void *userdata)
{
        struct checks *all = userdata;
        struct result result;

        (void)what;
        if (read(fd, &result, sizeof(result)) == (ssize_t)sizeof(result))
                all->hook_programs = result;
        close_probe(TAKE_PTR(all->hooks_probe));
        loop_timer_start(&all->hooks_timer, HOOKS_PROBED_EVERY);
        loop_timer_trigger(&all->sum);
}

static void on_hooks_timer(void *userdata)
{
        struct checks *all = userdata;
        int probe = probe_start_hooks(all->service);

        if (probe < 0) {
                loop_timer_start(&all->hooks_timer, HOOKS_PROBED_EVERY);
                return;
        }
        all->hooks_probe = event_new(all->config.base, probe, EV_READ, on_hooks_probed, all);
        (void)event_add(all->hooks_probe, NULL); /* fails only without memory */
}

static void begin_look(struct check *c)
{
        int r;

        c->look = ++c->all->last_look;
        c->began = clock_now();
        c->is_void = false;
        r = conf_check_command(c->counter.conf)[0] ? start_plugin(c) : start_probe(c);
        if (r < 0)
                end_look(c, result_of(RESULT_UNKNOWN, "cannot start it: %s", strerror(-r)));
        else
                loop_timer_start(&c->timer, c->counter.conf->timeout + STUCK_AFTER);
}

static void on_timer(void *userdata)
{
        struct check *c = userdata;

        if (c->look != 0) {
                count(c, result_of(RESULT_UNKNOWN, "it hangs and cannot be killed"));
                loop_timer_start(&c->timer, c->counter.conf->interval);
        } else if (applies(c, c->all->state)) {
                begin_look(c);
        }
}

void checks_moved(struct checks *all, enum failover_state state)
{
        for (size_t i = 0; i < all->n; i++) {
                struct check *c = all->list[i];

                if (applies(c, state) == applies(c, all->state))
                        continue;
                c->counter = (struct counter){ .conf = c->counter.conf };
                c->perfdata.n = 0;
                c->failing_since = INSTANT_NEVER;
                c->is_void = true;
                if (c->look == 0)
                        loop_timer_start(&c->timer, 0);
                loop_timer_trigger(&all->sum);
        }
        all->state = state;
}

/* NULL if there are none. */
static json_t *values_json(const struct perfdata *p)
{
        json_t *list = p->n > 0 ? json_array() : NULL;

        for (const struct perfdata_value *v = p->values; v < p->values + p->n; v++)
                (void)json_array_append_new(list, json_pack("{s:s, s:f, s:s}", "label", v->label,
                                                            "value", v->number, "unit", v->unit));
        return list;
}

json_t *checks_json(const struct checks *all)
{
        json_t *list = json_array();

        for (size_t i = 0; i < all->n; i++) {
                const struct counter *t = &all->list[i]->counter;
                enum failover_color color = applies(all->list[i], all->state) ? counter_color(t)
                                                                              : FAILOVER_UNCHECKED;
                const char *result = t->has_result ? result_status_name(t->last.status) : NULL;

                (void)json_array_append_new(list, json_pack("{s:s, s:s, s:s?, s:s, s:o*}", "name",
                                                            t->conf->name, "state",
                                                            failover_color_name(color), "result",
                                                            result, "text", t->last.text, "values",
                                                            values_json(&all->list[i]->perfdata)));
        }
        return list;
}

/* Life. */

static bool same_subject(const struct conf_check *a, const struct conf_check *b)
{
        return strcmp(a->name, b->name) == 0 && a->when == b->when &&
               strcmp(a->plugin, b->plugin) == 0 && strcmp(a->tcp, b->tcp) == 0 &&
               strcmp(a->http, b->http) == 0 && strcmp(a->file, b->file) == 0 &&
               strcmp(a->unit, b->unit) == 0 && strcmp(a->script, b->script) == 0 &&
               strcmp(a->process, b->process) == 0 && strcmp(a->interface, b->interface) == 0;
}

/* The check for @conf, taken out of the list, or a new one. */
static struct check *take_check(struct checks *all, const struct conf_check *conf)
{
        struct check *c;

        for (size_t i = 0; i < all->n; i++)
                if (all->list[i] && same_subject(all->list[i]->counter.conf, conf))
                        return TAKE_PTR(all->list[i]);
        c = must_alloc(1, sizeof(*c));
        c->all = all;
        loop_timer_init(&c->timer, all->config.base, on_timer, c);
        return c;
}

static void free_list(struct checks *all)
{
        for (size_t i = 0; i < all->n; i++) {
                struct check *c = all->list[i];

                if (!c)
                        continue;
                close_probe(c->probe);
                loop_timer_done(&c->timer);
                free(c);
        }
}

static void restart_hooks_probe(struct checks *all)
{
        const struct conf_service *s = all->service;

        close_probe(TAKE_PTR(all->hooks_probe));
        loop_timer_stop(&all->hooks_timer);
        if (s->n_hooks > 0 && conf_service_has_member(s, all->config.conf->self))
                loop_timer_start(&all->hooks_timer, 0);
        else
                all->hook_programs = (struct result){ .status = RESULT_OK };
}

void checks_configure(struct checks *all)
{
        const struct conf_service *s = all->service;
        size_t n = conf_service_has_member(s, all->config.conf->self) ? s->n_checks : 0;
        struct check *list[CONF_CHECKS_MAX] = { 0 };

        for (size_t i = 0; i < n; i++) {
                list[i] = take_check(all, s->checks[i]);
                list[i]->counter.conf = s->checks[i];
                if (list[i]->look == 0)
                        loop_timer_start(&list[i]->timer, 0);
        }
        free_list(all);
        memcpy(all->list, list, sizeof(list));
        all->n = n;
        restart_hooks_probe(all);
        loop_timer_trigger(&all->sum);
}

struct checks *checks_new(const struct checks_config *config)
{
        struct checks *all = must_alloc(1, sizeof(*all));

        all->config = *config;
        all->service = config->conf->services[config->service];
        /* Answers for another service, or for the engine before this one, match no look. */
        all->last_look = entropy_number() >> 2;
        loop_timer_init(&all->sum, config->base, on_sum, all);
        loop_timer_init(&all->hooks_timer, config->base, on_hooks_timer, all);
        checks_configure(all);
        return all;
}

void checks_free(struct checks *all)
{
        if (!all)
                return;
        free_list(all);
        close_probe(all->hooks_probe);
        loop_timer_done(&all->hooks_timer);
        loop_timer_done(&all->sum);
        free(all);
}
