/* Propose, wait for the members' trials, apply, and wait again. */
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/procedure/procedure.h"
#include "daemon/failoverctl/services/services.h"
#include "daemon/failoverctl/upgrade/survey.h"

#define VERDICT_INTERVAL (200 * USEC_PER_MSEC)
#define VERDICT_TIMEOUT (150 * USEC_PER_SEC)
#define SIGN_TIMEOUT (10 * USEC_PER_SEC) /* a member of this version shows itself within a second */

#define UNCHECKED "not every member has checked the settings, and nothing was changed"
#define STORED                                                                                     \
        "the settings are stored, and \"failoverctl status\" shows which nodes have not applied them"

struct changing {
        struct settings_change change;
        struct survey trial, result;
};

static enum ctl_exit request(struct ctl *c, const char *verb, const json_t *body, json_t **ret)
{
        _cleanup_(freep) char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
        char url[CTL_URL_SIZE];
        enum ctl_exit exit_status = CTL_YES;
        struct ctl_answer a;

        order_url(url, c->options.arguments[0], "settings");
        ctl_url_append(url, verb, true);
        ctl_ask(c,
                &(struct ctl_question){
                        .method = body ? CTL_POST : CTL_GET, .path = url, .json = text },
                &a);
        if (ctl_is_good(&a))
                *ret = json_incref(a.body);
        else
                exit_status = ctl_complain(c, &a);
        ctl_answer_done(&a);
        return exit_status;
}

enum ctl_exit settings_ask(struct ctl *c, json_t **ret)
{
        return request(c, "", NULL, ret);
}

/* The revision that this makes is the question of @s. */
static enum ctl_exit post(struct ctl *c, const char *verb, const json_t *body, struct survey *s)
{
        json_auto_t *answer = NULL;
        enum ctl_exit exit_status = request(c, verb, body, &answer);

        s->id = integer_at(answer, "revision");
        s->endpoint = c->preferred;
        s->asked = ctl_now();
        return exit_status;
}

/* @key is "current" or "proposed". */
static bool is_in_state(const json_t *node, const char *key, const char *state)
{
        return is_at(json_object_get(node, key), "state", state);
}

/* If no database is running, a stopped one has to try a proposal: it may be the repair. */
static enum survey_state judge(struct survey *s)
{
        bool has_verdict = strcmp(s->id_path, "current.revision") == 0, has_pending = false,
             is_awaited = false;
        const char *key = has_verdict ? "current" : "proposed";
        const json_t *node;
        size_t i;

        json_array_foreach(s->nodes, i, node) {
                bool may_answer = is_in_state(node, key, "pending") ||
                                  (is_in_state(node, key, "unknown") &&
                                   ctl_now() - s->asked < SIGN_TIMEOUT);

                has_verdict |= is_in_state(node, key, "ok") || is_in_state(node, key, "failed");
                has_pending |= may_answer;
                is_awaited |= may_answer && bool_at(node, "running");
        }
        return is_awaited || (has_pending && !has_verdict) ? SURVEY_WAITS : SURVEY_COMPLETE;
}

static enum ctl_exit tell_trials(const struct ctl *c, const json_t *settings)
{
        bool has_passed = false, has_failed = false;
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(settings, "nodes"), i, node) {
                has_passed |= is_in_state(node, "proposed", "ok");
                has_failed |= is_in_state(node, "proposed", "failed");
                if (is_in_state(node, "proposed", "failed"))
                        fprintf(stderr, "failoverctl: %s refuses the settings: %s\n",
                                text_at(node, "node"), text_at(node, "proposed.error"));
                if (is_in_state(node, "proposed", "unknown") && bool_at(node, "running") &&
                    settings_text_form(settings)->is_option_file) {
                        fprintf(stderr,
                                "failoverctl: %s has not answered; for MariaDB and MySQL, each node needs failoverd 2.0\n",
                                text_at(node, "node"));
                        has_failed = true;
                }
        }
        if (has_passed && !has_failed)
                return CTL_YES;
        if (c->options.json)
                ctl_print_json(settings);
        fprintf(stderr, "failoverctl: %snothing was changed\n",
                has_failed ? "" : "no database node has checked the settings; ");
        return CTL_REFUSED;
}

