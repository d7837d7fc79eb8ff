/* A member's answer: its fields, and the message and exit status if it is an error. */
#include <string.h>

#include "daemon/failoverctl/ctl.h"

void ctl_answer_done(struct ctl_answer *a)
{
        json_decref(a->body);
        *a = (struct ctl_answer){ 0 };
}

bool ctl_is_good(const struct ctl_answer *a)
{
        return (a->status == 200 || a->status == 201) && a->body;
}

const char *ctl_string(const json_t *o, const char *key)
{
        const char *s = json_string_value(json_object_get(o, key));

        return s ? s : "";
}

int64_t ctl_number(const json_t *o, const char *key)
{
        return json_integer_value(json_object_get(o, key));
}

bool ctl_bool(const json_t *o, const char *key)
{
        return json_is_true(json_object_get(o, key));
}

bool ctl_has(const json_t *o, const char *key)
{
        const json_t *value = json_object_get(o, key);

        return value && !json_is_null(value);
}

const json_t *ctl_find(const json_t *list, const char *key, const char *value)
{
        const json_t *entry;
        size_t i;

        json_array_foreach(list, i, entry)
                if (strcmp(ctl_string(entry, key), value) == 0)
                        return entry;
        return NULL;
}

bool ctl_is_holder(const json_t *service, const json_t *node)
{
        return ctl_has(service, "holder") &&
               strcmp(ctl_string(service, "holder"), ctl_string(node, "node")) == 0;
}

bool ctl_was_master(const json_t *service, const json_t *node)
{
        return strcmp(ctl_string(node, "state"), "master") == 0 && !ctl_is_holder(service, node) &&
               strcmp(ctl_string(service, "reported_master"), ctl_string(node, "node")) != 0;
}

const char *ctl_master_trouble(const json_t *service)
{
        const json_t *node = ctl_find(json_object_get(service, "nodes"), "node",
                                      ctl_string(service, "holder"));

        if (strcmp(ctl_string(node, "state"), "suspended") == 0)
                return "is suspended";
        if (strcmp(ctl_string(node, "state"), "releasing") == 0)
                return "has shut down";
        return ctl_bool(service, "lease_stuck") && !ctl_bool(service, "master_kept")
                       ? "is not serving"
                       : NULL;
}

/* What was answered, or the same form of it where nobody did. */
static void print_problem_json(const struct ctl_answer *a)
{
        json_t *o = a->body ? json_incref(a->body) : json_pack("{s:s}", "error", a->problem);

        ctl_print_json(o);
        json_decref(o);
}

/* The words of our own answers, and of etcd's other paths. */
static const char *words_of(const json_t *body)
{
        const char *error = ctl_string(body, "error");

        return error[0] ? error : ctl_string(body, "message");
}

enum ctl_exit ctl_complain(struct ctl *c, const struct ctl_answer *a)
{
        const char *error = words_of(a->body);

        if (c->options.json)
                print_problem_json(a);
        if (a->status == 0)
                fprintf(stderr, "failoverctl: no member answers: %s\n", a->problem);
        else if (error[0])
                fprintf(stderr, "failoverctl: %s\n", error);
        else
                fprintf(stderr, "failoverctl: %s answers with HTTP status %d\n",
                        c->endpoints[a->endpoint].host_port, a->status);
        if (ctl_bool(a->body, "no_quorum") && c->conf && conf_uses_etcd(c->conf))
                fputs("failoverctl: etcd has not confirmed the request in time; \"failoverctl status\" says why\n",
                      stderr);
        if (a->is_open)
                fputs("failoverctl: the change may still have been made\n", stderr);
        switch (a->status) {
        case 400:
        case 404:
                return CTL_USAGE;
        case 401:
        case 403:
        case 409:
                return CTL_REFUSED;
        default:
                return CTL_UNKNOWN;
        }
}
