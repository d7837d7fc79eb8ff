/* A member's answer: its fields, and the message and exit status if it is an error. */
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/problems/problems.h"
#include "election/base/words.h"

void ctl_answer_done(struct ctl_answer *a)
{
        json_decref(a->body);
        *a = (struct ctl_answer){ 0 };
}

bool ctl_is_good(const struct ctl_answer *a)
{
        return (a->status == 200 || a->status == 201) && a->body;
}

const json_t *ctl_service_in(const json_t *status, const char *name)
{
        return problems_service_named(status, name);
}

const json_t *ctl_node_in(const json_t *service, const char *name)
{
        return find_by(value_at(service, "nodes"), "node", name);
}

bool ctl_is_holder(const json_t *service, const json_t *node)
{
        return has_value(service, "holder") && is_at(service, "holder", text_at(node, "node"));
}

bool ctl_was_master(const json_t *service, const json_t *node)
{
        return is_at(node, "state", "master") && !ctl_is_holder(service, node) &&
               !is_at(service, "reported_master", text_at(node, "node"));
}

const char *ctl_master_trouble(const json_t *service)
{
        const json_t *node = ctl_node_in(service, text_at(service, "holder"));

        if (is_at(node, "state", "suspended"))
                return "is suspended";
        if (is_at(node, "state", "releasing"))
                return "has shut down";
        if (bool_at(service, "lease_stuck") && !bool_at(service, "master_kept"))
                return "is not serving";
        return bool_at(node, "unreachable") ? "does not answer" : NULL;
}

/* What was answered, or the same form of it where nobody did. */
static void print_problem_json(const struct ctl_answer *a)
{
        json_t *o = a->body ? json_incref(a->body) : json_pack("{s:s}", "error", a->problem);

        ctl_print_json(o);
        json_decref(o);
}

enum ctl_exit ctl_fail(const struct ctl *c, enum ctl_exit exit_status, const char *format, ...)
{
        json_auto_t *o = NULL;
        char text[1024];
        va_list ap;

        va_start(ap, format);
        words_vprint(text, sizeof(text), format, ap);
        va_end(ap);
        o = json_pack("{s:s, s:o*}", "error", text, "refused",
                      exit_status == CTL_REFUSED ? json_true() : NULL);
        if (c->options.json)
                ctl_print_json(o);
        fprintf(stderr, "failoverctl: %s\n", text);
        return exit_status;
}

/* The words of our own answers, and of etcd's other paths. */
static const char *words_of(const json_t *body)
{
        const char *error = text_at(body, "error");

        return error[0] ? error : text_at(body, "message");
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
        if (bool_at(a->body, "no_quorum") && c->conf && conf_uses_etcd(c->conf))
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
