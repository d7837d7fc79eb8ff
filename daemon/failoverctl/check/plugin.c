/* check, and check_failoverd: from the command line to one question and a plugin's answer. */
#include "daemon/failoverctl/check/plugin.h"

#include <math.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "daemon/failoverctl/base/https.h"
#include "daemon/failoverctl/base/login.h"
#include "daemon/failoverctl/services/services.h"
#include "daemon/problems/problems.h"

#define TIMEOUT_DEFAULT (10 * USEC_PER_SEC)

static bool take_mode(struct plugin *p, const char *name)
{
        for (size_t i = 0; (p->mode = plugin_mode_at(i)); i++)
                if (strcmp(p->mode->name, name) == 0)
                        return true;
        plugin_find(p, PLUGIN_UNKNOWN, "unknown mode \"%s\": use one of %s", name,
                    plugin_mode_at(0)->name);
        for (size_t i = 1; plugin_mode_at(i); i++)
                plugin_find(p, PLUGIN_UNKNOWN, "%s", plugin_mode_at(i)->name);
        return false;
}

/* As for check_disk, "10%" is the least that must be free. As a range it would pass a full disk. */
static bool is_least_free(const char *text)
{
        return strchr(text, '%') && !strpbrk(text, "@:");
}

static bool take_range(struct plugin *p, const char *option, const char *text, struct range *ret)
{
        if (range_parse(text, p->mode->unit, ret) == 0) {
                if (is_least_free(text))
                        *ret = (struct range){ .is_set = true, .start = ret->end, .end = INFINITY };
                return true;
        }
        plugin_find(p, PLUGIN_UNKNOWN,
                    "%s takes a range such as 10, 10:, ~:10, 10:20 or @10:20, not \"%s\"%s", option,
                    text,
                    p->mode->unit == RANGE_SECONDS ? "; times may end in ms, s, min, h or d" : "");
        return false;
}

static bool take_state(struct plugin *p, const char *text, enum plugin_state *ret)
{
        for (*ret = PLUGIN_OK; *ret < PLUGIN_STATES; (*ret)++)
                if (strcasecmp(text, plugin_state_name(*ret)) == 0 ||
                    (text[0] == '0' + (int)*ret && text[1] == '\0'))
                        return true;
        plugin_find(
                p, PLUGIN_UNKNOWN,
                "the state after a timeout must be ok, warning, critical, unknown or 0 to 3, not "
                "\"%s\"",
                text);
        return false;
}

static bool take_credentials(struct ctl *c, struct plugin *p)
{
        if (!ctl_login_find(c))
                plugin_find(p, PLUGIN_UNKNOWN,
                            "cannot use --access, --token-file or --user as given");
        else if (!ctl_https_complete(&c->options))
                plugin_find(p, PLUGIN_UNKNOWN, "cannot use --cacert, --cert or --key as given");
        else
                return true;
        return false;
}

/*
 * A check is about one machine, so no other member answers in its place. The user of a monitoring
 * system may not read the configuration, and need not.
 */
static bool find_member(struct ctl *c, struct plugin *p)
{
        struct ctl_options *o = &c->options;
        bool has_config = strcmp(o->config, CTL_CONFIG_DEFAULT) != 0 ||
                          access(o->config, R_OK) == 0;
        const char *host = o->host ? o->host : "127.0.0.1", *given = o->endpoint;
        bool is_ipv6 = strchr(host, ':') && host[0] != '[', is_found;
        char endpoint[2 * HOST_SIZE];

        (void)snprintf(endpoint, sizeof(endpoint), is_ipv6 ? "[%s]%s%s" : "%s%s%s", host,
                       o->port ? ":" : "", o->port ? o->port : "");
        if (!given && (o->host || o->port || !has_config))
                o->endpoint = endpoint;
        is_found = ctl_find_endpoints(c) == CTL_YES;
        if (!is_found && o->endpoint)
                plugin_find(p, PLUGIN_UNKNOWN, "\"%s\" is not the address and port of a member",
                            o->endpoint);
        else if (!is_found)
                plugin_find(p, PLUGIN_UNKNOWN, "cannot use %s: name a member with -H", o->config);
        else if (!given)
                c->n_endpoints = 1;
        o->endpoint = given;
        return is_found;
}

static void ask_and_judge(struct ctl *c, struct plugin *p, enum plugin_state when_late)
{
        const struct ctl_options *o = &c->options;
        usec_t timeout = o->timeout ? o->timeout : TIMEOUT_DEFAULT;
        struct ctl_answer a;

        ctl_ask(c,
                &(struct ctl_question){ .path = "/v1/status",
                                        .timeout = timeout,
                                        .timeout_each = timeout / c->n_endpoints },
                &a);
        ctl_refuse_old_member(&a);
        p->member = c->endpoints[a.endpoint].host_port;
        p->status = a.body;
        if (a.status == 0 && a.is_late)
                plugin_find(p, when_late, "no answer from %s", a.problem);
        else if (a.status == 0)
                plugin_find(p,
                            p->mode->without_quorum == PLUGIN_CRITICAL ? PLUGIN_CRITICAL
                                                                       : PLUGIN_UNKNOWN,
                            "no answer from %s", a.problem);
        else if (a.status != 200)
                plugin_find(p, PLUGIN_UNKNOWN, "%s answers with HTTP status %d %s", p->member,
                            a.status, text_at(a.body, "error"));
        else if (!has_value(a.body, "time_ms"))
                plugin_find(p, PLUGIN_UNKNOWN, "%s is not failoverd", p->member);
        else
                plugin_judge(p, o->n_arguments > 1 ? o->arguments[1] : NULL);
        p->status = NULL;
        ctl_answer_done(&a);
}

static void print_details(const struct plugin *p)
{
        char warning[RANGE_TEXT_SIZE], critical[RANGE_TEXT_SIZE];

        range_print(&p->warning, warning);
        range_print(&p->critical, critical);
        printf("asked %s for /v1/status\nmode %s, with -w '%s' -c '%s'\n", p->member, p->mode->name,
               warning, critical);
}

enum ctl_exit ctl_plugin(struct ctl *c)
{
        _cleanup_(plugin_done) struct plugin p = { 0 };
        const struct ctl_options *o = &c->options;
        enum plugin_state when_late, state;

        p.has_given_range = o->warning || o->critical;
        if (take_mode(&p, o->arguments[0]) &&
            take_range(&p, "-w", o->warning ? o->warning : p.mode->warning, &p.warning) &&
            take_range(&p, "-c", o->critical ? o->critical : p.mode->critical, &p.critical) &&
            take_state(&p, o->timeout_result ? o->timeout_result : "unknown", &when_late) &&
            take_credentials(c, &p) && find_member(c, &p))
                ask_and_judge(c, &p, when_late);
        state = plugin_report(&p, o->json, stdout);
        if (o->verbose && !o->json && p.member)
                print_details(&p);
        return (enum ctl_exit)state;
}

enum ctl_exit ctl_plugin_misused(void)
{
        puts("FAILOVERD UNKNOWN: wrong usage, see check_failoverd --help");
        return (enum ctl_exit)PLUGIN_UNKNOWN;
}
