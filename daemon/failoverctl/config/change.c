/* Propose, wait for the trials, apply, and wait again. Once it is applied, the nodes finish without us. */
#include <string.h>

#include "daemon/failoverctl/config/internal.h"

#define LOOK_INTERVAL (100 * USEC_PER_MSEC)
#define TRIAL_TIMEOUT (30 * USEC_PER_SEC)
#define FOLLOW_TIMEOUT (120 * USEC_PER_SEC) /* for a restart of each member */
#define STORED "the change is stored, and \"failoverctl status\" shows which nodes lack it"

void change_done(struct change *x)
{
        json_decref(x->state);
}

/* Takes @body, and returns the number at @key in the answer. */
static enum ctl_exit post(struct ctl *c, const char *path, json_t *body, const char *key,
                          int64_t *ret)
{
        _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT);
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };

        json_decref(body);
        ctl_ask(c,
                &(struct ctl_question){ .method = CTL_POST,
                                        .path = path,
                                        .json = text,
                                        .only_asks = strcmp(key, "id") == 0 },
                &a);
        if (a.status == 404)
                return ctl_fail(
                        c, CTL_REFUSED,
                        "that member runs failoverd 1.2; upgrade it, or edit the files on each node");
        if (!ctl_is_good(&a))
                return ctl_complain(c, &a);
        *ret = integer_at(a.body, key);
        return CTL_YES;
}

typedef bool node_test(const struct change *x, const json_t *node);

/* It is away only for the restart that this version needs. */
static bool is_restarting(const struct change *x, const json_t *node)
{
        return x->is_following && bool_at(node, "restart_due") &&
               integer_at(node, "version") >= x->version;
}

/* The first node that is up and fails @is_done, or NULL. */
static const json_t *find_awaited(const struct change *x, node_test *is_done)
{
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(x->state, "nodes"), i, node)
                if ((bool_at(node, "up") || is_restarting(x, node)) && !is_done(x, node))
                        return node;
        return NULL;
}

/* Members may restart meanwhile, so only the last failure counts. */
static enum ctl_exit await(struct change *x, node_test *is_done, usec_t timeout,
                           const char *consequence)
{
        usec_t deadline = ctl_now() + (x->c->options.timeout ? x->c->options.timeout : timeout);

        for (;; ctl_pause(LOOK_INTERVAL)) {
                _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
                bool is_late = ctl_time_until(deadline) == 0;

                ctl_ask(x->c, &(struct ctl_question){ .path = "/v1/config" }, &a);
                if (!ctl_is_good(&a) && is_late) {
                        fprintf(stderr, "failoverctl: %s\n", consequence);
                        return ctl_complain(x->c, &a);
                }
                if (!ctl_is_good(&a)) {
                        x->c->preferred = 0; /* root needs no credential at the member here */
                        continue;
                }
                json_decref(x->state);
                x->state = json_incref(a.body);
                if (!find_awaited(x, is_done))
                        return CTL_YES;
                if (is_late)
                        return ctl_fail(x->c, CTL_TIMED_OUT, "%s has not answered; %s",
                                        text_at(find_awaited(x, is_done), "node"), consequence);
        }
}

/* A later proposal ends the wait too. */
static bool has_tried(const struct change *x, const json_t *node)
{
        return integer_at(node, "trial.id") >= x->proposal;
}

static enum ctl_exit propose(struct change *x, json_t *body)
{
        CTL_TRY(post(x->c, "/v1/config/propose", body, "id", &x->proposal));
        return await(x, has_tried, TRIAL_TIMEOUT, "nothing was changed");
}

static bool has_reported(const struct change *x, const json_t *node)
{
        return integer_at(node, "version") >= integer_at(x->state, "version") ||
               has_text(node, "error");
}

enum ctl_exit change_survey(struct change *x)
{
        CTL_TRY(propose(x, json_pack("{s:{}}", "edits")));
        /* An interrupted command's change may still be on its way. */
        CTL_TRY(await(x, has_reported, TRIAL_TIMEOUT, "nothing was changed"));
        x->version = integer_at(x->state, "version");
        return CTL_YES;
}

