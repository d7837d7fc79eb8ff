/* Which service a command is about, if the command line names none or an unknown one. */
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "election/base/status/conditions.h"
#include "election/base/words.h"

#define OPTIONAL_SERVICE "[SERVICE]"

static size_t count_services(const struct ctl *c, const json_t *status)
{
        return status ? json_array_size(value_at(status, "services")) : c->conf->n_services;
}

static const char *service_at(const struct ctl *c, const json_t *status, size_t i)
{
        return status ? text_at(json_array_get(value_at(status, "services"), i), "name")
                      : c->conf->services[i]->name;
}

const char *ctl_list_services(const struct ctl *c, const json_t *status,
                              char ret[static CTL_SERVICES_SIZE])
{
        size_t n = count_services(c, status);
        const char *opening = n == 1 ? "the only service is" : "the services are";

        words_print(ret, CTL_SERVICES_SIZE, "%s", n == 0 ? "no service is configured" : opening);
        for (size_t i = 0; i < n; i++) {
                size_t used = strlen(ret);

                (void)snprintf(ret + used, CTL_SERVICES_SIZE - used, "%s %s", i > 0 ? "," : "",
                               service_at(c, status, i)); /* fits */
        }
        return ret;
}

static bool is_known(const struct ctl *c, const json_t *status, const char *name)
{
        return status ? ctl_service_in(status, name) != NULL
                      : conf_service_by_name(c->conf, name) != NULL;
}

bool ctl_command_needs_service(const struct ctl_command *command)
{
        return command->arguments_min > 0 && text_after(command->arguments, OPTIONAL_SERVICE);
}

/* What the usage has behind the service, such as "NODE]" or "crash|isolate|blip". */
static const char *next_in_usage(const struct ctl_command *command)
{
        const char *rest = command->arguments + strlen(OPTIONAL_SERVICE);

        return rest + strspn(rest, " [");
}

static bool is_among(const char *word, const char *alternatives)
{
        for (const char *s = alternatives;; s++) {
                size_t n = strcspn(s, "|] ");

                if (n == strlen(word) && memcmp(s, word, n) == 0)
                        return true;
                s += n;
                if (*s != '|')
                        return false;
        }
}

/* Decided by the command line alone, so that a command that names its service asks nobody. */
static bool may_be_left_out(const struct ctl_options *o, const struct ctl_command *command)
{
        const char *next = next_in_usage(command);

        return o->n_arguments < command->arguments_min ||
               (o->n_arguments < command->arguments_max &&
                (text_after(next, "NODE") || is_among(o->arguments[0], next)));
}

/* A word that names a service is that service, whatever else it could be. */
static bool is_left_out(const struct ctl *c, const struct ctl_command *command,
                        const json_t *status)
{
        const char *first = c->options.arguments[0];

        if (c->options.n_arguments < command->arguments_min)
                return true;
        if (is_known(c, status, first))
                return false;
        if (!text_after(next_in_usage(command), "NODE"))
                return true;
        return status ? find_by(value_at(status, "members"), "name", first) != NULL
                      : conf_member_by_name(c->conf, first) != NULL;
}

/*
 * NULL if the configuration is to tell: the member may not have started yet, and some commands are
 * about a block of the file that it does not run.
 */
static const json_t *find_status(struct ctl *c, const struct ctl_command *command)
{
        bool goes_by_file = command->run == ctl_preflight || command->run == ctl_grants ||
                            command->run == ctl_remove_service;

        if (!c->conf)
                return ctl_fetch_status(c) && ctl_is_good(&c->status) ? c->status.body : NULL;
        if (goes_by_file || !ctl_fetch_status_here(c) || !ctl_is_good(&c->status))
                return NULL;
        return count_services(c, c->status.body) > 0 ? c->status.body : NULL;
}

enum ctl_exit ctl_supply_service(struct ctl *c, const struct ctl_command *command)
{
        struct ctl_options *o = &c->options;
        const json_t *status;
        size_t n;

        if (!ctl_command_needs_service(command) || !may_be_left_out(o, command))
                return CTL_YES;
        status = find_status(c, command);
        if (!status && !c->conf)
                return ctl_complain(c, &c->status);
        if (!is_left_out(c, command, status))
                return CTL_YES;
        if (o->n_arguments > 0 && is_known(c, status, o->arguments[0]) &&
            !is_among(o->arguments[0], next_in_usage(command)))
                return ctl_fail(c, CTL_USAGE, "too few arguments; usage: failoverctl %s %s",
                                command->name, command->arguments);
        n = count_services(c, status);
        if (n == 0)
                return ctl_fail(c, CTL_USAGE, "no service is configured");
        if (n > 1)
                return ctl_fail(c, CTL_USAGE, "there are %zu services; name one", n);
        words_print(c->only_service, sizeof(c->only_service), "%s", service_at(c, status, 0));
        memmove(o->arguments + 1, o->arguments, o->n_arguments++ * sizeof(o->arguments[0]));
        o->arguments[0] = c->only_service;
        return CTL_YES;
}

/* The daemon's own error has no list, because clients without credentials get that error too. */
void ctl_offer_services(struct ctl *c, const struct ctl_command *command)
{
        const char *place = strstr(command->arguments, "SERVICE"), *name;
        const json_t *status = NULL;
        char text[CTL_SERVICES_SIZE];
        size_t i = 0;

        if (!place)
                return;
        for (const char *s = command->arguments; s < place; s++)
                i += *s == ' ';
        name = c->options.arguments[i];
        /* A command that has asked no member has judged by the configuration. */
        if (c->transfers && (c->status.body || ctl_fetch_status(c)) && ctl_is_good(&c->status))
                status = c->status.body;
        if (!status && !c->conf)
                return;
        if (name ? !is_known(c, status, name) : i == 0 && count_services(c, status) > 1)
                fprintf(stderr, "failoverctl: %s\n", ctl_list_services(c, status, text));
}