static void tell_node(const json_t *node)
{
        const char *pending = text_at(node, "pending_restart");

        printf("# %s: ", text_at(node, "node"));
        if (is_in_state(node, "current", "ok"))
                printf("applied%s%s\n", *pending ? "; needs a restart for " : "", pending);
        else if (is_in_state(node, "current", "failed"))
                printf("not applied: %s\n", text_at(node, "current.error"));
        else if (!bool_at(node, "running"))
                fputs("gets the settings when it is back in the service\n", stdout);
        else
                fputs("not applied yet\n", stdout);
}

enum ctl_exit settings_tell_nodes(const struct ctl *c, const json_t *settings)
{
        bool is_applied = true, needs_restart = false;
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(settings, "nodes"), i, node) {
                if (!has_value(node, "current"))
                        continue;
                is_applied &= is_in_state(node, "current", "ok") || !bool_at(node, "running");
                needs_restart |= text_at(node, "pending_restart")[0] != '\0';
                if (!c->options.json)
                        tell_node(node);
        }
        if (c->options.json)
                ctl_print_json(settings);
        else if (needs_restart)
                printf("# To restart: failoverctl restart %s --all\n", c->options.arguments[0]);
        return is_applied ? CTL_YES : CTL_NO;
}

static bool is_change(const struct run *r)
{
        return ((const struct changing *)r->userdata)->change.wanted;
}

static enum ctl_exit propose(struct run *r)
{
        struct changing *x = r->userdata;

        return post(r->c, "/propose", x->change.wanted, &x->trial);
}

static enum step_state look_tried(struct run *r)
{
        struct changing *x = r->userdata;
        enum survey_state state = survey_collect(&x->trial, r->c);

        if (state == SURVEY_WAITS)
                return run_wait(r, UNCHECKED);
        if (state == SURVEY_REPLACED)
                return run_end(
                        r, CTL_REFUSED,
                        "somebody else is changing the settings; nothing was changed, try again");
        if (tell_trials(r->c, x->trial.shown) != CTL_YES)
                return run_end_told(r, CTL_REFUSED);
        if (!x->change.applies && !r->c->options.json)
                puts("The settings have passed the check. Nothing was changed.");
        return x->change.applies ? STEP_DONE : run_end_told(r, CTL_YES);
}

static enum ctl_exit apply(struct run *r)
{
        struct changing *x = r->userdata;
        json_auto_t *body = json_pack("{s:I, s:I}", "revision", (json_int_t)x->trial.id, "replaces",
                                      (json_int_t)x->change.revision);
        enum ctl_exit exit_status = post(r->c, "/apply", body, &x->result);

        if (exit_status == CTL_YES && x->change.draft[0]) {
                (void)unlink(x->change.draft); /* only we can read it */
                x->change.draft[0] = '\0';
        }
        return exit_status;
}

static enum step_state look_applied(struct run *r)
{
        struct survey *s = &((struct changing *)r->userdata)->result;

        return survey_collect(s, r->c) == SURVEY_WAITS
                       ? run_wait(r, STORED)
                       : run_end_told(r, settings_tell_nodes(r->c, s->shown));
}

#define ASKS_ALL .limit = VERDICT_TIMEOUT, .interval = VERDICT_INTERVAL

/* clang-format off */
static const struct step steps[] = {
        { "propose", .applies = is_change, .act = propose },
        { "try",     .applies = is_change, .look = look_tried, ASKS_ALL, .leaves = UNCHECKED },
        { "apply",   .applies = is_change, .act = apply },
        { "follow",  .look = look_applied, ASKS_ALL, .leaves = STORED },
};
/* clang-format on */

/* A change may be what mends a restart or a clone that hangs, so it must not wait for their locks. */
const struct procedure settings_change_all = { "settings", "settings {service}", STEPS(steps),
                                               .record = RECORD_NONE,
                                               .tell_end = run_tell_failure };

enum ctl_exit settings_carry_out(struct ctl *c, struct settings_change change)
{
        struct changing x = {
                .change = change,
                .trial = { "settings", "proposed.revision", .judge = judge },
                .result = { "settings", "current.revision", .judge = judge,
                            .endpoint = c->preferred, .id = change.revision, .asked = ctl_now() },
        };
        enum ctl_exit exit_status = procedure_run(c, &settings_change_all, &x);

        survey_done(&x.trial);
        survey_done(&x.result);
        return exit_status;
}
