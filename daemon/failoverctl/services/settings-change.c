/* Propose, wait for the members' trials, apply, and wait again. */
#include "daemon/failoverctl/orders/orders.h"
#include "daemon/failoverctl/services/services.h"

#include <string.h>

#define VERDICT_INTERVAL (200 * USEC_PER_MSEC)
#define VERDICT_TIMEOUT (150 * USEC_PER_SEC)
#define SIGN_TIMEOUT (10 * USEC_PER_SEC) /* a member of this version shows itself within a second */

static void settings_url(const struct ctl *c, const char *verb, char ret[static CTL_URL_SIZE])
{
        ret[0] = '\0';
        ctl_url_append(ret, "/v1/services/", true);
        ctl_url_append(ret, c->options.arguments[0], false);
        ctl_url_append(ret, "/settings", true);
        ctl_url_append(ret, verb, true);
}

/* NULL during an election. It stays with one member: the others may not know us, and would refuse. */
static json_t *poll_settings(struct ctl *c)
{
        char url[CTL_URL_SIZE];
        struct ctl_answer a;
        json_t *settings;

        settings_url(c, "", url);
        ctl_ask_one(c, c->preferred, &(struct ctl_question){ .path = url }, &a);
        settings = ctl_is_good(&a) ? json_incref(a.body) : NULL;
        ctl_answer_done(&a);
        return settings;
}

static enum ctl_exit request(struct ctl *c, const char *verb, const json_t *body, json_t **ret)
{
        _cleanup_(freep) char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
        char url[CTL_URL_SIZE];
        enum ctl_exit exit_status = CTL_YES;
        struct ctl_answer a;

        settings_url(c, verb, url);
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

static enum ctl_exit post(struct ctl *c, const char *verb, const json_t *body,
                          int64_t *ret_revision)
{
        json_auto_t *answer = NULL;
        enum ctl_exit exit_status = request(c, verb, body, &answer);

        if (exit_status == CTL_YES)
                *ret_revision = integer_at(answer, "revision");
        return exit_status;
}

/* @key is "current" or "proposed". */
static bool is_in_state(const json_t *node, const char *key, const char *state)
{
        return is_at(json_object_get(node, key), "state", state);
}

/* If no database is running, a stopped one has to try a proposal: it may be the repair. */
static bool awaits_verdict(const json_t *settings, const char *key, usec_t waited)
{
        bool has_verdict = strcmp(key, "current") == 0, has_pending = false, is_awaited = false;
        const json_t *node;
        size_t i;

        json_array_foreach(json_object_get(settings, "nodes"), i, node) {
                bool may_answer = is_in_state(node, key, "pending") ||
                                  (is_in_state(node, key, "unknown") && waited < SIGN_TIMEOUT);

                has_verdict |= is_in_state(node, key, "ok") || is_in_state(node, key, "failed");
                has_pending |= may_answer;
                is_awaited |= may_answer && bool_at(node, "running");
        }
        return is_awaited || (has_pending && !has_verdict);
}

struct verdicts {
        const char *key;
        int64_t revision;
        json_t *settings; /* the answer that has ended the wait */
};

static bool has_verdicts(struct waiting *w, const json_t *service, void *verdicts)
{
        struct verdicts *v = verdicts;
        json_auto_t *settings = poll_settings(w->c);

        (void)service;
        if (!settings ||
            (integer_at(json_object_get(settings, v->key), "revision") == v->revision &&
             awaits_verdict(settings, v->key, waiting_elapsed(w))))
                return false;
        v->settings = TAKE_PTR(settings);
        return true;
}

/* @ret is the last answer. It has another revision under @key if somebody else has come in between. */
static enum ctl_exit wait_for_verdicts(struct ctl *c, const char *key, int64_t revision,
                                       json_t **ret)
{
        const char *state =
                strcmp(key, "current") == 0
                        ? "the settings are stored, and \"failoverctl status\" shows which nodes have not applied them"
                        : "not every member has checked the settings, and nothing was changed";
        struct waiting w = waiting_begin(c, VERDICT_TIMEOUT);
        struct verdicts v = { .key = key, .revision = revision };

        w.skips_status = true;
        w.interval = VERDICT_INTERVAL;
        ctl_on_interrupt("%s", state);
        if (!waiting_until(&w, has_verdicts, &v)) {
                fprintf(stderr, "failoverctl: timed out; %s\n", state);
                return CTL_TIMED_OUT;
        }
        ctl_on_interrupt("%s", "");
        *ret = v.settings;
        return CTL_YES;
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
        }
        if (has_passed && !has_failed)
                return CTL_YES;
        if (c->options.json)
                ctl_print_json(settings);
        fprintf(stderr, "failoverctl: %snothing was changed\n",
                has_failed
                        ? ""
                        : "no database node can check the settings; do they all run an earlier version? ");
        return CTL_REFUSED;
}

enum ctl_exit settings_check(struct ctl *c, const json_t *wanted, int64_t *ret_revision)
{
        json_auto_t *settings = NULL;
        enum ctl_exit exit_status = post(c, "/propose", wanted, ret_revision);

        if (exit_status == CTL_YES)
                exit_status = wait_for_verdicts(c, "proposed", *ret_revision, &settings);
        if (exit_status != CTL_YES)
                return exit_status;
        if (integer_at(settings, "proposed.revision") == *ret_revision)
                return tell_trials(c, settings);
        fputs("failoverctl: somebody else is changing the settings; nothing was changed, try again\n",
              stderr);
        return CTL_REFUSED;
}

enum ctl_exit settings_apply(struct ctl *c, int64_t proposal, int64_t replaces,
                             int64_t *ret_revision)
{
        json_auto_t *body = json_pack("{s:I, s:I}", "revision", (json_int_t)proposal, "replaces",
                                      (json_int_t)replaces);

        return post(c, "/apply", body, ret_revision);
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
        else if (is_in_state(node, "current", "unknown"))
                fputs("not applied: upgrade failoverd there\n", stdout);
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

enum ctl_exit settings_follow(struct ctl *c, int64_t revision)
{
        json_auto_t *settings = NULL;
        enum ctl_exit exit_status = wait_for_verdicts(c, "current", revision, &settings);

        return exit_status == CTL_YES ? settings_tell_nodes(c, settings) : exit_status;
}