enum ctl_exit change_try(struct change *x, const json_t *edits, bool undoes)
{
        const json_t *node;
        size_t i;

        CTL_TRY(propose(x, json_pack("{s:o, s:I, s:b}", "edits", json_deep_copy(edits), "replaces",
                                     (json_int_t)x->version, "undoes", undoes)));
        if (integer_at(x->state, "proposed.id") != x->proposal)
                return ctl_fail(x->c, CTL_REFUSED,
                                "somebody else is changing the configuration; nothing was changed");
        json_array_foreach(value_at(x->state, "nodes"), i, node)
                if (has_tried(x, node) && has_text(node, "trial.error"))
                        return ctl_fail(x->c, CTL_REFUSED,
                                        "%s refuses the change, and no node was changed: %s",
                                        text_at(node, "node"), text_at(node, "trial.error"));
        return CTL_YES;
}

enum ctl_exit change_commit(struct change *x)
{
        return post(x->c, "/v1/config/apply", json_pack("{s:I}", "id", (json_int_t)x->proposal),
                    "version", &x->version);
}

static bool is_any_down(const struct change *x)
{
        const json_t *node;
        size_t i;

        json_array_foreach(value_at(x->state, "nodes"), i, node)
                if (!bool_at(node, "up") && !is_restarting(x, node))
                        return true;
        return false;
}

/* A node that has yet to try this version may still show an earlier error. */
static bool has_settled(const struct change *x, const json_t *node)
{
        if (has_text(node, "error"))
                return integer_at(node, "wanted") >= x->version;
        return integer_at(node, "version") >= x->version &&
               (!bool_at(node, "restart_due") || is_any_down(x));
}

enum ctl_exit change_follow(struct change *x)
{
        const json_t *node;
        size_t i;

        x->is_following = true;
        CTL_TRY(await(x, has_settled, FOLLOW_TIMEOUT, STORED));
        json_array_foreach(value_at(x->state, "nodes"), i, node)
                if (bool_at(node, "up") && has_text(node, "error"))
                        return ctl_fail(x->c, CTL_NO,
                                        "the change is stored, but %s has not applied it: %s",
                                        text_at(node, "node"), text_at(node, "error"));
        return CTL_YES;
}

const json_t *change_value_on(const json_t *node, const char *name)
{
        const json_t *value = json_object_get(value_at(node, "options"), name);
        const char *dot = strrchr(name, '.');

        if (!bool_at(node, "up") || !dot ||
            !value_of_key(value_at(node, "blocks"), name, (size_t)(dot - name)))
                return NULL;
        return value ? value : json_null();
}

static bool needs(const json_t *node, const char *name, const json_t *wanted)
{
        const json_t *value = change_value_on(node, name);

        if (!bool_at(node, "up"))
                return false;
        if (has_text(node, "error") || is_at(node, "reverted", name) || !has_value(node, "blocks"))
                return true;
        if (!value) /* only a member's block can be added */
                return !json_is_null(wanted) && strncmp(name, "member.", strlen("member.")) == 0;
        return !json_equal(value, wanted);
}

bool change_is_needed(const struct change *x, const json_t *edits)
{
        json_auto_t *all = json_deep_copy(edits);
        const json_t *node;
        const char *name;
        json_t *value;
        size_t i;

        json_array_foreach(value_at(x->state, "nodes"), i, node)
                json_object_foreach(all, name, value)
                        if (needs(node, name, value))
                                return true;
        return false;
}

enum ctl_exit cluster_config_apply(struct ctl *c, const json_t *edits)
{
        _cleanup_(change_done) struct change x = { .c = c };

        CTL_TRY(change_survey(&x));
        if (!change_is_needed(&x, edits))
                return CTL_YES;
        CTL_TRY(change_try(&x, edits, false));
        CTL_TRY(change_commit(&x));
        return change_follow(&x);
}
