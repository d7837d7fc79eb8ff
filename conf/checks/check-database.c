/* Databases of any kind: no two services have the same one. */
#include <pwd.h>
#include <string.h>

#include "conf/checks/check.h"
#include "conf/values.h"

int check_database(const struct loading *l, const void *block)
{
        const struct conf_database *d = block;

        for (size_t i = 0; i < l->conf->n_services; i++) {
                const struct conf_service *s = l->conf->services[i];

                if (!s->database || s->database == d)
                        continue;
                if (d->data_dir[0] && strcmp(d->data_dir, s->database->data_dir) == 0)
                        return REFUSE_CLASH(
                                l, d, s->database, "data_dir",
                                "data_dir: \"%s\" is already the database of service \"%s\"; "
                                "write another directory",
                                d->data_dir, s->name);
                if (d->port != 0 && d->port == s->database->port)
                        return REFUSE_CLASH(l, d, s->database, "port",
                                            "port: %u is already the port of service \"%s\"; write "
                                            "another port",
                                            d->port, s->name);
        }
        return 0;
}

/* Whether this node may get the service of @d. */
static bool is_for_us(const struct conf *conf, const struct conf_database *d)
{
        for (size_t i = 0; i < conf->n_services; i++) {
                if (conf->services[i]->database == d)
                        return conf_service_has_member(conf->services[i], conf->self);
        }
        return false;
}

int check_agent(const struct loading *l, const void *block)
{
        const struct conf_database *d = block;
        char flaw[CONF_PATH_SIZE + 64];

        if (d->command[strspn(d->command, " \t")] == '\0')
                return REFUSE(l, d, "command", "command: it is empty; write %s",
                              type_command.accepted);
        if (d->data_dir[0] && d->data_dir[strspn(d->data_dir, "/.")] == '\0')
                return REFUSE(
                        l, d, "data_dir",
                        "data_dir: \"/\" is not allowed, because a failure of the agent kills "
                        "every process in this working directory; write a directory that only the "
                        "server uses, or leave the option out");
        if (!l->examines_host || !is_for_us(l->conf, d))
                return check_database(l, d);
        if (conf_command_has_flaw(d->command, d->user, flaw, sizeof(flaw)))
                WARN(l, d, "command",
                     "command: %s; write the path of a program that speaks the agent protocol",
                     flaw);
        if (!getpwnam(d->user))
                WARN(l, d, "user",
                     "user: this machine has no user \"%s\", so failoverd cannot start here",
                     d->user);
        return check_database(l, d);
}
