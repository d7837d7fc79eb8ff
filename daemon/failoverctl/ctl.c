/* From the command line to a command: configuration, endpoints, colours. */
#include "daemon/failoverctl/ctl.h"

#include <curl/curl.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/failoverctl/base/https.h"
#include "daemon/failoverctl/base/login.h"
#include "daemon/failoverctl/config/config.h"
#include "election/base/version.h"

static bool wants_color(const struct ctl_options *o)
{
        const char *none = getenv("NO_COLOR");

        return !o->no_color && !o->json && !(none && none[0]) && isatty(STDOUT_FILENO);
}

static enum ctl_exit run(struct ctl *c, const struct ctl_command *command)
{
        bool needs_cluster = command->needs_cluster ||
                             (command->run == ctl_config && cluster_config_has_verb(c->options.arguments[0]));
        enum ctl_exit exit_status = CTL_YES;

        if (needs_cluster && !ctl_login_find(c))
                return CTL_USAGE;
        c->color = wants_color(&c->options);
        if (needs_cluster && !ctl_https_complete(&c->options))
                return CTL_USAGE;
        if (needs_cluster)
                exit_status = ctl_find_endpoints(c);
        if (exit_status == CTL_YES && needs_cluster)
                exit_status = ctl_choose_member(c, command);
        if (exit_status == CTL_YES) {
                exit_status = ctl_supply_service(c, command);
                if (exit_status == CTL_YES)
                        exit_status = command->run(c);
                if (exit_status == CTL_USAGE && needs_cluster)
                        ctl_offer_services(c, command);
        }
        ctl_client_done(c);
        conf_free(c->conf);
        return exit_status;
}

enum ctl_exit ctl_main(int argc, char **argv)
{
        const struct ctl_command *command;
        struct ctl c = { 0 };
        enum ctl_exit exit_status;

        if (ctl_parse(argc, argv, &c.options, &command) < 0)
                return command && command->run == ctl_plugin ? ctl_plugin_misused() : CTL_USAGE;
        if (c.options.version && !c.options.help) {
                printf("failoverctl %s\n", failoverd_build);
                return CTL_YES;
        }
        if (c.options.help && command) {
                ctl_print_command_help(stdout, command);
                return CTL_YES;
        }
        if (!command) {
                ctl_print_help(c.options.help ? stdout : stderr, c.options.group);
                return c.options.help ? CTL_YES : CTL_USAGE;
        }
        if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
                fputs("failoverctl: cannot initialise libcurl\n", stderr);
                return CTL_UNKNOWN;
        }
        exit_status = run(&c, command);
        curl_global_cleanup();
        return exit_status;
}
