/* Which service a command is about, if the command line names none or an unknown one. */
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "election/base/words.h"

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

bool ctl_choose_service(struct ctl *c, const json_t *status)
{
        size_t n = count_services(c, status);

        if (c->options.n_arguments > 0)
                return true;
        if (n == 0)
                ctl_fail(c, CTL_USAGE, "no service is configured");
        if (n > 1)
                ctl_fail(c, CTL_USAGE, "there are %zu services; name one", n);
        if (n != 1)
                return false;
        words_print(c->only_service, sizeof(c->only_service), "%s", service_at(c, status, 0));
        c->options.arguments[c->options.n_arguments++] = c->only_service;
        return true;
}

enum ctl_exit ctl_ask_for_service(struct ctl *c)
{
        if (c->options.n_arguments > 0)
                return CTL_YES;
        if (!ctl_fetch_status(c) || !ctl_is_good(&c->status))
                return ctl_complain(c, &c->status);
        return ctl_choose_service(c, c->status.body) ? CTL_YES : CTL_USAGE;
}

static bool is_known(const struct ctl *c, const json_t *status, const char *name)
{
        return status ? ctl_service_in(status, name) != NULL
                      : conf_service_by_name(c->conf, name) != NULL;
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
