/* The check and hook blocks of a service: each says one thing to do, and can do it here. */
#include <errno.h>
#include <fnmatch.h>
#include <pwd.h>
#include <string.h>

#include "conf/checks/check.h"
#include "conf/internal.h"
#include "conf/options.h"

static bool is_blank(const char *command)
{
        return command[strspn(command, " \t")] == '\0';
}

static void warn_of_user(const struct loading *l, const void *block, const char *user)
{
        const struct conf_member *self = conf_member_by_id(l->conf, l->conf->self);

        if (l->examines_host && self->role == CONF_MEMBER && !getpwnam(user))
                WARN(l, block, "user",
                     "user: this machine has no user \"%s\", so the command will not run", user);
}

int conf_url_parse(const char *text, struct conf_url *ret)
{
        static const char scheme[] = "http://";
        struct conf_url url = { 0 };
        char server[sizeof(url.host) + sizeof(":80")];
        size_t n;

        if (strncmp(text, scheme, strlen(scheme)) != 0)
                return -EINVAL;
        text += strlen(scheme);
        for (const char *c = text; *c; c++)
                if (*c <= ' ' || *c > '~' || *c == '#')
                        return -EINVAL;
        n = strcspn(text, "/");
        if (n == 0 || n >= sizeof(url.host))
                return -EINVAL;
        memcpy(url.host, text, n);
        (void)snprintf(server, sizeof(server), "%s%s", url.host, text[n - 1] == ']' ? ":80" : "");
        if (contact_parse(server, 80, &url.server) < 0)
                return -EINVAL;
        url.path = text[n] ? text + n : "/";
        *ret = url;
        return 0;
}

static bool is_unit_name(const char *name)
{
        static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                      "0123456789:-_.\\@";

        return name[strspn(name, allowed)] == '\0' && strchr(name, '.');
}

static int check_subject(const struct loading *l, const struct conf_check *c)
{
        struct contact server;
        struct conf_url url;

        if (c->plugin[0] && is_blank(c->plugin))
                return REFUSE(l, c, "plugin", "plugin: it is empty; write what /bin/sh should run");
        if (c->script[0] && is_blank(c->script))
                return REFUSE(l, c, "script", "script: it is empty; write what /bin/sh should run");
        if (strchr(c->process, '/'))
                return REFUSE(l, c, "process",
                              "process: \"%.80s\" is a path; write the name alone, for example "
                              "\"haproxy\"",
                              c->process);
        /* A process can have any name, so this is no error. */
        if (strpbrk(c->process, "|*^$\\") || strstr(c->process, " -"))
                WARN(l, c, "process",
                     "process: \"%.80s\" is compared literally with the names of processes; for a "
                     "pattern or arguments, use a script with pgrep",
                     c->process);
        if (c->tcp[0] && (contact_parse(c->tcp, 0, &server) < 0 || server.endpoint.port == 0))
                return REFUSE(l, c, "tcp",
                              "tcp: \"%.80s\" is not a host with a port; write for example "
                              "\"127.0.0.1:80\", \"[::1]:80\" or \"localhost:80\"",
                              c->tcp);
        if (c->http[0] && conf_url_parse(c->http, &url) < 0)
                return REFUSE(l, c, "http",
                              "http: this is not a plain HTTP address; write for example "
                              "\"http://127.0.0.1:8080/health\", or use the plugin check_http for "
                              "HTTPS and passwords");
        if (c->unit[0] && !is_unit_name(c->unit))
                return REFUSE(l, c, "unit",
                              "unit: \"%.80s\" is not the full name of a unit; write for example "
                              "\"haproxy.service\"",
                              c->unit);
        if (c->max_age > 0 && !c->file[0])
                return REFUSE(l, c, "max_age",
                              "max_age: this option applies only to a file check; write file = "
                              "\"PATH\", or remove max_age");
        return 0;
}

int check_check(const struct loading *l, const void *block)
{
        const struct conf_check *c = block;
        int n = !!c->plugin[0] + !!c->script[0] + !!c->tcp[0] + !!c->http[0] + !!c->file[0] +
                !!c->unit[0] + !!c->process[0] + !!c->interface[0];

        if (n != 1)
                return REFUSE(l, c, NULL,
                              "check \"%s\" tests %s; write one of plugin, script, tcp, http, "
                              "file, unit, process and interface",
                              c->name, n == 0 ? "nothing" : "several things");
        if (conf_check_command(c)[0])
                warn_of_user(l, c, c->user);
        return check_subject(l, c);
}

int complete_hook(const struct loading *l, void *block)
{
        struct conf_hook *h = block;

        if (places_find(l->places, h, "on") ||
            type_hook_point.parse(conf_option_find("hook", "on"), h->name, &h->on) == 0)
                return 0;
        return REFUSE(l, h, NULL, "hook \"%s\" does not say when it runs; write on = %s", h->name,
                      type_hook_point.accepted);
}

/* At a shutdown, failoverd-handover.service holds back the jobs of these units until the hook ends. */
static bool waits_for_proxy(const struct conf_hook *h)
{
        return (h->on == CONF_BEFORE_DEMOTE || h->on == CONF_AFTER_DEMOTE) &&
               !strstr(h->command, "--no-block") &&
               (fnmatch("*systemctl* stop *@(haproxy|nginx)*", h->command, FNM_EXTMATCH) == 0 ||
                fnmatch("*service @(haproxy|nginx) stop*", h->command, FNM_EXTMATCH) == 0);
}

int check_hook(const struct loading *l, const void *block)
{
        const struct conf_hook *h = block;

        if (is_blank(h->command))
                return REFUSE(l, h, "command",
                              "command: it is empty; write what /bin/sh should run");
        if (waits_for_proxy(h))
                WARN(l, h, "command",
                     "command: when the machine shuts down, this hook and the unit that it stops would "
                     "wait for each other; write \"systemctl stop --no-block\"");
        warn_of_user(l, h, h->user);
        return 0;
}
